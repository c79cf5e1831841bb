//! Periodic work of channels, once per heartbeat: timeouts, holds, answers, duplicate channels, dialling.

use alloc::vec::Vec;

use super::{
    Channels, Effect,
    damper::BRIEF,
    effect::Out,
    freshen,
    pulse::{Pulse, Word},
    table::{Channel, ChannelId},
};
use crate::{
    types::{Duration, Instant, Loss, NodeName},
    wire::{Beat, Frame, Goodbye},
};

/// How long two channels to one peer on one network may coexist before one is closed.
const DUPLICATE_GRACE: Duration = Duration::from_secs(1);
/// Minimum factor by which heartbeats are slower on a link without a watcher. The factor grows with the number of
/// channels, so all such links together cost no more than one watched link (V8).
const SLOW_LEAST: u32 = 50;
/// Maximum factor by which slow heartbeats extend the silence timeout.
const SLOWEST: f64 = 2_000.0;

impl Channels {
    /// Does the periodic work. Called once per heartbeat.
    pub fn on_timer(&mut self, now: Instant, out: Out<'_>) {
        let late = self.next_beat.map_or(Duration::ZERO, |due| now.since(due));
        self.next_beat = Some(now + self.heartbeat);
        if self.distrust.on_timer(late, self.heartbeat) {
            out.push(Effect::Distrust { late, level: self.distrust.level() });
        }
        for id in self.table.ids() {
            if late >= self.heartbeat {
                self.table.forgive(&id, late);
            }
            self.check(now, &id, out);
        }
        self.close_duplicates(now, out);
        self.dial(now, out);
        self.arm_silence(now, out);
    }

    /// Sets whether this node needs its peers urgently. If so, all holds are short, and so are the pauses between
    /// connection attempts.
    pub fn set_urgent(&mut self, now: Instant, urgent: bool, out: Out<'_>) {
        if !self.damper.set_urgent(urgent) {
            return;
        }
        self.dialer.set_urgent(now, urgent);
        if urgent {
            self.table.ids().iter().for_each(|id| self.shorten(now, id, BRIEF, out));
        }
    }

    /// Returns the peers whose hold exceeds the longest hold after a first failure.
    pub fn long_holds(&self) -> Vec<NodeName> {
        let held = self.table.peers().filter(|peer| !peer.trusted && peer.hold > self.damper.first_hold_limit());
        held.map(|peer| peer.hello.identity.name.clone()).collect()
    }

    /// Limits the hold of a peer to the longest hold after a first failure.
    pub fn limit_hold(&mut self, now: Instant, peer: &NodeName, out: Out<'_>) {
        for id in self.table.of_peer(peer) {
            self.shorten(now, &id, self.damper.first_hold_limit(), out);
        }
    }

    /// Shortens the hold of a channel. The time for which the channel has been stable counts towards the hold.
    fn shorten(&mut self, now: Instant, id: &ChannelId, most: Duration, out: Out<'_>) {
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return };
        let Some(from) = peer.trusted_from.filter(|from| !peer.trusted && *from > now) else { return };
        let hold = peer.hold.min(most);
        let at = from - peer.hold + hold;
        (peer.hold, peer.trusted_from) = (hold, Some(at));
        out.push(Effect::Expected { peer: peer.hello.identity.name.clone(), at: at.max(now) });
        self.trust(now, id, out);
    }

    /// Checks the channels whose silence timeout expires between two heartbeats. So all nodes that lose a peer notice
    /// the loss at nearly the same time.
    pub fn on_silence(&mut self, now: Instant, out: Out<'_>) {
        // If this node was paused, the pause must first be subtracted from the silence. The heartbeat timer does that.
        if self.next_beat.is_none_or(|beat| now >= beat) {
            return;
        }
        for id in self.table.ids() {
            if self.falls_silent(&id).is_some_and(|at| at <= now) {
                self.check(now, &id, out);
            }
        }
        self.arm_silence(now, out);
    }

    /// Arms a timer for the earliest silence timeout, if it expires before the next heartbeat.
    fn arm_silence(&self, now: Instant, out: Out<'_>) {
        let soon = now + self.heartbeat;
        let next = self.table.ids().iter().filter_map(|id| self.falls_silent(id)).filter(|at| *at < soon).min();
        if let Some(at) = next {
            out.push(Effect::ArmSilence { at: at.max(now) });
        }
    }

    /// Returns when the silence timeout of a greeted channel expires.
    fn falls_silent(&self, id: &ChannelId) -> Option<Instant> {
        let pulse = &self.table.get(id)?.peer()?.pulse;
        Some(pulse.echoed_at() + self.silence_limit(pulse) + Duration::from_nanos(1))
    }

    /// Returns the silence timeout of a channel. The timeout grows with the heartbeat period, and with this node's
    /// distrust of its timers.
    fn silence_limit(&self, pulse: &Pulse) -> Duration {
        let slowness = pulse.period().as_secs_f64() / self.heartbeat.as_secs_f64();
        self.distrust.widen(self.detect_timeout).mul_f64(slowness.clamp(1.0, SLOWEST))
    }

    pub(super) fn check(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let Some(channel) = self.table.get(id) else { return };
        let Some(peer) = channel.peer() else {
            if now.since(channel.since) > self.distrust.widen(self.open_timeout) {
                self.fail(now, id, Loss::Unreachable, out);
            }
            return;
        };
        let silence = peer.pulse.silence(now);
        if silence > self.silence_limit(&peer.pulse) {
            self.send(id, Frame::Close(Goodbye::Silent), out);
            return self.fail(now, id, Loss::Silent(silence), out);
        }
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut).filter(|peer| !peer.cut) else { return };
        // A lease must outlast a round trip and the time until the next heartbeat.
        let rtt = peer.pulse.rtt().filter(|rtt| *rtt + self.heartbeat > self.lease);
        if let Some(rtt) = rtt.filter(|_| !core::mem::replace(&mut peer.far, true)) {
            out.push(Effect::Far { peer: peer.hello.identity.name.clone(), rtt, lease: rtt + self.heartbeat });
        }
        let due = peer.pulse.is_due(now);
        if due {
            let overdue = peer.pulse.check(now);
            if overdue && !peer.trusted && peer.trusted_from.is_some() {
                peer.trusted_from = Some(now + peer.hold);
            }
            let fresh = !overdue && !peer.pulse.is_hurried();
            freshen(id, peer, fresh, out);
        }
        self.trust(now, id, out);
        if due {
            self.beat(now, id, out);
        }
    }

    pub(super) fn beat(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        if self.table.get(id).is_none_or(Channel::is_cut) {
            return;
        }
        let distrust = self.distrust.level() > 0;
        let slow = self.heartbeat * (self.table.len() as u32).max(SLOW_LEAST);
        let heartbeat = self.heartbeat;
        let (lease, vote) = self.leases_for(now, id, out);
        let Some(peer) = self.table.get_mut(id).and_then(Channel::peer_mut) else { return };
        let name = &peer.hello.identity.name;
        let (wanted, prompt) = (self.wanted.contains_key(name), self.wanted.get(name) == Some(&true));
        let full_rate = prompt || peer.pulse.prompted() || peer.up.is_none() || !peer.trusted;
        let period = if full_rate { heartbeat } else { slow };
        let beat = peer.pulse.beat(now, Word { wanted, distrust, prompt, period, full_rate, lease, vote });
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
        let dials = self.dialer.due(now, |address, owner| table.covers(address, owner));
        for (conn, address) in dials {
            self.table.insert(ChannelId::Direct(conn), Channel::dialled(now, Some(address.clone())));
            out.push(Effect::Dial { conn, address });
        }
    }
}
