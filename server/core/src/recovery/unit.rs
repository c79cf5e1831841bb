//! State machine of one service instance on this node. Its *name* is the lock that keeps it single, its *runner* is its
//! parent process, and its *right* to run ends with quorum. On a *seat*, a site's node in the cluster above, the
//! instance is a *ticket*: it stands for a set of services in that site.
//!
//! ```text
//!   Waiting --name needed--> Claiming --held--> Starting --ready--> Ready
//!      ^  \--no name needed, allowed to start----^   |                |
//!      |                                             +-gone, unhealthy+--> Backoff --pause over--> Starting
//!      |                                             |                         \--too often--> Failed --long pause--> Waiting
//!      +--gone-- Stopping <--no orders for it, or its right is over--+
//!                                 Ready --right over--> Frozen --right back, ordered--> Ready
//! ```

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    types::{Duration, Instant, NodeName, Slot, Token, service::Service},
    wire::{Guard, ReplicaReport, UnitReport, UnitSafety, UnitState},
};

/// Maximum length of the stored reason of an instance, in bytes.
pub const MAX_REASON_BYTES: usize = 256;
/// The pause after the last of the tries that a definition allows; it doubles each time, up to [`MAX_RETRY_PAUSE`].
const FIRST_RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Longest pause. After the cause of a failure is gone, the instance runs again within a minute (U3).
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(30);

/// Time for which an instance must stay ready before a rolling change continues: at its first attempt, and after a
/// failure.
const ROLLOUT_READY_TIME: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(30));
/// Shortest time after a maintenance for which a resource counts as unchecked. A pending health check extends it.
const RECHECK_TIME: Duration = Duration::from_secs(2);

/// The state of a ticket whose services do not work: not ready, but with a start timeout that never expires.
const DEGRADED: State = State::Starting(Instant::from_nanos(u64::MAX));

/// One instance at this node.
#[derive(Clone, Hash, Debug)]
pub struct Unit {
    /// The definition with which the instance runs. Version 0 means that the definition is lost.
    pub service: Arc<Service>,
    /// Counter of the restarts that operators have requested.
    pub generation: u64,
    /// The level, as ordered.
    pub level: u32,
    pub desired: DesiredState,
    pub state: State,
    /// Number of the current run. It rises with each start.
    pub run: u64,
    /// Whether orders allow the instance to start.
    pub may_start: bool,
    /// Whether the instance has left a working node for this node, and was never ready here. It gets one attempt, and
    /// the node remembers its failure.
    pub failback: bool,
    /// Number of failures since the instance last stayed ready for the window in its definition.
    pub tries: u32,
    /// When the instance was first ready after its last failure. It may have been stopped and started again since.
    pub ready_since: Option<Instant>,
    /// Whether the instance has failed, or did not end in time, and has not been ready since. Nothing waits for it.
    pub late: bool,
    /// Whether the instance is ordered to keep running in maintenance.
    pub keep: bool,
    /// Whether that order was sent to the runner. This node then does not supervise the instance.
    pub keep_sent: bool,
    /// Whether the runner has confirmed that order. The instance then keeps running regardless of the right to run and
    /// of the agent.
    pub unattended: bool,
    /// Reason why the instance waits, or why it ended last.
    pub reason: String,
    /// The last result of the readiness check since the instance started.
    pub unready_reason: String,
    /// Whether an earlier seat of this site has started the instance, which still has the right to run from that seat.
    /// Only its runner knows how long that right lasts.
    pub is_inherited: bool,
    /// The conditions of the last order: required duty, watchdog and stop delay.
    pub guard: Guard,
    /// Part of the status report: the serial number of the duty, and flags for strays and failed stops.
    pub safety: UnitSafety,
    /// The time at which the instance no longer counts as recently ready.
    pub recent_until: Instant,
    /// Whether the health check has yet to pass. The instance counts as recently ready until then.
    pub awaits_health: bool,
    /// A stop that waits for dependents: the end of the wait, and the time that the instance then has to stop.
    pub deferred_stop: Option<(Instant, Duration)>,
    /// The time after which the stop counts as failed.
    pub stop_deadline: Option<Instant>,
    /// The number of further reasons, after the first, that the history has received for the failed stop.
    pub extra_reason_count: u8,
    /// On a leaving node: the time until which its dependencies wait for a retry of its failed stop.
    pub retry_end: Option<Instant>,
    /// Whether the run began as the adoption of a stray resource.
    pub is_adoption: bool,
    /// The dependents that the runner knows.
    pub dependents: Vec<Slot>,
    /// For a service with a promoted role: the state of this run as a replica.
    pub replica: ReplicaReport,
    /// The `score_peers` of the replica's next score.
    pub next_score_peers: Vec<NodeName>,
    /// The nodes whose promotion the replica's last notification announces; empty after its cancellation.
    pub announced_nodes: Vec<NodeName>,
}

/// The order for an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum DesiredState {
    /// No orders: the instance keeps running if it runs, and is not started.
    Hold,
    /// The instance is to run.
    Run,
    /// The instance is to stop.
    Stop,
}

/// The state of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    /// The instance may not start yet.
    Waiting,
    /// The instance waits for its name.
    Claiming,
    /// A probe has found the instance running, and it has no runner.
    Stray,
    /// The instance was started, and must be ready by this time.
    Starting(Instant),
    /// The instance is ready.
    Ready,
    /// The instance has failed, and is restarted at this time.
    Backoff(Instant),
    /// The instance was ordered to stop, either after a failure or as a regular stop.
    Stopping {
        /// Whether the instance has failed.
        failed: bool,
    },
    /// The instance is paused by a signal.
    Frozen,
    /// The instance has failed too often. It is tried again at this time, unless it has a better node.
    Failed(Instant),
}

impl Unit {
    /// Returns an instance that does not run yet.
    pub fn new(service: Arc<Service>, generation: u64, level: u32) -> Self {
        Self {
            guard: Guard::default(),
            safety: UnitSafety { loss_time: service.loss_time(), ..UnitSafety::default() },
            recent_until: Instant::ZERO,
            awaits_health: false,
            deferred_stop: None,
            stop_deadline: None,
            extra_reason_count: 0,
            retry_end: None,
            is_adoption: false,
            dependents: Vec::new(),
            replica: ReplicaReport::default(),
            next_score_peers: Vec::new(),
            announced_nodes: Vec::new(),
            service,
            generation,
            level,
            desired: DesiredState::Hold,
            state: State::Waiting,
            run: 0,
            may_start: false,
            failback: false,
            tries: 0,
            ready_since: None,
            late: false,
            keep: false,
            keep_sent: false,
            unattended: false,
            reason: String::new(),
            unready_reason: String::new(),
            is_inherited: false,
        }
    }

    /// Whether any part of the instance may be running.
    pub fn is_live(&self) -> bool {
        self.state.reported().is_live()
    }

    /// Whether the instance is meant to keep running: it was started, and was not ordered to stop.
    pub fn is_up(&self) -> bool {
        matches!(self.state, State::Starting(_) | State::Ready)
    }

    /// Revokes the readiness of a ticket. The ticket keeps running without a time limit, and recovery does not wait for
    /// it.
    pub fn degrade(&mut self, reason: &str) {
        (self.state, self.late) = (DEGRADED, true);
        self.set_reason(reason);
    }

    /// Returns whether the readiness was revoked.
    pub fn is_degraded(&self) -> bool {
        self.state == DEGRADED
    }

    /// Returns whether the cluster database has the instance's duty: the record that it may run on this node.
    pub fn has_duty(&self) -> bool {
        self.safety.serial != 0 && self.guard.duty == self.safety.serial
    }

    /// Returns the time for which the instance may wait for its dependents. Other nodes learn that time from the duty,
    /// so a single instance without one does not wait.
    pub fn stop_delay(&self) -> Duration {
        if self.has_duty() || !self.service.is_exclusive() { self.guard.stop_delay } else { Duration::ZERO }
    }

    /// Marks the instance as ready.
    pub fn become_ready(&mut self, now: Instant) {
        self.state = State::Ready;
        self.ready_since.get_or_insert(now);
        self.recent_until =
            now + if self.late { ROLLOUT_READY_TIME.1.min(self.service.restart.window) } else { ROLLOUT_READY_TIME.0 };
        (self.safety.is_recent, self.safety.is_stray) = (self.service.has_rolling_changes(), false);
        (self.stop_deadline, self.safety.is_stuck, self.safety.is_from_probe) = (None, false, false);
        (self.late, self.failback) = (false, false);
        self.unready_reason.clear();
        self.set_reason("");
    }

    /// Marks a single resource as unchecked at the end of its maintenance. An operator may have moved it to another node.
    pub fn leave_maintenance(&mut self, now: Instant) {
        if self.service.safeguards.probe && self.service.is_single() {
            (self.safety.is_recent, self.recent_until) = (true, now + RECHECK_TIME);
        }
    }

    /// Returns the failure reason for a start that took too long.
    pub fn start_timeout_reason(&mut self) -> String {
        let last = match core::mem::take(&mut self.unready_reason) {
            last if last.is_empty() => last,
            last => format!(": {last}"),
        };
        format!("not ready within {:?}{last}", self.service.start_timeout)
    }

    /// Records a failure, and determines when the instance starts again. Failures count until the instance has been
    /// ready for a while, however long each attempt takes, since an instance that keeps failing here may work
    /// elsewhere.
    pub fn fail(&mut self, now: Instant, reason: &str) {
        self.fail_after(if self.failback { 0 } else { self.service.restart.tries }, now, reason);
    }

    /// Records a failure of an instance that moves to another node after `tries` attempts.
    pub fn fail_after(&mut self, tries: u32, now: Instant, reason: &str) {
        let restart = self.service.restart;
        if self.ready_since.take().is_some_and(|since| now.since(since) >= restart.window) {
            self.tries = 0;
        }
        self.set_reason(reason);
        self.unready_reason.clear();
        self.late = true;
        self.state = match self.tries.checked_sub(tries) {
            None => State::Backoff(now + restart.pause_before(self.tries)),
            Some(extra_tries) => {
                State::Failed(now + FIRST_RETRY_PAUSE.saturating_mul(1 << extra_tries.min(8)).min(MAX_RETRY_PAUSE))
            }
        };
        self.tries = self.tries.saturating_add(1);
    }

    /// Stores a reason, as text.
    pub fn set_reason(&mut self, reason: &str) {
        let mut end = reason.len().min(MAX_REASON_BYTES);
        while !reason.is_char_boundary(end) {
            end -= 1;
        }
        self.reason = String::from(&reason[..end]);
    }

    /// The report of the instance for other nodes.
    pub fn report(&self, slot: &Slot, token: Option<Token>) -> UnitReport {
        UnitReport {
            slot: slot.clone(),
            version: self.service.version,
            generation: self.generation,
            level: self.level,
            state: self.state.reported(),
            tries: self.tries,
            late: self.late,
            // An order that the runner has not received yet does not count: the agent may be gone before it arrives.
            in_maintenance: self.keep_sent || self.unattended,
            unattended: self.keep_sent && self.unattended && self.safety.watchdog.is_none(),
            token,
            ticket: self.service.ticket.clone(),
            reason: self.reason.clone(),
            safety: UnitSafety { asks_for_fencing: self.service.safeguards.fence_on_stop_failure, ..self.safety },
        }
    }
}

impl State {
    /// Returns the state as it is reported to other nodes.
    pub fn reported(self) -> UnitState {
        match self {
            Self::Waiting => UnitState::Waiting,
            Self::Claiming => UnitState::Claiming,
            Self::Starting(_) | Self::Stray => UnitState::Starting,
            Self::Ready => UnitState::Ready,
            Self::Backoff(_) => UnitState::Backoff,
            Self::Stopping { .. } => UnitState::Stopping,
            Self::Frozen => UnitState::Frozen,
            Self::Failed(_) => UnitState::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use super::{State, Unit};
    use crate::{
        database::catalog::tests::service,
        types::{Duration, Instant},
    };

    #[test]
    fn backoff_grows_and_retries_never_end() {
        let mut unit = Unit::new(Arc::new(service("db", &[])), 0, 0);
        let mut now = Instant::ZERO;
        for pause in [100, 200, 400] {
            unit.fail(now, "exit code 1");
            assert_eq!(unit.state, State::Backoff(now + Duration::from_millis(pause)));
            // Failures count however long each attempt takes.
            now = now + Duration::from_secs(100);
        }
        for pause in [5, 10, 20, 30, 30] {
            unit.fail(now, "exit code 1");
            assert_eq!(unit.state, State::Failed(now + Duration::from_secs(pause)));
        }
        unit.become_ready(now);
        unit.fail(now + Duration::from_secs(59), "exit code 1");
        assert!(matches!(unit.state, State::Failed(_)), "it was not well for long");
        unit.become_ready(now);
        unit.fail(now + Duration::from_secs(60), "exit code 2");
        assert_eq!(unit.state, State::Backoff(now + Duration::from_millis(60_100)));
    }

    #[test]
    fn u2_failures_expire_across_a_regular_restart() {
        let mut unit = Unit::new(Arc::new(service("db", &[])), 0, 0);
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        for _ in 0..4 {
            unit.fail(at(0), "exit code 1");
        }
        unit.become_ready(at(1));
        // A transition has ended the instance, which is not a failure.
        unit.become_ready(at(40));
        unit.fail(at(61), "killed");
        assert_eq!((unit.state, unit.tries), (State::Backoff(at(61) + Duration::from_millis(100)), 1));
    }
}
