//! Sends and receives leases and lease votes in heartbeats.
//!
//! No clock is compared with another one. A heartbeat echoes an earlier heartbeat of the receiver, which gives the
//! receiver a moment of its own clock that lies before the sending. The validity counts from this moment, and is
//! shortened by the largest difference in rate between two clocks. So a lease never lasts longer than its sender
//! intended.

use alloc::collections::BTreeSet;

use super::{
    Channels,
    clock::at_least,
    effect::{Effect, Out},
    leases::{Lease, Leases, Support},
    table::{Channel, ChannelId, Peer},
};
use crate::{
    types::{Instant, NodeName},
    wire::{Beat, Validity, Vote},
};

/// A peer receives leases only if its last heartbeat is at most this many periods old, so a silent peer's leases expire soon.
const HEARD: u32 = 3;

impl Channels {
    /// Replaces the lease and the vote that heartbeats carry, and sends a heartbeat at once to peers whose copy is
    /// missing or outdated.
    pub fn set_leases(&mut self, now: Instant, leases: Leases, out: Out<'_>) {
        self.leases = leases;
        let Leases { lease, support } = self.leases.clone();
        let is_old_lease = |name: &NodeName, peer: &Peer| {
            let is_old =
                |lease: &Lease| peer.told.0 != lease.epoch || lease.hops && peer.told.1 + self.heartbeat <= lease.until;
            lease.as_ref().is_some_and(|lease| lease.audience.contains(name) && is_old(lease))
        };
        let is_old_vote = |name: &NodeName, peer: &Peer| {
            let of = |support: &Support| (support.epoch, support.voter_sets.number);
            support.as_ref().is_some_and(|support| support.audience.contains(name) && peer.supported != of(support))
        };
        let is_news = |peer: &Peer| {
            let name = &peer.hello.identity.name;
            let often = peer.pulse.period() <= self.heartbeat && peer.up.is_some();
            let old = is_old_lease(name, peer) || is_old_vote(name, peer);
            often && old && peer.pulse.heard_within(now, self.heartbeat * HEARD)
        };
        let is_told = |id: &ChannelId| self.table.get(id).and_then(Channel::peer).is_some_and(|peer| !is_news(peer));
        // If one channel of a peer has carried the update, the other channels wait for their regular heartbeat.
        let waits = |name: &&NodeName| {
            let channels = self.table.of_peer(name);
            !channels.is_empty() && !channels.iter().any(is_told)
        };
        let audiences =
            [lease.as_ref().map(|lease| &lease.audience), support.as_ref().map(|support| &support.audience)];
        let audience: BTreeSet<&NodeName> = audiences.into_iter().flatten().flat_map(|names| names.iter()).collect();
        let waiting = audience.into_iter().filter(waits);
        let channels: alloc::vec::Vec<ChannelId> = waiting.flat_map(|name| self.table.of_peer(name)).collect();
        for id in channels {
            self.beat(now, &id, out);
        }
    }

    /// The lease and the vote for the next heartbeat on a channel.
    pub(super) fn leases_for(
        &mut self,
        now: Instant,
        id: &ChannelId,
        out: Out<'_>,
    ) -> (Option<Validity>, Option<Vote>) {
        let limit = self.heartbeat * HEARD;
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return (None, None) };
        if peer.up.is_none() || !peer.pulse.heard_within(now, limit) {
            return (None, None);
        }
        let name = &peer.hello.identity.name;
        let lease = self.leases.lease.as_ref().filter(|lease| lease.until > now && lease.audience.contains(name));
        let support = self.leases.support.as_ref().filter(|support| support.audience.contains(name));
        let slack = peer.pulse.rtt().unwrap_or_default().min(self.slack);
        if let Some(support) = support {
            peer.supported = (support.epoch, support.voter_sets.number);
        }
        if let Some(lease) = lease {
            peer.told = (lease.epoch, lease.until);
        }
        if lease.is_some() || support.is_some() {
            let lease = lease.map(|lease| lease.until);
            let vote = support.map(|support| now + support.length + slack);
            out.push(Effect::LeaseSent { peer: peer.hello.identity.clone(), lease, vote });
        }
        let vote = |support: &Support| Vote {
            validity: Validity { epoch: support.epoch, left: support.length + slack },
            voter_sets: support.voter_sets.clone(),
        };
        (lease.map(|lease| Validity { epoch: lease.epoch, left: lease.until.since(now) }), support.map(vote))
    }

    /// Reads the lease and the vote of a heartbeat. Both count from a moment that lies before the sending.
    pub(super) fn on_leases(&mut self, id: &ChannelId, beat: &Beat, out: Out<'_>) {
        let Some(peer) = self.table.get(id).and_then(Channel::peer) else { return };
        if let Some(since) = peer.pulse.given_after(beat).filter(|_| beat.lease.is_some() || beat.vote.is_some()) {
            let until = |validity: Validity| since + at_least(validity.left);
            let lease = beat.lease.map(|validity| (validity.epoch, until(validity)));
            let vote =
                beat.vote.as_ref().map(|vote| (vote.validity.epoch, until(vote.validity), vote.voter_sets.clone()));
            out.push(Effect::LeaseReceived { peer: peer.hello.identity.clone(), lease, vote });
        }
    }
}
