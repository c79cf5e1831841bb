//! Tests of the lifecycle of access keys (A16), and of the access that survives any restore or flood (A15).

use std::{fs, os::unix::fs::MetadataExt, time::Duration};

use quorate::{Client, ClientOptions, Reason, SessionOptions, v1};
use quorate_tests::{
    Cli, MAX_WAIT, Plan, cli_program, metrics, services::ServiceFixture, tls::Certificates, wait_for, wait_until,
};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    time::timeout,
};

use crate::access::support::*;

fn key_id(secret: &str) -> &str {
    secret.split('.').nth(1).unwrap()
}

#[tokio::test]
async fn a16_expiry_of_a_key_in_use_is_in_status_log_and_metrics() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let secret = root(n1).create_access_key("bob", Duration::from_secs(40)).await.unwrap().secret;
    let (bob, warning) = (with_key(n1, &secret), format!("the access key {} of account bob expires", key_id(&secret)));
    // The account gets a newer key. Only the renewals of a session use the expiring key.
    new_key(n1, "bob").await;
    let _session = bob.open_session(SessionOptions::new().ttl(Duration::from_secs(6))).await.unwrap();
    wait_for("the announcement", MAX_WAIT, async || {
        let (status, metrics_text) =
            (Cli::new([n1.socket()]).run(&["status"]).await.stdout, metrics(n1).await.unwrap());
        if status.contains(&warning) && metrics_text.contains(key_id(&secret)) {
            Ok(())
        } else {
            Err(status + &metrics_text)
        }
    })
    .await;
    n1.wait_for_log(&["WARN", &warning]).await;
    n1.wait_for_log(&["WARN", "of account bob has expired"]).await;
}

#[tokio::test]
async fn a16_key_rotation_keeps_lock() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let (old, file) = (new_key(n1, "bob").await, n1.spec().log.with_extension("key"));
    fs::write(&file, &old).unwrap();
    let bob = Client::new(options(n1.api()).key_file(&file)).unwrap();
    let holder = session(&bob).await;
    let token = holder.acquire(claim("a")).await.unwrap().token;
    fs::write(&file, new_key(n1, "bob").await).unwrap();
    root(n1).revoke_access_key(key_id(&old)).await.unwrap();
    assert!(with_key(n1, &old).view().await.is_err());
    holder.acquire(claim("b")).await.unwrap();
    assert_eq!(bob.lock("a").await.unwrap().holders[0].token, token);
}

#[tokio::test]
async fn a15_repeated_actions_of_an_account_are_folded_in_the_history() {
    let cluster = enforced_cluster(1, "accounts.team.may = ['operate:web']").await;
    let (n1, fixture) = (cluster.agent("n1"), ServiceFixture::default());
    let (cli, team) = (Cli::new([n1.socket()]), client(n1, "team").await);
    define(&root(n1), fixture.single("web"), false).await.unwrap();
    cli.stdout(&["service", "stop", "web"]).await;
    for _ in 0..300 {
        team.restart_service("web").await.unwrap();
    }
    cli.stdout(&["service", "restart", "web"]).await;
    let history = cli
        .wait_for_successful_output(
            &["history", "--kind=action", "--last=1000"],
            "restart of web requested\n    by root",
        )
        .await;
    assert!((60..=200).contains(&history.matches("restart of web").count()), "{history}");
}

#[tokio::test]
async fn a15_removed_account_stays_removed_after_force_and_restore() {
    let mut cluster = enforced_cluster(3, &format!("{RULES}accounts.former.may = ['root']")).await;
    let (secret, admin) = (new_key(cluster.agent("n1"), "former").await, root(cluster.agent("n1")));
    let (backup, uid) = (admin.backup().await.unwrap(), cluster.quorum("n1").await.cluster_uid);
    apply(cluster.agent("n1"), RULES).await;
    // A read of a value waits until the agent has applied all earlier changes.
    admin.put_value("a", "1").await.unwrap();
    admin.value("a").await.unwrap();
    cluster.kill(&["n2", "n3"]);
    wait_until("a forced cluster", async || admin.force_new_cluster(&uid, false).await.is_ok()).await;
    admin.restore(&backup, Some(&uid), false).await.unwrap();
    let former = Client::new(options(cluster.agent("n1").api()).key(&secret).rounds(1)).unwrap();
    assert!(former.backup().await.is_err());
    let rules = Cli::new([cluster.agent("n1").socket()]).stdout(&["access", "rules"]).await;
    assert!(rules.contains("alice") && !rules.contains("former"), "{rules}");
}

#[tokio::test]
async fn a17_keys_of_another_cluster_work_only_after_they_are_enabled() {
    let old = enforced_cluster(1, RULES).await;
    let (revoked, trusted) = (new_key(old.agent("n1"), "admin").await, new_key(old.agent("n1"), "admin").await);
    let (backup, uid) = (root(old.agent("n1")).backup().await.unwrap(), old.quorum("n1").await.cluster_uid);
    root(old.agent("n1")).revoke_access_key(key_id(&revoked)).await.unwrap();

    let mut plan = Plan::new(1).with_quorum();
    plan.specs()[0].cluster.clone_from(&old.agent("n1").spec().cluster);
    let new = form(plan).await;
    let (n1, cli) = (new.agent("n1"), Cli::new([new.agent("n1").socket()]));
    assert_eq!(root(n1).restore(&backup, Some(&uid), false).await.unwrap().disabled_key_count, 2);
    let refusal = async |key: &str| with_key(n1, key).access().await.unwrap_err().to_string();
    assert!(refusal(&trusted).await.contains("quorate access key enable"));
    assert_eq!(cli.stdout(&["access", "key", "list"]).await.matches("disabled").count(), 2);

    let mistake = root(n1).enable_access_keys(&[key_id(&revoked), &trusted]).await.unwrap_err().to_string();
    assert!(mistake.contains("number 2") && !mistake.contains(&trusted), "{mistake}");
    let enabled = cli.json(&["access", "key", "enable", key_id(&trusted)]).await;
    assert_eq!(enabled["keys"][0]["disabled"], false);
    // A second restore neither disables the one nor enables the other.
    assert_eq!(root(n1).restore(&backup, Some(&uid), false).await.unwrap().disabled_key_count, 0);
    with_key(n1, &trusted).access().await.unwrap();
    assert!(refusal(&revoked).await.contains("disabled"));
}

#[tokio::test]
async fn service_reaches_an_agent_that_asks_for_client_certificates() {
    let (certificates, fixture, mut plan) =
        (Certificates::new("ours"), ServiceFixture::default(), Plan::new(1).with_quorum());
    certificates.secure(plan.specs());
    let cluster = form(plan).await;
    let script = format!("echo $({} access whoami 2>&1); exec sleep 600", cli_program().display());
    define(&root(cluster.agent("n1")), fixture.script("job", &script), false).await.unwrap();
    let cli = Cli::new([cluster.agent("n1").socket()]);
    cli.wait_for_output(&["service", "logs", "job"], "service:job").await;
    let plain_options = ClientOptions::new([cluster.agent("n1").api()]).rounds(1);
    assert!(Client::new(plain_options).unwrap().view().await.is_err(), "others may not speak plain text");
}

#[tokio::test]
async fn backup_is_private() {
    let cluster = form(Plan::new(1).with_quorum()).await;
    let n1 = cluster.agent("n1");
    let (cli, file) = (Cli::new([n1.socket()]), n1.spec().log.with_extension("backup"));
    cli.stdout(&["backup", file.to_str().unwrap()]).await;
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn service_show_escapes_control_characters() {
    let (cluster, fixture) = (form(Plan::new(1).with_quorum()).await, ServiceFixture::default());
    let service = v1::Service { description: "x\u{9b}31m red".into(), ..fixture.single("web") };
    define(&root(cluster.agent("n1")), service, false).await.unwrap();
    let output = cluster.cli(&["n1"]).stdout(&["service", "show", "web"]).await;
    assert!(output.contains("31m red") && !output.contains('\u{9b}'), "{output}");
}

#[tokio::test]
async fn watch_beyond_the_limit_of_its_account_names_the_limit() {
    let cluster = enforced_cluster(1, &format!("{RULES}accounts.bob.limits.watches = 1")).await;
    let n1 = cluster.agent("n1");
    let file = key_file(n1, "bob").await;
    root(n1).put_value("a", "1").await.unwrap();
    let (cli, args) = (Cli::new([n1.api()]), ["--key-file", file.as_str(), "value", "watch"]);
    let mut first = cli.follow(&args);
    first.next().await;
    let mut second = cli.start(&args);
    let mut errors = BufReader::new(second.stderr.take().unwrap()).lines();
    let warning = timeout(MAX_WAIT, errors.next_line()).await.unwrap().unwrap().unwrap();
    assert!(warning.contains("limit"), "{warning}");
}

#[tokio::test]
async fn a15_no_account_takes_all_connections_and_root_always_has_one() {
    let cluster = form(Plan::new(1).with_quorum().flags(&["--max-connections=40"])).await;
    let n1 = cluster.agent("n1");
    apply(n1, RULES).await;
    let admin = root(n1);
    enforce(&admin).await;
    let mut open = Vec::new();
    // Each account opens connections until one is refused.
    for (account, limit) in [("bob", "connections of one account"), ("alice", "connections")] {
        let secret = admin.create_access_key(account, MAX_WAIT * 10).await.unwrap().secret;
        let result = loop {
            let client = Client::new(options(n1.api()).key(&secret).rounds(1)).unwrap();
            match client.view().await {
                Ok(_) => open.push(client),
                result => break result,
            }
        };
        assert!(assert_fails(result, Reason::LimitReached).contains(limit));
    }
    root(n1).view().await.unwrap();
}

#[tokio::test]
async fn rules_after_restore_can_be_applied_again() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let backup = root(n1).backup().await.unwrap();
    apply(n1, "accounts.bob.may = ['see', 'use']").await;
    root(n1).restore(&backup, None, false).await.unwrap();
    let cli = Cli::new([n1.socket()]);
    let rules = cli.stdout(&["access", "rules"]).await;
    assert!(rules.contains("alice"), "{rules}");
    apply(n1, &rules).await;
    assert_ne!(cli.run(&["access", "why", "bob", "PutValue", "_quorate/x"]).await.code, 0);
    cli.stdout(&["access", "why", "bob", "PutValue", "x"]).await;
}
