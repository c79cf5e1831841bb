//! The state of this node's networks, for the placement of services.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Effect, Node};
use crate::types::{Duration, Instant, Network, Networks, Now, Reach};

/// Time for which a network may reach no peer while other networks do, before it counts as cut off. The delay is needed
/// because the channels of a new link come up one after the other.
const ISOLATION_DELAY: Duration = Duration::from_millis(500);

/// The observed state of this node's networks.
#[derive(Clone, Debug, Default)]
pub(super) struct NetworkMonitor {
    /// Networks without a carrier.
    dead: BTreeSet<Network>,
    /// Networks that reach no peer while others do, and since when.
    isolated_since: BTreeMap<Network, Instant>,
}

impl NetworkMonitor {
    /// Returns the state of each of these networks. `reaches` says whether a peer is reached over a network; for
    /// `None`, over any network.
    fn update<'a>(
        &mut self,
        now: Instant,
        networks: impl Iterator<Item = &'a Network>,
        reaches: impl Fn(Option<&Network>) -> bool,
    ) -> Networks {
        let reaches_any = reaches(None);
        let mut state_of = |network: &Network| {
            if self.dead.contains(network) {
                return Reach::Down;
            }
            if !reaches_any || reaches(Some(network)) {
                self.isolated_since.remove(network);
                return Reach::Linked;
            }
            let since = *self.isolated_since.entry(network.clone()).or_insert(now);
            if now.since(since) >= ISOLATION_DELAY { Reach::Alone } else { Reach::Linked }
        };
        networks.map(|network| (network.clone(), state_of(network))).collect()
    }
}

impl Node {
    /// Handles the agent's report of the networks without a carrier.
    pub(super) fn on_carrier(&mut self, now: Now, dead: BTreeSet<Network>, out: &mut Vec<Effect>) {
        self.network_monitor.dead = dead;
        self.sync_networks(now, out);
    }

    /// Passes the state of the networks to recovery.
    pub(super) fn sync_networks(&mut self, now: Now, out: &mut Vec<Effect>) {
        let networks = self.settings.endpoints.iter().map(|(network, _)| network);
        let networks = self.network_monitor.update(now.at, networks, |network| self.links.reaches_over(network));
        self.recovery(now, out, |recovery, out| recovery.on_networks(now.at, networks, out));
    }
}

#[cfg(test)]
mod tests {
    use super::{ISOLATION_DELAY, NetworkMonitor};
    use crate::types::{Instant, Network, Reach};

    #[test]
    fn network_is_cut_off_if_only_other_networks_reach_peers() {
        let names = ["front", "back"].map(|name| Network::new(name).unwrap());
        let [front, back] = &names;
        let mut monitor = NetworkMonitor::default();
        let mut update = |at: Instant, reached: &[&Network], dead: &[&Network]| {
            monitor.dead = dead.iter().map(|network| (*network).clone()).collect();
            let reaches =
                |network: Option<&Network>| network.map_or(!reached.is_empty(), |network| reached.contains(&network));
            let networks = monitor.update(at, names.iter(), reaches);
            [networks[front], networks[back]]
        };
        let (start, later) = (Instant::ZERO, Instant::ZERO + ISOLATION_DELAY);
        assert_eq!(update(start, &[], &[]), [Reach::Linked; 2], "there is nobody else");
        assert_eq!(update(start, &[back], &[]), [Reach::Linked; 2], "its channel may come up");
        assert_eq!(update(later, &[back], &[]), [Reach::Alone, Reach::Linked]);
        assert_eq!(update(later, &[front, back], &[]), [Reach::Linked; 2]);
        assert_eq!(update(later, &[back], &[]), [Reach::Linked; 2], "the wait begins again");
        assert_eq!(update(later, &[back], &[front]), [Reach::Down, Reach::Linked]);
    }
}
