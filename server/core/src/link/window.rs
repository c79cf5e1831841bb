//! Sequence numbers, acknowledgements and retransmission: they make a reliable ordered stream out of frames that may be
//! lost, duplicated or reordered.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use crate::{
    types::{Duration, Instant},
    wire::Payload,
};

/// Maximum number of unacknowledged messages. The link fails when there are more (L1).
pub const MAX_UNACKED: usize = 4096;
/// Maximum number of messages that are buffered while an earlier message is missing. The peer retransmits later
/// messages (L1).
pub const MAX_OUT_OF_ORDER: usize = 1024;
/// Maximum number of messages that are retransmitted at once. The first attempt sends only one message. The
/// number doubles whenever exactly these messages were missing (as in the slow start of TCP, RFC 5681), so a busy
/// stream does not become busier.
const MAX_BURST: usize = 256;
/// Minimum timeout for an acknowledgement.
const MIN_ACK_TIMEOUT: Duration = Duration::from_millis(300);
/// Maximum timeout for an acknowledgement.
const MAX_ACK_TIMEOUT: Duration = Duration::from_secs(3);

/// The sending end of one session.
#[derive(Clone, Debug, Default)]
pub struct Outbox {
    unacked: VecDeque<SentMessage>,
    last: u64,
    smoothed_rtt: Option<Duration>,
    /// Number of consecutive retransmissions without an acknowledgement.
    retries: u32,
    /// Number of messages in the next retransmission.
    burst: usize,
    /// Total number of retransmitted messages.
    pub retransmitted: u64,
}

#[derive(Clone, Debug)]
struct SentMessage {
    seq: u64,
    payload: Payload,
    sent_at: Instant,
    retransmitted: bool,
}

impl Outbox {
    /// Queues a message and returns its number; `None` when the queue is full.
    pub fn push(&mut self, now: Instant, payload: Payload) -> Option<u64> {
        if self.unacked.len() >= MAX_UNACKED {
            return None;
        }
        self.last += 1;
        self.unacked.push_back(SentMessage { seq: self.last, payload, sent_at: now, retransmitted: false });
        Some(self.last)
    }

    /// Handles the peer's acknowledgement of all messages up to `ack`.
    pub fn on_ack(&mut self, now: Instant, ack: u64) {
        while let Some(first) = self.unacked.front()
            && first.seq <= ack
        {
            self.retries = 0;
            if first.retransmitted {
                self.burst = (self.burst * 2).min(MAX_BURST);
            } else {
                self.burst = 1;
                let sample = now.since(first.sent_at);
                self.smoothed_rtt = Some(self.smoothed_rtt.map_or(sample, |rtt| (rtt * 7 + sample) / 8));
            }
            self.unacked.pop_front();
        }
    }

    /// Returns the messages to retransmit because their acknowledgement is overdue, or all with `all`. Each
    /// unanswered retransmission doubles the timeout (Karn and Partridge, "Improving round-trip time estimates in
    /// reliable transport protocols", 1987). All timeouts are multiplied by `patience`.
    pub fn overdue(&mut self, now: Instant, all: bool, patience: u32) -> Vec<(u64, Payload)> {
        let timeout = (self.smoothed_rtt.unwrap_or_default() * 2).max(MIN_ACK_TIMEOUT) * 2u32.pow(self.retries.min(4));
        let due = self
            .unacked
            .front()
            .is_some_and(|first| now.since(first.sent_at) > timeout.min(MAX_ACK_TIMEOUT) * patience);
        let burst = match (all, due) {
            (true, _) => MAX_UNACKED,
            (false, true) => {
                self.retries += 1;
                self.burst.max(1)
            }
            (false, false) => 0,
        };
        let mut resent = Vec::new();
        for message in self.unacked.iter_mut().take(burst) {
            message.sent_at = now;
            message.retransmitted = true;
            resent.push((message.seq, message.payload.clone()));
        }
        self.retransmitted += resent.len() as u64;
        resent
    }

    /// Returns the number of unacknowledged messages.
    pub fn len(&self) -> usize {
        self.unacked.len()
    }

    /// Number of the last message.
    pub fn last(&self) -> u64 {
        self.last
    }
}

/// The receiving end of one session.
#[derive(Clone, Debug, Default)]
pub struct Inbox {
    delivered: u64,
    out_of_order: BTreeMap<u64, Payload>,
    /// Whether an acknowledgement should be sent to the peer.
    pub ack_due: bool,
}

impl Inbox {
    /// Handles a message, and returns the messages that can be delivered now, in order, each with its number.
    pub fn on_data(&mut self, seq: u64, payload: Payload) -> Vec<(u64, Payload)> {
        self.ack_due = true;
        if seq <= self.delivered {
            return Vec::new();
        }
        if seq > self.delivered + 1 {
            if self.out_of_order.len() < MAX_OUT_OF_ORDER && seq <= self.delivered + MAX_UNACKED as u64 {
                self.out_of_order.insert(seq, payload);
            }
            return Vec::new();
        }
        let mut ready = Vec::from([(seq, payload)]);
        self.delivered = seq;
        while let Some(payload) = self.out_of_order.remove(&(self.delivered + 1)) {
            self.delivered += 1;
            ready.push((self.delivered, payload));
        }
        ready
    }

    /// Returns the number up to which all messages were delivered.
    pub fn delivered(&self) -> u64 {
        self.delivered
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{Inbox, MAX_OUT_OF_ORDER, MAX_UNACKED, Outbox};
    use crate::{
        types::{Duration, Instant},
        wire::Payload,
    };

    fn payload() -> Payload {
        Payload::Evictions(vec![])
    }

    fn numbers(ready: Vec<(u64, Payload)>) -> Vec<u64> {
        ready.into_iter().map(|(seq, _)| seq).collect()
    }

    #[test]
    fn each_message_is_delivered_once_and_in_order() {
        let mut inbox = Inbox::default();
        assert_eq!(numbers(inbox.on_data(2, payload())), []);
        assert_eq!(numbers(inbox.on_data(1, payload())), [1, 2]);
        assert_eq!(numbers(inbox.on_data(2, payload())), [], "a retransmitted one");
        assert_eq!(numbers(inbox.on_data(3, payload())), [3]);
    }

    #[test]
    fn l1_both_ends_are_bounded() {
        let mut inbox = Inbox::default();
        for seq in 2..10_000 {
            inbox.on_data(seq, payload());
        }
        assert_eq!(inbox.out_of_order.len(), MAX_OUT_OF_ORDER);
        let mut outbox = Outbox::default();
        let accepted = (0..10_000).filter(|_| outbox.push(Instant::ZERO, payload()).is_some()).count();
        assert_eq!(accepted, MAX_UNACKED);
    }

    #[test]
    fn unacknowledged_message_is_retransmitted() {
        let mut outbox = Outbox::default();
        let at = |millis| Instant::ZERO + Duration::from_millis(millis);
        for _ in 0..5 {
            outbox.push(Instant::ZERO, payload());
        }
        outbox.on_ack(at(10), 1);
        assert_eq!(numbers(outbox.overdue(at(300), false, 1)), []);
        assert_eq!(numbers(outbox.overdue(at(301), false, 1)), [2]);
        outbox.on_ack(at(350), 2);
        assert_eq!(numbers(outbox.overdue(at(351), false, 1)), [3, 4], "it was missing, so more may be");
        assert_eq!(numbers(outbox.overdue(at(351), true, 1)), [3, 4, 5], "a failover sends all at once");
        outbox.on_ack(at(400), 5);
        assert_eq!(outbox.len(), 0);
    }

    #[test]
    fn busy_peer_gets_few_retransmissions() {
        let mut outbox = Outbox::default();
        for _ in 0..1000 {
            outbox.push(Instant::ZERO, payload());
        }
        let beats = (1..=100).map(|beat| Instant::ZERO + Duration::from_millis(100 * beat));
        let resent: usize = beats.map(|now| outbox.overdue(now, false, 1).len()).sum();
        assert!(resent <= 6, "{resent} in ten seconds");
    }
}
