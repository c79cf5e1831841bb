//! The handshake: both ends introduce themselves, and each may refuse the other.

use alloc::{string::String, sync::Arc};

use super::{
    Channels, Effect, close_connection,
    effect::Out,
    report_invalid,
    table::{ChannelId, Stage},
};
use crate::{
    types::{Duration, Instant, Loss},
    wire::{Frame, Hello, Refusal},
};

/// Pause before a peer that refused the handshake is tried again.
const REFUSED_BACKOFF: Duration = Duration::from_secs(5);
/// A node counts as running if its last heartbeat is at most this many periods old.
const RESPONSIVE_HEARTBEATS: u32 = 3;

impl Channels {
    pub(super) fn on_hello(&mut self, now: Instant, id: &ChannelId, hello: Hello, out: Out<'_>) {
        let Some(channel) = self.table.get(id) else { return };
        if channel.dialled || !matches!(channel.stage, Stage::Greeting) {
            return report_invalid(id, "a second introduction", out);
        }
        if let Err((reason, text)) = self.check_hello(now, &hello) {
            let newest_start = self.gate.newest_start(&hello, reason);
            let (peer, remote) = (Some(hello.identity.name), channel.remote.clone());
            self.send(id, Frame::Refuse { reason, text: text.clone(), newest: newest_start }, out);
            self.drop_channel(id, out);
            if reason != Refusal::Myself {
                out.push(Effect::Refused { peer, remote, reason, text });
            }
            return;
        }
        let mut welcome = self.hello.clone();
        welcome.network.clone_from(&channel.network);
        self.send(id, Frame::Welcome(welcome), out);
        self.complete_handshake(now, id, hello, out);
    }

    pub(super) fn on_welcome(&mut self, now: Instant, id: &ChannelId, hello: Hello, out: Out<'_>) {
        let Some(channel) = self.table.get_mut(id) else { return };
        if !channel.dialled || !matches!(channel.stage, Stage::Greeting) {
            return report_invalid(id, "a welcome to nothing", out);
        }
        if matches!(id, ChannelId::Direct(_)) {
            channel.network.clone_from(&hello.network);
        }
        let remote = channel.remote.clone();
        match self.check_hello(now, &hello) {
            Ok(()) => match remote.filter(|remote| self.gate.is_unknown_node(&hello, remote)) {
                // No refusal is sent: nothing is wrong with that node.
                Some(remote) => {
                    self.drop_channel(id, out);
                    let was_expected = self.dialer.is_withdrawn(&remote);
                    self.dialer.on_failed(now, &remote, Duration::ZERO);
                    out.extend((!was_expected).then_some(Effect::UnknownNode { peer: hello.identity.name, remote }));
                }
                None => self.complete_handshake(now, id, hello, out),
            },
            Err((reason, text)) => {
                let newest_start = self.gate.newest_start(&hello, reason);
                self.send(id, Frame::Refuse { reason, text: text.clone(), newest: newest_start }, out);
                out.push(Effect::Refused { peer: Some(hello.identity.name), remote, reason, text });
                self.close_refused(now, id, out);
            }
        }
    }

    fn check_hello(&self, now: Instant, hello: &Hello) -> Result<(), (Refusal, String)> {
        let name = &hello.identity.name;
        self.gate.check(
            hello,
            self.table.connected_identity(name),
            self.table.is_responsive(now, name, self.longest_full_period() * RESPONSIVE_HEARTBEATS),
        )
    }

    pub(super) fn on_refuse(
        &mut self,
        now: Instant,
        id: &ChannelId,
        reason: Refusal,
        text: String,
        newest_start: Option<u64>,
        out: Out<'_>,
    ) {
        let Some(channel) = self.table.get(id) else { return };
        let remote = channel.remote.clone();
        match (reason, remote.clone()) {
            (Refusal::Myself, Some(address)) => out.push(Effect::OwnAddress { address }),
            _ => out.push(Effect::RefusedBy { remote, reason, text }),
        }
        // Believe only a dialled peer: a clone on which an operator forced a new cluster may dial in from anywhere.
        if reason == Refusal::Superseded && channel.dialled {
            out.push(Effect::Superseded);
        }
        if let Some(newest_start) = newest_start {
            out.push(Effect::Outdated { newest: newest_start });
        }
        self.close_refused(now, id, out);
    }

    /// Handles a frame that arrives before the handshake is complete. The accepting end allows only a hello. The
    /// dialling end may receive a heartbeat that overtook the welcome.
    pub(super) fn on_early_frame(&mut self, id: &ChannelId, message: &'static str, out: Out<'_>) {
        if self.table.get(id).is_none_or(|channel| channel.dialled) {
            return;
        }
        self.send(id, Frame::Refuse { reason: Refusal::BadHello, text: String::from(message), newest: None }, out);
        report_invalid(id, message, out);
        self.drop_channel(id, out);
    }

    /// Completes the handshake. From here on, heartbeats decide whether the channel is up.
    pub(super) fn complete_handshake(&mut self, now: Instant, id: &ChannelId, hello: Hello, out: Out<'_>) {
        for old in self.table.older_boots(&hello.identity) {
            self.fail(now, &old, Loss::Restarted, out);
        }
        self.replace_seat(now, &hello, out);
        let hello = Arc::new(hello);
        let Some(channel) = self.table.mark_greeted(now, id, hello.clone()) else { return };
        let dialled = if channel.dialled { channel.remote.clone() } else { None };
        out.push(Effect::Greeted { hello, dialled });
        self.send_beat(now, id, out);
    }

    pub(super) fn close_refused(&mut self, now: Instant, id: &ChannelId, out: Out<'_>) {
        let remote = self.table.get(id).and_then(|channel| channel.remote.clone());
        self.remove_channel(now, id, Loss::Rejected, out);
        if let Some(remote) = remote {
            self.dialer.on_failed(now, &remote, REFUSED_BACKOFF);
        }
        close_connection(id, out);
    }

    /// Forgets a channel that was accepted and never greeted.
    pub(super) fn drop_channel(&mut self, id: &ChannelId, out: Out<'_>) {
        self.table.remove(id);
        close_connection(id, out);
    }
}
