//! Tests of the voter set when machines are lost for good: a witness beside two machines, a lost data folder, and a
//! voter that is replaced under load. Also tests which requests to set the voters are refused.

use std::{fs, time::Duration};

use quorate::{
    Client, ClientOptions, Reason,
    v1::{SetVotersRequest, VoterMode},
};
use quorate_core::{
    database::{Database, MAX_RECORDS, RecordKind},
    types::VoterPolicy,
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, Probe, services::LONG_TIMEOUTS, wait_for, wait_until};
use tokio::{sync::watch, task::JoinSet};

const FAST_REPLACEMENT_FLAGS: [&str; 4] = ["--damping-min", "1s", "--voter-grace", "1s"];

fn auto(most: u32) -> SetVotersRequest {
    SetVotersRequest { mode: VoterMode::Auto.into(), most, pinned_names: Vec::new() }
}

fn pinned(names: &[&str]) -> SetVotersRequest {
    let pinned_names = names.iter().map(|&name| name.to_owned()).collect();
    SetVotersRequest { mode: VoterMode::Pinned.into(), most: 0, pinned_names }
}

/// Two machines, n1 and n2, and a witness, n3: whichever is killed, the other two go on, and the witness does not lead.
#[tokio::test]
async fn two_machines_and_witness_survive_any_kill() {
    let mut plan = Plan::new(3).with_quorum().flags(&FAST_REPLACEMENT_FLAGS);
    plan.specs()[2].flags.extend(["--vote", "witness"].map(str::to_owned));
    let mut cluster = plan.start();
    let mut epoch = cluster.quorum_all().await;
    let probe = Probe::start(&cluster);
    cluster.wait_for_voters("n1", 3).await;
    let response = cluster.agent("n1").client().voters().await.unwrap();
    let witnesses: Vec<_> =
        response.voters.iter().filter(|voter| voter.witness).map(|voter| voter.node_name.as_str()).collect();
    assert_eq!((response.voters.len(), witnesses), (3, vec!["n3"]));
    for name in ["n1", "n2", "n3"] {
        cluster.wait_for_new_primary("n3", "n3").await;
        cluster.agent_mut(name).sigkill();
        let rest = cluster.others(name);
        let epoch_without = cluster.quorum_of(&rest).await;
        assert!(epoch_without > epoch, "Q2");
        cluster.wait_for_new_primary(rest[0], "n3").await;
        println!("without {name}: {}", probe.check());
        cluster.agent_mut(name).restart();
        epoch = cluster.quorum_all().await;
        assert!(epoch > epoch_without, "Q2");
    }
    // The witness starts first, and still does not lead.
    cluster.kill(&["n1", "n2", "n3"]);
    cluster.agent_mut("n3").restart();
    cluster.agree(&["n3"]).await;
    assert_eq!(cluster.wait_for_minority("n3").await, ["n1", "n2"]);
    cluster.agent_mut("n2").restart();
    assert!(cluster.quorum_of(&["n2", "n3"]).await > epoch, "Q2");
    cluster.wait_for_new_primary("n3", "n3").await;
    println!("{}", probe.check());
}

/// Returns the name and id of each voter, according to n1.
async fn ids(cluster: &Cluster) -> Vec<(String, String)> {
    let response = cluster.agent("n1").client().voters().await.unwrap();
    response.voters.into_iter().map(|voter| (voter.node_name, voter.node_id)).collect()
}

/// A voter has lost its data folder, and with it its votes. It returns as a new node with the same name, and replaces
/// its old identity.
#[tokio::test]
async fn voter_with_new_disk_replaces_its_old_identity() {
    let mut cluster = Plan::new(3).flags(&FAST_REPLACEMENT_FLAGS).form_quorate().await;
    // The old folder has seen more starts than the new one will.
    cluster.kill_and_agree("n3").await;
    cluster.agent_mut("n3").restart();
    let before = cluster.quorum_all().await;
    let probe = Probe::start(&cluster);
    let old = ids(&cluster).await;
    cluster.agent_mut("n3").sigkill();
    let epoch_without = cluster.quorum_of(&["n1", "n2"]).await;
    assert!(epoch_without > before, "Q2");
    fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.agent_mut("n3").restart();
    assert!(cluster.quorum_all().await > epoch_without, "Q2");
    let mut new = Vec::new();
    wait_until("the new n3 to vote in place of the old one", async || {
        new = ids(&cluster).await;
        // For a moment, both the old and the new n3 vote.
        new.len() == 3 && new[2] != old[2]
    })
    .await;
    assert_eq!((&new[..2], &*new[2].0), (&old[..2], "n3"), "the others vote on");
    println!("{}", probe.check());
    // An acknowledged write comes after the change of voters, which is durable then, too.
    cluster.agent("n1").client().set_voters(auto(3)).await.unwrap();
    // The new voter's vote counts, and it has the necessary data.
    cluster.agent_mut("n1").sigkill();
    cluster.quorum_of(&["n2", "n3"]).await;
    println!("{}", probe.check());
}

/// A client that fails over among all agents.
fn client(cluster: &Cluster, first: &str) -> Client {
    Client::new(ClientOptions::new(cluster.endpoints(first)).call_timeout(Duration::from_secs(10))).unwrap()
}

/// Writes `values` in turn as the maximum of voters, until `stop` is set or the history would overflow. With four
/// nodes, each value lets three vote. Returns the acknowledged values.
async fn write(client: Client, values: &[u32], stop: watch::Receiver<bool>) -> Vec<u32> {
    let mut acknowledged = Vec::new();
    // The history keeps `MAX_RECORDS` records, and there are four writers.
    for &most in values.iter().cycle().take(MAX_RECORDS / 5) {
        if *stop.borrow() {
            break;
        }
        // A failed write may still have taken effect. It is repeated, so that the order is preserved.
        while client.set_voters(auto(most)).await.is_err() {}
        acknowledged.push(most);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    acknowledged
}

/// The policies that the database was given, in order.
fn policies(database: &Database) -> Vec<u32> {
    assert!(database.history.next() <= MAX_RECORDS as u64, "no record was dropped");
    let most = database.history.iter().filter_map(|record| match &record.kind {
        RecordKind::Policy(VoterPolicy::Auto { most }) => Some(*most),
        _ => None,
    });
    most.collect()
}

/// Under continuous writes to the database, a voter is killed for good and a non-voter takes its place. Then the leader
/// is killed. All acknowledged writes survive.
#[tokio::test]
async fn d1_a_voter_is_replaced_under_load() {
    let mut cluster = Plan::new(4).flags(&["--bootstrap-expect", "3"]).flags(&FAST_REPLACEMENT_FLAGS).start();
    let before = cluster.quorum_all().await;
    let voters = cluster.wait_for_voters("n1", 3).await;
    let probe = Probe::start(&cluster);
    let (stop, stopped) = watch::channel(false);
    let ordered = tokio::spawn(write(client(&cluster, "n1"), &[3, 7], stopped.clone()));
    let mut load = JoinSet::new();
    for first in ["n2", "n3", "n4"] {
        load.spawn(write(client(&cluster, first), &[5], stopped.clone()));
    }

    let leader = cluster.primary().await;
    let lost_voter = voters.iter().find(|name| **name != leader).unwrap();
    cluster.agent_mut(lost_voter).sigkill();
    wait_until("a non-voter to vote in its place", async || {
        let current = cluster.voters(&leader).await;
        current.len() == 3 && !current.contains(lost_voter)
    })
    .await;
    // An acknowledged write comes after the change of voters, which is durable then, too.
    wait_for("a write", MAX_WAIT, async || client(&cluster, &leader).set_voters(auto(5)).await).await;
    let rest: Vec<_> = cluster.others(lost_voter).into_iter().map(str::to_owned).collect();
    let rest: Vec<_> = rest.iter().map(String::as_str).collect();
    let replaced = cluster.quorum_of(&rest).await;
    println!("{lost_voter} killed: epoch {before} -> {replaced}; {}", probe.check());
    assert!(replaced > before, "Q2");
    // Leadership may have moved meanwhile.
    let leader = cluster.quorum(rest[0]).await.holder;
    cluster.agent_mut(&leader).sigkill();
    let last: Vec<_> = rest.into_iter().filter(|name| *name != leader).collect();
    let epoch_without = cluster.quorum_of(&last).await;
    assert!(epoch_without > replaced, "Q2");
    println!("{leader} killed, too: epoch {epoch_without}; {}", probe.check());

    stop.send(true).unwrap();
    let (ordered, load) = (ordered.await.unwrap(), load.join_all().await.concat().len());
    println!("{} writes in order and {load} others were acknowledged; {}", ordered.len(), probe.check());
    // An agent that has this last write has all earlier writes.
    let last: Vec<_> = last.into_iter().map(str::to_owned).collect();
    let both = || pinned(&[&last[0], &last[1]]);
    wait_for("the last write", MAX_WAIT, async || cluster.agent(&last[0]).client().set_voters(both()).await).await;
    for name in &last {
        let client = cluster.agent(name).client();
        let is_pinned = async || client.voters().await.is_ok_and(|response| response.mode() == VoterMode::Pinned);
        wait_until("the last write to be known everywhere", is_pinned).await;
    }
    probe.check();
    for name in &last {
        cluster.stop(&[name]).await;
        let stored = policies(&cluster.agent(name).database().await);
        println!("{name} has {} writes", stored.len());
        let others = stored.iter().filter(|most| **most == 5).count();
        assert!(others >= load, "D1: {name} has {others} of {load} acknowledged writes");
        let mut stored = stored.iter();
        let lost = ordered.iter().position(|most| !stored.any(|value| value == most));
        assert_eq!(lost, None, "D1: {name} lacks an acknowledged write, or has it in another order");
    }
}

#[tokio::test]
async fn invalid_set_voters_requests_are_refused() {
    let cluster = Plan::new(4).flags(&LONG_TIMEOUTS).flags(&["--bootstrap-expect", "3"]).start();
    let epoch = cluster.quorum_all().await;
    // The leader itself is the first to know that it leads.
    let settled = async || {
        let mut all = Vec::new();
        for agent in cluster.agents() {
            all.push(agent.client().voters().await.map_err(|error| error.to_string())?);
        }
        let has_leader = all[0].voters.iter().any(|voter| voter.leader);
        let are_equal = all.iter().all(|response| response.voters == all[0].voters);
        if has_leader && are_equal && all[0].voters.len() == 3 {
            Ok(all.swap_remove(0))
        } else {
            Err(format!("{all:?}"))
        }
    };
    let before = wait_for("all to know the same voters and their leader", MAX_WAIT, settled).await;
    let voting: Vec<_> = before.voters.iter().map(|voter| voter.node_name.as_str()).collect();
    let non_voter = cluster.agents().iter().find(|agent| !voting.contains(&agent.name())).unwrap().name();
    let eight: Vec<_> = (1..=8).map(|number| format!("n{number}")).collect();
    let eight: Vec<_> = eight.iter().map(String::as_str).collect();
    let bad = Reason::BadRequest;
    let cases = [
        ("an even number", auto(2), &bad),
        ("an even number", auto(4), &bad),
        ("too many", auto(9), &bad),
        ("far too many", auto(u32::MAX), &bad),
        ("names for auto", SetVotersRequest { pinned_names: vec!["n1".to_owned()], ..auto(3) }, &bad),
        ("no mode", SetVotersRequest::default(), &bad),
        ("nobody", pinned(&[]), &bad),
        ("too many names", pinned(&eight), &bad),
        ("a name twice", pinned(&["n1", "n2", "n2"]), &bad),
        ("no name", pinned(&["n1", "", "n3"]), &bad),
        ("an unknown name", pinned(&["n1", "n2", "n9"]), &Reason::NodeNotFound),
    ];
    for endpoint in [voting[0], non_voter] {
        for (label, request, reason) in &cases {
            let result = cluster.agent(endpoint).client().set_voters(request.clone()).await;
            let error = result.expect_err(label);
            assert_eq!(error.reason(), Some(*reason), "{label}, asked of {endpoint}: {error}");
            println!("{label}, asked of {endpoint}: {error}");
        }
    }
    for agent in cluster.agents() {
        let current = agent.client().voters().await.unwrap();
        assert_eq!((&current.voters, current.mode(), current.most), (&before.voters, before.mode(), before.most));
    }
    assert_eq!(cluster.quorum_all().await, epoch, "nothing has changed");
}
