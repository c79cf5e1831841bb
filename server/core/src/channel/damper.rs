//! Flap damping: a channel that keeps failing must stay good for longer and longer before it is trusted again (V6).
//!
//! Damping protects a working cluster from a flapping peer. A node that has been without quorum for a while has nothing
//! to protect and needs its peers: it is *urgent* (Q5). An urgent node trusts a channel after 300 ms at most. It counts
//! no failures against any peer, since a single peer is not to blame when most peers are lost at once.
//!
//! Otherwise these rules set the *hold*, the time that a channel must stay good, for one peer on one network:
//!
//! - after silence, the hold is 1.5 times the outage (at least `damping_min`, at most 30 s or `damping_min`), so a path
//!   that fails and recovers in turn is never trusted in between;
//! - after the first reset or restart there is no hold, since a crashed or restarted agent is back at once; after the
//!   second, the hold is one second;
//! - each further failure doubles the hold, up to `damping_max`;
//! - good means that no answer is overdue; an overdue answer restarts the hold;
//! - a machine that was replaced, or lost its disk, starts afresh;
//! - a channel that has stayed up for ten times its hold, and at least ten minutes, starts afresh.

use alloc::collections::BTreeMap;

use crate::types::{Duration, Instant, Loss, Network, NodeName};

/// Cap of the part that grows with the outage.
const OUTAGE_CAP: Duration = Duration::from_secs(30);
/// The first hold after a repeated reset or restart.
const FIRST_RESET_HOLD: Duration = Duration::from_secs(1);
/// Longest hold after failures that do not count against the peer. All returning peers are connected before the first
/// is trusted, so nodes that share a view join together (V6).
pub const URGENT_HOLD: Duration = Duration::from_millis(300);
/// Minimum time that a channel must stay good before its failures are forgotten.
const FORGET_AFTER: Duration = Duration::from_secs(600);
/// Maximum number of remembered pairs of peer and network. The pair with the oldest failure is dropped first.
const MAX_RECORDS: usize = 16_384;

/// Failures of all channels.
#[derive(Clone, Debug)]
pub struct Damper {
    min: Duration,
    max: Duration,
    urgent: bool,
    records: BTreeMap<(NodeName, Network), FailureRecord>,
}

/// Failures of one channel.
#[derive(Clone, Debug)]
pub struct FailureRecord {
    /// Number of recent failures that count against the peer.
    pub failures: u32,
    /// Cause of the last failure.
    pub loss: Loss,
    /// Time of the last failure.
    pub failed_at: Instant,
    hold: Duration,
}

impl Damper {
    /// A damper without records.
    pub fn new(min: Duration, max: Duration) -> Self {
        Self { min, max, urgent: false, records: BTreeMap::new() }
    }

    /// Sets whether peers are needed urgently. If so, earlier failures count against no peer. Returns whether the
    /// setting changed.
    pub fn set_urgent(&mut self, urgent: bool) -> bool {
        if urgent && !self.urgent {
            self.records.values_mut().for_each(|record| record.failures = 0);
        }
        core::mem::replace(&mut self.urgent, urgent) != urgent
    }

    /// Returns the longest hold after a first failure.
    pub fn first_hold_limit(&self) -> Duration {
        OUTAGE_CAP.max(self.min)
    }

    /// Records the failure of a channel that was up since `up_since`. Of several channels on one network, only the
    /// last counts. Returns the hold that would apply if the channel came back now.
    pub fn on_down(
        &mut self,
        now: Instant,
        peer: &NodeName,
        network: &Network,
        loss: Loss,
        up_since: Instant,
    ) -> Duration {
        let key = (peer.clone(), network.clone());
        let previous = self.records.get(&key);
        let forgotten = previous.is_none_or(|record| now.since(up_since) >= (record.hold * 10).max(FORGET_AFTER));
        let failures = match previous {
            _ if self.urgent => 0,
            Some(record) if !forgotten => record.failures.saturating_add(1),
            _ => 1,
        };
        let record = FailureRecord { failures, loss, failed_at: now, hold: Duration::ZERO };
        let hold = self.hold(&record, now, false);
        self.records.insert(key, FailureRecord { hold, ..record });
        if self.records.len() > MAX_RECORDS
            && let Some(oldest) =
                self.records.iter().min_by_key(|(_, record)| record.failed_at).map(|(key, _)| key.clone())
        {
            self.records.remove(&oldest);
        }
        hold
    }

    /// Handles a channel that is up again. Returns how long the channel must stay up before it is trusted.
    pub fn on_up(&mut self, now: Instant, peer: &NodeName, network: &Network, restarted: bool) -> Duration {
        let key = (peer.clone(), network.clone());
        let Some(record) = self.records.get(&key) else { return Duration::ZERO };
        let hold = self.hold(record, now, restarted);
        if let Some(record) = self.records.get_mut(&key) {
            record.hold = hold;
        }
        hold
    }

    fn hold(&self, record: &FailureRecord, now: Instant, restarted: bool) -> Duration {
        let silent = matches!(record.loss, Loss::Silent(_) | Loss::PeerSilent);
        let doublings = record.failures.saturating_sub(1).min(20);
        let hold = if silent && !restarted {
            let outage = now.since(record.failed_at);
            (outage + outage / 2).min(OUTAGE_CAP).max(self.min) * 2u32.pow(doublings)
        } else if doublings == 0 {
            Duration::ZERO
        } else {
            FIRST_RESET_HOLD * 2u32.pow(doublings - 1)
        };
        if record.failures == 0 { hold.min(URGENT_HOLD) } else { hold.min(self.max) }
    }

    /// Forgets the failures of a peer, because another machine has taken its name.
    pub fn forget(&mut self, peer: &NodeName) {
        self.records.retain(|(name, _), _| name != peer);
    }

    /// The failure history of a channel.
    pub fn record(&self, peer: &NodeName, network: &Network) -> Option<&FailureRecord> {
        self.records.get(&(peer.clone(), network.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::Damper;
    use crate::types::{Duration, Instant, Loss, Network, NodeName};

    const S: Duration = Duration::from_secs(1);

    /// Lets a channel of one peer fail and recover repeatedly. Returns the resulting holds.
    fn flap(loss: Loss, up: Duration, down: Duration) -> [Duration; 4] {
        let mut damper = Damper::new(S * 5, S * 600);
        let (peer, network) = (NodeName::new("p").unwrap(), Network::new("default").unwrap());
        let mut now = Instant::ZERO;
        core::array::from_fn(|_| {
            let up_since = now;
            now = now + up;
            damper.on_down(now, &peer, &network, loss, up_since);
            now = now + down;
            damper.on_up(now, &peer, &network, false)
        })
    }

    #[test]
    fn v6_repeated_silence_doubles_the_hold() {
        assert_eq!(flap(Loss::Silent(S), S * 20, S * 20), [S * 30, S * 60, S * 120, S * 240]);
        assert_eq!(flap(Loss::Silent(S), S * 4, S), [S * 5, S * 10, S * 20, S * 40]);
    }

    #[test]
    fn first_reset_has_no_hold_and_later_holds_double() {
        assert_eq!(flap(Loss::Reset, S * 3, S), [Duration::ZERO, S, S * 2, S * 4]);
    }

    #[test]
    fn q5_failures_are_not_counted_while_urgent() {
        let mut damper = Damper::new(S * 5, S * 600);
        let (peer, network) = (NodeName::new("p").unwrap(), Network::new("default").unwrap());
        let mut now = Instant::ZERO;
        let mut flap = |damper: &mut Damper| {
            damper.on_down(now + S * 3, &peer, &network, Loss::Silent(S), now);
            now = now + S * 6;
            damper.on_up(now, &peer, &network, false)
        };
        assert_eq!([flap(&mut damper), flap(&mut damper), flap(&mut damper)], [S * 5, S * 10, S * 20]);
        assert!(damper.set_urgent(true));
        assert_eq!([flap(&mut damper), flap(&mut damper)], [super::URGENT_HOLD; 2]);
        assert!(damper.set_urgent(false));
        assert_eq!([flap(&mut damper), flap(&mut damper)], [S * 5, S * 10], "from then on they count anew");
    }

    /// A peer that returns after the others have regained quorum still counts as lost together with them.
    #[test]
    fn q5_outage_during_urgency_keeps_the_short_hold() {
        let mut damper = Damper::new(S * 5, S * 600);
        let (peer, network) = (NodeName::new("p").unwrap(), Network::new("default").unwrap());
        damper.on_down(Instant::ZERO + S, &peer, &network, Loss::Silent(S), Instant::ZERO);
        damper.set_urgent(true);
        damper.set_urgent(false);
        assert_eq!(damper.on_up(Instant::ZERO + S * 60, &peer, &network, false), super::URGENT_HOLD);
    }

    #[test]
    fn long_uptime_clears_failures() {
        assert_eq!(flap(Loss::Reset, S * 1000, S), [Duration::ZERO; 4]);
    }
}
