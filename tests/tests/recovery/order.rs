//! Tests that services start level by level, follow their nodes, and obey operators' commands.

use futures_util::StreamExt;
use quorate::{
    EventWatchOptions, Watch,
    v1::{self, control_service_request::Action, event::Kind, recovery_change::Change, watch_events_response::Message},
};
use quorate_tests::{Agent, Cluster, MAX_WAIT, services::*};
use tokio::time::timeout;
use tonic::Code;
use tonic_types::StatusExt;

use super::{plan, ready_count};

fn chain(fixture: &ServiceFixture) -> Vec<v1::Service> {
    let single = |name: &str| fixture.ready_when_logged(fixture.single(name));
    let mut web = requiring(single("web"), &["db"]);
    web.placement = Some(v1::Placement { with: "db".to_owned(), ..<_>::default() });
    vec![single("db"), web, requiring(single("top"), &["web"]), fixture.everywhere("every")]
}

/// Checks that the first lines with these prefixes come in this order.
#[track_caller]
fn assert_order(lines: &[String], prefixes: &[&str]) {
    let positions = prefixes.iter().map(|prefix| {
        lines.iter().position(|line| line.starts_with(*prefix)).unwrap_or_else(|| panic!("no {prefix:?} in {lines:?}"))
    });
    assert!(positions.is_sorted(), "{prefixes:?} in {lines:?}");
}

/// Opens a watch of recovery events, and skips the initial status.
async fn watch_recovery(agent: &Agent) -> Watch<v1::WatchEventsResponse> {
    let options = EventWatchOptions::new().kinds([v1::EventKind::Recovery]);
    let mut events = agent.client().watch_events(options).unwrap();
    while !matches!(next(&mut events).await, Message::Recovery(_)) {}
    events
}

async fn next(events: &mut Watch<v1::WatchEventsResponse>) -> Message {
    let message = timeout(2 * MAX_WAIT, events.next()).await.expect("a message in time");
    message.expect("the stream goes on").unwrap().message.unwrap()
}

/// Reads events until recovery is complete in an epoch. Returns a short text for each change.
async fn changes_until_recovered(events: &mut Watch<v1::WatchEventsResponse>, epoch: u64) -> Vec<String> {
    let mut changes = Vec::new();
    loop {
        let Message::Event(v1::Event { kind: Some(Kind::Recovery(change)), .. }) = next(events).await else { continue };
        match change.change.unwrap() {
            Change::Instance(instance) => {
                let state = instance.state().as_str_name().trim_start_matches("INSTANCE_STATE_");
                changes.push(format!("{} {state} {}", instance.service, instance.node_name));
            }
            Change::Gone(instance) => changes.push(format!("{} gone {}", instance.service, instance.node_name)),
            Change::Step(step) if change.epoch >= epoch && step.stage() == v1::RecoveryStage::Recovered => {
                return changes;
            }
            _ => {}
        }
    }
}

async fn start_chain(fixture: &ServiceFixture, cluster: &Cluster) -> v1::Recovery {
    apply(cluster.agent("n2"), chain(fixture)).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(6)).await
}

#[tokio::test]
async fn r1_services_start_in_order_and_follow_a_killed_node() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    let before = start_chain(&fixture, &cluster).await;
    assert_order(&fixture.lines(), &["start db", "start web", "start top"]);
    let host = ready(&before)["db"][0].clone();
    assert_eq!(ready(&before)["web"], ready(&before)["db"]);
    fixture.clear_log();
    let mut events = watch_recovery(cluster.agent(cluster.others(&host)[1])).await;
    cluster.agent_mut(&host).sigkill();
    let after = cluster.recovered(&cluster.others(&host), ready_count(5)).await;
    let changes = changes_until_recovered(&mut events, after.epoch).await;
    for service in ["db", "web"] {
        let new_node = &ready(&after)[service][0];
        assert_order(&changes, &[&format!("{service} gone {host}"), &format!("{service} READY {new_node}")]);
    }
    assert_order(&changes, &["db READY", "web READY"]);
    println!("recovered after {:?}", after.took);
    let lines = fixture.lines();
    assert_order(&lines, &["start db", "start web"]);
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    let token = |recovery_status: &v1::Recovery| {
        let db = recovery_status.instances.iter().find(|instance| instance.service == "db").unwrap().token.unwrap();
        (db.epoch, db.counter)
    };
    assert!(token(&after) > token(&before), "S1: a later token is higher");
}

#[tokio::test]
async fn operators_drain_move_stop_and_disable() {
    let fixture = ServiceFixture::default();
    let cluster = plan(3).form_quorate().await;
    let before = start_chain(&fixture, &cluster).await;
    let (n1, all) = (cluster.agent("n1"), ["n1", "n2", "n3"]);
    let host = ready(&before)["db"][0].clone();
    fixture.clear_log();
    let drain = v1::DrainNode { node_name: host.clone(), reason: "new disk".to_owned() };
    control(n1, Action::Drain(drain)).await.unwrap();
    let current = cluster.recovered(&all, ready_count(5)).await;
    assert!(!ready(&current).values().flatten().any(|node| *node == host), "{:?}", current.instances);
    assert_order(&fixture.lines(), &["end top", "end web", "end db", "start db"]);
    control(n1, Action::Undrain(host.clone())).await.unwrap();
    cluster.recovered(&all, ready_count(6)).await;

    let request = v1::MoveService { service: "db".to_owned(), instance: 0, node_name: host.clone() };
    control(n1, Action::Move(request)).await.unwrap();
    let has_moved = |current: &v1::Recovery| ready(current)["db"] == [host.clone()];
    cluster
        .recovered(&all, |current| if has_moved(current) { ready_count(6)(current) } else { Err("not yet".into()) })
        .await;
    control(n1, Action::Stop("web".to_owned())).await.unwrap();
    cluster.recovered(&all, ready_count(4)).await;
    control(n1, Action::Start("web".to_owned())).await.unwrap();
    cluster.recovered(&all, ready_count(6)).await;
    fixture.clear_log();
    control(n1, Action::Restart("top".to_owned())).await.unwrap();
    let has_restarted = || fixture.lines().iter().any(|line| line.starts_with("start top"));
    cluster
        .recovered(&all, |current| if has_restarted() { ready_count(6)(current) } else { Err("not yet".into()) })
        .await;
    let disable = v1::DisableService { service: "top".to_owned(), reason: "too dear".to_owned() };
    control(n1, Action::Disable(disable)).await.unwrap();
    cluster.recovered(&all, ready_count(5)).await;

    let code_and_reason = |status: tonic::Status| (status.code(), status.get_details_error_info().unwrap().reason);
    let start = control(n1, Action::Start("top".to_owned())).await.unwrap_err();
    assert_eq!(code_and_reason(start), (Code::FailedPrecondition, "CLUSTER_STATE".to_owned()));
    let unknown = control(n1, Action::Stop("x".to_owned())).await.unwrap_err();
    assert_eq!(code_and_reason(unknown), (Code::NotFound, "SERVICE_NOT_FOUND".to_owned()));
    let request = v1::MoveService { service: "db".to_owned(), instance: 0, node_name: "n9".to_owned() };
    let nowhere = control(n1, Action::Move(request)).await.unwrap_err();
    assert_eq!(code_and_reason(nowhere), (Code::NotFound, "NODE_NOT_FOUND".to_owned()));
    let bad = apply(n1, vec![requiring(fixture.single("a"), &["b"]), requiring(fixture.single("b"), &["a"])]).await;
    let bad = bad.unwrap_err();
    assert!(bad.message().contains("circle: a -> b -> a"), "{bad}");
    assert_eq!(code_and_reason(bad), (Code::InvalidArgument, "SERVICE_INVALID".to_owned()));

    apply(n1, Vec::new()).await.unwrap();
    cluster.recovered(&all, ready_count(0)).await;
    fixture.wait_for_exit().await;
    assert!(!fixture.lines().iter().any(|line| line.starts_with("TWICE")), "{:?}", fixture.lines());
}

#[tokio::test]
async fn a_node_that_leaves_hands_its_services_over_first() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    let before = start_chain(&fixture, &cluster).await;
    let host = ready(&before)["db"][0].clone();
    fixture.clear_log();
    cluster.stop(&[&host]).await;
    cluster.recovered(&cluster.others(&host), ready_count(5)).await;
    let lines = fixture.lines();
    assert_order(&lines, &["end web", "end db", "start db"]);
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
}
