//! Determines the links that the node needs, and the addresses to dial for them.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::Node;
use crate::{
    integration::Want,
    link,
    types::{Address, Incarnation, Instant, Loss, NodeName},
    wire::{Hello, MAX_VERSION, MIN_VERSION},
};

impl Node {
    /// Sets the members that had these addresses last, before this node started. Call it before the first event.
    pub fn set_former_owners(&mut self, owners: BTreeMap<Address, NodeName>) {
        self.discovery.set_former_owners(owners);
    }

    /// Sets the starts of members that this node saw before it started. Call it before the first event.
    pub fn set_known_starts(&mut self, starts: impl IntoIterator<Item = crate::types::Identity>) {
        self.channels.gate.stored_starts = starts.into_iter().map(|start| (start.id, start.boot)).collect();
    }

    /// Requests the links that integration and quorum need, and the link to the primary.
    pub(super) fn want(&mut self, now: Instant) {
        let mut wants = self.needs.clone();
        let leader = self.quorum.grant().map(|grant| &grant.primary.name);
        let leader = leader.filter(|name| **name != self.settings.identity.name);
        for (name, prompt) in self.kin.iter().map(|name| (name, true)).chain(leader.map(|name| (name, false))) {
            if let Some(want) = wants.get_mut(name) {
                want.prompt |= prompt;
            } else if let Some(report) = self.integration.report(name) {
                let (identity, endpoints) = (report.origin.clone(), report.endpoints.clone());
                let relays = self.integration.relays(name);
                wants.insert(name.clone(), Want { identity, endpoints, relays, prompt });
            }
        }
        if wants == self.wants {
            return;
        }
        for want in wants.values() {
            self.links.expect(now, Arc::new(self.hello_of(want)));
        }
        self.links.set_wanted(now, wants.iter().map(|(name, want)| (name.clone(), want.relays.clone())).collect());
        let prompt = wants.iter().map(|(name, want)| (name.clone(), want.prompt)).collect();
        self.channel(|channels, out| channels.set_wanted(now, prompt, out));
        self.wants = wants;
        self.retarget(now);
    }

    /// Builds a hello for a peer that is known only from reports.
    pub(super) fn hello_of(&self, want: &Want) -> Hello {
        Hello {
            min_version: MIN_VERSION,
            max_version: MAX_VERSION,
            cluster: self.settings.cluster.clone(),
            uid: None,
            promised: Incarnation::default(),
            identity: want.identity.clone(),
            endpoints: want.endpoints.clone(),
            network: None,
            features: <_>::default(),
            seat: None,
        }
    }

    /// Reports to the link and to integration that no connection to a peer could be opened.
    pub(super) fn on_unreachable(&mut self, owner: &NodeName, address: &Address, loss: Loss) {
        let Some(link) = self.links.get(owner) else { return };
        let identity = link.peer().clone();
        let network = link.hello().endpoints.iter().find(|(_, at)| at == address).map(|(network, _)| network.clone());
        self.links.on_unreachable(owner, network, loss);
        let losses = self.links.get(owner).map(link::Link::losses).unwrap_or_default();
        self.integration.on_unreachable(&identity, losses);
        self.changed.insert(owner.clone());
    }

    /// Updates the addresses to dial: those of needed links, and addresses from discovery at which no known node
    /// answers, a few at a time. Nodes of this view that have reported are known. Their watchers dial them, so they
    /// need no help.
    pub(super) fn retarget(&mut self, now: Instant) {
        let (view, _) = self.integration.view();
        let reported = |name: &NodeName| view.is_some() && self.integration.report(name).is_some();
        // A seat that has moved knows the members of its view only after they have reported.
        let is_met = |name: &NodeName| self.settings.seat.is_none() || reported(name);
        let in_view = |name: &NodeName| view.is_some_and(|view| view.member(name).is_some()) && is_met(name);
        let known = |name: &NodeName| in_view(name) || reported(name) || self.integration.is_connected(name);
        let mut targets = self.discovery.targets(known);
        if targets.values().any(Option::is_none) {
            let reports = self.integration.reports().filter(|report| known(&report.origin.name));
            let answered: BTreeSet<&Address> =
                reports.flat_map(|report| &report.endpoints).map(|(_, address)| address).collect();
            targets.retain(|address, owner| owner.is_some() || !answered.contains(address));
        }
        let sought = targets.values().flatten().cloned().collect();
        let strange = targets.iter().filter(|(_, owner)| owner.is_none());
        let strange = strange.map(|(address, _)| address.clone()).collect();
        let tried = self.discovery.tried(now, &strange);
        targets.retain(|address, owner| owner.is_some() || tried.contains(address));
        for (name, want) in &self.wants {
            targets.extend(want.endpoints.iter().map(|(_, address)| (address.clone(), Some(name.clone()))));
        }
        // Without a cluster uid, nothing distinguishes the former members from strangers.
        let is_configured = |address: &&Address| self.discovery.is_configured(address, self.quorum.cluster().is_none());
        let member_at = |address: &Address| {
            let wanted = targets.get(address).and_then(Option::as_ref).filter(|name| self.wants.contains_key(*name));
            (address.clone(), wanted.or_else(|| self.discovery.lost_at(address)).cloned())
        };
        // A seed stays listed when it is no longer a target: a handshake with it may be under way.
        let dialled = targets.keys().chain(self.channels.gate.seeds.keys());
        self.channels.gate.seeds = dialled.filter(is_configured).map(member_at).collect();
        self.channels.gate.wanted = self.wants.values().map(|want| want.identity.id).collect();
        self.integration.set_sought(sought);
        self.channel(|channels, out| channels.set_targets(now, &targets, out));
    }
}
