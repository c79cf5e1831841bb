//! One round of the recovery benchmark: in a fresh cluster, one node runs all services and is killed.

use std::time::{Duration, Instant};

use quorate::v1::{self, placement::Count};
use quorate_tests::{
    Cluster, Lab, Plan,
    services::{ServiceFixture, apply, ready},
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{sleep, timeout};

use super::{
    Case, Round,
    observers::{Observers, pipe, script},
    timeline::Timeline,
};
use crate::run::SETTLE_TIME;

/// Number of agents in the cluster.
const NODES: usize = 3;
/// Timeout of the recovery, after which the round fails.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs one round. With `was_leader`, the killed node is the leader of the cluster.
///
/// # Errors
/// When the cluster does not behave as expected.
pub(super) async fn run(case: Case, was_leader: bool) -> Result<Round, String> {
    let mut cluster = Plan::inside(Lab::new(NODES, 1)).with_quorum().form().await;
    cluster.quorum_all().await;
    let leader = cluster.primary().await;
    let others = cluster.others(&leader);
    let victim = if was_leader { leader } else { others[NODES - 2].to_owned() };
    let stage = ServiceFixture::default();
    let programs = pipe(stage.file("running"))?;
    start_services(&cluster, case, &stage, &victim).await?;
    let survivors: Vec<_> = cluster.agents().iter().filter(|agent| agent.name() != victim).collect();
    let mut observers = Observers::start(&survivors, programs, &victim).await?;
    sleep(SETTLE_TIME).await;
    let epoch = cluster.quorum(survivors[0].name()).await.epoch;

    let kill = kill_node(&mut cluster, &victim);
    let mut timeline = Timeline::new(kill, NODES - 1, case.services, epoch);
    let finished = async {
        loop {
            let (at, observation) = observers.next().await?;
            timeline.record(at, observation);
            if let Some(times) = timeline.times() {
                return Ok(Round { case, was_leader, times });
            }
        }
    };
    timeout(RECOVERY_TIMEOUT, finished)
        .await
        .unwrap_or_else(|_| Err(format!("it is not over after {RECOVERY_TIMEOUT:?}: {timeline:?}")))
}

/// Starts all services on `node`.
async fn start_services(cluster: &Cluster, case: Case, stage: &ServiceFixture, node: &str) -> Result<(), String> {
    let services = (0..case.services).map(|number| service(case, number, stage, node)).collect();
    apply(cluster.agent(node), services).await.map_err(|error| error.to_string())?;
    let all_ready = |recovery: &v1::Recovery| match ready(recovery).values().flatten().filter(|at| *at == node).count()
    {
        all if all == case.services => Ok(()),
        count => Err(format!("{count} are ready on {node}")),
    };
    cluster.recovered(&["n1", "n2", "n3"], all_ready).await;
    Ok(())
}

fn service(case: Case, number: usize, stage: &ServiceFixture, node: &str) -> v1::Service {
    let name = |number: usize| format!("s{number:03}");
    let below = number.checked_sub(case.services / case.levels);
    let placement = v1::Placement {
        count: Some(Count::Instances(1)),
        preferred: vec![node.to_owned()],
        ..v1::Placement::default()
    };
    v1::Service {
        requires: below.map(name).into_iter().collect(),
        placement: Some(placement),
        ..stage.script(&name(number), &script(&name(number), &stage.file("running")))
    }
}

/// Kills the agent and all its processes at once. The node's kernel notifies the survivors.
fn kill_node(cluster: &mut Cluster, node: &str) -> Instant {
    let number = cluster.agents().iter().position(|agent| agent.name() == node).expect("an agent") + 1;
    let all = cluster.lab().processes(number).into_iter().filter_map(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
    let all: Vec<Pid> = all.collect();
    let kill = Instant::now();
    // All stop first: a runner that outlives its agent would report the end of its service, which then starts early.
    for signal in [Signal::STOP, Signal::KILL] {
        // A process that has ended meanwhile needs no signal.
        all.iter().for_each(|&pid| _ = kill_process(pid, signal));
    }
    cluster.agent_mut(node).sigkill();
    kill
}
