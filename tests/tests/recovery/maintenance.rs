//! Tests of maintenance: services keep running while their agents restart, and nothing is started, stopped or checked.

use std::collections::BTreeMap;

use quorate::v1::{self, control_service_request::Action};
use quorate_tests::{Cluster, services::*, wait_until};

use super::{plan, ready_count};

const ALL: [&str; 3] = ["n1", "n2", "n3"];

/// Counts the starts of each service in the services' log.
fn starts(stage: &Stage) -> BTreeMap<String, usize> {
    let mut starts = BTreeMap::new();
    for line in stage.lines().iter().filter_map(|line| line.strip_prefix("start ")) {
        *starts.entry(line.split_whitespace().next().unwrap().to_owned()).or_default() += 1;
    }
    starts
}

/// Puts the whole cluster into maintenance, as an operator does before stopping agents.
async fn maintained(cluster: &Cluster) {
    cluster.cli(&ALL).json(&["maintenance", "on", "--reason", "upgrade"]).await;
}

#[tokio::test]
async fn services_run_on_while_all_agents_are_restarted() {
    let stage = Stage::default();
    let mut cluster = plan(3).form_quorate().await;
    let services = vec![stage.single("db"), stage.single("web"), stage.everywhere("agent")];
    apply(cluster.agent("n1"), services).await.unwrap();
    cluster.recovered(&ALL, ready_count(5)).await;
    let before = stage.wrote(5).await;
    maintained(&cluster).await;

    // Stop all agents, which also ends quorum.
    ALL.iter().for_each(|name| cluster.agent(name).sigterm());
    for name in ALL {
        assert!(cluster.agent_mut(name).exit().await.success());
    }
    let shells = || ALL.iter().map(|name| stage.processes_named(name)).sum::<usize>();
    wait_until("db and web alone to run on", async || shells() == 2).await;
    ALL.iter().for_each(|name| cluster.agent_mut(name).restart());
    cluster.quorum_all().await;
    cluster.recovered(&ALL, ready_count(5)).await;
    assert_eq!(stage.lines(), before, "nothing was started, ended or told");

    control(cluster.agent("n1"), Action::EndMaintenance(v1::Maintenance::default())).await.unwrap();
    let is_attended = |now: &v1::Recovery| match now.instances.iter().find(|one| one.unattended) {
        None => ready_count(5)(now),
        Some(one) => Err(format!("{one:?}")),
    };
    cluster.recovered(&ALL, is_attended).await;
    let expected = [("agent", 3), ("db", 1), ("web", 1)].map(|(name, count)| (name.to_owned(), count));
    assert_eq!(starts(&stage), expected.into());
    // The services are managed again: an instance that ends is restarted.
    stage.kill();
    wait_until("all have started again", async || starts(&stage).values().sum::<usize>() == 10).await;
}

#[tokio::test]
async fn what_may_still_run_on_a_node_that_is_away_is_started_nowhere_else() {
    let stage = Stage::default();
    let mut cluster = plan(3).form_quorate().await;
    apply(cluster.agent("n1"), vec![stage.single("db")]).await.unwrap();
    let at = ready(&cluster.recovered(&ALL, ready_count(1)).await)["db"][0].clone();
    stage.wrote(1).await;
    maintained(&cluster).await;
    cluster.agent_mut(&at).kill_dash_nine();
    let others = cluster.others(&at);
    cluster.quorum_of(&others).await;
    let other = cluster.agent(others[0]);
    control(other, Action::EndMaintenance(v1::Maintenance::default())).await.unwrap();
    let nowhere = |now: &v1::Recovery| match &now.unplaced[..] {
        [db] if db.obstacles[0].reason.contains("may still run there") => Ok(()),
        other => Err(format!("{other:?}")),
    };
    cluster.recovered(&others, nowhere).await;
    wait_until("it to run there alone", async || (stage.processes_named(&at), starts(&stage)["db"]) == (1, 1)).await;

    // The service ends, which only an operator can know.
    stage.kill();
    wait_until("it has ended", async || stage.processes() == 0).await;
    control(other, Action::ConfirmStopped(at.clone())).await.unwrap();
    cluster.recovered(&others, ready_count(1)).await;
    stage.wrote(2).await;
    assert_eq!(starts(&stage)["db"], 2);
    let refused = control(other, Action::ConfirmStopped(others[1].to_owned())).await.unwrap_err();
    assert!(refused.message().contains("its agent knows"), "{refused}");
}

#[tokio::test]
async fn the_status_includes_each_confirmed_decision() {
    let cluster = plan(1).form_quorate().await;
    let mut stub = recovery_of(cluster.agent("n1")).await;
    let actions = [Action::Maintain(v1::Maintenance::default()), Action::EndMaintenance(v1::Maintenance::default())];
    for action in actions.into_iter().cycle().take(200) {
        let request = v1::ControlServiceRequest { action: Some(action) };
        let revision = stub.control_service(request).await.unwrap().into_inner().revision;
        let status = stub.get_recovery(v1::GetRecoveryRequest {}).await.unwrap().into_inner();
        assert_eq!(status.recovery.unwrap().revision, revision);
    }
}
