//! System tests of service recovery, with real agents, runners and processes.

mod availability;
mod daemons;
mod forecasts;
mod maintenance;
mod misbehaviour;
mod ocf;
mod order;
mod participants;
mod readiness;
mod right_to_act;
mod risks;
mod roles;
mod scale;
mod units;

use quorate::v1;
use quorate_tests::{Cluster, Plan, services::*};

fn plan(size: usize) -> Plan {
    Plan::new(size).flags(&LONG_TIMEOUTS)
}

/// Removes all services, and waits until no process is left.
async fn remove_services(fixture: &ServiceFixture, cluster: &Cluster) {
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
    fixture.wait_for_exit().await;
}

/// Returns the condition that exactly `count` instances are ready.
fn ready_count(count: usize) -> impl Fn(&v1::Recovery) -> Result<(), String> {
    move |now| {
        let ready: usize = ready(now).values().map(Vec::len).sum();
        if ready == count { Ok(()) } else { Err(format!("{ready} instances are ready: {:?}", now.instances)) }
    }
}

/// Returns the condition that `service` is ready at `node`, and nowhere else.
fn ready_at(service: &'static str, node: &'static str) -> impl Fn(&v1::Recovery) -> Result<(), String> {
    move |now| match ready(now).get(service) {
        Some(nodes) if *nodes == [node] => Ok(()),
        other => Err(format!("it is ready at {other:?}")),
    }
}

fn preferring(node: &str) -> Option<v1::Placement> {
    Some(v1::Placement { preferred: vec![node.to_owned()], ..<_>::default() })
}

fn command_check(script: &str) -> v1::Check {
    let command = ["/bin/sh", "-c", script].map(str::to_owned).into();
    v1::Check { kind: Some(v1::check::Kind::Command(v1::CommandCheck { command })), ..<_>::default() }
}
