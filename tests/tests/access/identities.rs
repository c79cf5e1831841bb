//! Tests of client identities: for each kind of client, an allowed call and a refused call.

use std::{process::Command, time::Duration};

use quorate::{Client, Error, NameWatchOptions, Reason, TlsOptions};
use quorate_tests::{Plan, tls::Certificates, wait_until};

use crate::access::support::*;

/// Checks the account of a client, and that it may read but not write.
async fn assert_reader(client: Client) {
    assert_eq!(client.caller().await.unwrap().caller.unwrap().account, "reader");
    client.view().await.unwrap();
    denied(client.put_value("a", "1").await);
}

#[tokio::test]
async fn certificate_matches_by_san_or_key_but_not_common_name() {
    let (certificates, folder) = (Certificates::new("ours"), tempfile::tempdir().unwrap());
    let script = r#"
        new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        $new -subj /CN=clients -keyout ca.key -out ca.pem
        issue() { n=$1; shift; $new -CA ca.pem -CAkey ca.key -subj /CN=reader -addext basicConstraints=CA:FALSE -keyout $n.key -out $n.pem "$@"; }
        issue uri -addext subjectAltName=URI:spiffe://prod/reader; issue pinned; issue cn
        cat ca.pem >>"$0"
        openssl pkey -in pinned.key -pubout -outform DER | sha256sum | head -c 64"#;
    let made = Command::new("sh").args(["-ec", script]).arg(certificates.ca()).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let mut plan = Plan::new(1).with_quorum();
    certificates.secure(plan.specs());
    let cluster = form(plan).await;
    let (n1, hash) = (cluster.agent("n1"), String::from_utf8(made.stdout).unwrap());
    let shows = format!("['dns:reader', 'uri:spiffe://prod/reader', 'sha256:{hash}']");
    apply(n1, &format!("{}accounts.reader = {{ shows = {shows}, may = ['see'] }}", powerless_user())).await;
    let made = |name: &str| {
        TlsOptions::new(certificates.ca())
            .certificate(folder.path().join(format!("{name}.pem")), folder.path().join(format!("{name}.key")))
    };
    let client_with = |tls| Client::new(options(n1.api()).tls(tls)).unwrap();
    for tls in [certificates.client("reader"), made("uri"), made("pinned")] {
        assert_reader(client_with(tls)).await;
    }
    denied(client_with(made("cn")).agent().await);
}

#[tokio::test]
async fn a_key_works_at_every_agent_until_it_expires_or_is_revoked() {
    let cluster = enforced_cluster(4, "accounts.reader.may = ['see']").await;
    let (n1, n4) = (cluster.agent("n1"), cluster.agent("n4"));
    let secret = new_key(n1, "reader").await;
    assert_reader(with_key(n4, &secret)).await;
    let (public, hidden) = secret.rsplit_once('.').unwrap();
    assert!(!String::from_utf8_lossy(&root(n1).backup().await.unwrap()).contains(hidden));
    for wrong in [format!("{public}.0"), "other".to_owned()] {
        assert_fails(with_key(n4, &wrong).view().await, Reason::BadKey);
        with_key(n4, &wrong).quorum().await.unwrap();
    }
    let mut watch = with_key(n4, &secret).watch_names(NameWatchOptions::new("")).unwrap();
    read_until(&mut watch, "Snapshot").await.unwrap();
    root(n1).revoke_access_key(&public[3..]).await.unwrap();
    assert_fails(read_until(&mut watch, "never").await, Reason::BadKey);
    let short = with_key(n1, &root(n1).create_access_key("reader", Duration::from_secs(1)).await.unwrap().secret);
    wait_until("the key expires", async || short.view().await.is_err()).await;
    assert!(assert_fails(short.view().await, Reason::BadKey).contains("expired"));
}

#[tokio::test]
async fn a_session_works_only_for_its_account() {
    let cluster = enforced_cluster(1, RULES).await;
    let n1 = cluster.agent("n1");
    let opened = session(&client(n1, "alice").await).await;
    denied(client(n1, "bob").await.resume_session(opened.token()).await);
    let resumed = client(n1, "alice").await.resume_session(opened.token()).await.unwrap();
    assert_eq!(root(n1).session(resumed.id()).await.unwrap().session.unwrap().account, "alice");
}

#[tokio::test]
async fn a15_accounts_do_not_share_the_request_ids_of_sessions() {
    let cluster = enforced_cluster(1, RULES).await;
    let open = async |account| {
        let request = quorate::v1::OpenSessionRequest { request_id: "job-1".into(), ..<_>::default() };
        let call = |a: quorate::Attempt| {
            let request = request.clone();
            async move { a.sessions().open_session(a.request(request)).await }
        };
        client(cluster.agent("n1"), account).await.call(quorate::Safety::AtMostOnce, call).await.unwrap().session_id
    };
    let (first, other, retry) = (open("alice").await, open("bob").await, open("alice").await);
    assert!(first != other && first == retry, "{first} {other} {retry}");
}

/// Tests that call as another user.
mod as_root {
    use rustix::{process::Uid, thread::set_thread_uid};
    use tokio::{io::copy_bidirectional, net::TcpStream};

    use super::*;

    const OTHER_USER: &str = "another user of this machine (uid 65534)";

    #[tokio::test]
    async fn a18_agent_of_another_user_is_turned_away() {
        let mut cluster = form(Plan::new(1).with_quorum()).await;
        let seed = cluster.agent("n1").spec().peers[0].1.clone();
        // The capability lets it use the folders of the test.
        let launcher = "setpriv --reuid=65534 --inh-caps=+dac_override --ambient-caps=+dac_override";
        let _guest = cluster.add("guest", |spec| {
            (spec.seeds, spec.launcher) = (vec![seed], launcher.split(' ').map(str::to_owned).collect());
            spec.flags.clear();
        });
        cluster.agent("n1").wait_for_log(&["peer turned away", OTHER_USER]).await;
        cluster.agent("n1").wait_for_members(&["n1"]).await;
    }

    #[tokio::test]
    async fn a18_agent_gives_up_a_seed_where_another_user_listens() {
        let mut cluster = form(Plan::new(1).with_quorum()).await;
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let seed = listener.local_addr().unwrap().to_string();
        let joiner = cluster.add("joiner", |spec| {
            spec.seeds = vec![seed];
            spec.flags.clear();
        });
        // A socket belongs to the user that accepts it. Behind it is a real agent, which does not refuse the joiner.
        let accept = std::thread::spawn(move || {
            set_thread_uid(Uid::from_raw(65534)).unwrap();
            listener.accept().unwrap().0
        });
        wait_until("the joiner to dial", async || accept.is_finished()).await;
        let front = accept.join().unwrap();
        front.set_nonblocking(true).unwrap();
        let mut front = TcpStream::from_std(front).unwrap();
        let mut back = TcpStream::connect(&cluster.agent("n1").spec().peers[0].1).await.unwrap();
        tokio::spawn(async move { copy_bidirectional(&mut front, &mut back).await });
        joiner.wait_for_log(&["given up", OTHER_USER]).await;
    }

    #[tokio::test]
    async fn local_users_are_known_over_the_socket_and_over_tcp() {
        let mut plan = Plan::new(2).with_quorum();
        let spec = &mut plan.specs()[0];
        spec.flags.push(format!("--api-socket={}/api.sock", spec.data.display()));
        let cluster = form(plan).await;
        let (n1, n2) = (cluster.agent("n1"), cluster.agent("n2"));
        apply(n1, "accounts.reader = { shows = ['os:nobody'], may = ['see'] }\naccounts.admin = { shows = ['os:root'], may = ['root'] }").await;
        enforce(&root(n1)).await;
        as_nobody(&n1.socket(), assert_reader).await;
        as_nobody(n1.api(), assert_reader).await;
        as_nobody(&n2.socket(), async |client| assert!(matches!(client.view().await, Err(Error::Unavailable { .. }))))
            .await;
        n1.client().put_value("a", "1").await.unwrap();
        assert!(denied(n1.client().backup().await).contains("Unix socket"));
        root(n1).backup().await.unwrap();
    }
}

#[tokio::test]
async fn certificate_of_version_1_is_refused_with_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"
        new="openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        $new -x509 -subj /CN=ca -keyout ca.key -out ca.pem
        # OpenSSL 3.2 and later write version 1 only on request.
        $new -x509 -x509v1 -subj /CN=old -keyout old.key -out old.pem -config /dev/null ||
            $new -subj /CN=old -keyout old.key | openssl x509 -req -CA ca.pem -CAkey ca.key -out old.pem"#;
    let made = Command::new("sh").args(["-ec", script]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let [ca, certificate, key] = [("ca", "ca.pem"), ("certificate", "old.pem"), ("key", "old.key")]
        .map(|(flag, file)| format!("--from-{flag}={}", folder.path().join(file).display()));
    let cluster = Plan::new(1).with_quorum().start_with_quorum().await;
    let from = format!("--from={}", cluster.agent("n1").api());
    let output = cluster.cli(&["n1"]).run(&["value", "copy-etcd", "--dry-run", &from, &ca, &certificate, &key]).await;
    assert!(output.code != 0 && output.stderr.contains("old.pem cannot be used: it has X.509 version 1"), "{output:?}");
}
