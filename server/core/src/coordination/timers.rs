//! Timers of sessions, reservations and barriers. Every replica runs them by its own clock, and the primary appends an
//! entry when one expires. So a new primary keeps the remaining times.
//!
//! A member hears of a change later than the primary, so its timers expire later, never earlier. Time without a primary
//! does not count, since no client can be heard then. Time by which this node itself was late does not count either.

use alloc::collections::BTreeSet;

use super::{shared_map::SharedMap, state::Clock};
use crate::{
    types::{Duration, Instant, Path, Revision, SessionId},
    wire::BarrierTimer,
};

/// The purpose of a timer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum TimerKey {
    /// A session expires.
    Session(SessionId),
    /// The reservation of a name, made at this revision, ends.
    Reservation(Path, Revision),
    /// A timer of this generation of a barrier expires.
    Barrier(Path, u64, BarrierTimer),
    /// The reservation of all names after a loss of the state ends.
    HoldOff,
}

/// The timers of a replica. Their deadlines are on a time scale that omits the spans that do not count.
#[derive(Clone, Hash, Debug, Default)]
pub struct Timers {
    deadlines: SharedMap<TimerKey, Instant>,
    due: BTreeSet<(Instant, TimerKey)>,
    /// Total time that did not count.
    uncounted: Duration,
    /// Since when there has been no primary.
    paused_since: Option<Instant>,
}

/// Extends a time span by 1/32, so that it is over by every client's clock. The client's clock may be 1 % slow, and
/// this node's 1 % fast.
fn with_margin(span: Duration) -> Duration {
    span + span / 32
}

impl Timers {
    /// Starts or restarts a timer.
    pub fn start(&mut self, now: Instant, clock: Clock) {
        let (key, span) = match clock {
            Clock::Session(id, span) => (TimerKey::Session(id), span),
            Clock::Delay(path, since, span) => (TimerKey::Reservation(path, since), span),
            Clock::Barrier(path, generation, timer, span) => (TimerKey::Barrier(path, generation, timer), span),
            Clock::HoldOff(span) => (TimerKey::HoldOff, span),
        };
        let deadline = self.counted_time(now) + with_margin(span);
        self.stop(&key);
        self.due.insert((deadline, key.clone()));
        self.deadlines.insert(key, deadline);
    }

    fn counted_time(&self, now: Instant) -> Instant {
        self.paused_since.unwrap_or(now) - self.uncounted
    }

    /// Stops a timer.
    pub fn stop(&mut self, key: &TimerKey) {
        if let Some(deadline) = self.deadlines.remove(key) {
            self.due.remove(&(deadline, key.clone()));
        }
    }

    /// Removes and returns the timer that expired first, if any has.
    pub fn pop_due(&mut self, now: Instant) -> Option<TimerKey> {
        let (_, key) = self.due.first().filter(|(deadline, _)| *deadline <= self.counted_time(now)).cloned()?;
        self.stop(&key);
        Some(key)
    }

    /// Pauses all timers, because there is no primary.
    pub fn pause(&mut self, now: Instant) {
        self.paused_since.get_or_insert(now);
    }

    /// Resumes all timers with their remaining times, because there is a primary again.
    pub fn resume(&mut self, now: Instant) {
        if let Some(since) = self.paused_since.take() {
            self.extend(now.since(since));
        }
    }

    /// Extends all timers by a span during which this node may have missed keep-alives.
    pub fn extend(&mut self, span: Duration) {
        self.uncounted += span;
    }

    /// Returns the remaining time of a timer.
    pub fn remaining(&self, now: Instant, key: &TimerKey) -> Option<Duration> {
        let now = self.counted_time(now);
        self.deadlines.get(key).map(|deadline| deadline.since(now))
    }

    /// Returns the remaining times of all timers, in constant time.
    pub fn remaining_times(&self, now: Instant) -> RemainingTimes {
        RemainingTimes { deadlines: self.deadlines.clone(), now: self.counted_time(now) }
    }

    /// Returns the number of running timers.
    pub fn len(&self) -> usize {
        self.deadlines.len()
    }
}

/// The remaining times of all timers at one moment.
#[derive(Clone, Hash, Debug)]
pub struct RemainingTimes {
    deadlines: SharedMap<TimerKey, Instant>,
    now: Instant,
}

impl RemainingTimes {
    /// Returns the remaining time of a session.
    #[must_use]
    pub fn of_session(&self, session: SessionId) -> Option<Duration> {
        self.deadlines.get(&TimerKey::Session(session)).map(|deadline| deadline.since(self.now))
    }
}

impl Iterator for RemainingTimes {
    type Item = Clock;

    fn next(&mut self) -> Option<Clock> {
        let (key, deadline) = self.deadlines.pop_first()?;
        let remaining = deadline.since(self.now);
        Some(match key {
            TimerKey::Session(id) => Clock::Session(id, remaining),
            TimerKey::Reservation(path, since) => Clock::Delay(path, since, remaining),
            TimerKey::Barrier(path, generation, timer) => Clock::Barrier(path, generation, timer, remaining),
            TimerKey::HoldOff => Clock::HoldOff(remaining),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{TimerKey, Timers};
    use crate::{
        coordination::state::Clock,
        types::{Duration, Epoch, Instant, SessionId},
    };

    const ID: SessionId = SessionId { epoch: Epoch(1), number: 1 };

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn session(millis: u64) -> Clock {
        Clock::Session(ID, Duration::from_millis(millis))
    }

    #[test]
    fn s1_timer_outlasts_a_slow_client_clock() {
        let mut timers = Timers::default();
        timers.start(at(0), session(1000));
        // The client's clock is 1 % slow, this one 1 % fast: when the client's second is over, this clock shows 1.0202
        // s.
        assert_eq!(timers.pop_due(at(1021)), None);
        assert_eq!(timers.pop_due(at(1032)), Some(TimerKey::Session(ID)));
        assert_eq!(timers.pop_due(at(2000)), None, "once");
    }

    #[test]
    fn restart_replaces_the_deadline() {
        let mut timers = Timers::default();
        timers.start(at(0), session(1000));
        timers.start(at(900), session(1000));
        assert_eq!(timers.pop_due(at(1900)), None);
        assert_eq!(timers.len(), 1);
        assert_eq!(timers.pop_due(at(2000)), Some(TimerKey::Session(ID)));
    }

    #[test]
    fn pause_keeps_the_remaining_time() {
        let mut timers = Timers::default();
        timers.start(at(0), session(1000));
        timers.pause(at(400));
        assert_eq!(timers.remaining(at(5000), &TimerKey::Session(ID)), Some(Duration::from_micros(631_250)));
        timers.pause(at(4000));
        timers.resume(at(5000));
        assert_eq!(timers.pop_due(at(5631)), None);
        assert_eq!(timers.pop_due(at(5632)), Some(TimerKey::Session(ID)));
    }
}
