//! Sends and receives leases and lease votes in heartbeats.
//!
//! No clock is compared with another one. A heartbeat echoes an earlier heartbeat of the receiver, which gives the
//! receiver a moment of its own clock that lies before the sending. The validity counts from this moment, and is
//! shortened by the largest difference in rate between two clocks. So a lease never lasts longer than its sender
//! intended.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    Channels,
    clock::shorten_for_drift,
    effect::{Effect, Out},
    leases::{Lease, LeaseVote, Leases},
    table::{Channel, ChannelId, Peer},
};
use crate::{
    types::{Instant, NodeName},
    wire::{Beat, Validity, Vote},
};

/// Maximum age of a peer's last heartbeat, in periods. A more silent peer gets no leases, so its leases expire soon.
const MAX_SILENT_HEARTBEATS: u32 = 3;

impl Channels {
    /// Replaces the lease and the vote that heartbeats carry, and sends a heartbeat at once to peers whose copy is
    /// missing or outdated.
    pub fn set_leases(&mut self, now: Instant, leases: Leases, out: Out<'_>) {
        self.leases = leases;
        let Leases { lease, vote } = &self.leases;
        let (period, longest_period) = (self.full_period(), self.longest_full_period());
        let lacks_lease = |name: &NodeName, peer: &Peer| {
            let differs_from_sent = |lease: &Lease| {
                peer.sent_lease.0 != lease.epoch || lease.is_forwarded && peer.sent_lease.1 + period <= lease.until
            };
            lease.as_ref().is_some_and(|lease| differs_from_sent(lease) && lease.recipients.contains(name))
        };
        let lacks_vote = |name: &NodeName, peer: &Peer| {
            let version = |vote: &LeaseVote| (vote.epoch, vote.voter_sets.number);
            vote.as_ref().is_some_and(|vote| peer.sent_vote != version(vote) && vote.recipients.contains(name))
        };
        let needs_update = |peer: &Peer| {
            let name = &peer.hello.identity.name;
            let is_full_rate = peer.liveness.period() <= longest_period && peer.up_since.is_some();
            is_full_rate
                && (lacks_lease(name, peer) || lacks_vote(name, peer))
                && peer.liveness.received_within(now, longest_period * MAX_SILENT_HEARTBEATS)
        };
        // If one channel of a peer has carried the update, the other channels wait for their regular heartbeat.
        let is_waiting = |name: &&NodeName| self.table.channels_to(name).all(|(.., peer)| needs_update(peer));
        let outdated = self.table.peers().filter(|peer| needs_update(peer)).map(|peer| &peer.hello.identity.name);
        let waiting: BTreeSet<&NodeName> = outdated.filter(is_waiting).collect();
        let channels: Vec<ChannelId> = waiting.into_iter().flat_map(|name| self.table.ids_of(name)).collect();
        for id in channels {
            self.send_beat(now, &id, out);
        }
    }

    /// Returns the lease and the vote for the next heartbeat on a channel, and records them as sent.
    pub(super) fn leases_for(
        &mut self,
        now: Instant,
        id: &ChannelId,
        out: Out<'_>,
    ) -> (Option<Validity>, Option<Vote>) {
        let max_silence = self.longest_full_period() * MAX_SILENT_HEARTBEATS;
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return (None, None) };
        if peer.up_since.is_none() || !peer.liveness.received_within(now, max_silence) {
            return (None, None);
        }
        let name = &peer.hello.identity.name;
        let lease = self.leases.lease.as_ref().filter(|lease| lease.until > now && lease.recipients.contains(name));
        let own_vote = self.leases.vote.as_ref().filter(|own_vote| own_vote.recipients.contains(name));
        let slack = peer.liveness.rtt().unwrap_or_default().min(self.slack);
        if let Some(own_vote) = own_vote {
            peer.sent_vote = (own_vote.epoch, own_vote.voter_sets.number);
        }
        if let Some(lease) = lease {
            peer.sent_lease = (lease.epoch, lease.until);
        }
        if lease.is_some() || own_vote.is_some() {
            let lease = lease.map(|lease| lease.until);
            let wire_vote = own_vote.map(|own_vote| now + own_vote.length + slack);
            out.push(Effect::LeaseSent { peer: peer.hello.identity.clone(), lease, vote: wire_vote });
        }
        let wire_vote = |own_vote: &LeaseVote| Vote {
            validity: Validity { epoch: own_vote.epoch, left: own_vote.length + slack },
            voter_sets: own_vote.voter_sets.clone(),
        };
        (lease.map(|lease| Validity { epoch: lease.epoch, left: lease.until.since(now) }), own_vote.map(wire_vote))
    }

    /// Reads the lease and the vote of a heartbeat. Both count from a moment that lies before the sending.
    pub(super) fn on_leases(&mut self, id: &ChannelId, beat: &Beat, out: Out<'_>) {
        let Some(peer) = self.table.get(id).and_then(Channel::peer) else { return };
        if let Some(valid_from) =
            peer.liveness.earliest_send_time(beat).filter(|_| beat.lease.is_some() || beat.vote.is_some())
        {
            let until = |validity: Validity| valid_from + shorten_for_drift(validity.left);
            let lease = beat.lease.map(|validity| (validity.epoch, until(validity)));
            let vote =
                beat.vote.as_ref().map(|vote| (vote.validity.epoch, until(vote.validity), vote.voter_sets.clone()));
            out.push(Effect::LeaseReceived { peer: peer.hello.identity.clone(), lease, vote });
        }
    }
}
