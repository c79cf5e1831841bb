//! Determines the links that the node needs, and the addresses to dial for them.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::Node;
use crate::{
    integration::NeededLink,
    link,
    types::{Address, BeatRate, Incarnation, Instant, Loss, NodeName},
    wire::{Hello, MAX_VERSION, MIN_VERSION},
};

impl Node {
    /// Sets the members that had these addresses last, before this node started. Call it before the first event.
    pub fn set_former_owners(&mut self, owners: BTreeMap<Address, NodeName>) {
        self.discovery.set_former_owners(owners);
    }

    /// Sets the boots of members that this node saw before it started. Call it before the first event.
    pub fn set_known_starts(&mut self, starts: impl IntoIterator<Item = crate::types::Identity>) {
        self.channels.gate.stored_starts = starts.into_iter().map(|start| (start.id, start.boot)).collect();
    }

    /// Requests the links that integration and quorum need, and the link to the primary.
    pub(super) fn update_needed_links(&mut self, now: Instant) {
        let mut needed = self.integration_links.clone();
        let primary = self.quorum.grant().map(|grant| &grant.primary.name);
        let primary = primary.filter(|name| **name != self.settings.identity.name);
        for (name, rate) in
            self.voter_peers.iter().map(|name| (name, BeatRate::Full)).chain(primary.map(|name| (name, BeatRate::Slow)))
        {
            if let Some(link) = needed.get_mut(name) {
                link.rate = link.rate.max(rate);
            } else if let Some(report) = self.integration.report(name) {
                let (identity, endpoints) = (report.origin.clone(), report.endpoints.clone());
                let relays = self.integration.relays(name);
                needed.insert(name.clone(), NeededLink { identity, endpoints, relays, rate });
            }
        }
        if needed == self.needed_links {
            return;
        }
        for link in needed.values() {
            self.links.ensure_link(now, Arc::new(self.placeholder_hello(link)));
        }
        self.links.set_wanted(now, needed.iter().map(|(name, link)| (name.clone(), link.relays.clone())).collect());
        let rates = needed.iter().map(|(name, link)| (name.clone(), link.rate)).collect();
        self.channel(|channels, out| channels.set_wanted(now, rates, out));
        self.needed_links = needed;
        self.update_targets(now);
    }

    /// Builds a hello for a peer that is known only from reports.
    pub(super) fn placeholder_hello(&self, link: &NeededLink) -> Hello {
        Hello {
            min_version: MIN_VERSION,
            max_version: MAX_VERSION,
            cluster: self.settings.cluster.clone(),
            uid: None,
            promised: Incarnation::default(),
            identity: link.identity.clone(),
            endpoints: link.endpoints.clone(),
            network: None,
            features: <_>::default(),
            seat: None,
        }
    }

    /// Reports to the link and to integration that no connection to a peer could be opened.
    pub(super) fn on_unreachable(&mut self, owner: &NodeName, address: &Address, loss: Loss) {
        let Some(link) = self.links.get(owner) else { return };
        let identity = link.peer().clone();
        let network =
            link.hello().endpoints.iter().find(|(_, endpoint)| endpoint == address).map(|(network, _)| network.clone());
        self.links.on_unreachable(owner, network, loss);
        let losses = self.links.get(owner).map(link::Link::losses).unwrap_or_default();
        self.integration.on_unreachable(&identity, losses);
        self.changed_nodes.insert(owner.clone());
    }

    /// Updates the addresses to dial: those of needed links, and addresses from discovery at which no known node
    /// answers, a few at a time. Known nodes are left out, since the members that watch them dial them. Each target has
    /// the name of the node that is expected there; none if that is unknown.
    pub(super) fn update_targets(&mut self, now: Instant) {
        let (view, _) = self.integration.view();
        let has_reported = |name: &NodeName| view.is_some() && self.integration.report(name).is_some();
        let in_view = |name: &NodeName| view.is_some_and(|view| view.member(name).is_some());
        // A seat may have moved since its last report, so an unreachable one is searched for at all addresses of its site.
        let is_known = |name: &NodeName| {
            self.integration.is_connected(name) || self.settings.seat.is_none() && (in_view(name) || has_reported(name))
        };
        let mut targets = self.discovery.targets(is_known);
        if targets.values().any(Option::is_none) {
            let reports = self.integration.reports().filter(|report| is_known(&report.origin.name));
            let reported_addresses: BTreeSet<&Address> =
                reports.flat_map(|report| &report.endpoints).map(|(_, address)| address).collect();
            targets.retain(|address, owner| owner.is_some() || !reported_addresses.contains(address));
        }
        let discovered = targets.values().flatten().cloned().collect();
        let unknown = targets.iter().filter(|(_, owner)| owner.is_none());
        let unknown = unknown.map(|(address, _)| address.clone()).collect();
        let probed = self.discovery.addresses_to_probe(now, &unknown);
        targets.retain(|address, owner| owner.is_some() || probed.contains(address));
        for (name, link) in &self.needed_links {
            targets.extend(link.endpoints.iter().map(|(_, address)| (address.clone(), Some(name.clone()))));
        }
        // Without a cluster uid, the handshake cannot recognise former members, so remembered addresses count as seeds.
        let is_configured = |address: &&Address| self.discovery.is_configured(address, self.quorum.cluster().is_none());
        let member_at = |address: &Address| {
            let wanted =
                targets.get(address).and_then(Option::as_ref).filter(|name| self.needed_links.contains_key(*name));
            (address.clone(), wanted.or_else(|| self.discovery.lost_peer_at(address)).cloned())
        };
        // A seed stays listed when it is no longer a target: a handshake with it may be under way.
        let dialled = targets.keys().chain(self.channels.gate.seeds.keys());
        self.channels.gate.seeds = dialled.filter(is_configured).map(member_at).collect();
        self.channels.gate.wanted = self.needed_links.values().map(|link| link.identity.id).collect();
        self.integration.set_discovered(discovered);
        self.channel(|channels, out| channels.set_targets(now, &targets, out));
    }
}
