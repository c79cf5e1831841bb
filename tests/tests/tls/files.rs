//! Tests of certificate files as users obtain and change them, and of client certificates (A16).

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use quorate::{Client, ClientOptions, TlsOptions};
use quorate_tests::{
    Agent, Cli, MAX_WAIT, Plan, metrics, quorated,
    services::LONG_TIMEOUTS,
    tls::{Certificates, node},
    wait_for, wait_until,
};
use quorate_tls::{Pair, Subject};

use crate::tls::support::{OWN_AUTHORITY, admit, start_first_node};

/// In the released format of access rules, `shows` lists the credentials that identify an account, `may` its rights.
const ACCOUNTS: &str = "accounts.monitor.may = ['see']\naccounts.app = { shows = ['dns:app'], may = ['see'] }";

fn path_str(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Enforces [`ACCOUNTS`]. Returns the bearer secret of an access key of `monitor`.
async fn enforce(agent: &Agent) -> String {
    let (cli, file) = (Cli::new([agent.socket()]), agent.spec().log.with_extension("rules"));
    // Without an account, the user of the tests may do everything.
    fs::write(&file, format!("{ACCOUNTS}\naccounts.user.shows = ['os:{}']", rustix::process::geteuid().as_raw()))
        .unwrap();
    cli.stdout(&["access", "apply", "--yes", path_str(&file)]).await;
    cli.stdout(&["access", "key", "create", "monitor"]).await.trim().to_owned()
}

fn options(agent: &Agent, tls: TlsOptions) -> ClientOptions {
    ClientOptions::new([agent.api()]).tls(tls).call_timeout(MAX_WAIT).rounds(2)
}

async fn is_served(options: ClientOptions) -> bool {
    Client::new(options).unwrap().agent().await.is_ok()
}

#[tokio::test]
async fn config_check_accepts_usable_files_and_explains_others() {
    let certificates = Certificates::new("ours");
    let (pair, file) = (certificates.node("n1"), certificates.ca().with_extension("toml"));
    let check = async |Pair { certificate, key: private_key }: &Pair| {
        let tls = format!("certificate = {certificate:?}, key = {private_key:?}, ca = {:?}", certificates.ca());
        fs::write(&file, format!("cluster = 't'\nnode_name = 'n1'\ntls.peer = {{ {tls} }}\n")).unwrap();
        quorated(&["config", "check", path_str(&file)]).await
    };
    let pem = fs::read_to_string(&pair.certificate).unwrap();
    let utf16 = [0xff, 0xfe].into_iter().chain(pem.encode_utf16().flat_map(u16::to_le_bytes)).collect();
    let der = quorate_tls::certificates(&pair.certificate).unwrap()[0].to_vec();
    let variants: [(Vec<u8>, &str); 5] = [
        (format!("\u{feff}{pem}").into(), ""),
        (pem.replace('\n', "\r\n").into(), ""),
        (utf16, "UTF-16"),
        (der, "DER"),
        (pem[..pem.len() / 2].into(), "cut off"),
    ];
    for (bytes, cause) in variants {
        fs::write(&pair.certificate, bytes).unwrap();
        let output = check(&pair).await;
        assert!((output.code == 0) == cause.is_empty() && output.stderr.contains(cause), "{cause}: {output:?}");
    }
    check(&certificates.node("other")).await.assert_exit(2, "this node is n1");
}

#[tokio::test]
async fn a16_certificate_that_arrives_early_is_used_once_it_is_valid() {
    let (certificates, mut plan) = (Certificates::new("ours"), Plan::new(1).flags(&LONG_TIMEOUTS));
    certificates.secure_peers(&mut plan.specs()[0]);
    let cluster = plan.form().await;
    let (from, until) = (SystemTime::now() + Duration::from_secs(5), node("n1").until + Duration::from_secs(3600));
    let _ = certificates.issue(&Subject { from, until, ..node("n1") });
    let line = format!("n1.pem\"}} {}", until.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs());
    wait_until("the new expiry", async || metrics(cluster.agent("n1")).await.is_ok_and(|all| all.contains(&line)))
        .await;
}

#[tokio::test]
async fn a16_member_with_a_certificate_of_a_removed_ca_is_reported() {
    let (old, new, mut plan) = (Certificates::new("old"), Certificates::new("new"), Plan::new(2).flags(&LONG_TIMEOUTS));
    new.secure_peers(&mut plan.specs()[0]);
    old.secure_peers(&mut plan.specs()[1]);
    let [old_ca, new_ca] = [&old, &new].map(|authority| fs::read_to_string(authority.ca()).unwrap());
    [&old, &new].into_iter().for_each(|authority| fs::write(authority.ca(), format!("{old_ca}{new_ca}")).unwrap());
    let cluster = plan.form().await;
    fs::write(new.ca(), new_ca).unwrap();
    Cli::new([cluster.agent("n1").socket()]).wait_for_output(&["status"], "a new connection to n2 fails").await;
}

#[tokio::test]
async fn one_port_serves_keys_and_certificates() {
    let (certificates, plan) = (Certificates::new("ours"), Plan::new(1).with_quorum());
    let mut plan = plan.flags(&LONG_TIMEOUTS).flags(&["--api-tls-require-certificate=off"]);
    certificates.secure(plan.specs());
    let cluster = plan.start_with_quorum().await;
    let n1 = cluster.agent("n1");
    let (secret, anonymous) = (enforce(n1).await, options(n1, TlsOptions::new(certificates.ca())));
    assert!(is_served(anonymous.clone().key(&secret)).await);
    assert!(is_served(options(n1, certificates.client("app"))).await);
    assert!(!is_served(anonymous).await);
}

#[tokio::test]
async fn a16_own_ca_serves_api_and_manages_client_certificates() {
    let plan = Plan::new(1).with_quorum().flags(&LONG_TIMEOUTS).flags(&[OWN_AUTHORITY, "--api-tls-authority=cluster"]);
    let cluster = plan.start_with_quorum().await;
    let n1 = cluster.agent("n1");
    let (secret, root) = (enforce(n1).await, Cli::new([n1.socket()]));
    let [ca, pem] = ["ca", "pem"].map(|extension| n1.spec().log.with_extension(extension));
    fs::write(&ca, root.stdout(&["node", "ca"]).await).unwrap();
    wait_until("the API to speak TLS", async || is_served(options(n1, TlsOptions::new(&ca)).key(&secret)).await).await;

    // In these answers, "key" is the record of the certificate, which is revoked like an access key.
    let created = root.json(&["access", "certificate", "create", "app", path_str(&pem), "--ttl=30s"]).await;
    let app = Client::new(options(n1, TlsOptions::new(&ca).certificate(&pem, &pem))).unwrap();
    app.view().await.unwrap();
    assert!(app.put_value("a", "1").await.is_err(), "the certificate has the rights of its account");
    let tls = ["--tls-ca", path_str(&ca), "--tls-certificate", path_str(&pem), "--tls-key", path_str(&pem)];
    let renew = [&tls[..], &["access", "certificate", "renew", path_str(&pem)]].concat();
    let renewed = wait_for("a later end", MAX_WAIT, async || {
        let renewed = Cli::new([n1.api()]).json(&renew).await;
        if renewed["key"]["expire_time"] == created["key"]["expire_time"] { Err(renewed) } else { Ok(renewed) }
    })
    .await;
    app.view().await.unwrap();

    // A client whose file has a new certificate outlives the revocation of the old one.
    let next = root.json(&["access", "certificate", "create", "app", path_str(&pem), "--force"]).await;
    root.stdout(&["access", "key", "revoke", renewed["key"]["key_id"].as_str().unwrap()]).await;
    app.view().await.unwrap();
    root.stdout(&["access", "key", "revoke", next["key"]["key_id"].as_str().unwrap()]).await;
    assert_eq!(app.view().await.unwrap_err().reason(), Some(&quorate::Reason::BadKey));
}

#[tokio::test]
async fn readmit_reports_that_invitation_is_needed() {
    let mut cluster = start_first_node().await;
    admit(&mut cluster, "n1", "n4").await;
    cluster.quorum_all().await;
    let cli = cluster.cli(&["n1"]);
    cli.stdout(&["evict", "n4", "--reason=test", "--yes"]).await;
    let client = cluster.agent("n1").client();
    wait_until("the revocation", async || client.admission().await.is_ok_and(|nodes| nodes.keys.len() == 1)).await;
    let output = cli.run(&["readmit", "n4"]).await;
    assert!(output.code == 0 && format!("{output:?}").contains("quorate node invite n4"), "{output:?}");
}
