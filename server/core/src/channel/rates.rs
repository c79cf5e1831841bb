//! The periods of heartbeats, and the timeouts that follow from them. A node has a fixed budget for heartbeats, however many
//! links it has (V8).

use super::{Channels, table::Peer};
use crate::types::{BeatRate, Duration, LARGE_CLUSTER_SLOWDOWN, Pace};

/// Minimum factor by which heartbeats are slower on a link without a watcher. The factor grows with the number of
/// channels, so all such links together cost no more than one watched link.
const MIN_SLOWDOWN: u32 = 50;
/// Maximum factor by which slow heartbeats extend the silence timeout.
const MAX_SLOWDOWN: f64 = 2_000.0;
/// The shared links of a large cluster together cost at most twice as much as this many links at the full rate.
const SHARED_LINKS: u32 = 16;
/// Factor by which such a link may be silent for longer. Most lead to a seed or a controller, which all nodes keep busy at once.
const SHARED_PATIENCE: u32 = 5;

impl Channels {
    /// Sets the pace. It applies from the next heartbeat of each channel.
    pub fn set_pace(&mut self, pace: Pace) {
        self.pace = pace;
    }

    /// Returns the period that this node wants at the full rate.
    pub(super) fn full_period(&self) -> Duration {
        self.heartbeat * if self.pace == Pace::Large { LARGE_CLUSTER_SLOWDOWN } else { 1 }
    }

    /// Returns the longest period that a peer may want at the full rate.
    pub(super) fn longest_full_period(&self) -> Duration {
        self.heartbeat * if self.pace == Pace::Small { 1 } else { LARGE_CLUSTER_SLOWDOWN }
    }

    /// Returns the period that this node wants at a rate.
    pub(super) fn period_at(&self, rate: BeatRate) -> Duration {
        let channels = self.table.len() as u32;
        match rate {
            BeatRate::Slow => self.heartbeat * channels.max(MIN_SLOWDOWN),
            BeatRate::Shared if self.pace != Pace::Small => {
                self.longest_full_period() * (channels / SHARED_LINKS).max(1)
            }
            BeatRate::Shared | BeatRate::Full => self.full_period(),
        }
    }

    /// Returns the rate of a channel: what this node wants, and more while the peer watches it or the channel is new.
    pub(super) fn rate_of(&self, peer: &Peer) -> BeatRate {
        let is_watched = peer.liveness.is_watched() || peer.up_since.is_none() || !peer.trusted;
        let wanted = self.wanted.get(&peer.hello.identity.name).copied().unwrap_or(BeatRate::Slow);
        match wanted.max(if is_watched { BeatRate::Shared } else { BeatRate::Slow }) {
            BeatRate::Shared if self.pace == Pace::Small => BeatRate::Full,
            rate => rate,
        }
    }

    /// Returns the silence timeout of a channel. It grows with the period, and with the distrust of either end.
    pub(super) fn silence_timeout(&self, peer: &Peer) -> Duration {
        let liveness = &peer.liveness;
        let timeout = if self.pace != Pace::Small && (liveness.is_watched() || liveness.is_watching()) {
            // An answer may wait for one period at each end.
            // The outages of a peer that has failed before must count, or its hold would not grow (V6).
            let factor = if self.rate_of(peer) < BeatRate::Full && peer.hold.is_zero() { SHARED_PATIENCE } else { 1 };
            self.detect_timeout * factor + liveness.period().saturating_sub(self.heartbeat) * 2
        } else {
            self.detect_timeout.mul_f64(liveness.period().div_duration_f64(self.heartbeat).clamp(1.0, MAX_SLOWDOWN))
        };
        self.distrust.extend(timeout, liveness.peer_distrust())
    }
}
