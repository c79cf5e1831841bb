//! Samples the metrics of a node that have no events of their own: links, voters, services, and how near it is to its limits.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_agent_transport::Traffic;
use quorate_core::{
    quorum::QuorumStatus,
    recovery::FenceStage,
    types::ServiceName,
    values::{MAX_LEASES, MAX_TOTAL_BYTES, MAX_VALUES},
    wire::UnitState,
};
use tokio::time::{MissedTickBehavior, interval};

use crate::{
    driver::{Handle, HandleError, NodeReader},
    metrics::{Load, Metrics},
};

/// Interval between two samples.
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);

const UNIT_STATES: [(UnitState, &str); 8] = [
    (UnitState::Waiting, "waiting"),
    (UnitState::Claiming, "claiming"),
    (UnitState::Starting, "starting"),
    (UnitState::Ready, "ready"),
    (UnitState::Backoff, "backoff"),
    (UnitState::Stopping, "stopping"),
    (UnitState::Frozen, "frozen"),
    (UnitState::Failed, "failed"),
];

impl Metrics {
    /// Takes a sample of a node. Returns its quorum status.
    ///
    /// # Errors
    /// [`HandleError`] when its driver has ended.
    pub async fn sample_node(&self, handle: &Handle, traffic: &Traffic) -> Result<QuorumStatus, HandleError> {
        let quorum = handle.quorum().await?;
        let mut names: BTreeSet<_> = quorum.voters.iter().map(|voter| voter.name.clone()).collect();
        let read = move |node: NodeReader<'_>| {
            names.extend(node.linked_nodes().cloned());
            let nodes: Vec<_> = names.iter().filter_map(|name| node.node(node.now(), name)).collect();
            (nodes, node.distrust(), load(&node))
        };
        let (nodes, distrust, load) = handle.inspect(read).await?;
        self.record_sample(&nodes, &quorum, distrust, traffic);
        self.record_load(&load);
        Ok(quorum)
    }

    /// Takes samples of a node until its driver ends.
    pub async fn run_sampler(&self, handle: &Handle, traffic: &Traffic) {
        let mut ticks = interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.sample_node(handle, traffic).await.is_ok() {
            ticks.tick().await;
        }
    }
}

/// The load at this moment.
fn load(reader: &NodeReader<'_>) -> Load {
    let allowed = reader.limits();
    let ((sessions, names, barriers), bytes) =
        reader.state().map_or(((0, 0, 0), 0), |state| (state.sizes(), state.bytes()));
    let values = reader.values();
    let share = |used: usize, limit: usize| used as f64 / limit as f64;
    let limits = BTreeMap::from([
        ("sessions", share(sessions, allowed.sessions)),
        ("names", share(names + barriers, allowed.names)),
        ("state_bytes", share(bytes, allowed.state_bytes)),
        ("leases", values.leases as f64 / MAX_LEASES as f64),
        ("values", values.count as f64 / MAX_VALUES as f64),
        ("values_bytes", values.bytes as f64 / MAX_TOTAL_BYTES as f64),
        ("etcd_bytes", values.etcd.quota_bytes() as f64 / quorate_core::values::etcd::QUOTA_BYTES as f64),
        ("etcd_leases", values.etcd.leases as f64 / MAX_LEASES as f64),
    ]);
    let units = reader.recovery().units();
    let instances = UNIT_STATES.map(|(state, name)| (name, units.iter().filter(|unit| unit.state == state).count()));
    let not_ready = reader.recovery().not_ready();
    // The whole status is large, so only clusters with roles build it.
    let has_roles = not_ready.keys().any(ServiceName::is_role);
    let status = has_roles.then(|| reader.recovery().status(reader.now().at)).flatten();
    let fencing = reader.recovery().fence_status();
    let unfenced = fencing.iter().filter(|node| matches!(node.stage, FenceStage::Pending | FenceStage::Blocked));
    Load {
        unfenced_nodes: unfenced.count(),
        fencing_problems: fencing.iter().map(|node| node.problems.len()).sum(),
        failed_stops: units.iter().filter(|unit| unit.safety.is_stuck).count(),
        limits,
        instances: instances.into(),
        not_ready: not_ready.into_iter().map(|(service, count)| (service.to_string(), count)).collect(),
        replicas: status.map(|status| status.replicas).unwrap_or_default(),
        database: reader.database(),
        etcd: values.etcd,
    }
}
