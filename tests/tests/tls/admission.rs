//! Tests of invitations, renewal and revocation with real agents (A9, A10, A11).

use std::{
    fs,
    time::{Duration, UNIX_EPOCH},
};

use futures_util::stream::pending;
use hyper_util::rt::TokioIo;
use quorate_agent_access::admission::invitation;
use quorate_agent_host::dns::Dns;
use quorate_agent_tls::issued;
use quorate_agent_transport::request_admission;
use quorate_proto::{
    peer::v1::{EndHolderRequest, peer_service_client::PeerServiceClient},
    store::v1::{AdmissionRefusal, admission_request::Kind as AdmissionKind},
    v1::EvictNodeRequest,
};
use quorate_tests::{Cluster, wait_until, wrong_clock};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::{Code, transport::Endpoint};

use crate::tls::support::{
    HOUR, admit, authority_key, invite, join, start_first_node, start_three_voters, wait_for_expiry,
    wait_for_generation, wait_for_key_holders,
};

const DAY: i64 = 24 * 3600;

fn now() -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs().try_into().unwrap()
}

/// Kills all agents, and starts the agents in `clocks`, each with its clock ahead by the given seconds.
fn power_cycle(cluster: &mut Cluster, clocks: &[(&str, i64)]) {
    cluster.kill_all();
    for &(name, seconds) in clocks {
        wrong_clock(cluster.agent_mut(name).spec_mut(), seconds);
        cluster.agent_mut(name).restart();
    }
}

#[tokio::test]
async fn a9_an_invitation_admits_one_key_under_one_name() {
    let (mut cluster, folders) = (start_first_node().await, tempfile::tempdir().unwrap());
    let (cli, folder) = (cluster.cli(&["n1"]), |name: &str| folders.path().join(name));
    wait_for_expiry(cluster.agent("n1"), |_| true).await;
    let text = cli.stdout(&["node", "invite", "n2"]).await;
    let (mut renamed, mut foreign) = (invitation::decode(&text).unwrap(), invitation::decode(&text).unwrap());
    renamed.node = "n3".into();
    foreign.authority_hash[0] ^= 1;
    join(&text[..60], &folder("cut"), &[]).await.assert_exit(2, "incomplete");
    join(&invitation::encode(&renamed), &folder("renamed"), &[]).await.assert_exit(5, "invitation is unknown");
    join(&invitation::encode(&foreign), &folder("foreign"), &["--timeout=1s"])
        .await
        .assert_exit(1, "no member admitted");

    let [a, b] = ["a", "b"].map(folder);
    let (first, second) = tokio::join!(join(&text, &a, &[]), join(&text, &b, &[]));
    let (winner, loser) = if first.code == 0 { (a, second) } else { (b, first) };
    loser.assert_exit(5, "already admitted another key");
    assert_eq!(join(&text, &winner, &[]).await.code, 0, "the admitted key may ask again");
    cluster.agent_mut("n2").spec_mut().data = winner;
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
    cli.run(&["node", "invite", "n2"]).await.assert_exit(5, "a member has this name");

    let cancelled = invite(cluster.agent("n2"), "n3", HOUR).await;
    assert_eq!(cli.json(&["node", "uninvite", "n3"]).await["cancelled"], true);
    join(&cancelled, &folder("late"), &[]).await.assert_exit(5, "invitation is unknown");
    let short = invite(cluster.agent("n2"), "n3", Duration::from_secs(1)).await;
    let client = cluster.agent("n1").client();
    wait_until("its expiry", async || client.admission().await.is_ok_and(|all| all.invitations.is_empty())).await;
    join(&short, &folder("late"), &[]).await.assert_exit(5, "has expired");
    assert_eq!(cli.json(&["node", "keys"]).await["keys"].as_array().unwrap().len(), 2);
    let history = cli.stdout(&["history"]).await;
    for expected in ["node n2 invited", "node n2 admitted by invitation", "node:n2", "invitation of node n3 cancelled"]
    {
        assert_eq!(history.matches(expected).count(), 1, "{expected}: {history}");
    }
}

#[tokio::test]
async fn a9_node_without_invitation_is_refused() {
    let mut cluster = start_first_node().await;
    wait_for_expiry(cluster.agent("n1"), |_| true).await;
    cluster.agent_mut("n2").restart();
    cluster.agent_mut("n3").spec_mut().flags.push("--peer-tls-mode=allow".into());
    cluster.agent_mut("n3").restart();

    let (address, tls) = (&cluster.agent("n1").spec().peers[0].1, issued::peer_client(None, |_, _| Ok(())));
    for request in
        [AdmissionKind::AuthorityKey(1), AdmissionKind::Read(true), AdmissionKind::Invite(Default::default())]
    {
        let response = request_admission(address, &Dns::default(), tls.clone(), request).await.unwrap().0;
        assert_eq!(response.refusal(), AdmissionRefusal::BadRequest);
    }
    let tcp = TcpStream::connect(address).await.unwrap();
    let mut stream = Some(TlsConnector::from(tls).connect("n1".try_into().unwrap(), tcp).await.unwrap());
    let once = tower::service_fn(move |_| std::future::ready(stream.take().map(TokioIo::new).ok_or("it has ended")));
    let channel = Endpoint::from_static("http://n1").connect_with_connector(once).await.unwrap();
    let mut peer = PeerServiceClient::new(channel);
    assert_eq!(peer.channel(pending()).await.unwrap_err().code(), Code::Unauthenticated);
    assert_eq!(peer.tunnel(pending()).await.unwrap_err().code(), Code::Unauthenticated);
    assert_eq!(peer.end_holder(EndHolderRequest::default()).await.unwrap_err().code(), Code::Unauthenticated);

    cluster.agent("n2").wait_for_log(&["this node has no certificate", "quorate node invite n2"]).await;
    cluster.agent("n3").wait_for_log(&["it speaks TLS, this side speaks plain text"]).await;
    cluster.quorum_of(&["n1"]).await;
}

#[tokio::test]
async fn a10_a_cluster_forms_after_a_year_and_with_wrong_clocks() {
    let mut cluster = start_three_voters().await;
    // n3 is down while n4 is admitted, and n4 is the first node that n3 meets afterwards.
    cluster.agent_mut("n3").sigkill();
    admit(&mut cluster, "n1", "n4").await;
    power_cycle(&mut cluster, &[("n3", 365 * DAY), ("n4", 365 * DAY)]);
    cluster.agree_all().await;

    power_cycle(&mut cluster, &["n1", "n2", "n3", "n4"].map(|name| (name, 365 * DAY)));
    cluster.quorum_all().await;
    for agent in cluster.agents() {
        wait_for_expiry(agent, |expires_at| (expires_at - now() - 395 * DAY).abs() < DAY).await;
    }

    power_cycle(&mut cluster, &[("n1", -now() + 60), ("n2", 3650 * DAY), ("n3", 0), ("n4", -365 * DAY)]);
    cluster.quorum_all().await;
}

#[tokio::test]
async fn a10_a_running_node_renews_its_certificate_after_ten_days() {
    let mut cluster = start_first_node().await;
    let first = wait_for_expiry(cluster.agent("n1"), |_| true).await;
    power_cycle(&mut cluster, &[("n1", first - 20 * DAY - now() - 6)]);
    let second = wait_for_expiry(cluster.agent("n1"), |expires_at| expires_at != first).await;
    assert!((10 * DAY..11 * DAY).contains(&(second - first)), "renewed after {} s", second - first);
}

#[tokio::test]
async fn a11_eviction_revokes_and_rotates_the_ca_if_the_node_had_its_key() {
    let mut cluster = start_three_voters().await;
    admit(&mut cluster, "n1", "n4").await;
    cluster.quorum_all().await;
    wait_for_key_holders(&cluster, &["n1", "n2", "n3"]).await;
    let (client, key) = (cluster.agent("n2").client().clone(), authority_key(cluster.agent("n1")).unwrap());
    // The private scalar follows these bytes in PKCS #8.
    let scalar = &key[key.windows(5).position(|bytes| bytes == [2, 1, 1, 4, 32]).unwrap() + 5..][..32];
    let database = fs::read(cluster.agent("n1").spec().data.join("database.redb")).unwrap();
    for bytes in [client.backup().await.unwrap(), database] {
        assert!(bytes.windows(32).all(|bytes| bytes != scalar));
    }

    client.evict("n4", "test").await.unwrap();
    cluster.agent_mut("n4").sigkill();
    wait_until("the revocation", async || client.admission().await.is_ok_and(|all| all.keys.len() == 3)).await;
    cluster.cli(&["n2"]).run(&["node", "invite", "n4"]).await.assert_exit(5, "readmit it first");
    client.readmit("n4").await.unwrap();
    invite(cluster.agent("n2"), "n4", HOUR).await;
    fs::remove_file(&cluster.agent("n4").spec().log).unwrap();
    cluster.agent_mut("n4").restart();
    cluster.agent("n4").wait_for_log(&["it refused this side's certificate: it is revoked"]).await;
    cluster.quorum_of(&["n1", "n2", "n3"]).await;
    cluster.agent_mut("n4").sigkill();
    wait_for_generation(cluster.agent("n2"), 1).await;

    client.evict("n1", "test").await.unwrap();
    wait_for_generation(cluster.agent("n2"), 2).await;
    for name in ["n2", "n3"] {
        cluster.agent(name).wait_for_log(&["this node has a new certificate", "authority=2"]).await;
    }
    admit(&mut cluster, "n2", "n4").await;
    cluster.quorum_of(&["n2", "n3", "n4"]).await;
    assert!(authority_key(cluster.agent("n1")).is_none_or(|stored| stored == key));
    assert!(!cluster.agent("n1").log().contains("authority=2"));
}

#[tokio::test]
async fn a11_node_without_quorum_refuses_node_that_it_evicted() {
    let mut cluster = start_three_voters().await;
    cluster.kill(&["n1", "n3"]);
    cluster.wait_for_minority("n2").await;
    let eviction = EvictNodeRequest { node_name: "n3".into(), reason: "test".into(), end_quorum: true };
    cluster.agent("n2").client().evict_with(eviction).await.unwrap();
    for _ in ["before its own restart", "and after it"] {
        fs::remove_file(&cluster.agent("n3").spec().log).unwrap();
        cluster.agent_mut("n3").restart();
        cluster.agent("n3").wait_for_log(&["it refused this side's certificate: it is revoked"]).await;
        power_cycle(&mut cluster, &[("n2", 0)]);
    }
}

#[tokio::test]
async fn ca_key_follows_voters_and_is_replaced_when_lost() {
    let mut cluster = start_three_voters().await;
    cluster.cli(&["n1"]).stdout(&["voters", "pin", "n2"]).await;
    wait_for_key_holders(&cluster, &["n2"]).await;
    wait_for_generation(cluster.agent("n2"), 1).await;
    cluster.agent_mut("n2").sigkill();
    fs::write(cluster.agent("n2").spec().data.join("authority-key.quorate"), "damaged").unwrap();
    cluster.agent_mut("n2").restart();
    wait_for_generation(cluster.agent("n2"), 2).await;
    admit(&mut cluster, "n2", "n4").await;
    cluster.quorum_all().await;
}

#[tokio::test]
async fn first_node_with_new_disk_forms_no_second_cluster() {
    let mut cluster = start_three_voters().await;
    cluster.agent_mut("n1").sigkill();
    fs::remove_dir_all(&cluster.agent("n1").spec().data).unwrap();
    cluster.agent_mut("n1").restart();
    assert_eq!(cluster.agent_mut("n1").exit().await.code(), Some(2));
    cluster.agent("n1").wait_for_log(&["a cluster exists", "quorate node invite n1"]).await;

    // With its new certificate, n1 forms no second cluster either, although it reaches no peer at first.
    let invitation = invite(cluster.agent("n2"), "n1", HOUR).await;
    assert_eq!(join(&invitation, &cluster.agent("n1").spec().data, &[]).await.code, 0);
    let others = ["n2", "n3"];
    others.iter().for_each(|name| cluster.agent(name).sigstop());
    cluster.agent_mut("n1").restart();
    cluster.agree(&["n1"]).await;
    others.iter().for_each(|name| cluster.agent(name).sigcont());
    cluster.agree(&["n1", "n2", "n3"]).await;
    cluster.quorum_all().await;
}
