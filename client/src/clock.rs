//! A monotonic clock that also counts suspend time, so that a program notices the elapsed time after it wakes up.

use std::time::Duration;

/// A reading of the clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BootInstant(Duration);

impl BootInstant {
    /// Returns the current time.
    pub(crate) fn now() -> Self {
        Self(elapsed())
    }

    /// Returns the time since this moment.
    pub(crate) fn elapsed(self) -> Duration {
        elapsed().saturating_sub(self.0)
    }

    /// Returns this moment plus a duration.
    pub(crate) fn plus(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }

    /// Returns the time until this moment; zero if it has passed.
    pub(crate) fn remaining(self) -> Duration {
        self.0.saturating_sub(elapsed())
    }
}

/// Returns the time since the machine started, including suspensions.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn elapsed() -> Duration {
    let now = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    Duration::new(now.tv_sec.unsigned_abs(), now.tv_nsec.try_into().unwrap_or_default())
}

/// Returns the time since the first call, by the standard library's clock, which counts suspend time on macOS and
/// Windows.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn elapsed() -> Duration {
    static START: std::sync::LazyLock<std::time::Instant> = std::sync::LazyLock::new(std::time::Instant::now);
    START.elapsed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_time_is_never_negative() {
        let now = BootInstant::now();
        assert!(now.remaining().is_zero());
        let later = now.plus(Duration::from_secs(60));
        assert!(later > now && later.remaining() > Duration::from_secs(50));
    }
}
