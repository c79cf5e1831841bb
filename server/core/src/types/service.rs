//! Service definitions, as far as recovery needs them. Only the agent decodes how a program is run.
//!
//! An instance holds an exclusive *name* (a lock), and has the *right* to run while its node has quorum. A *duty* is a
//! stored record that it may run on a node, and a *proof* is evidence that it has ended. In a cluster of clusters each
//! node is the *seat* of a whole cluster (*site*), and each service is a *ticket*: a site's permit to run services.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};
use core::ops::RangeInclusive;

use super::{Duration, Network, NodeName, ServiceName, Slot, resource::Resource};

/// Allowed range of levels.
pub const LEVEL_RANGE: RangeInclusive<u32> = 0..=1000;
/// Maximum number of instances of a service with a fixed number of instances.
pub const MAX_INSTANCES: u32 = 1000;
/// Maximum size of the description of how to run a service, in bytes.
pub const MAX_BODY_BYTES: usize = 64 * 1024;
/// Maximum number of names in one list of a service.
pub const MAX_LIST_LEN: usize = 64;
/// Allowed times for starting and stopping.
pub const TIMEOUT_RANGE: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_secs(3600);

/// Longest `grace` and `loss_timeout` together, where a duty covers them.
pub const MAX_LOSS_TIME: Duration = Duration::from_secs(3600);
/// The `grace` of a service that does not set it.
pub const DEFAULT_GRACE: Duration = Duration::from_millis(500);

/// Reservation time of a name that only an operator may free: longer than any clock counts.
pub const UNTIL_FREED: Duration = Duration::from_nanos(u64::MAX);

/// Returns whether a reservation time stems from [`UNTIL_FREED`]. The silence of the holder has shortened it a little.
#[must_use]
pub fn lasts_until_freed(time: Duration) -> bool {
    time > UNTIL_FREED / 2
}

/// A set of *units*: instances, each with the node on which it runs.
pub type Units = BTreeSet<(Slot, NodeName)>;

/// Times that limit how long an instance keeps running after its right has expired. In a cluster of clusters an
/// "instance" is a group of services in a whole site, which takes longer to stop. There the times depend on the failure
/// detection timeout.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct LossTimes {
    /// Longest `grace` and `loss_timeout` together that the reservation of a name covers. Longer times need a duty.
    pub max: Duration,
    /// Time by which the reservation of a name outlasts the time for which its instance may keep running. Killing takes
    /// this long on a busy machine.
    pub margin: Duration,
    /// TTL of the session that holds the names of a node's instances. It covers `max` and `margin`.
    pub ttl: Duration,
}

impl LossTimes {
    /// The times for a cluster of machines.
    pub const LOCAL: Self =
        Self { max: Duration::from_secs(4), margin: Duration::from_millis(250), ttl: Duration::from_secs(5) };

    /// Returns the times for a cluster of clusters that detects a silent site after `detect_timeout`.
    #[must_use]
    pub fn of_sites(detect_timeout: Duration) -> Self {
        let Self { max, margin, ttl } = Self::LOCAL;
        Self {
            max: max.max(detect_timeout * 4),
            margin: margin.max(detect_timeout / 4),
            ttl: ttl.max(detect_timeout * 5),
        }
    }
}

/// The part of a service definition that recovery needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Service {
    /// The name.
    pub name: ServiceName,
    /// Catalog revision of the last change to how the service is run. Instances of other versions are replaced.
    pub version: u64,
    /// Catalog revision of the last change of any kind. Instances continue with the new definition.
    pub revision: u64,
    /// Whether the service is a task: it is finished when it has ended successfully, and does not run again.
    pub task: bool,
    /// Starts after these services, if they run at all.
    pub after: Vec<ServiceName>,
    /// Runs only while these services are ready.
    pub requires: Vec<ServiceName>,
    /// The lowest allowed level. Lower levels start first.
    pub level: u32,
    /// Runs only while this site holds this ticket. The name is that of a service in the cluster of clusters.
    pub ticket: Option<ServiceName>,
    /// For a ticket: the services that must be ready in a site before the site gets the ticket.
    pub site_needs: Vec<String>,
    /// Placement rules.
    pub placement: Placement,
    /// Behaviour without quorum.
    pub without_quorum: WithoutQuorum,
    /// How long the service keeps running after quorum is lost, since quorum may return.
    pub grace: Duration,
    /// Time for an instance to stop after it lost its right to run. Then it is killed.
    pub loss_timeout: Duration,
    /// Failover policy of a single instance whose node is lost.
    pub failover: Failover,
    /// Protection of the service's resources.
    pub safeguards: Safeguards,
    /// The resource that the service controls.
    pub resource: Resource,
    /// Behaviour in a transition.
    pub in_transition: InTransition,
    /// Time to become ready.
    pub start_timeout: Duration,
    /// Time to stop. Then the instance is killed.
    pub stop_timeout: Duration,
    /// Restart policy after a failure.
    pub restart: Restart,
    /// The part that the service has in a promotion.
    pub promotion: Promotion,
    /// Encoded description of how to run the service. Only the agent decodes it.
    pub body: Arc<[u8]>,
}

/// The part that a service has in a promotion. The catalog holds a promoted role as a service of its own, which requires
/// its replicas and is placed with them. The role starts with a promotion, and stops with a demotion.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub enum Promotion {
    /// The service has no role.
    #[default]
    None,
    /// The instances are *replicas*, some of which get this role.
    Replicas(Arc<Service>),
    /// The service is the role of another one.
    Role(RoleRules),
}

/// The conditions of a promotion.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RoleRules {
    /// Number of replicas that must be ready.
    pub min_ready: u32,
    /// Whether a command measures the scores. They then say how much data a replica has, so a lower one can catch up.
    /// Otherwise they are ranks that a resource agent stores as attributes.
    pub has_score_command: bool,
    /// Time in which a replica must reach a score of its primary to stay in sync.
    pub max_lag: Duration,
    /// How the replicas get the writes of their primary.
    pub replication: Replication,
}

/// How replicas get the writes of their primary. It decides what a failover waits for (P7).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Replication {
    /// Only the last primary is known to have all writes, so nothing replaces it that has not caught up.
    Unknown,
    /// The last writes may be lost with the node of the primary, or if it keeps failing.
    Asynchronous,
    /// Any `min_ready` replicas have all confirmed writes.
    Synchronous,
}

impl RoleRules {
    /// The default of `max_lag`.
    pub const DEFAULT_MAX_LAG: Duration = Duration::from_secs(20);
    /// Number of runs of the score command that `max_lag` spans at least.
    pub const MIN_LAG_INTERVALS: u32 = 3;

    /// Returns rules for asynchronous replication, with the default `max_lag`.
    #[must_use]
    pub const fn new(min_ready: u32, has_score_command: bool) -> Self {
        Self { min_ready, has_score_command, max_lag: Self::DEFAULT_MAX_LAG, replication: Replication::Asynchronous }
    }
}

/// Protection against a second copy, beyond the exclusive name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Safeguards {
    /// Whether a failover needs proof.
    pub fencing: Fencing,
    /// Whether a failover of the service's promoted role needs proof, even if that of its instances does not.
    pub fences_role: bool,
    /// Whether to fence a member on which the instance fails to stop.
    pub fence_on_stop_failure: bool,
    /// Whether the service controls something that exists outside its processes: an OCF resource or a systemd unit.
    pub is_resource: bool,
    /// Whether all members check that the resource is not active on them before it starts.
    pub probe: bool,
}

/// Whether a service needs proof that its lost instance has ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Fencing {
    /// A timeout is enough.
    #[default]
    None,
    /// Only proof is enough, because the service outlives its processes (F9).
    Implied,
    /// Only proof is enough, because the service is storage or its definition says so.
    Required,
}

/// Placement rules of a service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Placement {
    /// Number of instances.
    pub count: Count,
    /// Only nodes with these labels.
    pub selector: Vec<(String, String)>,
    /// Only nodes on which this network reaches others. If it reaches none anywhere, a carrier is enough.
    pub network: Option<Network>,
    /// Preferred nodes, in order.
    pub preferred: Vec<NodeName>,
    /// Whether the service runs only on the preferred nodes.
    pub only_preferred: bool,
    /// Spread evenly over the values of this label.
    pub spread: Option<String>,
    /// Whether an instance stays on its node even if another node suits better.
    pub keep: bool,
    /// Only nodes with an instance of this service.
    pub with: Option<ServiceName>,
    /// Never on a node with one of these services.
    pub apart: Vec<ServiceName>,
}

/// Number of instances of a service.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Count {
    /// One on each suitable node.
    Every,
    /// This many in the cluster, at most one on each node. An exclusive name protects each of them.
    Exactly(u32),
}

/// Behaviour of a service without quorum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum WithoutQuorum {
    /// The service stops.
    Stop,
    /// The service is paused by a signal, and continues later if it is still placed on this node.
    Freeze,
    /// The service keeps running.
    CarryOn,
}

/// Failover policy of a single instance whose node is lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Failover {
    /// Another node starts the instance as soon as it has certainly ended.
    #[default]
    Auto,
    /// Another node starts the instance when an operator has freed its name. The instance does not move after its own
    /// failures either.
    Manual,
}

/// Behaviour of a service in a transition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum InTransition {
    /// The service keeps running, and is not notified.
    Keep,
    /// The service receives a signal.
    Signal,
    /// The service stops at once, and starts again at its level.
    Restart,
}

/// Restart policy for a failed instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Restart {
    /// Number of restarts within `window` before the instance moves to another node.
    pub tries: u32,
    /// The time in which attempts count.
    pub window: Duration,
    /// The pause before the first attempt. It doubles with each further attempt.
    pub pause: Duration,
    /// The longest pause.
    pub pause_max: Duration,
}

impl Service {
    /// Returns the promoted role of a service whose instances are replicas.
    #[must_use]
    pub fn role(&self) -> Option<&Arc<Self>> {
        if let Promotion::Replicas(role) = &self.promotion { Some(role) } else { None }
    }

    /// Returns, for a promoted role, the service of its replicas and the conditions of a promotion.
    #[must_use]
    pub fn as_role(&self) -> Option<(&ServiceName, RoleRules)> {
        let Promotion::Role(rules) = self.promotion else { return None };
        Some((self.placement.with.as_ref()?, rules))
    }

    /// Returns whether the service has a role whose scores tell which instance has the data.
    #[must_use]
    pub fn has_score(&self) -> bool {
        self.role().and_then(|role| role.as_role()).is_some_and(|(_, rules)| rules.has_score_command)
    }

    /// Returns whether the service is storage: a known kind of storage, or any service whose definition requires fencing.
    #[must_use]
    pub fn is_storage(&self) -> bool {
        self.safeguards.fencing == Fencing::Required
    }

    /// Whether instances can continue with another definition, as far as recovery knows.
    #[must_use]
    pub fn can_update_in_place(&self, other: &Self) -> bool {
        let fixed_fields = |service: &Self| {
            let Self { without_quorum, grace, loss_timeout, failover, in_transition, task, .. } = *service;
            (service.is_exclusive(), without_quorum, grace, loss_timeout, failover, in_transition, task)
        };
        fixed_fields(self) == fixed_fields(other)
            && self.ticket == other.ticket
            && self.role().is_some() == other.role().is_some()
    }

    /// Whether two definitions are equal, whatever their revisions.
    #[must_use]
    pub fn has_same_definition(&self, other: &Self) -> bool {
        *self == Self { version: self.version, revision: self.revision, ..other.clone() }
    }

    /// Whether exclusive names protect the service's instances.
    #[must_use]
    pub fn is_exclusive(&self) -> bool {
        matches!(self.placement.count, Count::Exactly(_))
    }

    /// Returns whether the service's only instance opens storage that is made for one node.
    #[must_use]
    pub fn is_exclusive_storage(&self) -> bool {
        self.is_single() && !self.resource.storage.is_empty()
    }

    /// Returns whether the service has exactly one instance.
    #[must_use]
    pub fn is_single(&self) -> bool {
        self.placement.count == Count::Exactly(1)
    }

    /// The key under which the catalog records a finished instance. It has the node only if every node runs one.
    #[must_use]
    pub fn finished_key(&self, slot: &Slot, node: &NodeName) -> (Slot, Option<NodeName>) {
        (slot.clone(), (!self.is_exclusive()).then(|| node.clone()))
    }

    /// All services that must be placed and started before this one.
    pub fn dependencies(&self) -> impl Iterator<Item = &ServiceName> {
        self.requires.iter().chain(&self.after).chain(&self.placement.with)
    }

    /// Returns the time within which an instance without dependents ends after its right to act has expired.
    #[must_use]
    pub fn loss_time(&self) -> Duration {
        self.grace.saturating_add(self.loss_timeout)
    }

    /// Returns whether changes are rolled out one instance at a time (U8).
    #[must_use]
    pub fn has_rolling_changes(&self) -> bool {
        !self.task && !self.is_single()
    }

    /// Returns how long a name stays reserved after its holder is gone. By then the instance has ended, or has a duty.
    #[must_use]
    pub fn reservation_time(&self, margin: Duration, is_seat: bool) -> Duration {
        match self.failover {
            Failover::Auto if is_seat => self.loss_time() + margin,
            Failover::Auto => self.loss_time().min(LossTimes::LOCAL.max) + margin,
            Failover::Manual => UNTIL_FREED,
        }
    }
}

/// Returns the longest time that services need to stop, one level after the other; none if there are none.
pub fn stop_time<'a>(services: impl Iterator<Item = (u32, &'a Service)>) -> Option<Duration> {
    let mut levels: BTreeMap<u32, Duration> = BTreeMap::new();
    for (level, service) in services {
        let longest = levels.entry(level).or_default();
        *longest = service.stop_timeout.max(*longest);
    }
    levels.into_values().reduce(Duration::saturating_add)
}

impl Placement {
    /// Returns whether `only_preferred` allows a node.
    #[must_use]
    pub fn allows(&self, node: &NodeName) -> bool {
        !self.only_preferred || self.preferred.contains(node)
    }
}

impl Restart {
    /// The pause before an attempt, counted from 0.
    #[must_use]
    pub fn pause_before(&self, tries: u32) -> Duration {
        self.pause.saturating_mul(1 << tries.min(20)).min(self.pause_max)
    }
}
