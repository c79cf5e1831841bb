//! Peer discovery: collects the addresses at which peers may be. The handshake decides which node really answers there.
//!
//! Needed links use the known endpoints of a peer, from its handshake or from reports. Addresses from other sources are
//! dialled only while no known node answers there, so a settled cluster dials nothing. Peers that were lost from a view
//! stay targets after everything else about them is forgotten, so the two sides of a partition find each other again.

mod probes;

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use crate::{
    types::{Address, Instant, NodeName},
    wire::Hello,
};
use probes::Probes;

/// The source with the addresses that the members had before this node started.
pub const STORED_PEERS_SOURCE: &str = "remembered";

/// Maximum number of addresses taken from one source (L1).
const MAX_SOURCE_ADDRESSES: usize = 4096;
/// Maximum number of sources (L1).
const MAX_SOURCES: usize = 64;
/// Maximum number of addresses whose owners are remembered (L1).
const MAX_OWNERS: usize = 65_536;
/// Maximum number of lost peers that are still searched for (L1).
const MAX_LOST_PEERS: usize = 1024;

/// The known addresses of peers.
#[derive(Clone, Debug, Default)]
pub struct Discovery {
    own_addresses: BTreeSet<Address>,
    sources: BTreeMap<String, Vec<Address>>,
    owners: BTreeMap<Address, NodeName>,
    /// The members that had these addresses last, before this node started.
    former_owners: BTreeMap<Address, NodeName>,
    lost: BTreeMap<NodeName, LostPeer>,
    probes: Probes,
}

/// A peer that dropped out of the view without leaving on purpose.
#[derive(Clone, Debug)]
struct LostPeer {
    addresses: Vec<Address>,
    /// Whether this node had a link to the peer. If not, the peer is dialled only occasionally.
    linked: bool,
}

impl Discovery {
    /// Creates the layer with only this node's own addresses. `start` selects the first address to try.
    pub fn new(own: impl Iterator<Item = Address>, start: u32) -> Self {
        Self { own_addresses: own.collect(), probes: Probes::new(start), ..Self::default() }
    }

    /// Replaces the addresses of a source. Returns whether all of them fit.
    pub fn set_source(&mut self, source: String, mut addresses: Vec<Address>) -> bool {
        let has_room = self.sources.len() < MAX_SOURCES || self.sources.contains_key(&source);
        let all_fit = has_room && addresses.len() <= MAX_SOURCE_ADDRESSES;
        addresses.truncate(MAX_SOURCE_ADDRESSES);
        if has_room {
            self.sources.insert(source, addresses);
        }
        all_fit
    }

    /// Records a peer as the owner of its endpoints, and of the dialled address, if any.
    pub fn on_hello(&mut self, hello: &Hello, dialled: Option<Address>) {
        let endpoints = hello.endpoints.iter().map(|(_, address)| address.clone());
        for address in endpoints.chain(dialled) {
            if self.owners.len() < MAX_OWNERS || self.owners.contains_key(&address) {
                self.owners.insert(address, hello.identity.name.clone());
            }
        }
    }

    /// Records that an address leads back to this node.
    pub fn on_own_address(&mut self, address: Address) {
        if self.own_addresses.len() < MAX_SOURCE_ADDRESSES {
            self.own_addresses.insert(address);
        }
    }

    /// Records a peer that dropped out of the view without leaving on purpose. `linked` is whether this node had a link
    /// to it.
    pub fn on_lost(&mut self, peer: NodeName, addresses: Vec<Address>, linked: bool) {
        if self.lost.len() < MAX_LOST_PEERS {
            self.lost.insert(peer, LostPeer { addresses, linked });
        }
    }

    /// Stops searching for a peer, because it joined the view or is no longer needed.
    pub fn stop_searching(&mut self, peer: &NodeName) {
        self.lost.remove(peer);
    }

    /// Returns the peers that are searched for, each with its last addresses.
    pub fn lost_peers(&self) -> impl Iterator<Item = (&NodeName, &[Address])> {
        self.lost.iter().map(|(peer, lost)| (peer, lost.addresses.as_slice()))
    }

    /// Returns the addresses to dial, from the sources and from lost peers, each with its owner if known. Addresses
    /// without an owner are to be tried a few at a time. Leaves out the addresses of `is_known` peers.
    pub fn targets(&self, is_known: impl Fn(&NodeName) -> bool) -> BTreeMap<Address, Option<NodeName>> {
        let mut targets = BTreeMap::new();
        for address in self.sources.values().flatten().filter(|address| !self.own_addresses.contains(*address)) {
            let owner = self.owners.get(address);
            if !owner.is_some_and(&is_known) {
                targets.insert(address.clone(), owner.cloned());
            }
        }
        for (peer, lost) in self.lost.iter().filter(|(peer, _)| !is_known(peer)) {
            let owner = lost.linked.then(|| peer.clone());
            targets.extend(lost.addresses.iter().map(|address| (address.clone(), owner.clone())));
        }
        targets
    }

    /// Whether an address comes from the configuration: a seed, DNS or multicast. With `or_remembered`, the addresses from before
    /// the start count too.
    pub fn is_configured(&self, address: &Address, or_remembered: bool) -> bool {
        self.sources
            .iter()
            .any(|(source, addresses)| (or_remembered || source != STORED_PEERS_SOURCE) && addresses.contains(address))
    }

    /// Whether a configured source has found no address. Its network may be late.
    pub fn has_empty_source(&self) -> bool {
        self.sources.iter().any(|(source, addresses)| source != STORED_PEERS_SOURCE && addresses.is_empty())
    }

    /// Sets the members that had these addresses last, before this node started.
    pub fn set_former_owners(&mut self, owners: BTreeMap<Address, NodeName>) {
        self.former_owners = owners;
    }

    /// Returns the lost peer that answered at an address last. A former member counts as lost until a peer answers there.
    pub fn lost_peer_at(&self, address: &Address) -> Option<&NodeName> {
        match self.owners.get(address) {
            Some(owner) => self.lost.contains_key(owner).then_some(owner),
            None => self.former_owners.get(address),
        }
    }

    /// Returns the addresses without a known owner to try now.
    pub fn addresses_to_probe(&mut self, now: Instant, unknown: &BTreeSet<Address>) -> &BTreeSet<Address> {
        self.probes.choose(now, unknown)
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::ToString, vec};

    use super::Discovery;
    use crate::types::{Address, NodeName};

    #[test]
    fn members_and_own_addresses_are_not_targets() {
        let (own, other, new) = (Address::new("me:1"), Address::new("other:1"), Address::new("new:1"));
        let mut discovery = Discovery::new([own.clone()].into_iter(), 0);
        discovery.set_source("static".to_string(), vec![own, other.clone(), new.clone()]);
        discovery.owners.insert(other.clone(), NodeName::new("other").unwrap());
        let targets = discovery.targets(|name| name.as_str() == "other");
        assert_eq!(targets.keys().collect::<vec::Vec<_>>(), [&new]);
        assert_eq!(discovery.targets(|_| false).len(), 2);
    }

    #[test]
    fn lost_peer_is_a_target_until_it_returns() {
        let peer = NodeName::new("p").unwrap();
        let mut discovery = Discovery::new([].into_iter(), 0);
        discovery.on_lost(peer.clone(), vec![Address::new("p:1")], true);
        assert_eq!(discovery.targets(|_| false)[&Address::new("p:1")], Some(peer.clone()));
        discovery.stop_searching(&peer);
        assert!(discovery.targets(|_| false).is_empty());
    }
}
