//! Tests that services on healthy nodes are unaffected by the failure of another node (U1).
//!
//! Three services run on a node each. The leader's node is frozen or loses both its networks. Its service starts
//! elsewhere, and the other two keep their processes.

use std::time::Instant;

use quorate::v1::{self, Recovery};
use quorate_tests::{
    Cluster, Impairment, Lab, MAX_WAIT, Plan,
    failover::node_number,
    links::{both_directions, is_dead},
    services::*,
    wait_for,
};

const FLAGS: [&str; 3] = ["--damping-min=1s", "--damping-max=1s", "--redial-max=1s"];
const ALL: [&str; 3] = ["n1", "n2", "n3"];

/// Returns a service that prefers one node, and logs its node and its process id at each start.
fn service_preferring(fixture: &ServiceFixture, node: &str) -> v1::Service {
    let log = fixture.file("log");
    let script = format!("echo start on-{node} $QUORATE_NODE $$ >> {log}; exec sleep 100000");
    let placement = v1::Placement { preferred: vec![node.to_owned()], ..<_>::default() };
    v1::Service { placement: Some(placement), ..fixture.script(&format!("on-{node}"), &script) }
}

/// Returns a check that each of the three services is ready once, and none at the node `excluded`.
fn all_ready_except(excluded: &str) -> impl Fn(&Recovery) -> Result<(), String> {
    move |status| {
        let ready = ready(status);
        let is_ready_once = ready.len() == 3 && ready.values().all(|nodes| nodes.len() == 1 && nodes[0] != excluded);
        if is_ready_once { Ok(()) } else { Err(format!("ready are {ready:?}")) }
    }
}

async fn check_only_lost_service_moves(inject: impl FnOnce(&Cluster, &str), repair: impl FnOnce(&Cluster, &str)) {
    let fixture = ServiceFixture::default();
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&LONG_TIMEOUTS).flags(&FLAGS).form_quorate().await;
    apply(cluster.agent("n1"), ALL.map(|node| service_preferring(&fixture, node)).into()).await.unwrap();
    cluster.recovered(&ALL, all_ready_except("")).await;
    let leader = wait_for("a leader of the database", MAX_WAIT, async || {
        let voters = cluster.agent("n1").client().voters().await.map_err(|error| error.to_string())?.voters;
        voters.iter().find(|voter| voter.leader).map(|voter| voter.node_name.clone()).ok_or(format!("{voters:?}"))
    })
    .await;
    let before = fixture.wait_for_lines(3).await;
    assert_eq!(before.len(), 3, "each was started once: {before:?}");

    let injected_at = Instant::now();
    inject(&cluster, &leader);
    cluster.recovered(&cluster.others(&leader), all_ready_except(&leader)).await;
    println!("{leader} is lost; its service runs elsewhere after {:.1?}", injected_at.elapsed());
    let moved = format!("start on-{leader} ");
    let started =
        |lines: &[String]| lines[3..].iter().filter(|line| !line.starts_with(&moved)).cloned().collect::<Vec<_>>();
    assert_eq!(started(&fixture.lines()), [""; 0], "U1: started anew, though nothing happened to their node");

    repair(&cluster, &leader);
    cluster.quorum_all().await;
    cluster.recovered(&ALL, all_ready_except(&leader)).await;
    let after = fixture.wait_for_lines(4).await;
    assert_eq!(started(&after), [""; 0], "U1: started anew when {leader} returned");
    assert_eq!(after.len(), 4, "one service was started, once: {after:?}");
    for line in before.iter().filter(|line| !line.starts_with(&moved)) {
        let pid = line.rsplit(' ').next().unwrap();
        let command = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        assert!(command.starts_with("sleep"), "U1: the process is gone of {line:?}");
    }
}

/// A service that needs a network leaves a node whose cable is pulled, and a node that reaches no peer over that
/// network, although the other network works everywhere. The service is not restarted where the network is gone.
#[tokio::test]
async fn u2_service_moves_to_node_with_working_network() {
    let fixture = ServiceFixture::default();
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&LONG_TIMEOUTS).flags(&FLAGS).form_quorate().await;
    let placement =
        v1::Placement { preferred: ALL.map(str::to_owned).into(), network: "net0".to_owned(), ..<_>::default() };
    let vip = v1::Service { placement: Some(placement), ..fixture.single("vip") };
    apply(cluster.agent("n1"), vec![vip]).await.unwrap();
    let at = |node: &'static str| {
        move |status: &Recovery| match ready(status).get("vip") {
            Some(nodes) if nodes[..] == [node] => Ok(()),
            nodes => Err(format!("it is ready at {nodes:?}")),
        }
    };
    cluster.recovered(&ALL, at("n1")).await;
    fixture.wait_for_lines(1).await;

    let unplugged_at = Instant::now();
    cluster.lab().unplug(0, 1);
    cluster.recovered(&ALL, at("n2")).await;
    println!("the cable of n1 is pulled; the service runs elsewhere after {:.1?}", unplugged_at.elapsed());
    // The service has logged its start and its end at n1, and its start at this node.
    fixture.wait_for_lines(3).await;
    cluster.lab().plug_in(0, 1);
    // Without this wait, the network would connect no nodes for a moment, and n2 would be as good as any node.
    both_directions(&cluster, "net0 works again", ["n1", "n3"], |link| !is_dead(link, "net0")).await;
    let silenced_at = Instant::now();
    cluster.lab().impair(0, 2, [Impairment::with_loss(1.0); 2]);
    cluster.recovered(&ALL, |status| at("n1")(status).or(at("n3")(status))).await;
    println!("n2 reaches nobody over the network; the service runs elsewhere after {:.1?}", silenced_at.elapsed());
    let starts: Vec<String> =
        fixture.wait_for_lines(5).await.into_iter().filter(|line| line.starts_with("start vip")).collect();
    assert_eq!(starts.len(), 3, "one start at each node: {starts:?}");
}

#[tokio::test]
async fn u1_frozen_leader_moves_only_its_service() {
    let freeze = |cluster: &Cluster, name: &str| cluster.agent(name).sigstop();
    let thaw = |cluster: &Cluster, name: &str| cluster.agent(name).sigcont();
    check_only_lost_service_moves(freeze, thaw).await;
}

#[tokio::test]
async fn u1_isolated_leader_moves_only_its_service() {
    let pull = |cluster: &Cluster, name: &str| cluster.lab().cut_off(node_number(name));
    let plug = |cluster: &Cluster, name: &str| cluster.lab().reconnect(node_number(name));
    check_only_lost_service_moves(pull, plug).await;
}
