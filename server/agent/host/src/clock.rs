//! The node's clocks: a monotonic clock for decisions, and the wall clock for records.
//!
//! The monotonic clock is CLOCK_BOOTTIME, which keeps running while the machine is suspended. After a resume, the node
//! knows that time has passed, and that leases may have run out (Q1).

use std::{
    fmt,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_core::types::{Instant, Now, WallTime};
use rustix::time::{ClockId, clock_gettime};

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

    /// Creates clocks that the caller controls, as in seeded runs. The runtime's timers must advance with the monotonic
    /// clock.
    #[must_use]
    pub fn from_fn(read: impl Fn() -> Now + Send + Sync + 'static) -> Self {
        Self(Box::new(read))
    }

    /// Reads both clocks.
    #[must_use]
    pub fn now(&self) -> Now {
        (self.0)()
    }

    /// Waits until `due`, or for ever. After a suspension it may be late by the time of the suspension, because the runtime's timers stop meanwhile.
    pub async fn sleep_until(&self, due: Option<Instant>) {
        match due {
            Some(due) => tokio::time::sleep(due.since(self.now().at)).await,
            None => std::future::pending().await,
        }
    }
}

fn since_boot() -> Duration {
    let now = clock_gettime(ClockId::Boottime);
    Duration::new(now.tv_sec.unsigned_abs(), u32::try_from(now.tv_nsec).unwrap_or_default())
}

/// Reads the wall clock.
#[must_use]
pub fn wall() -> WallTime {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    WallTime(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
