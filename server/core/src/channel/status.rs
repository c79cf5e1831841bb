//! Status of all channels, for the API.

use alloc::vec::Vec;

use super::{Channels, table::ChannelId};
use crate::{
    status::{ChannelState, ChannelStatus},
    types::{Address, Duration, Instant, Network, NodeName},
};

impl Channels {
    /// Returns how far this node distrusts its timers, 0 to 8.
    pub fn distrust_level(&self) -> u32 {
        self.distrust.level()
    }

    /// Whether a peer says that it distrusts its timers.
    pub fn peer_distrusts(&self, peer: &NodeName) -> bool {
        self.table.channels_to(peer).any(|(.., greeted)| greeted.liveness.peer_distrust() > 0)
    }

    /// Returns the earliest time from which a channel to a peer is trusted; none if no direct channel is up.
    pub fn trusted_from(&self, peer: &NodeName) -> Option<Instant> {
        self.table.channels_to(peer).filter_map(|(.., greeted)| greeted.trusted_from).min()
    }

    /// Returns whether a peer answers heartbeats in time, even on a channel that is not trusted yet.
    pub fn is_connected(&self, peer: &NodeName) -> bool {
        self.table
            .channels_to(peer)
            .any(|(.., greeted)| greeted.up_since.is_some() && greeted.fresh && !greeted.disconnected)
    }

    /// Returns the numbers of channels and of dial targets.
    pub fn sizes(&self) -> (usize, usize) {
        (self.table.len(), self.dialer.len())
    }

    /// Returns the status of the channels to a peer, including missing channels. `active` is the channel that carries
    /// messages.
    pub fn status(
        &self,
        now: Instant,
        peer: &NodeName,
        endpoints: &[(Network, Address)],
        active: Option<&ChannelId>,
    ) -> Vec<ChannelStatus> {
        let open = self.table.channels_to(peer).map(|(id, channel, greeted)| ChannelStatus {
            relay: id.relay().cloned(),
            state: if greeted.up_since.is_some() { ChannelState::Up } else { ChannelState::Greeted },
            rtt: greeted.liveness.rtt(),
            loss: greeted.liveness.loss(),
            active: active == Some(id),
            trusted: greeted.trusted,
            remaining_damping: greeted.trusted_from.map_or(Duration::ZERO, |from| from.since(now)),
            ..self.down_status(peer, channel.network.as_ref(), channel.remote.as_ref())
        });
        let mut channels: Vec<ChannelStatus> = open.collect();
        for (network, address) in endpoints {
            if !channels.iter().any(|channel| channel.network.as_ref() == Some(network)) {
                channels.push(self.down_status(peer, Some(network), Some(address)));
            }
        }
        channels.sort_by(|a, b| (a.relay.is_some(), &a.network).cmp(&(b.relay.is_some(), &b.network)));
        channels
    }

    /// Returns the status of a channel that is down, with its failure history.
    fn down_status(&self, peer: &NodeName, network: Option<&Network>, remote: Option<&Address>) -> ChannelStatus {
        let record = network.and_then(|network| self.damper.record(peer, network));
        ChannelStatus {
            network: network.cloned(),
            remote: remote.cloned(),
            relay: None,
            state: ChannelState::Down,
            rtt: None,
            loss: 1.0,
            active: false,
            trusted: false,
            remaining_damping: Duration::ZERO,
            failures: record.map_or(0, |record| record.failures),
            last_failure: record.map(|record| alloc::format!("{}", record.loss)),
        }
    }
}
