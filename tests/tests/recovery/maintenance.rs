//! Tests of maintenance: services keep running while their agents restart, and nothing is started, stopped or checked.

use std::collections::BTreeMap;

use quorate::v1::{self, control_service_request::Action};
use quorate_tests::{Cluster, services::*, wait_until};

use super::{plan, ready_count};

const ALL: [&str; 3] = ["n1", "n2", "n3"];

/// Counts the starts of each service in the services' log.
fn starts(fixture: &ServiceFixture) -> BTreeMap<String, usize> {
    let mut starts = BTreeMap::new();
    for line in fixture.lines().iter().filter_map(|line| line.strip_prefix("start ")) {
        *starts.entry(line.split_whitespace().next().unwrap().to_owned()).or_default() += 1;
    }
    starts
}

/// Puts the whole cluster into maintenance, as an operator does before stopping agents.
async fn begin_maintenance(cluster: &Cluster) {
    cluster.cli(&ALL).json(&["maintenance", "on", "--reason", "upgrade"]).await;
}

#[tokio::test]
async fn services_keep_running_while_all_agents_restart() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    let services = vec![fixture.single("db"), fixture.single("web"), fixture.everywhere("agent")];
    apply(cluster.agent("n1"), services).await.unwrap();
    cluster.recovered(&ALL, ready_count(5)).await;
    let before = fixture.wait_for_lines(5).await;
    begin_maintenance(&cluster).await;

    // Stop all agents, which also ends quorum.
    cluster.stop(&ALL).await;
    let shells = || ALL.iter().map(|name| fixture.processes_on(name)).sum::<usize>();
    wait_until("db and web alone to run on", async || shells() == 2).await;
    cluster.restart(&ALL);
    cluster.quorum_all().await;
    cluster.recovered(&ALL, ready_count(5)).await;
    assert_eq!(fixture.lines(), before, "nothing was started, ended or told");

    control(cluster.agent("n1"), Action::EndMaintenance(v1::Maintenance::default())).await.unwrap();
    let is_attended = |status: &v1::Recovery| match status.instances.iter().find(|instance| instance.unattended) {
        None => ready_count(5)(status),
        Some(instance) => Err(format!("{instance:?}")),
    };
    cluster.recovered(&ALL, is_attended).await;
    let expected = [("agent", 3), ("db", 1), ("web", 1)].map(|(name, count)| (name.to_owned(), count));
    assert_eq!(starts(&fixture), expected.into());
    // The services are managed again: an instance that ends is restarted.
    fixture.kill();
    wait_until("all have started again", async || starts(&fixture).values().sum::<usize>() == 10).await;
}

#[tokio::test]
async fn service_of_lost_node_in_maintenance_awaits_confirmation() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    apply(cluster.agent("n1"), vec![fixture.single("db")]).await.unwrap();
    let host = ready(&cluster.recovered(&ALL, ready_count(1)).await)["db"][0].clone();
    fixture.wait_for_lines(1).await;
    begin_maintenance(&cluster).await;
    cluster.agent_mut(&host).sigkill();
    let others = cluster.others(&host);
    cluster.quorum_of(&others).await;
    let other = cluster.agent(others[0]);
    control(other, Action::EndMaintenance(v1::Maintenance::default())).await.unwrap();
    let is_unplaced = |status: &v1::Recovery| match &status.unplaced[..] {
        [db] if db.obstacles[0].reason.contains("may still run there") => Ok(()),
        other => Err(format!("{other:?}")),
    };
    cluster.recovered(&others, is_unplaced).await;
    wait_until("it to run there alone", async || (fixture.processes_on(&host), starts(&fixture)["db"]) == (1, 1)).await;

    // The service ends, which only an operator can know.
    fixture.kill();
    wait_until("it has ended", async || fixture.processes() == 0).await;
    control(other, Action::ConfirmStopped(host.clone())).await.unwrap();
    cluster.recovered(&others, ready_count(1)).await;
    fixture.wait_for_lines(2).await;
    assert_eq!(starts(&fixture)["db"], 2);
    let refusal = control(other, Action::ConfirmStopped(others[1].to_owned())).await.unwrap_err();
    assert!(refusal.message().contains("its agent knows"), "{refusal}");
}

#[tokio::test]
async fn the_status_includes_each_confirmed_decision() {
    let cluster = plan(1).form_quorate().await;
    let mut stub = recovery_client(cluster.agent("n1"));
    let actions = [Action::Maintain(v1::Maintenance::default()), Action::EndMaintenance(v1::Maintenance::default())];
    for action in actions.into_iter().cycle().take(200) {
        let request = v1::ControlServiceRequest { action: Some(action) };
        let revision = stub.control_service(request).await.unwrap().into_inner().revision;
        let status = stub.get_recovery(v1::GetRecoveryRequest {}).await.unwrap().into_inner();
        assert_eq!(status.recovery.unwrap().revision, revision);
    }
}
