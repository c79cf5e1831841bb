//! Periodic work of channels, once per heartbeat: timeouts, flap damping, heartbeats, duplicate channels, dialling.
//! A channel's *hold* is the time that it must stay good before it is trusted.

use alloc::vec::Vec;

use super::{
    Channels, Effect,
    damper::URGENT_HOLD,
    effect::Out,
    liveness::BeatOptions,
    set_fresh,
    table::{Channel, ChannelId},
};
use crate::{
    types::{BeatRate, Duration, Instant, Loss, NodeName, Pace},
    wire::{Beat, Frame, Goodbye},
};

/// How long two channels to one peer on one network may coexist before one is closed.
const DUPLICATE_GRACE: Duration = Duration::from_secs(1);

impl Channels {
    /// Does the periodic work, and sets the time of the next call. That is after one heartbeat, unless the node `may_rest` in a
    /// large cluster: it then wakes only when a channel is due.
    pub fn on_timer(&mut self, now: Instant, may_rest: bool, out: Out<'_>) {
        let late = self.next_beat.map_or(Duration::ZERO, |due| now.since(due));
        if self.distrust.on_timer(late, self.heartbeat, self.timer_beats) {
            out.push(Effect::Distrust { late, level: self.distrust.level() });
        }
        for id in self.table.ids() {
            if late >= self.heartbeat {
                self.table.discount_pause(&id, late);
            }
            self.check_channel(now, &id, out);
        }
        self.close_duplicates(now, out);
        self.dial(now, out);
        self.timer_beats = if may_rest && self.pace == Pace::Large { self.beats_until_due(now) } else { 1 };
        self.next_beat = Some(now + self.heartbeat * self.timer_beats);
        self.arm_silence(now, out);
    }

    /// Returns the number of heartbeats between the last call of [`Self::on_timer`] and the next.
    pub fn timer_beats(&self) -> u32 {
        self.timer_beats
    }

    /// Returns the number of heartbeats after which a channel is overdue. Usually a new lease has been sent on it by then.
    fn beats_until_due(&self, now: Instant) -> u32 {
        let due = self.table.peers().map(|peer| peer.liveness.due().since(now)).min().unwrap_or_default();
        1 + (due.min(self.full_period()).as_nanos() / self.heartbeat.as_nanos()) as u32
    }

    /// Sets whether this node needs its peers urgently. If so, all holds are short, and so are the pauses between
    /// connection attempts.
    pub fn set_urgent(&mut self, now: Instant, urgent: bool, out: Out<'_>) {
        if !self.damper.set_urgent(urgent) {
            return;
        }
        self.dialer.set_urgent(now, urgent);
        if urgent {
            self.table.ids().iter().for_each(|id| self.shorten_hold(now, id, URGENT_HOLD, out));
        }
    }

    /// Returns the peers whose hold exceeds the longest hold after a first failure.
    pub fn peers_with_long_hold(&self) -> Vec<NodeName> {
        let damped = self.table.peers().filter(|peer| !peer.trusted && peer.hold > self.damper.first_hold_limit());
        damped.map(|peer| peer.hello.identity.name.clone()).collect()
    }

    /// Limits the hold of a peer to the longest hold after a first failure.
    pub fn limit_hold(&mut self, now: Instant, peer: &NodeName, out: Out<'_>) {
        for id in self.table.ids_of(peer) {
            self.shorten_hold(now, &id, self.damper.first_hold_limit(), out);
        }
    }

    /// Shortens the hold of a channel. The time for which the channel has been stable counts towards the hold.
    fn shorten_hold(&mut self, now: Instant, id: &ChannelId, max_hold: Duration, out: Out<'_>) {
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return };
        let Some(from) = peer.trusted_from.filter(|from| !peer.trusted && *from > now) else { return };
        let hold = peer.hold.min(max_hold);
        let at = from - peer.hold + hold;
        (peer.hold, peer.trusted_from) = (hold, Some(at));
        out.push(Effect::TrustExpected { peer: peer.hello.identity.name.clone(), at: at.max(now) });
        self.trust_if_due(now, id, out);
    }

    /// Checks the channels whose silence timeout expires between two heartbeats. So all nodes that lose a peer notice
    /// the loss at nearly the same time.
    pub fn on_silence(&mut self, now: Instant, out: Out<'_>) {
        // If this node was paused, the pause must first be subtracted from the silence, so leave it to `on_timer`.
        if self.next_beat.is_none_or(|beat| now >= beat) {
            return;
        }
        for id in self.table.ids() {
            if self.silence_deadline(&id).is_some_and(|at| at <= now) {
                self.check_channel(now, &id, out);
            }
        }
        self.arm_silence(now, out);
    }

    /// Arms a timer for the earliest silence timeout, if it expires before the next heartbeat.
    fn arm_silence(&self, now: Instant, out: Out<'_>) {
        let next_beat = self.next_beat.unwrap_or(now).max(now + self.heartbeat);
        let next =
            self.table.ids().iter().filter_map(|id| self.silence_deadline(id)).filter(|at| *at < next_beat).min();
        if let Some(at) = next {
            out.push(Effect::ArmSilence { at: at.max(now) });
        }
    }

    /// Returns when the silence timeout of a greeted channel expires.
    fn silence_deadline(&self, id: &ChannelId) -> Option<Instant> {
        let peer = self.table.get(id)?.peer()?;
        Some(peer.liveness.echoed_at() + self.silence_timeout(peer) + Duration::from_nanos(1))
    }

    pub(super) fn check_channel(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let Some(channel) = self.table.get(id) else { return };
        let Some(peer) = channel.peer() else {
            if now.since(channel.since) > self.distrust.extend(self.open_timeout, 0) {
                self.fail(now, id, Loss::Unreachable, out);
            }
            return;
        };
        let silence = peer.liveness.silence(now);
        if silence > self.silence_timeout(peer) {
            self.send(id, Frame::Close(Goodbye::Silent), out);
            return self.fail(now, id, Loss::Silent(silence), out);
        }
        let slowdown = self.full_period().div_duration_f64(self.heartbeat);
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut).filter(|peer| !peer.disconnected) else {
            return;
        };
        // A lease must outlast a round trip and the time until the next heartbeat, so warn once if it does not. The network is
        // not to blame while an end lacks processor time.
        let is_punctual = self.distrust.level() == 0 && peer.liveness.peer_distrust() == 0;
        let rtt = peer.liveness.rtt().filter(|rtt| is_punctual && rtt.div_f64(slowdown) + self.heartbeat > self.lease);
        if let Some(rtt) = rtt.filter(|_| !core::mem::replace(&mut peer.latency_reported, true)) {
            out.push(Effect::HighLatency { peer: peer.hello.identity.name.clone(), rtt, lease: rtt + self.heartbeat });
        }
        let due = peer.liveness.is_due(now);
        if due {
            let overdue = peer.liveness.check_overdue(now);
            if overdue && !peer.trusted && peer.trusted_from.is_some() {
                peer.trusted_from = Some(now + peer.hold);
            }
            let fresh = !overdue && !peer.liveness.is_speedup_pending();
            set_fresh(id, peer, fresh, out);
        }
        self.trust_if_due(now, id, out);
        if due {
            self.send_beat(now, id, out);
        }
    }

    pub(super) fn send_beat(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let Some(peer) = self.table.get(id).and_then(Channel::peer).filter(|peer| !peer.disconnected) else { return };
        let (rate, wanted) = (self.rate_of(peer), self.wanted.get(&peer.hello.identity.name));
        let (wanted, prompt) = (wanted.is_some(), wanted > Some(&BeatRate::Slow));
        let (distrust, period, full_rate) = (self.distrust.level(), self.period_at(rate), rate == BeatRate::Full);
        let (lease, vote) = self.leases_for(now, id, out);
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return };
        let beat =
            peer.liveness.next_beat(now, BeatOptions { wanted, distrust, prompt, period, full_rate, lease, vote });
        self.send(id, Frame::Beat(Beat { applied: self.applied, ..beat }), out);
    }

    /// If both ends dialled, the end with the lower name closes a channel. The oldest one stays.
    pub(super) fn close_duplicates(&mut self, now: Instant, out: Out<'_>) {
        for id in self.table.duplicates(now, DUPLICATE_GRACE, &self.me.name) {
            self.close(now, &id, Goodbye::Duplicate, out);
        }
    }

    pub(super) fn dial(&mut self, now: Instant, out: Out<'_>) {
        let table = &self.table;
        let dials = self.dialer.take_due(now, |address, peer| table.covers(address, peer));
        for (conn, address) in dials {
            self.table.insert(ChannelId::Direct(conn), Channel::dialled(now, Some(address.clone())));
            out.push(Effect::Dial { conn, address });
        }
    }
}
