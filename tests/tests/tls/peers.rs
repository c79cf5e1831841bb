//! Tests of TLS between real agents: a cluster forms, a foreign node learns why it is refused and disturbs no member,
//! and certificates are renewed in place.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    time::{Duration, SystemTime},
};

use quorate_tests::{
    Agent, Cluster, Plan, Spec, StabilityCheck, causes_of,
    services::LONG_TIMEOUTS,
    slow_disk,
    tls::{Certificates, expired, node},
    wait_until,
};
use quorate_tls::{Pair, Subject};

/// Validity of a certificate that expires during a test.
const SHORT_VALIDITY: Duration = Duration::from_secs(10);
/// Validity when agents with slow disks must know each other before the expiry.
const LONG_VALIDITY: Duration = Duration::from_secs(20);

fn plan(size: usize, certificates: &Certificates) -> Plan {
    let mut plan = Plan::new(size).flags(&LONG_TIMEOUTS);
    plan.specs().iter_mut().for_each(|spec| certificates.secure_peers(spec));
    plan
}

/// Whether an agent's channels to `peer` report this text as their last failure.
async fn has_channel_failure(agent: &Agent, peer: &str, text: &str) -> bool {
    let Ok(response) = agent.client().node(peer).await else { return false };
    let link = response.node.and_then(|node| node.link);
    link.is_some_and(|link| link.channels.iter().any(|channel| channel.last_failure.contains(text)))
}

#[tokio::test]
async fn a_cluster_forms_in_tls_and_notices_a_crash_at_once() {
    let certificates = Certificates::new("ours");
    let mut plan = plan(3, &certificates);
    plan.specs().iter_mut().for_each(|spec| certificates.secure_api(spec));
    let mut cluster = plan.form().await;
    let view = cluster.kill_and_agree("n3").await;
    let causes = format!("{:?}", causes_of(&view, "n3"));
    assert!(causes.contains("connection reset") || causes.contains("connection refused"), "not by silence: {causes}");
    cluster.restart_and_agree("n3").await;
    for agent in cluster.agents() {
        assert!(!agent.log().contains("not trusted"), "{} distrusts somebody", agent.name());
    }
}

#[tokio::test]
async fn foreign_node_is_refused_and_both_ends_log_reason() {
    let (ours, theirs) = (Certificates::new("ours"), Certificates::new("theirs"));
    let mut cluster = plan(2, &ours).form().await;
    let baseline = StabilityCheck::start(&cluster).await;

    let other_ca = cluster.add("other-ca", |spec| {
        spec.flags.clear();
        theirs.secure_peers(spec);
    });
    let reason = "its certificate is not signed by the cluster's CA";
    other_ca.wait_for_log(&["WARN", "connection to a peer given up", reason]).await;
    cluster
        .agent("n1")
        .wait_for_log(&["WARN", "peer turned away", "127.0.0.1", "it refused this side's certificate"])
        .await;
    other_ca.wait_for_members(&["other-ca"]).await;

    let plain = cluster.add("plain", |spec| spec.flags.clear());
    plain.wait_for_log(&["WARN", "connection to a peer given up", "it speaks TLS, this side speaks plain text"]).await;
    cluster.agent("n1").wait_for_log(&["WARN", "peer turned away", "it speaks plain text, this side speaks TLS"]).await;
    plain.wait_for_members(&["plain"]).await;
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn an_agent_in_tls_is_refused_by_a_cluster_in_plain_text() {
    let mut cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let certificates = Certificates::new("ours");
    let secure = cluster.add("secure", |spec| certificates.secure_peers(spec));
    secure.wait_for_log(&["WARN", "connection to a peer given up", "it speaks plain text, this side speaks TLS"]).await;
    cluster.agent("n1").wait_for_log(&["WARN", "peer turned away", "it speaks TLS, this side speaks plain text"]).await;
    secure.wait_for_members(&["secure"]).await;
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn an_agent_does_not_start_with_files_that_peers_would_refuse() {
    let (ours, theirs) = (Certificates::new("ours"), Certificates::new("theirs"));
    let mut cluster = Cluster::form(1).await;
    let peer = |pair: Pair| ours.peer_flags(&pair).to_vec();
    let only_ca = vec!["--peer-tls-ca=/nowhere".to_owned()];
    let missing = vec!["--api-tls-certificate=/nowhere".to_owned(), "--api-tls-key=/nowhere".to_owned()];
    let wrong_usage = "a node's certificate must be for both serverAuth and clientAuth";
    let readable = ours.node("g");
    fs::set_permissions(&readable.key, fs::Permissions::from_mode(0o644)).unwrap();
    for (label, flags, texts) in [
        ("g", peer(readable), vec!["g.key cannot be used: all users may read"]),
        ("a", peer(ours.issue(&expired(node("a")))), vec!["tls.peer", "a.pem cannot be used: it is expired"]),
        ("b", peer(ours.node("other")), vec!["it is for other, localhost, and this node is b"]),
        ("c", peer(theirs.node("c")), vec!["c.pem cannot be used: it is not signed by", "ca.pem"]),
        ("d", peer(ours.issue(&Subject::client("d"))), vec![wrong_usage]),
        ("e", only_ca, vec!["--peer-tls-ca", "tls.peer.certificate and tls.peer.key must be set too"]),
        ("f", missing, vec!["tls.api: cannot read /nowhere"]),
    ] {
        let mut agent = cluster.add(label, |spec| spec.flags.extend(flags));
        assert_eq!(agent.exit().await.code(), Some(2), "{label}: {}", agent.log());
        assert!(!agent.spec().data.exists(), "{label} has made a data folder");
        for text in texts {
            assert!(agent.log().contains(text), "{label}: no {text:?} in {}", agent.log());
        }
    }
}

#[tokio::test]
async fn an_expired_certificate_is_refused_until_it_is_renewed() {
    let certificates = Certificates::new("ours");
    let mut cluster = plan(1, &certificates).form().await;
    cluster.agent_mut("n1").sigkill();
    let until = SystemTime::now() + SHORT_VALIDITY;
    let late = cluster.add("late", |spec| {
        spec.flags = certificates.peer_flags(&certificates.issue(&Subject { until, ..node("late") })).to_vec();
    });
    late.wait_for_members(&["late"]).await;
    wait_until("the certificate to expire", async || SystemTime::now() > until + Duration::from_secs(1)).await;
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").wait_for_log(&["WARN", "peer turned away", "its certificate is expired"]).await;
    late.wait_for_log(&["WARN", "it refused this side's certificate: it is expired, or not valid yet"]).await;
    late.wait_for_members(&["late"]).await;

    let _ = certificates.node("late");
    late.wait_for_log(&["INFO", "certificate files have changed: new connections use them"]).await;
    late.wait_for_members(&["late", "n1"]).await;
}

/// All certificates expire at once, as when they were made on one day and forgotten. Frozen and restarted nodes are
/// still trusted by the nodes that knew them, and every node warns that a renewal is due.
#[tokio::test]
async fn cluster_keeps_view_when_certificates_expire() {
    let certificates = Certificates::new("ours");
    let mut plan = Plan::new(3);
    let until = SystemTime::now() + LONG_VALIDITY;
    for spec in plan.specs() {
        spec.flags = certificates.peer_flags(&certificates.issue(&Subject { until, ..node(&spec.name) })).to_vec();
    }
    // With a slow disk, n1 meets its first peers while it is still writing its earlier known certificates.
    slow_disk(&mut plan.specs()[0], Duration::from_millis(300));
    let mut cluster = plan.form().await;
    let known = cluster.agent("n1").spec().data.join("known-certificates.txt");
    wait_until("them to be remembered", async || fs::read_to_string(&known).is_ok_and(|text| text.contains("n3")))
        .await;
    cluster.agent("n1").wait_for_log(&["WARN", "n1.pem has expired", "renew it"]).await;
    cluster.agent("n2").sigstop();
    cluster.agree(&["n1", "n3"]).await;
    cluster.agent("n2").sigcont();
    cluster.agree_all().await;
    for name in ["n1", "n3"] {
        cluster.agent_mut(name).sigkill();
        cluster.restart_and_agree(name).await;
    }
    let problems = async || cluster.agent("n3").client().agent().await.unwrap().agent.unwrap().problems;
    let is_reported = async || problems().await.iter().any(|problem| problem.subject == "certificate");
    wait_until("n3 to report its certificate", is_reported).await;
    let _ = certificates.node("n3");
    wait_until("the renewal to be noticed", async || problems().await.is_empty()).await;
}

#[tokio::test]
async fn reason_for_untrusted_peer_shows_in_links() {
    let (ours, theirs) = (Certificates::new("ours"), Certificates::new("theirs"));
    let mut cluster = plan(3, &ours).form().await;
    cluster.kill_and_agree("n3").await;
    let own = cluster.agent("n3").spec().clone();
    let wrong = Agent::start(Spec { flags: theirs.peer_flags(&theirs.node("n3")).to_vec(), ..own });
    for name in ["n1", "n2"] {
        let reason = "its certificate is not signed by the cluster's CA";
        wait_until(format!("{name} to say why"), async || has_channel_failure(cluster.agent(name), "n3", reason).await)
            .await;
        let links = cluster.cli(&[name]).stdout(&["links"]).await;
        assert!(links.contains(reason), "{links}");
    }
    drop(wrong);
    cluster.restart_and_agree("n3").await;
}

#[tokio::test]
async fn bad_new_certificate_is_ignored() {
    let certificates = Certificates::new("ours");
    let mut plan = plan(2, &certificates);
    let pair = certificates.node("n1");
    plan.specs()[0].flags = certificates.peer_flags(&pair).to_vec();
    let mut cluster = plan.form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let good = fs::read_to_string(&pair.certificate).unwrap();
    fs::write(&pair.certificate, &good[..good.len() / 2]).unwrap();
    let fresh = cluster.add("stranger", |spec| {
        spec.cluster = "another".to_owned();
        spec.flags.clear();
        certificates.secure_peers(spec);
    });
    // The connection got as far as the cluster's handshake, so the old certificate is still in use.
    fresh.wait_for_log(&["WARN", "refused by a peer", "WrongCluster"]).await;
    cluster.agent("n1").wait_for_log(&["WARN", "cannot be used: the last good ones stay", "it is cut off"]).await;
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn a11_evicted_node_is_refused_under_another_name_of_its_certificate() {
    let certificates = Certificates::new("ours");
    let mut subject = node("n3");
    subject.hosts.push("n3.example.org".into());
    let flags = certificates.peer_flags(&certificates.issue(&subject)).to_vec();
    let mut cluster = plan(2, &certificates).form().await;
    cluster.add("n3", |spec| spec.flags.clone_from(&flags)).wait_for_members(&["n1", "n2", "n3"]).await;
    let evict = quorate_tests::Cli::new([cluster.agent("n1").socket()]);
    wait_until("n3 is evicted", async || evict.run(&["evict", "n3", "--reason=stolen", "--yes"]).await.code == 0).await;
    cluster.agree(&["n1", "n2"]).await;

    let alias = cluster.add("n3.example.org", |spec| spec.flags.clone_from(&flags));
    cluster.agent("n1").wait_for_log(&["WARN", "revoked"]).await;
    alias.wait_for_members(&["n3.example.org"]).await;
}
