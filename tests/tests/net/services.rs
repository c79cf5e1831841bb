//! Tests that services on healthy nodes are unaffected by the failure of another node (U1).
//!
//! Three services run on a node each. The leader's node is frozen or loses both its networks. Its service starts
//! elsewhere, and the other two keep their processes.

use std::time::Instant;

use quorate::v1::{self, Recovery};
use quorate_tests::{
    Cluster, LIMIT, Lab, Plan, Weather,
    failover::number,
    links::{both_ways, is_dead},
    services::*,
    wait_for,
};

const FLAGS: [&str; 3] = ["--damping-min=1s", "--damping-max=1s", "--redial-max=1s"];
const ALL: [&str; 3] = ["n1", "n2", "n3"];

/// Returns a service that prefers one node, and logs its node and its process id at each start.
fn at(stage: &Stage, node: &str) -> v1::Service {
    let log = stage.file("log");
    let script = format!("echo start on-{node} $QUORATE_NODE $$ >> {log}; exec sleep 100000");
    let placement = v1::Placement { preferred: vec![node.to_owned()], ..<_>::default() };
    v1::Service { placement: Some(placement), ..stage.script(&format!("on-{node}"), &script) }
}

/// Returns a check that each of the three services is ready once, and none at the node `but`.
fn three(but: &str) -> impl Fn(&Recovery) -> Result<(), String> {
    move |now| {
        let ready = ready(now);
        let once = ready.len() == 3 && ready.values().all(|nodes| nodes.len() == 1 && nodes[0] != but);
        if once { Ok(()) } else { Err(format!("ready are {ready:?}")) }
    }
}

async fn only_the_lost_node_s_service_moves(strike: impl FnOnce(&Cluster, &str), mend: impl FnOnce(&Cluster, &str)) {
    let stage = Stage::default();
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&PATIENT).flags(&FLAGS).form_quorate().await;
    apply(cluster.agent("n1"), ALL.map(|node| at(&stage, node)).into()).await.unwrap();
    cluster.recovered(&ALL, three("")).await;
    let leader = wait_for("a leader of the database", LIMIT, async || {
        let voters = cluster.agent("n1").client().voters().await.map_err(|why| why.to_string())?.voters;
        voters.iter().find(|voter| voter.leader).map(|voter| voter.node_name.clone()).ok_or(format!("{voters:?}"))
    })
    .await;
    let before = stage.wrote(3).await;
    assert_eq!(before.len(), 3, "each was started once: {before:?}");

    let struck = Instant::now();
    strike(&cluster, &leader);
    cluster.recovered(&cluster.others(&leader), three(&leader)).await;
    println!("{leader} is lost; its service runs elsewhere after {:.1?}", struck.elapsed());
    let moved = format!("start on-{leader} ");
    let started =
        |lines: &[String]| lines[3..].iter().filter(|line| !line.starts_with(&moved)).cloned().collect::<Vec<_>>();
    assert_eq!(started(&stage.lines()), [""; 0], "U1: started anew, though nothing happened to their node");

    mend(&cluster, &leader);
    cluster.quorum_all().await;
    cluster.recovered(&ALL, three(&leader)).await;
    let after = stage.wrote(4).await;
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
async fn u2_a_service_goes_where_its_network_works() {
    let stage = Stage::default();
    let cluster = Plan::inside(Lab::new(3, 2)).flags(&PATIENT).flags(&FLAGS).form_quorate().await;
    let placement =
        v1::Placement { preferred: ALL.map(str::to_owned).into(), network: "net0".to_owned(), ..<_>::default() };
    let vip = v1::Service { placement: Some(placement), ..stage.single("vip") };
    apply(cluster.agent("n1"), vec![vip]).await.unwrap();
    let at = |node: &'static str| {
        move |now: &Recovery| match ready(now).get("vip") {
            Some(nodes) if nodes[..] == [node] => Ok(()),
            nodes => Err(format!("it is ready at {nodes:?}")),
        }
    };
    cluster.recovered(&ALL, at("n1")).await;
    stage.wrote(1).await;

    let pulled = Instant::now();
    cluster.lab().unplug(0, 1);
    cluster.recovered(&ALL, at("n2")).await;
    println!("the cable of n1 is pulled; the service runs elsewhere after {:.1?}", pulled.elapsed());
    // The service has logged its start and its end at n1, and its start at this node.
    stage.wrote(3).await;
    cluster.lab().plug_in(0, 1);
    // Without this wait, the network would connect no nodes for a moment, and n2 would be as good as any node.
    both_ways(&cluster, "net0 works again", ["n1", "n3"], |link| !is_dead(link, "net0")).await;
    let silent = Instant::now();
    cluster.lab().spoil(0, 2, [Weather::losing(1.0); 2]);
    cluster.recovered(&ALL, |now| at("n1")(now).or(at("n3")(now))).await;
    println!("n2 reaches nobody over the network; the service runs elsewhere after {:.1?}", silent.elapsed());
    let starts: Vec<String> = stage.wrote(5).await.into_iter().filter(|line| line.starts_with("start vip")).collect();
    assert_eq!(starts.len(), 3, "one start at each node: {starts:?}");
}

#[tokio::test]
async fn u1_the_leader_s_agent_freezes() {
    let freeze = |cluster: &Cluster, name: &str| cluster.agent(name).sigstop();
    let thaw = |cluster: &Cluster, name: &str| cluster.agent(name).sigcont();
    only_the_lost_node_s_service_moves(freeze, thaw).await;
}

#[tokio::test]
async fn u1_both_cables_of_the_leader_are_pulled() {
    let pull = |cluster: &Cluster, name: &str| cluster.lab().cut_off(number(name));
    let plug = |cluster: &Cluster, name: &str| cluster.lab().reconnect(number(name));
    only_the_lost_node_s_service_moves(pull, plug).await;
}
