//! Self-distrust: a node whose own timers run late extends its timeouts before it reports peers as failed.
//!
//! After Lifeguard's local health multiplier (Dadgar, Phillips, Currey: "Lifeguard: SWIM-ing with situational
//! awareness", 2017): the *level* of distrust is 0 to 8, and every timeout is multiplied by the level plus one.

use crate::types::Duration;

/// Highest level of distrust.
const MAX_LEVEL: u32 = 8;
/// Number of punctual heartbeats that lower the level by one.
const PUNCTUAL_PER_LEVEL: u32 = 10;

/// How far a node distrusts its own timers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Distrust {
    level: u32,
    punctual: u32,
}

impl Distrust {
    /// Records that a timer of `beats` periods fired `late`. Returns whether the level rose.
    pub fn on_timer(&mut self, late: Duration, period: Duration, beats: u32) -> bool {
        if late < period {
            self.punctual += beats;
            if self.punctual >= PUNCTUAL_PER_LEVEL {
                self.punctual = 0;
                self.level = self.level.saturating_sub(1);
            }
            return false;
        }
        self.punctual = 0;
        let previous = self.level;
        let missed = u32::try_from(late.as_nanos() / period.as_nanos().max(1)).unwrap_or(MAX_LEVEL);
        self.level = (self.level + missed.min(2)).min(MAX_LEVEL);
        self.level > previous
    }

    /// The level of distrust, 0 to 8.
    pub fn level(self) -> u32 {
        self.level
    }

    /// Returns a timeout, extended according to the level, or to that of the peer if it is higher.
    pub fn extend(self, timeout: Duration, peer_level: u32) -> Duration {
        timeout * (self.level.max(peer_level.min(MAX_LEVEL)) + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::Distrust;
    use crate::types::Duration;

    #[test]
    fn late_timers_extend_timeouts_until_timers_are_punctual() {
        let period = Duration::from_millis(100);
        let mut distrust = Distrust::default();
        assert!(!distrust.on_timer(period / 2, period, 1));
        assert!(distrust.on_timer(period * 30, period, 1));
        assert_eq!([0, 4, 99].map(|peer| distrust.extend(period, peer)), [3, 5, 9].map(|factor| period * factor));
        for _ in 0..10 {
            distrust.on_timer(Duration::ZERO, period, 2);
        }
        assert_eq!(distrust.level(), 0);
        for _ in 0..20 {
            distrust.on_timer(period, period, 1);
        }
        assert_eq!(distrust.level(), 8);
    }
}
