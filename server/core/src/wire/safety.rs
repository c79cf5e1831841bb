//! The parts of reports and orders that serve fencing, probes and ordered stops.
//! A *unit* is an instance on a node. A *duty* is the stored record that it may run there. A *probe* checks whether the
//! resource of a service is active on a node. A *stray* is an instance that runs although this agent did not start it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use super::{ReplicaReport, RoleOrders, SiteState};
use crate::types::{
    Duration, Identity, NodeId, NodeName, ServiceName, Slot,
    fencing::{Device, WatchdogTerm},
};

/// Details of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct UnitSafety {
    /// The serial number under which the instance may run; 0 if it has ended, and starts only under a new number.
    pub serial: u64,
    /// Its `grace` and `loss_timeout` together.
    pub loss_time: Duration,
    /// Whether it has failed to stop.
    pub is_stuck: bool,
    /// With `is_stuck`: whether that stop has followed a failure of the instance.
    pub stops_after_failure: bool,
    /// Whether this start of the agent has found it running, and has not adopted it.
    pub is_stray: bool,
    /// Whether only a probe says that the instance runs. A failed probe says so too.
    pub is_from_probe: bool,
    /// Whether its definition has `fence_on_stop_failure`.
    pub asks_for_fencing: bool,
    /// Whether a later service of its group has failed to stop.
    pub precedes_failed_stop: bool,
    /// Whether the instance has become ready, or has left maintenance, too recently to count as healthy.
    pub is_recent: bool,
    /// The last [`Guard::failed_change`] of its orders.
    pub failed_change: u64,
    /// The watchdog that guards it.
    pub watchdog: Option<WatchdogTerm>,
}

/// The conditions under which an instance runs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Guard {
    /// Whether it may start only with a duty (F1).
    pub needs_duty: bool,
    /// The serial number in its duty; 0 if it has none.
    pub duty: u64,
    /// Time after its `grace` for which it may wait for its dependents (U7).
    pub stop_delay: Duration,
    /// The number of a rolling change of its service that has failed; 0 if there is none.
    pub failed_change: u64,
    /// Whether it requires fencing, so that the watchdog guards it.
    pub watchdog: bool,
}

/// Details of a member.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NodeSafety {
    /// Identity of this start of the member's agent.
    pub identity: Identity,
    /// A number that is equal for agents that see the same resources; 0 if it is unknown.
    pub machine: u64,
    /// The ids that its data folder had before it was repaired.
    pub former_ids: Vec<NodeId>,
    /// The services that it has probed, with their versions.
    pub probes: BTreeMap<ServiceName, u64>,
    /// The services whose last probe had no result, with the reasons.
    pub failed_probes: BTreeMap<ServiceName, String>,
    /// The services whose last probe found a required program missing.
    pub not_installed: Vec<ServiceName>,
    /// Whether its agent has yet to finish its first probes. Its machine may have mounted anything while it booted.
    pub is_new: bool,
    /// The results of its fence jobs, by id.
    pub results: BTreeMap<u64, FenceResult>,
    /// Its armed watchdog, or the reason why that failed; none while neither is known.
    pub watchdog: Option<Result<Watchdog, String>>,
    /// Whether it takes part in a shutdown of the cluster that is still under way.
    pub shuts_down: bool,
    /// The [`NodeOrders::maintenance_revision`] of its last orders.
    pub maintenance_revision: u64,
    /// In a cluster of clusters: the state of the cluster that the member represents.
    pub site: Option<Arc<SiteState>>,
    /// Its live instances of services with a promoted role.
    pub replicas: BTreeMap<ServiceName, ReplicaReport>,
}

impl NodeSafety {
    /// Returns whether the member has the data folder of `holder`, and so knows what that agent has left running.
    #[must_use]
    pub fn succeeds(&self, holder: &Identity) -> bool {
        self.identity.name == holder.name && (self.identity.id == holder.id || self.former_ids.contains(&holder.id))
    }
}

/// An armed watchdog.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Watchdog {
    /// The guarantee of the watchdog.
    pub term: WatchdogTerm,
    /// Whether it can hang with its machine: it is software, or part of a virtual machine.
    pub is_weak: bool,
}

/// Orders for a member as a whole.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct NodeOrders {
    /// The services to probe.
    pub probes: Vec<ServiceName>,
    /// The stray instances of the member that the primary knows.
    pub strays: Vec<Slot>,
    /// The actions to run on fence devices. All others are cancelled.
    pub jobs: Vec<FenceJob>,
    /// The watchdog to arm.
    pub watchdog: Option<Arc<Device>>,
    /// Longest time for which the member delays its departure, so that services stop with quorum. With zero, the member
    /// may leave.
    pub stop_time: Duration,
    /// Whether the whole cluster shuts down.
    pub shuts_down: bool,
    /// The present `stop_timeout` of each service whose instance is stopping or has an earlier definition.
    pub stop_timeouts: BTreeMap<ServiceName, Duration>,
    /// The resources that require fencing, among the resources that the member probes or runs. Their definitions need
    /// not say so.
    pub fenced_resources: BTreeSet<ServiceName>,
    /// The revision of the catalog, while the catalog says that an instance may run in maintenance on the member;
    /// otherwise 0.
    pub maintenance_revision: u64,
    /// Whether the member is in maintenance. It then repeats its probes of storage.
    pub in_maintenance: bool,
    /// The orders for its instances of services with a promoted role.
    pub roles: BTreeMap<ServiceName, RoleOrders>,
}

/// One call of a fence agent, the program that operates a fence device.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FenceJob {
    /// Unique within an epoch.
    pub id: u64,
    /// The device.
    pub device: Arc<Device>,
    /// The node that it acts on.
    pub target: NodeName,
    /// The action.
    pub action: FenceAction,
}

/// An action of a fence agent. `reboot` proves nothing, so it is never used.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum FenceAction {
    /// Switches the node off.
    Off,
    /// Asks whether it is on.
    Status,
    /// Switches it on.
    On,
}

/// The result of an action.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum FenceResult {
    /// The device says that the node is on.
    On,
    /// The device says that the node is off.
    Off,
    /// The action failed, for this reason.
    Failed(String),
}
