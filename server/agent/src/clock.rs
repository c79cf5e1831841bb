//! The node's clocks: the monotonic one that decides, the wall clock that is written down.
//!
//! The monotonic one is CLOCK_BOOTTIME, which goes on while the machine is suspended: whoever wakes up knows that time has
//! passed, and that leases may have run out (Q1).

use std::{
    fmt,
    pin::Pin,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_core::types::{Instant, Now, WallTime};
use rustix::time::{ClockId, clock_gettime};
use tokio::time::{Sleep, sleep};

/// Both clocks, with one origin for the life of the node.
pub struct Clock(Box<dyn Fn() -> Now + Send + Sync>);

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Clock").field(&self.now()).finish()
    }
}

impl Clock {
    /// A clock that starts now.
    #[must_use]
    pub fn start() -> Self {
        let origin = since_boot();
        Self::from_fn(move || {
            let nanos = u64::try_from(since_boot().saturating_sub(origin).as_nanos()).unwrap_or(u64::MAX);
            Now { at: Instant::from_nanos(nanos), wall: wall() }
        })
    }

    /// Clocks that somebody else moves, as in seeded runs. The runtime's timers must go with the monotonic one.
    #[must_use]
    pub fn from_fn(read: impl Fn() -> Now + Send + Sync + 'static) -> Self {
        Self(Box::new(read))
    }

    /// Both clocks at this moment.
    #[must_use]
    pub fn now(&self) -> Now {
        (self.0)()
    }
}

/// A timer of the runtime that stays set from one wait to the next.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    timer: Option<Pin<Box<Sleep>>>,
    /// When it is due, and whether that time had passed when it was set.
    set_for: Option<(Instant, bool)>,
}

impl Alarm {
    /// Waits until `due`, or for ever. The runtime's timers stop during a suspension, so it may be late by that time; a wait that begins
    /// after `due` is not.
    pub(crate) async fn until(&mut self, clock: &Clock, due: Option<Instant>) {
        let Some(due) = due else { return std::future::pending().await };
        let left = due.since(clock.now().at);
        if self.set_for.replace((due, left.is_zero())) != self.set_for {
            self.timer = None;
        }
        self.timer.get_or_insert_with(|| Box::pin(sleep(left))).await;
        self.timer = None;
    }
}

fn since_boot() -> Duration {
    let now = clock_gettime(ClockId::Boottime);
    Duration::new(now.tv_sec.unsigned_abs(), u32::try_from(now.tv_nsec).unwrap_or_default())
}

/// The wall clock.
#[must_use]
pub fn wall() -> WallTime {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    WallTime(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    };

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn q1_an_alarm_that_was_set_before_a_suspension_does_not_wait_after_it() {
        let nanos = Arc::new(AtomicU64::new(0));
        let read = Arc::clone(&nanos);
        let clock = Clock::from_fn(move || Now { at: Instant::from_nanos(read.load(Ordering::Relaxed)), wall: wall() });
        let (mut alarm, due) = (Alarm::default(), Some(Instant::from_nanos(60_000_000_000)));
        assert!(alarm.until(&clock, due).now_or_never().is_none());
        nanos.store(3_600_000_000_000, Ordering::Relaxed);
        let woken = tokio::time::Instant::now();
        alarm.until(&clock, due).await;
        assert!(woken.elapsed() < Duration::from_secs(1));
    }
}
