//! Settings of a node: limits and times, checked as a whole.

mod limits;

use alloc::{string::String, sync::Arc, vec::Vec};
use core::{fmt::Debug, ops::RangeInclusive};

pub use limits::{Limits, MAX_NAME_VALUE_BYTES};

use crate::{
    access::AccessMode,
    types::{Address, Duration, Epoch, Identity, Network, Profile, Secret, service::LossTimes},
};

/// Maximum number of voters of a cluster.
pub const MAX_VOTERS: usize = 7;
/// Number of low bits that count up within one seat, in numbers that peers remember.
const SEAT_COUNTER_BITS: u32 = 24;
/// Maximum number of labels of a node.
pub const MAX_LABELS: usize = 16;

/// Allowed range for the time that a missing voter keeps its place.
pub const VOTER_GRACE_RANGE: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(7 * 86_400);

/// Everything a node needs to know at its start. [`Settings::check`] holds the ranges.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Name of the cluster; agents of other clusters are refused.
    pub cluster: Arc<str>,
    /// The identity of this node.
    pub identity: Identity,
    /// Addresses at which peers can reach this node, one for each network, in order of preference.
    pub endpoints: Vec<(Network, Address)>,
    /// Time between heartbeats (10 ms to 10 s).
    pub heartbeat: Duration,
    /// Silence after which a channel is down (3 heartbeats to 60 s).
    pub detect_timeout: Duration,
    /// How long the map must be steady before a transition starts (1 ms to 10 s).
    pub settle_time: Duration,
    /// How long a map that keeps changing can delay a transition (`settle_time` to 60 s).
    pub settle_max: Duration,
    /// Timeout of one phase of a transition (100 ms to 60 s).
    pub phase_timeout: Duration,
    /// How long a node looks for others before it forms a first view (0 to 60 s).
    pub form_time: Duration,
    /// How long a leaving node waits for the others to agree (0 to 60 s).
    pub leave_timeout: Duration,
    /// Minimum time that a channel which fell silent must stay healthy before it counts again (0 to 10 min).
    pub damping_min: Duration,
    /// Maximum time that a channel which keeps failing must stay healthy before it counts again (`damping_min` to 1 h).
    pub damping_max: Duration,
    /// Longest pause between two attempts to reach an address (100 ms to 5 min).
    pub redial_max: Duration,
    /// How long the right to act lasts without a renewal (3 heartbeats to 60 s).
    pub lease: Duration,
    /// Time that this node needs to kill an instance (25 to 250 ms): the [margin](LossTimes::margin) of its names.
    pub kill_margin: Duration,
    /// How much longer than a lease a vote may be valid. A vote counts from a heartbeat that its receiver sent before,
    /// so it loses one round trip. This time is added.
    pub slack: Duration,
    /// How long a voter may be missing before another takes its place (1 s to 7 days).
    pub voter_grace: Duration,
    /// Limits on the sessions, names and barriers of clients.
    pub limits: Limits,
    /// Proves the ownership of this node's own session. Each start uses a new value.
    pub secret: Secret,
    /// The profile of this node.
    pub profile: Arc<Profile>,
    /// Whether this node may form a cluster.
    pub forming: Forming,
    /// The access mode in the configuration.
    pub access_mode: AccessMode,
    /// How many views are kept as history (16 to 4,096).
    pub history: usize,
    /// How many nodes may be known at once (2 to 10,000).
    pub max_nodes: usize,
    /// Set for a seat, the node that represents a site in a cluster of sites: its [number](crate::seat::next_number).
    /// The next seat of the site continues under a higher number, with the same identity and secret.
    pub seat: Option<Epoch>,
}

/// Whether a node without a cluster may form one, once `bootstrap_expect` nodes have met. Its configuration cannot say so: that
/// outlives the loss of a disk (Q8).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Forming {
    /// The node only takes part when another node forms the cluster.
    Never,
    /// All nodes were set up for a new cluster, and the controller forms it.
    Allowed,
    /// An operator has asked this node, which need not be the controller.
    Requested,
}

/// A setting out of range.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{name} is {value}; allowed is {allowed}")]
pub struct SettingsError {
    /// Name of the setting.
    pub name: &'static str,
    /// The rejected value.
    pub value: String,
    /// The allowed range.
    pub allowed: String,
}

impl Settings {
    /// Settings with the default times and limits.
    #[must_use]
    pub fn new(cluster: &str, identity: Identity, endpoints: Vec<(Network, Address)>) -> Self {
        Self {
            cluster: Arc::from(cluster),
            identity,
            endpoints,
            heartbeat: Duration::from_millis(100),
            detect_timeout: Duration::from_secs(1),
            settle_time: Duration::from_millis(50),
            settle_max: Duration::from_secs(1),
            phase_timeout: Duration::from_secs(2),
            form_time: Duration::from_secs(1),
            leave_timeout: Duration::from_secs(5),
            damping_min: Duration::from_secs(5),
            damping_max: Duration::from_secs(600),
            redial_max: Duration::from_secs(5),
            lease: Duration::from_millis(400),
            kill_margin: LossTimes::LOCAL.margin,
            slack: Duration::from_millis(300),
            voter_grace: Duration::from_secs(60),
            limits: Limits::default(),
            secret: Secret([0; 16]),
            profile: Arc::default(),
            forming: Forming::Allowed,
            access_mode: AccessMode::Enforced,
            history: 256,
            max_nodes: 2048,
            seat: None,
        }
    }

    /// Returns the starting point for numbers that peers remember. The numbers of a seat are higher than all that the
    /// site's earlier seats have used.
    #[must_use]
    pub fn first_number(&self) -> u64 {
        self.seat.map_or(0, |epoch| epoch.0 << SEAT_COUNTER_BITS)
    }

    /// Returns the timeout for opening a channel, including the handshake. That takes several round trips, each of
    /// which may be as long as `detect_timeout`.
    #[must_use]
    pub fn open_timeout(&self) -> Duration {
        self.detect_timeout * 3
    }

    /// Returns how long services of this cluster may keep running after their right has expired.
    #[must_use]
    pub fn loss_times(&self) -> LossTimes {
        let local = LossTimes { margin: self.kill_margin, ..LossTimes::LOCAL };
        self.seat.map_or(local, |_| LossTimes::of_sites(self.detect_timeout))
    }

    /// Checks every value and the relations between them.
    ///
    /// # Errors
    /// [`SettingsError`] for the first value that is out of its range.
    pub fn check(&self) -> Result<(), SettingsError> {
        let ms = Duration::from_millis;
        let secs = Duration::from_secs;
        check_range("heartbeat", self.heartbeat, ms(10), secs(10))?;
        check_range("detect_timeout", self.detect_timeout, self.heartbeat * 3, secs(60))?;
        check_range("settle_time", self.settle_time, ms(1), secs(10))?;
        check_range("settle_max", self.settle_max, self.settle_time, secs(60))?;
        check_range("phase_timeout", self.phase_timeout, ms(100), secs(60))?;
        check_range("form_time", self.form_time, ms(0), secs(60))?;
        check_range("leave_timeout", self.leave_timeout, ms(0), secs(60))?;
        check_range("damping_min", self.damping_min, ms(0), secs(600))?;
        check_range("damping_max", self.damping_max, self.damping_min, secs(3600))?;
        check_range("redial_max", self.redial_max, ms(100), secs(300))?;
        check_range("lease", self.lease, self.heartbeat * 3, secs(60))?;
        check_range("kill_margin", self.kill_margin, ms(25), LossTimes::LOCAL.margin)?;
        check_range("voter_grace", self.voter_grace, *VOTER_GRACE_RANGE.start(), *VOTER_GRACE_RANGE.end())?;
        check_range("bootstrap_expect", self.profile.bootstrap_expect as usize, 0, MAX_VOTERS)?;
        check_range("labels", self.profile.labels.len(), 0, MAX_LABELS)?;
        let Limits { sessions, client_sessions, names, session_names, value_bytes, .. } = self.limits;
        check_range("sessions", sessions, 1, 1_000_000)?;
        check_range("client_sessions", client_sessions, 1, sessions)?;
        check_range("names", names, 1, 1_000_000)?;
        check_range("session_names", session_names, 1, 100_000)?;
        check_range("value_bytes", value_bytes, 0, MAX_NAME_VALUE_BYTES)?;
        let Limits { state_bytes, holders, queue, participants, requests, .. } = self.limits;
        check_range("state_bytes", state_bytes, 1 << 20, 4 << 30)?;
        check_range("holders", holders, 1, 100_000)?;
        check_range("queue", queue, 1, 100_000)?;
        check_range("participants", participants, 1, 10_000)?;
        check_range("requests", requests, 16, 100_000)?;
        check_range("history", self.history, 16, 4096)?;
        check_range("max_nodes", self.max_nodes, 2, 10_000)?;
        check_range("networks", self.endpoints.len(), 1, 8)
    }
}

fn check_range<T: PartialOrd + Debug>(name: &'static str, value: T, min: T, max: T) -> Result<(), SettingsError> {
    if min <= value && value <= max {
        return Ok(());
    }
    Err(SettingsError { name, value: alloc::format!("{value:?}"), allowed: alloc::format!("{min:?} to {max:?}") })
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::Settings;
    use crate::types::{Address, Boot, Duration, Epoch, Identity, Network, NodeId, NodeName, service::LossTimes};

    fn settings() -> Settings {
        let identity = Identity { name: NodeName::new("n1").unwrap(), id: NodeId::default(), boot: Boot::default() };
        Settings::new("test", identity, vec![(Network::new("default").unwrap(), Address::new("n1:1"))])
    }

    #[test]
    fn the_defaults_are_allowed() {
        assert_eq!(settings().check(), Ok(()));
    }

    #[test]
    fn loss_times_of_a_seat_grow_with_detect_timeout() {
        let seat_times = |secs| {
            let detect_timeout = Duration::from_secs(secs);
            Settings { seat: Some(Epoch(1)), detect_timeout, ..settings() }.loss_times()
        };
        assert_eq!(seat_times(1), LossTimes::LOCAL);
        let LossTimes { max: max_loss_time, margin, ttl } = seat_times(5);
        assert_eq!(
            (max_loss_time, margin, ttl),
            (Duration::from_secs(20), Duration::from_millis(1250), Duration::from_secs(25))
        );
        let slow = Settings { detect_timeout: Duration::from_secs(5), ..settings() };
        assert_eq!(slow.loss_times(), LossTimes::LOCAL);
        let kill_margin = Duration::from_millis(75);
        assert_eq!(
            Settings { kill_margin, ..slow }.loss_times(),
            LossTimes { margin: kill_margin, ..LossTimes::LOCAL }
        );
    }

    #[test]
    fn error_names_the_value_and_its_range() {
        let bad = Settings { detect_timeout: Duration::from_millis(150), ..settings() };
        let message = alloc::format!("{}", bad.check().unwrap_err());
        assert_eq!(message, "detect_timeout is 150ms; allowed is 300ms to 60s");
    }
}
