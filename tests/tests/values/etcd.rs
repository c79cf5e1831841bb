//! Tests of the etcd listener in the situations that only Quorate has. `tests/etcd` compares its answers with those of etcd.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use quorate::v1;
use quorate_proto::etcd::{
    etcdserverpb::{self as pb, cluster_client::ClusterClient, watch_request::RequestUnion},
    v3lockpb::{LockRequest, UnlockRequest, lock_client::LockClient},
};
use quorate_tests::{
    BrokenDisk, Cluster, MAX_WAIT, Plan,
    etcd::{Etcd, under, with_listeners},
    services::{self, LONG_TIMEOUTS, ServiceFixture},
    wait_for, wait_until,
    web::http,
};
use tonic::{Code, Status};
use tower::ServiceExt;

use crate::values::support::*;

pub async fn start(size: usize) -> (Cluster, Etcd) {
    let cluster = with_listeners(plan(size)).start_with_quorum().await;
    let etcd = Etcd::at(cluster.agent("n1"));
    (cluster, etcd)
}

#[tokio::test]
async fn k3_agent_without_a_copy_serves_large_responses_and_watches() {
    let mut plan = with_listeners(Plan::new(2).flags(&["--bootstrap-expect=1"]).flags(&LONG_TIMEOUTS));
    plan.specs()[1].flags.push("--vote=never".into());
    let cluster = plan.start_with_quorum().await;
    let etcd = Etcd::at(cluster.agent("n2"));
    let (mut live, created) = etcd.watch("/", 0).await.unwrap();
    assert_eq!(created.header.unwrap().revision, 1);
    for number in 0..12 {
        etcd.put(&format!("/{number:02}"), &vec![number; MIB], 0).await.unwrap();
    }
    let keys = etcd.range(pb::RangeRequest { serializable: true, ..under("/") }).await.unwrap().kvs;
    assert!(keys.len() == 12 && keys.iter().zip(0..).all(|(key, number)| key.value == vec![number; MIB]));
    assert_eq!(cluster.cli(&["n2"]).stdout(&["value", "count", "--etcd", "/"]).await, "12\n");
    assert_eq!(cluster.cli(&["n2"]).json(&["value", "list", "--etcd", "--start=/09"]).await["keys"][2]["key"], "/11");
    assert_eq!(live.revisions(12).await, Vec::from_iter(2..14));

    let pb::RangeRequest { key, range_end, .. } = under("/");
    let deleted = etcd.kv().delete_range(pb::DeleteRangeRequest { key, range_end, prev_kv: true }).await.unwrap();
    assert!(deleted.into_inner().prev_kvs == keys);
    let events = live.next().await.unwrap().events;
    assert!(events.into_iter().filter_map(|event| event.prev_kv).eq(keys), "one revision arrives whole");
    live.send(RequestUnion::ProgressRequest(pb::WatchProgressRequest {}));
    assert_eq!(live.next().await.unwrap().header.unwrap().revision, 14);
    assert!(cluster.agent("n2").client().backup().await.is_err(), "this backup would lack the keys");
}

#[tokio::test]
async fn k2_history_and_leases_survive_a_restart_of_all_and_reach_a_new_voter() {
    let (mut cluster, etcd) = start(3).await;
    let lease = etcd.grant(3600).await.unwrap();
    for value in [b"1", b"2", b"3"] {
        etcd.put("/a", value, lease).await.unwrap();
    }
    etcd.kv().compact(pb::CompactionRequest { revision: 3, physical: false }).await.unwrap();
    let keys = etcd.all().await;
    restart_all(&mut cluster).await;
    cluster.agent_mut("n3").sigkill();
    std::fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.agent_mut("n3").restart();
    let has_copy = async || http_text(&cluster, "n3", "/metrics").await.contains("\nquorate_etcd_revision 4\n");
    cluster.quorum_all().await;
    wait_until("the keys at n3", has_copy).await;

    let etcd = Etcd::at(cluster.agent("n3"));
    assert_eq!(etcd.all().await, keys);
    assert_eq!(etcd.watch("/", 3).await.unwrap().0.revisions(2).await, [3, 4]);
    assert_eq!(etcd.watch("/", 2).await.unwrap().0.next().await.unwrap().compact_revision, 3);
    etcd.leases().lease_revoke(pb::LeaseRevokeRequest { id: lease }).await.unwrap();
    assert_eq!(etcd.all().await, []);
}

async fn http_text(cluster: &Cluster, node: &str, path: &str) -> String {
    http(cluster.agent(node).http(), &format!("GET {path}"), &[]).await
}

#[tokio::test]
async fn d3_d4_restore_brings_the_keys_back_and_ends_watches() {
    let (mut cluster, etcd) = start(1).await;
    let (client, uid) = (client(&cluster), cluster.quorum("n1").await.cluster_uid);
    etcd.put("/a", &vec![1; MIB], etcd.grant(3600).await.unwrap()).await.unwrap();
    let (keys, backup) = (etcd.all().await, client.backup().await.unwrap());
    assert_eq!(quorate_backup::verify(backup.as_slice()).unwrap().value_count, Some(1));
    etcd.put("/b", b"", 0).await.unwrap();
    let (mut watch, _) = etcd.watch("/", 0).await.unwrap();
    assert!(client.restore(&backup, None, false).await.unwrap().has_etcd_clients);
    assert!(watch.next().await.unwrap().compact_revision > 4 && etcd.all().await == keys);

    let lost = etcd.put("/b", b"", 0).await.unwrap();
    wipe_and_restart_all(&mut cluster).await;
    assert!(client.restore(&backup, Some(&uid), false).await.unwrap().has_etcd_clients);
    assert!(etcd.all().await == keys && etcd.put("/b", b"", keys[0].lease).await.unwrap() > lost);
    assert_eq!(renew(&etcd, keys[0].lease).await, 0);
}

/// Renews a lease, and returns its time to live in seconds.
async fn renew(etcd: &Etcd, id: i64) -> i64 {
    let renewal = async || {
        let request = stream::iter([pb::LeaseKeepAliveRequest { id }]);
        etcd.leases().lease_keep_alive(request).await?.into_inner().message().await
    };
    wait_for("a renewal", MAX_WAIT, renewal).await.unwrap().ttl
}

#[tokio::test]
async fn s1_forced_cluster_keeps_the_keys_of_a_lease_but_does_not_renew_it() {
    let (mut cluster, etcd) = start(3).await;
    let lease = etcd.grant(3600).await.unwrap();
    etcd.put("/a", b"", lease).await.unwrap();
    wait_until("the key at n1", async || {
        http_text(&cluster, "n1", "/metrics").await.contains("\nquorate_etcd_keys 1\n")
    })
    .await;
    assert_eq!(renew(&etcd, lease).await, 3600);
    let (survivor, uid) = (cluster.agent("n1").client().clone(), cluster.quorum("n1").await.cluster_uid);
    cluster.kill(&["n2", "n3"]);
    wait_until("a forced cluster", async || survivor.force_new_cluster(&uid, false).await.is_ok()).await;
    assert_eq!((renew(&etcd, lease).await, etcd.all().await.len()), (0, 1));
    cluster.quorum("n1").await;
    let members = ClusterClient::new(etcd.channel.clone()).member_list(pb::MemberListRequest::default()).await.unwrap();
    assert_eq!(members.into_inner().members.len(), 1, "clients must not return to the former voters");
}

#[tokio::test]
async fn as_many_calls_as_may_wait_do_not_fill_a_connection() {
    let cluster = with_listeners(plan(1).flags(&["--handshake-timeout=1m"])).start_with_quorum().await;
    let etcd = Etcd::at(cluster.agent("n1"));
    let calls = etcd.begin_calls("/v3lockpb.Lock/Lock", 10_000).await;
    etcd.put("/a", b"", 0).await.unwrap();
    assert!(calls.into_iter().all(|call| call.now_or_never().is_none()), "the put has waited for the end of a call");
}

#[tokio::test]
async fn renewals_in_a_row_do_not_end_the_connection() {
    const COUNT: usize = 20_000;
    let (_cluster, etcd) = start(1).await;
    // Go's client sends each message in a frame of its own, which tonic's does not. This one renews the lease 1.
    let frames = stream::repeat_with(|| Ok::<_, Status>(Frame::data(Bytes::from_static(&[0, 0, 0, 0, 2, 8, 1]))));
    let request = hyper::Request::post("/etcdserverpb.Lease/LeaseKeepAlive").header("content-type", "application/grpc");
    let request = request.body(tonic::body::Body::new(StreamBody::new(frames.take(COUNT)))).unwrap();
    let body = etcd.channel.clone().oneshot(request).await.unwrap().into_body().collect().await.unwrap().to_bytes();
    let (mut rest, mut responses) = (&body[..], 0);
    while let [0, 0, 0, 0, length, after @ ..] = rest {
        (rest, responses) = (&after[usize::from(*length)..], responses + 1);
    }
    assert_eq!(responses, COUNT);
}

#[tokio::test]
async fn leaving_agent_lets_streams_resume_and_removes_its_waiters() {
    let (mut cluster, etcd) = start(3).await;
    let (fixture, other) = (ServiceFixture::default(), Etcd::at(cluster.agent("n2")));
    // The service holds the departure back until the test has seen the queue.
    let (log, gate) = (fixture.file("log"), fixture.file("gate"));
    let script = format!("trap '' TERM; echo start >> {log}; until [ -e {gate} ]; do sleep 0.05; done");
    let slow = v1::Service { placement: fixture.everywhere("slow").placement, ..fixture.script("slow", &script) };
    services::apply(cluster.agent("n1"), vec![slow]).await.unwrap();
    fixture.wait_for_lines(3).await;
    let mut stub = LockClient::new(etcd.channel.clone());
    let request = async || LockRequest { name: "lock".into(), lease: etcd.grant(3600).await.unwrap() };
    stub.lock(request().await).await.unwrap();
    let second = request().await;
    let waiter = tokio::spawn(async move { stub.lock(second).await });
    let has_waiters = async |count| other.range(under("lock/")).await.is_ok_and(|queue| queue.count == count);
    wait_until("a waiter", async || has_waiters(2).await).await;

    // The renewals go on until the agent has left, and so meet the time in which it has no quorum.
    let strict = etcd.clone().with("hasleader", "true");
    let renewals = stream::repeat(pb::LeaseKeepAliveRequest { id: etcd.grant(3600).await.unwrap() });
    let mut renewals = strict.leases().lease_keep_alive(strict.request(renewals)).await.unwrap().into_inner();
    let (mut watch, _) = strict.watch("/", 0).await.unwrap();
    cluster.agent("n1").sigterm();
    assert_eq!(waiter.await.unwrap().unwrap_err().message(), "etcdserver: server stopped");
    wait_until("the end of the waiter", async || has_waiters(1).await).await;
    std::fs::write(gate, "").unwrap();
    let renewal_error = loop {
        if let Err(error) = renewals.message().await {
            break error;
        }
    };
    for error in [renewal_error, watch.next().await.unwrap_err()] {
        assert_ne!(error.message(), "etcdserver: no leader", "Go's client gives up after this error");
    }
    assert!(cluster.agent_mut("n1").exit().await.success());
}

#[tokio::test]
async fn c3_k4_agent_without_quorum_ends_streams_and_refuses_writes() {
    let (mut cluster, etcd) = start(3).await;
    etcd.put("/a", b"1", 0).await.unwrap();
    let (mut plain, _) = etcd.watch("/", 2).await.unwrap();
    let (mut strict, _) = etcd.clone().with("hasleader", "true").watch("/", 0).await.unwrap();
    assert_eq!(plain.revisions(1).await, [2]);
    let mut stub = LockClient::new(etcd.channel.clone());
    let request = async || LockRequest { name: "lock".into(), lease: etcd.grant(3600).await.unwrap() };
    stub.lock(request().await).await.unwrap();
    let second = request().await;
    let waiter = tokio::spawn(async move { stub.lock(second).await });
    let has_waiters = async |count| etcd.range(under("lock/")).await.is_ok_and(|queue| queue.count == count);
    wait_until("a waiter", async || has_waiters(2).await).await;
    cluster.kill(&["n2", "n3"]);
    assert_eq!(waiter.await.unwrap().unwrap_err().message(), "etcdserver: request timed out");
    assert_eq!(strict.next().await.unwrap_err().message(), "etcdserver: no leader");
    assert_eq!(plain.next().await.unwrap_err().message(), "etcdserver: unhealthy cluster");
    assert_eq!(etcd.put("/a", b"2", 0).await.unwrap_err().message(), "etcdserver: no leader");
    let local = etcd.range(pb::RangeRequest { serializable: true, ..under("/") }).await;
    assert_eq!(local.unwrap_err().message(), "etcdserver: no leader", "the client cannot tell that a key is stale");
    assert!(http(&etcd.address, "GET /health", &[]).await.contains(r#""health":"false""#));
    assert!(http(&etcd.address, "GET /health?serializable=true", &[]).await.contains("200 OK"));
    let members = ClusterClient::new(etcd.channel.clone()).member_list(pb::MemberListRequest::default()).await.unwrap();
    assert_eq!(members.into_inner().members.len(), 3, "clients must find the others again");
    cluster.restart(&["n2", "n3"]);
    assert_eq!(etcd.all().await[0].value, b"1");
    wait_until("the end of the waiter", async || has_waiters(1).await).await;
}

#[tokio::test]
async fn former_voters_do_not_serve_their_old_copies_and_warn_before_a_forced_cluster() {
    let mut cluster = with_listeners(plan(5)).start_with_quorum().await;
    let (etcd, cli) = (Etcd::at(cluster.agent("n5")), cluster.cli(&["n3"]));
    for voters in [["n1", "n2", "n3"], ["n3", "n4", "n5"]] {
        cli.wait_for_success(&[&["voters", "pin"], &voters[..]].concat()).await;
        for name in ["n1", "n2"] {
            wait_until("the voters", async || cluster.voters(name).await == voters).await;
        }
        wait_for("a write", MAX_WAIT, async || etcd.put("/a", voters[0].as_bytes(), 0).await).await;
    }
    // A transition makes each member store its state.
    cluster.kill_and_agree("n4").await;
    cluster.kill(&["n1", "n2", "n3", "n5"]);
    for name in ["n1", "n2"] {
        cluster.restart(&[name]);
        let agent = cluster.agent(name);
        let plan = wait_for("a dry run", MAX_WAIT, async || agent.client().force_new_cluster("", true).await).await;
        assert!(plan.consequences[0].contains("has lost its vote"), "{plan:?}");
        let read = Etcd::at(agent).range(pb::RangeRequest { serializable: true, ..under("/") }).await;
        assert_eq!(read.unwrap_err().message(), "etcdserver: no leader");
        cluster.kill(&[name]);
    }
}

#[tokio::test]
async fn d4_cluster_that_is_forced_from_before_the_first_write_ends_watches_and_takes_writes() {
    let mut cluster = with_listeners(plan(4)).start_with_quorum().await;
    let (etcd, cli) = (Etcd::at(cluster.agent("n3")), cluster.cli(&["n1"]));
    for voters in [["n1", "n2", "n3"], ["n1", "n2", "n4"]] {
        cli.wait_for_success(&[&["voters", "pin"], &voters[..]].concat()).await;
        wait_until("the voters", async || cluster.voters("n3").await == voters).await;
    }
    let lost = wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
    let rules = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&rules, "[accounts.reader]\nmay = [\"see\"]\n").unwrap();
    cli.wait_for_success(&["access", "apply", rules.path().to_str().unwrap()]).await;
    cluster.cli(&["n3"]).wait_for_success(&["access", "why", "reader", "etcd/Range", "etcd/a"]).await;
    cluster.kill(&["n1", "n2", "n4"]);
    let client = cluster.agent("n3").client();
    let plan = wait_for("a dry run", MAX_WAIT, async || client.force_new_cluster("", true).await).await;
    assert!(plan.consequences.iter().any(|line| line.contains("access rules go back")), "{plan:?}");
    assert!(plan.consequences.iter().any(|line| line.contains("leader keys")), "{plan:?}");
    wait_for("a new cluster", MAX_WAIT, async || client.force_new_cluster(&plan.cluster_uid, false).await).await;

    let empty = wait_for("a read", MAX_WAIT, async || etcd.range(under("/")).await).await;
    assert!(empty.kvs.is_empty() && empty.header.unwrap().revision > lost);
    let (mut watch, _) = wait_for("a watch", MAX_WAIT, async || etcd.watch("/", lost + 1).await).await;
    assert!(watch.next().await.unwrap().compact_revision > lost);
    assert!(wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await > lost);
}

#[tokio::test]
async fn evicted_agent_keeps_no_connection_until_it_is_readmitted() {
    let (cluster, _) = start(4).await;
    let (etcd, cli) = (Etcd::at(cluster.agent("n4")), cluster.cli(&["n1"]));
    wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
    cli.wait_for_success(&["evict", "n4", "--reason=replaced", "--yes"]).await;
    let local = async || etcd.range(pb::RangeRequest { serializable: true, ..under("/") }).await;
    wait_until("a cut connection", async || local().await.is_err_and(|error| !error.message().contains("etcdserver")))
        .await;
    cli.wait_for_success(&["readmit", "n4"]).await;
    wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
}

#[tokio::test]
async fn stale_backup_has_the_keys_of_the_newest_copy() {
    let mut cluster = with_listeners(plan(5)).start_with_quorum().await;
    cluster.wait_for_all_voters("n1").await;
    let (etcd, folder) = (Etcd::at(cluster.agent("n1")), tempfile::tempdir().unwrap());
    etcd.put("/a", b"", 0).await.unwrap();
    cluster.kill_and_agree("n2").await;
    let revision = wait_for("a write", MAX_WAIT, async || etcd.put("/b", b"", 0).await).await;
    let has_keys = async || http_text(&cluster, "n1", "/metrics").await.contains("\nquorate_etcd_keys 2\n");
    wait_until("the keys at n1", has_keys).await;
    cluster.kill(&["n3", "n4", "n5"]);
    cluster.wait_for_minority("n1").await;
    cluster.restart(&["n2"]);
    let [newest, older] = ["newest", "older"].map(|name| folder.path().join(name).display().to_string());
    cluster.cli(&["n2"]).wait_for_success(&["backup", "--allow-stale", &older]).await;
    for endpoints in [["n1", "n2"], ["n2", "n1"]] {
        let _ = std::fs::remove_file(&newest);
        cluster.cli(&endpoints).wait_for_success(&["backup", "--allow-stale", &newest]).await;
        let summary = quorate_backup::verify(std::fs::File::open(&newest).unwrap()).unwrap();
        assert_eq!((summary.stale, summary.etcd_revision), (true, revision.unsigned_abs()));
    }
}

#[tokio::test]
async fn agent_that_starts_alone_gives_no_member_list() {
    let (mut cluster, etcd) = start(3).await;
    cluster.kill(&["n1", "n2", "n3"]);
    cluster.restart(&["n1"]);
    let list = async || ClusterClient::new(etcd.channel.clone()).member_list(pb::MemberListRequest::default()).await;
    cluster.cli(&["n1"]).wait_for_output(&["status"], "missing: n2, n3").await;
    assert_eq!(list().await.unwrap_err().message(), "etcdserver: no leader", "clients must keep their addresses");
    cluster.restart(&["n2", "n3"]);
    wait_until("all members", async || list().await.is_ok_and(|list| list.get_ref().members.len() == 3)).await;
}

#[tokio::test]
async fn health_is_false_while_the_disks_of_a_majority_hang() {
    let mut plan = with_listeners(plan(3));
    let disks: Vec<_> = plan.specs()[1..].iter_mut().map(BrokenDisk::attach).collect();
    let cluster = plan.start_with_quorum().await;
    let etcd = Etcd::at(cluster.agent("n1"));
    let has_health = async |health| http(&etcd.address, "GET /health", &[]).await.contains(health);
    wait_until("health", async || has_health(r#""health":"true""#).await).await;
    disks.iter().for_each(BrokenDisk::hold_syncs);
    etcd.put("/a", b"", 0).await.unwrap_err();
    wait_until("a failed check", async || has_health(r#""health":"false""#).await).await;
    disks.iter().for_each(BrokenDisk::repair);
    wait_until("health", async || has_health(r#""health":"true""#).await).await;
}

#[tokio::test]
async fn voter_with_a_hanging_disk_serves_watches_through_the_leader() {
    let mut plan = with_listeners(plan(3));
    let disks: Vec<_> = plan.specs().iter_mut().map(|spec| (spec.name.clone(), BrokenDisk::attach(spec))).collect();
    let cluster = plan.start_with_quorum().await;
    let leader = cluster.primary().await;
    let (name, disk) = disks.iter().find(|(name, _)| *name != leader).unwrap();
    let [writer, etcd] = [&leader, name].map(|name| Etcd::at(cluster.agent(name)));
    // This lease outlasts the time after which a stale agent ends its streams.
    let lease = writer.grant(12).await.unwrap();
    let revision = writer.put("/a", b"", lease).await.unwrap();
    let (mut watch, _) = etcd.watch("/", revision + 1).await.unwrap();
    disk.hold_syncs();
    writer.put("/b", b"", 0).await.unwrap();
    wait_until("the reason", async || http(&etcd.address, "GET /health", &[]).await.contains("no current copy")).await;
    assert_eq!(watch.revisions(2).await, [revision + 1, revision + 2]);
    disk.repair();
}

#[tokio::test]
async fn d6_renewal_reaches_the_next_leader_while_the_disk_of_the_leader_hangs() {
    let mut plan = with_listeners(plan(3));
    let disks: Vec<_> = plan.specs().iter_mut().map(|spec| (spec.name.clone(), BrokenDisk::attach(spec))).collect();
    let cluster = plan.start_with_quorum().await;
    let leader = cluster.primary().await;
    let (etcd, disk) =
        (Etcd::at(cluster.agent(cluster.others(&leader)[0])), disks.iter().find(|(name, _)| *name == leader));
    let id = etcd.grant(5).await.unwrap();
    etcd.put("/holder", b"", id).await.unwrap();
    // A longer lease that nobody renews shows when the first one would have ended under the next leader.
    etcd.put("/witness", b"", etcd.grant(8).await.unwrap()).await.unwrap();
    let renewals = async {
        loop {
            let request = tokio_stream::once(pb::LeaseKeepAliveRequest { id });
            let renewal = async { etcd.leases().lease_keep_alive(request).await?.into_inner().message().await };
            assert!(renewal.await.ok().flatten().is_none_or(|response| response.ttl == 5), "the lease has ended");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let outage = async {
        disk.unwrap().1.hold_syncs();
        wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
        wait_until("an expiry", async || etcd.all().await.iter().all(|key| key.key != b"/witness")).await;
    };
    tokio::select! { () = renewals => {}, () = outage => {} }
    assert!(etcd.all().await.iter().any(|key| key.key == b"/holder"));
    disk.unwrap().1.repair();
}

#[tokio::test]
async fn c2_large_deletion_outlasts_the_time_limit_of_the_log() {
    let mut plan = with_listeners(plan(1));
    let disk = BrokenDisk::attach(&mut plan.specs()[0]);
    let cluster = plan.start_with_quorum().await;
    let etcd = Etcd::at(cluster.agent("n1"));
    wait_for("a write", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
    disk.hold_syncs();
    let pb::RangeRequest { key, range_end, .. } = under("/");
    let deletion = async { etcd.kv().delete_range(pb::DeleteRangeRequest { key, range_end, prev_kv: false }).await };
    let short_write = async {
        assert_eq!(etcd.put("other", b"", 0).await.unwrap_err().message(), "etcdserver: request timed out");
        disk.repair();
    };
    assert_eq!(tokio::join!(deletion, short_write).0.unwrap().get_ref().deleted, 1);
}

#[tokio::test]
async fn s1_cancelled_wait_leaves_the_queue_unless_a_retry_has_its_place() {
    let (_cluster, etcd) = start(1).await;
    let lock = |lease| {
        let mut stub = LockClient::new(etcd.channel.clone());
        tokio::spawn(async move { stub.lock(LockRequest { name: "/l".into(), lease }).await.unwrap().into_inner().key })
    };
    let wait_for_versions = async |expected: &[i64]| {
        let are_expected = async || {
            let mut keys = etcd.all().await;
            keys.sort_by_key(|key| key.create_revision);
            keys.iter().map(|key| key.version).eq(expected.iter().copied())
        };
        wait_until(format!("keys with the versions {expected:?}"), are_expected).await;
    };
    let key = lock(0).await.unwrap();
    let lease = etcd.grant(3600).await.unwrap();
    let first = lock(lease);
    wait_for_versions(&[1, 1]).await;
    let retry = lock(lease);
    wait_for_versions(&[1, 2]).await;
    let other = lock(0);
    wait_for_versions(&[1, 2, 1]).await;
    first.abort();
    other.abort();
    wait_for_versions(&[1, 2]).await;
    assert!(!retry.is_finished());
    // These calls end at any moment, also while their keys are written.
    for step in 0..30 {
        let early = lock(0);
        tokio::time::sleep(Duration::from_micros(300 * step)).await;
        early.abort();
    }
    wait_for_versions(&[1, 2]).await;
    LockClient::new(etcd.channel.clone()).unlock(UnlockRequest { key }).await.unwrap();
    assert_eq!(tokio::time::timeout(MAX_WAIT, retry).await.unwrap().unwrap(), format!("/l/{lease:x}").as_bytes());
}

#[tokio::test]
async fn s1_removed_waiter_does_not_return_to_the_queue() {
    let (_cluster, etcd) = start(1).await;
    let lock = |lease| {
        let mut stub = LockClient::new(etcd.channel.clone());
        tokio::spawn(async move { stub.lock(LockRequest { name: "/l".into(), lease }).await })
    };
    let holder = lock(0).await.unwrap().unwrap().into_inner().key;
    let lease = etcd.grant(3600).await.unwrap();
    let calls = [lock(lease), lock(lease)];
    wait_until("both calls", async || etcd.all().await.iter().any(|key| key.version == 2)).await;
    for key in [format!("/l/{lease:x}").into(), holder] {
        LockClient::new(etcd.channel.clone()).unlock(UnlockRequest { key }).await.unwrap();
    }
    for call in calls {
        tokio::time::timeout(MAX_WAIT, call).await.unwrap().unwrap().unwrap_err();
    }
    assert!(etcd.all().await.is_empty());
}

#[tokio::test]
async fn gateway_refuses_bad_input_and_web_pages() {
    let (_cluster, etcd) = start(1).await;
    for (path, headers, body, expected) in [
        ("/v3/kv/put", "", r#"{"key": "L2E=", "value": "MQ", "unknown": 1}"#, r#""revision":"2""#),
        ("/v3/kv/put", "", r#"{"key": "L2E=", "value": "Mg=="}"#, r#""revision":"3""#),
        ("/v3beta/kv/compaction", "", r#"{"revision": 3}"#, "200 OK"),
        ("/v3/watch", "", r#"{"create_request": {"key": "L2E=", "start_revision": 2}}"#, r#""compact_revision":"3""#),
        ("/v3/lease/keepalive", "", "{\"ID\": 5}\n{\"ID\": \"6\"}", r#""ID":"6""#),
        ("/v3/kv/put", "origin: http://127.0.0.1\r\n", r#"{"key": "L2E="}"#, "403 Forbidden"),
        ("/v3/kv/put", "", r#"{"key": "/a b"}"#, "must be in base64"),
        ("/v3/kv/put", "", r#"{"key": "L2E="} {}"#, "400 Bad Request"),
        ("/v3/watch", "", r#"{"create_request": "#, "400 Bad Request"),
        ("/v3/maintenance/snapshot", "", "", "use `quorate backup FILE`"),
        ("/v2/keys/a", "", "", "only version 3"),
    ] {
        let response = etcd.post(path, headers, body).await;
        assert!(response.contains(expected), "{path} {body}: {response}");
    }
    assert_eq!(etcd.all().await[0].value, b"2");
    let too_large = etcd.put("/a", &vec![0; 3 * MIB / 2], 0).await.unwrap_err();
    assert_eq!((too_large.code(), too_large.message()), (Code::InvalidArgument, "etcdserver: request is too large"));
}

#[tokio::test]
async fn prometheus_discovers_members_and_names_only_from_current_data() {
    let mut cluster = plan(3).flags(&["--label=rack.id=7"]).start_with_quorum().await;
    let session =
        client(&cluster).open_session(quorate::SessionOptions::new().ttl(Duration::from_secs(600))).await.unwrap();
    for (path, value) in [("api/1", "10.0.0.1:80"), ("api/2", "no address"), ("db/1", "10.0.0.2:5432")] {
        session.bind(path, value).await.unwrap();
    }
    let list = async |cluster: &Cluster, path: &str, count: usize| {
        let read = async || {
            let text = http_text(cluster, "n1", path).await;
            let groups = text
                .split_once("\r\n\r\n")
                .and_then(|(_, body)| serde_json::from_str::<Vec<serde_json::Value>>(body).ok());
            groups.filter(|groups| groups.len() == count).ok_or(text)
        };
        wait_for(path, MAX_WAIT, read).await
    };
    let names = list(&cluster, "/discovery/names?prefix=api%2F", 1).await;
    assert!(names[0]["targets"][0] == "10.0.0.1:80" && names[0]["labels"]["__meta_quorate_name"] == "api/1");
    assert!(http_text(&cluster, "n1", "/discovery/names?prefx=a").await.contains("400 Bad Request"));
    cluster.kill_and_agree("n3").await;
    let members = list(&cluster, "/discovery/members", 3).await;
    assert!(
        members[2]["targets"][0] == cluster.agent("n3").http()
            && members[2]["labels"]["__meta_quorate_label_rack_id"] == "7"
    );
    // Names now wait for the data of n3, but the members are known.
    cluster.kill_and_restart(&["n1"]);
    cluster.quorum_of(&["n1", "n2"]).await;
    list(&cluster, "/discovery/members", 3).await;
    cluster.kill(&["n2"]);
    wait_until("a refusal", async || http_text(&cluster, "n1", "/discovery/members").await.contains("503 Service"))
        .await;
}
