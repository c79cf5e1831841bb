//! One instance on this node.
//!
//! ```text
//!   Waiting --name needed--> Claiming --held--> Starting --ready--> Ready
//!      ^  \--no name needed, allowed to start----^   |                |
//!      |                                             +--gone, unwell--+--> Backoff --pause over--> Starting
//!      |                                             |                         \--too often--> Failed --long pause--> Waiting
//!      +--gone-- Stopping <--no orders for it, or its right is over--+
//!                                 Ready --right over--> Frozen --right back, ordered--> Ready
//! ```

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    types::{Duration, Instant, Slot, Token, service::Service},
    wire::{Guard, UnitReport, UnitSafety, UnitState},
};

/// Most bytes of the reason that is kept for an instance.
pub const MAX_WHY: usize = 256;
/// The pause after the last of the tries that a definition allows; it doubles each time, up to [`RETRY_MAX`].
const RETRY: Duration = Duration::from_secs(5);
/// Longest pause: whatever was wrong, it runs again within a minute when that is over (U3).
const RETRY_MAX: Duration = Duration::from_secs(30);

/// Time for which an instance must stay ready before a rolling change goes on: at its first attempt, and after a failure.
const PROBATION: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(30));

/// The state of a ticket whose services do not work.
const DEGRADED: State = State::Starting(Instant::from_nanos(u64::MAX));

/// One instance at this node.
#[derive(Clone, Hash, Debug)]
pub struct Unit {
    /// The service, when it is known.
    pub service: Arc<Service>,
    /// Which restart that an operator asked for.
    pub generation: u64,
    /// Its level, as ordered.
    pub level: u32,
    /// The order for the instance.
    pub want: Want,
    /// The state of the instance.
    pub state: State,
    /// Which start of it this is: rises.
    pub run: u64,
    /// Whether orders allow it to start.
    pub may_start: bool,
    /// Whether it has left a working node for this one, and was never ready here. It gets one attempt, and the node remembers its failure.
    pub failback: bool,
    /// How often it has failed since it last stayed ready for as long as its definition's window.
    pub tries: u32,
    /// When it was ready first since it failed last: it may have been ended and started again since.
    pub ready_since: Option<Instant>,
    /// It has failed, or did not end in time, and was not ready since.
    pub late: bool,
    /// It is to run on in maintenance, as ordered.
    pub keep: bool,
    /// Its runner was told so: nobody here looks after it.
    pub kept: bool,
    /// Its runner knows, so it runs on, whatever becomes of the right to run and of the agent.
    pub unattended: bool,
    /// What it waits for, or how it ended last.
    pub why: String,
    /// The last result of its readiness check since its start.
    pub unready: String,
    /// An earlier seat of this site has started it, and it still has the right to run that it got there. Only its runner
    /// knows how long that lasts.
    pub inherits: bool,
    /// The conditions of its last order.
    pub guard: Guard,
    /// Details for the primary.
    pub safety: UnitSafety,
    /// The time at which its readiness stops being recent.
    pub probation_end: Instant,
    /// Whether its health check has yet to pass. Its readiness is recent until then.
    pub awaits_health: bool,
    /// A stop that waits for dependents: until when at most, and the time that the instance has then.
    pub deferred_stop: Option<(Instant, Duration)>,
    /// The time after which its stop has failed.
    pub stop_deadline: Option<Instant>,
    /// The number of reasons for its failed stop that the history has got after the first.
    pub later_reasons: u8,
    /// On a leaving node: the time until which its dependencies wait for a retry of its failed stop.
    pub retry_end: Option<Instant>,
    /// Whether its run began as the adoption of a stray resource.
    pub is_adoption: bool,
    /// The dependents that its runner knows.
    pub dependents: Vec<Slot>,
}

/// The order for an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Want {
    /// It runs on if it runs, and is not started: there are no orders.
    Hold,
    /// It runs.
    Run,
    /// It ends.
    Stop,
}

/// The state of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    /// It may not start yet.
    Waiting,
    /// It waits for its name.
    Claiming,
    /// A probe has found it running, and it has no runner.
    Stray,
    /// It was started, and must be ready by then.
    Starting(Instant),
    /// It is ready.
    Ready,
    /// It failed, and is started again then.
    Backoff(Instant),
    /// It was told to end; when it has, it failed, or it did as it was told.
    Stopping {
        /// It failed.
        failed: bool,
    },
    /// It is stopped by a signal.
    Frozen,
    /// It failed too often, and is tried again then if it has no better place.
    Failed(Instant),
}

impl Unit {
    /// An instance that does not run yet.
    pub fn new(service: Arc<Service>, generation: u64, level: u32) -> Self {
        Self {
            guard: Guard::default(),
            safety: UnitSafety { loss_time: service.loss_time(), ..UnitSafety::default() },
            probation_end: Instant::ZERO,
            awaits_health: false,
            deferred_stop: None,
            stop_deadline: None,
            later_reasons: 0,
            retry_end: None,
            is_adoption: false,
            dependents: Vec::new(),
            service,
            generation,
            level,
            want: Want::Hold,
            state: State::Waiting,
            run: 0,
            may_start: false,
            failback: false,
            tries: 0,
            ready_since: None,
            late: false,
            keep: false,
            kept: false,
            unattended: false,
            why: String::new(),
            unready: String::new(),
            inherits: false,
        }
    }

    /// Whether something of it may be running.
    pub fn is_live(&self) -> bool {
        self.state.told().is_live()
    }

    /// Whether it is meant to run on: it was started, and was not told to end.
    pub fn is_up(&self) -> bool {
        matches!(self.state, State::Starting(_) | State::Ready)
    }

    /// Takes back the readiness of a ticket. It runs on without a time limit, and recovery does not wait for it.
    pub fn degrade(&mut self, why: &str) {
        (self.state, self.late) = (DEGRADED, true);
        self.say(why);
    }

    /// Returns whether its readiness was taken back.
    pub fn is_degraded(&self) -> bool {
        self.state == DEGRADED
    }

    /// Returns whether the cluster database has its duty.
    pub fn has_duty(&self) -> bool {
        self.safety.serial != 0 && self.guard.duty == self.safety.serial
    }

    /// Returns the time for which it may wait for its dependents. Other nodes must know that time of a single instance.
    pub fn stop_delay(&self) -> Duration {
        if self.has_duty() || !self.service.is_exclusive() { self.guard.stop_delay } else { Duration::ZERO }
    }

    /// It is ready.
    pub fn become_ready(&mut self, now: Instant) {
        self.state = State::Ready;
        self.ready_since.get_or_insert(now);
        self.probation_end = now + if self.late { PROBATION.1.min(self.service.restart.window) } else { PROBATION.0 };
        (self.safety.is_recent, self.safety.is_stray) = (self.service.rolls(), false);
        (self.stop_deadline, self.safety.is_stuck, self.safety.is_from_probe) = (None, false, false);
        (self.late, self.failback) = (false, false);
        self.unready.clear();
        self.say("");
    }

    /// Why its start has failed, when that took too long.
    pub fn late_start(&mut self) -> String {
        let last = match core::mem::take(&mut self.unready) {
            last if last.is_empty() => last,
            last => format!(": {last}"),
        };
        format!("not ready within {:?}{last}", self.service.start_timeout)
    }

    /// The instance failed. Determines when it starts again. Failures count until it has been ready for a while,
    /// however long each attempt takes, since an instance that keeps failing here may work elsewhere.
    pub fn fail(&mut self, now: Instant, why: &str) {
        self.fail_after(if self.failback { 0 } else { self.service.restart.tries }, now, why);
    }

    /// The same, for an instance that moves to another node after this many attempts.
    pub fn fail_after(&mut self, tries: u32, now: Instant, why: &str) {
        let restart = self.service.restart;
        if self.ready_since.take().is_some_and(|since| now.since(since) >= restart.window) {
            self.tries = 0;
        }
        self.say(why);
        self.unready.clear();
        self.late = true;
        self.state = match self.tries.checked_sub(tries) {
            None => State::Backoff(now + restart.pause_before(self.tries)),
            Some(more) => State::Failed(now + RETRY.saturating_mul(1 << more.min(8)).min(RETRY_MAX)),
        };
        self.tries = self.tries.saturating_add(1);
    }

    /// Notes a reason, as text.
    pub fn say(&mut self, why: &str) {
        let mut end = why.len().min(MAX_WHY);
        while !why.is_char_boundary(end) {
            end -= 1;
        }
        self.why = String::from(&why[..end]);
    }

    /// The report of the instance for other nodes.
    pub fn report(&self, slot: &Slot, token: Option<Token>) -> UnitReport {
        UnitReport {
            slot: slot.clone(),
            version: self.service.version,
            generation: self.generation,
            level: self.level,
            state: self.state.told(),
            tries: self.tries,
            late: self.late,
            // What its runner does not know yet does not count: the agent may be gone before that.
            kept: self.kept || self.unattended,
            unattended: self.kept && self.unattended && self.safety.watchdog.is_none(),
            token,
            ticket: self.service.ticket.clone(),
            why: self.why.clone(),
            safety: UnitSafety { asks_for_fencing: self.service.safeguards.fence_on_stop_failure, ..self.safety },
        }
    }
}

impl State {
    /// The same for others.
    pub fn told(self) -> UnitState {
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
    fn pauses_grow_and_it_is_never_given_up() {
        let mut unit = Unit::new(Arc::new(service("db", &[])), 0, 0);
        let mut now = Instant::ZERO;
        for pause in [100, 200, 400] {
            unit.fail(now, "exit code 1");
            assert_eq!(unit.state, State::Backoff(now + Duration::from_millis(pause)));
            // However long each try takes.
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
    fn u2_failures_are_forgotten_although_it_was_started_again_meanwhile() {
        let mut unit = Unit::new(Arc::new(service("db", &[])), 0, 0);
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        for _ in 0..4 {
            unit.fail(at(0), "exit code 1");
        }
        unit.become_ready(at(1));
        // A transition has ended it, which is no failure.
        unit.become_ready(at(40));
        unit.fail(at(61), "killed");
        assert_eq!((unit.state, unit.tries), (State::Backoff(at(61) + Duration::from_millis(100)), 1));
    }
}
