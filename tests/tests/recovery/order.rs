//! Tests that services start level by level, follow their nodes, and obey operators' commands.

use futures_util::StreamExt;
use quorate::{
    EventWatchOptions, Watch,
    v1::{self, control_service_request::Action, event::Kind, recovery_change::Change, watch_events_response::Message},
};
use quorate_tests::{Agent, Cluster, LIMIT, services::*};
use tokio::time::timeout;
use tonic::Code;
use tonic_types::StatusExt;

use super::{plan, ready_count};

fn chain(stage: &Stage) -> Vec<v1::Service> {
    let single = |name: &str| stage.ready_when_written(stage.single(name));
    let mut web = requiring(single("web"), &["db"]);
    web.placement = Some(v1::Placement { with: "db".to_owned(), ..<_>::default() });
    vec![single("db"), web, requiring(single("top"), &["web"]), stage.everywhere("every")]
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
async fn events(agent: &Agent) -> Watch<v1::WatchEventsResponse> {
    let options = EventWatchOptions::new().kinds([v1::EventKind::Recovery]);
    let mut events = agent.client().watch_events(options).unwrap();
    while !matches!(next(&mut events).await, Message::Recovery(_)) {}
    events
}

async fn next(events: &mut Watch<v1::WatchEventsResponse>) -> Message {
    let message = timeout(2 * LIMIT, events.next()).await.expect("a message in time");
    message.expect("the stream goes on").unwrap().message.unwrap()
}

/// Reads events until recovery is complete in an epoch. Returns a short text for each change.
async fn told_until_recovered(events: &mut Watch<v1::WatchEventsResponse>, epoch: u64) -> Vec<String> {
    let mut told = Vec::new();
    loop {
        let Message::Event(v1::Event { kind: Some(Kind::Recovery(change)), .. }) = next(events).await else { continue };
        match change.change.unwrap() {
            Change::Instance(one) => {
                let state = one.state().as_str_name().trim_start_matches("INSTANCE_STATE_");
                told.push(format!("{} {state} {}", one.service, one.node_name));
            }
            Change::Gone(one) => told.push(format!("{} gone {}", one.service, one.node_name)),
            Change::Step(step) if change.epoch >= epoch && step.stage() == v1::RecoveryStage::Recovered => return told,
            _ => {}
        }
    }
}

async fn started(stage: &Stage, cluster: &Cluster) -> v1::Recovery {
    apply(cluster.agent("n2"), chain(stage)).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(6)).await
}

#[tokio::test]
async fn r1_services_start_in_order_and_follow_a_killed_node() {
    let stage = Stage::default();
    let mut cluster = plan(3).form_quorate().await;
    let before = started(&stage, &cluster).await;
    assert_order(&stage.lines(), &["start db", "start web", "start top"]);
    let at = ready(&before)["db"][0].clone();
    assert_eq!(ready(&before)["web"], ready(&before)["db"]);
    stage.forget();
    let mut events = events(cluster.agent(cluster.others(&at)[1])).await;
    cluster.agent_mut(&at).kill_dash_nine();
    let after = cluster.recovered(&cluster.others(&at), ready_count(5)).await;
    let told = told_until_recovered(&mut events, after.epoch).await;
    for service in ["db", "web"] {
        let new_node = &ready(&after)[service][0];
        assert_order(&told, &[&format!("{service} gone {at}"), &format!("{service} READY {new_node}")]);
    }
    assert_order(&told, &["db READY", "web READY"]);
    println!("recovered after {:?}", after.took);
    let lines = stage.lines();
    assert_order(&lines, &["start db", "start web"]);
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    let token = |of: &v1::Recovery| {
        let db = of.instances.iter().find(|instance| instance.service == "db").unwrap().token.unwrap();
        (db.epoch, db.counter)
    };
    assert!(token(&after) > token(&before), "S1: a later token is higher");
}

#[tokio::test]
async fn operators_drain_move_stop_and_disable() {
    let stage = Stage::default();
    let cluster = plan(3).form_quorate().await;
    let before = started(&stage, &cluster).await;
    let (n1, all) = (cluster.agent("n1"), ["n1", "n2", "n3"]);
    let at = ready(&before)["db"][0].clone();
    stage.forget();
    let drain = v1::DrainNode { node_name: at.clone(), reason: "new disk".to_owned() };
    control(n1, Action::Drain(drain)).await.unwrap();
    let now = cluster.recovered(&all, ready_count(5)).await;
    assert!(!ready(&now).values().flatten().any(|node| *node == at), "{:?}", now.instances);
    assert_order(&stage.lines(), &["end top", "end web", "end db", "start db"]);
    control(n1, Action::Undrain(at.clone())).await.unwrap();
    cluster.recovered(&all, ready_count(6)).await;

    let shift = v1::MoveService { service: "db".to_owned(), instance: 0, node_name: at.clone() };
    control(n1, Action::Move(shift)).await.unwrap();
    let has_moved = |now: &v1::Recovery| ready(now)["db"] == [at.clone()];
    cluster.recovered(&all, |now| if has_moved(now) { ready_count(6)(now) } else { Err("not yet".into()) }).await;
    control(n1, Action::Stop("web".to_owned())).await.unwrap();
    cluster.recovered(&all, ready_count(4)).await;
    control(n1, Action::Start("web".to_owned())).await.unwrap();
    cluster.recovered(&all, ready_count(6)).await;
    stage.forget();
    control(n1, Action::Restart("top".to_owned())).await.unwrap();
    let has_restarted = || stage.lines().iter().any(|line| line.starts_with("start top"));
    cluster.recovered(&all, |now| if has_restarted() { ready_count(6)(now) } else { Err("not yet".into()) }).await;
    let disable = v1::DisableService { service: "top".to_owned(), reason: "too dear".to_owned() };
    control(n1, Action::Disable(disable)).await.unwrap();
    cluster.recovered(&all, ready_count(5)).await;

    let refused = |status: tonic::Status| (status.code(), status.get_details_error_info().unwrap().reason);
    let start = control(n1, Action::Start("top".to_owned())).await.unwrap_err();
    assert_eq!(refused(start), (Code::FailedPrecondition, "CLUSTER_STATE".to_owned()));
    let unknown = control(n1, Action::Stop("x".to_owned())).await.unwrap_err();
    assert_eq!(refused(unknown), (Code::NotFound, "SERVICE_NOT_FOUND".to_owned()));
    let shift = v1::MoveService { service: "db".to_owned(), instance: 0, node_name: "n9".to_owned() };
    let nowhere = control(n1, Action::Move(shift)).await.unwrap_err();
    assert_eq!(refused(nowhere), (Code::NotFound, "NODE_NOT_FOUND".to_owned()));
    let bad = apply(n1, vec![requiring(stage.single("a"), &["b"]), requiring(stage.single("b"), &["a"])]).await;
    let bad = bad.unwrap_err();
    assert!(bad.message().contains("circle: a -> b -> a"), "{bad}");
    assert_eq!(refused(bad), (Code::InvalidArgument, "SERVICE_INVALID".to_owned()));

    apply(n1, Vec::new()).await.unwrap();
    cluster.recovered(&all, ready_count(0)).await;
    stage.empty().await;
    assert!(!stage.lines().iter().any(|line| line.starts_with("TWICE")), "{:?}", stage.lines());
}

#[tokio::test]
async fn a_node_that_leaves_hands_its_services_over_first() {
    let stage = Stage::default();
    let mut cluster = plan(3).form_quorate().await;
    let before = started(&stage, &cluster).await;
    let at = ready(&before)["db"][0].clone();
    stage.forget();
    cluster.agent(&at).sigterm();
    assert!(cluster.agent_mut(&at).exit().await.success());
    cluster.recovered(&cluster.others(&at), ready_count(5)).await;
    let lines = stage.lines();
    assert_order(&lines, &["end web", "end db", "start db"]);
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
}
