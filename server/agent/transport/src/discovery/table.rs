//! Bounded table of the peers heard by multicast. Silent peers expire. Pure; time is an argument.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_core::types::Address;
use tokio::time::Instant;

use super::announcement::Datagram;

/// Maximum number of peers; further ones are dropped. A few peers are enough to find the rest.
pub(super) const MAX_PEERS: usize = 64;

/// The effect of an announcement on the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RecordOutcome {
    /// A sender that was not in the table.
    New,
    /// A known sender with other addresses.
    Changed,
    /// A known sender with the same addresses.
    Same,
    /// The table is full.
    Full,
}

/// The recently heard peers, by the random number that each sender drew at its start.
#[derive(Debug)]
pub(super) struct PeerTable {
    peers: BTreeMap<u64, Peer>,
    ttl: Duration,
}

#[derive(Debug)]
struct Peer {
    addresses: Vec<Address>,
    last_seen: Instant,
}

impl PeerTable {
    /// Creates a table that forgets a peer after `ttl` of silence.
    pub(super) fn new(ttl: Duration) -> Self {
        Self { peers: BTreeMap::new(), ttl }
    }

    /// Records an announcement.
    pub(super) fn record(&mut self, now: Instant, datagram: Datagram) -> RecordOutcome {
        let addresses: Vec<_> = datagram.announcement.endpoints.into_iter().map(|(_, address)| address).collect();
        if let Some(peer) = self.peers.get_mut(&datagram.sender) {
            peer.last_seen = now;
            if peer.addresses == addresses {
                return RecordOutcome::Same;
            }
            peer.addresses = addresses;
            return RecordOutcome::Changed;
        }
        if self.peers.len() >= MAX_PEERS {
            return RecordOutcome::Full;
        }
        self.peers.insert(datagram.sender, Peer { addresses, last_seen: now });
        RecordOutcome::New
    }

    /// Removes the peers that were silent for too long. Returns whether there were any.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        let before = self.peers.len();
        self.peers.retain(|_, peer| now.duration_since(peer.last_seen) <= self.ttl);
        self.peers.len() != before
    }

    /// Returns all addresses, without duplicates.
    pub(super) fn addresses(&self) -> Vec<Address> {
        let unique: BTreeSet<_> = self.peers.values().flat_map(|peer| &peer.addresses).cloned().collect();
        unique.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_core::types::{Address, Network, NodeName};
    use tokio::time::Instant;

    use super::{Datagram, MAX_PEERS, PeerTable, RecordOutcome};
    use crate::discovery::Announcement;

    fn datagram(sender: u64, address: &str) -> Datagram {
        let endpoints = vec![(Network::new("default").unwrap(), Address::new(address))];
        let announcement = Announcement { cluster: "c".into(), name: NodeName::new("n").unwrap(), endpoints };
        Datagram { sender, announcement }
    }

    #[test]
    fn peers_are_added_updated_and_expired() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let mut table = PeerTable::new(second * 5);
        assert_eq!(table.record(start, datagram(1, "a:1")), RecordOutcome::New);
        assert_eq!(table.record(start, datagram(1, "a:1")), RecordOutcome::Same);
        assert_eq!(table.record(start + second, datagram(2, "b:1")), RecordOutcome::New);
        assert_eq!(table.record(start + second, datagram(2, "b:2")), RecordOutcome::Changed);
        assert_eq!(table.addresses(), [Address::new("a:1"), Address::new("b:2")]);
        assert!(!table.expire(start + second * 5));
        assert!(table.expire(start + second * 6));
        assert_eq!(table.addresses(), [Address::new("b:2")]);
    }

    #[test]
    fn the_table_is_bounded() {
        let now = Instant::now();
        let mut table = PeerTable::new(Duration::from_secs(5));
        for sender in 0..MAX_PEERS as u64 {
            assert_eq!(table.record(now, datagram(sender, "a:1")), RecordOutcome::New);
        }
        assert_eq!(table.record(now, datagram(1000, "b:1")), RecordOutcome::Full);
        assert_eq!(table.record(now, datagram(0, "b:1")), RecordOutcome::Changed);
    }
}
