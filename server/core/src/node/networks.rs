//! The state of this node's networks, for the placement of services.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Effect, Node};
use crate::types::{Duration, Instant, Network, Networks, Now, Reach};

/// Time for which a network may reach no peer while other networks do, before it counts as cut off. After both ends of
/// a link have started, the channels come up one after the other.
const PATIENCE: Duration = Duration::from_millis(500);

/// The observed state of this node's networks.
#[derive(Clone, Debug, Default)]
pub(super) struct Sight {
    /// Networks without a carrier.
    dead: BTreeSet<Network>,
    /// Networks that reach no peer while others do, and since when.
    alone: BTreeMap<Network, Instant>,
}

impl Sight {
    /// Returns the state of each of these networks. `reaches` says whether a peer is reached over one network, or over
    /// any.
    fn look<'a>(
        &mut self,
        now: Instant,
        networks: impl Iterator<Item = &'a Network>,
        reaches: impl Fn(Option<&Network>) -> bool,
    ) -> Networks {
        let others = reaches(None);
        let mut look = |network: &Network| {
            if self.dead.contains(network) {
                return Reach::Down;
            }
            if !others || reaches(Some(network)) {
                self.alone.remove(network);
                return Reach::Linked;
            }
            let since = *self.alone.entry(network.clone()).or_insert(now);
            if now.since(since) >= PATIENCE { Reach::Alone } else { Reach::Linked }
        };
        networks.map(|network| (network.clone(), look(network))).collect()
    }
}

impl Node {
    /// Handles the agent's report of the networks without a carrier.
    pub(super) fn on_carrier(&mut self, now: Now, dead: BTreeSet<Network>, out: &mut Vec<Effect>) {
        self.sight.dead = dead;
        self.note_networks(now, out);
    }

    /// Passes the state of the networks to recovery.
    pub(super) fn note_networks(&mut self, now: Now, out: &mut Vec<Effect>) {
        let networks = self.settings.endpoints.iter().map(|(network, _)| network);
        let networks = self.sight.look(now.at, networks, |network| self.links.reach_over(network));
        self.recovery(now, out, |recovery, out| recovery.on_networks(now.at, networks, out));
    }
}

#[cfg(test)]
mod tests {
    use super::{PATIENCE, Sight};
    use crate::types::{Instant, Network, Reach};

    #[test]
    fn a_network_is_cut_off_when_others_are_reached_over_another_one() {
        let names = ["front", "back"].map(|name| Network::new(name).unwrap());
        let [front, back] = &names;
        let mut sight = Sight::default();
        let mut look = |at: Instant, reached: &[&Network], dead: &[&Network]| {
            sight.dead = dead.iter().map(|network| (*network).clone()).collect();
            let reaches =
                |network: Option<&Network>| network.map_or(!reached.is_empty(), |network| reached.contains(&network));
            let networks = sight.look(at, names.iter(), reaches);
            [networks[front], networks[back]]
        };
        let (start, later) = (Instant::ZERO, Instant::ZERO + PATIENCE);
        assert_eq!(look(start, &[], &[]), [Reach::Linked; 2], "there is nobody else");
        assert_eq!(look(start, &[back], &[]), [Reach::Linked; 2], "its channel may come up");
        assert_eq!(look(later, &[back], &[]), [Reach::Alone, Reach::Linked]);
        assert_eq!(look(later, &[front, back], &[]), [Reach::Linked; 2]);
        assert_eq!(look(later, &[back], &[]), [Reach::Linked; 2], "the wait begins again");
        assert_eq!(look(later, &[back], &[front]), [Reach::Down, Reach::Linked]);
    }
}
