//! Saves and restores the state of a *seat*: the node that represents a cluster (*site*) in a cluster of clusters. The
//! site stores this state, so that the seat can continue on another of its machines.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{Effect, Node};
use crate::{
    coordination::{LogChange, LogMark, SavedLog},
    integration::{SavedViews, ViewMark},
    seat::SeatState,
    settings::{Settings, SettingsError},
    types::{Address, Epoch, NodeName, Now},
};

/// The stored state of a seat, held until the node starts.
#[derive(Clone, Debug)]
pub(super) struct SavedSeat {
    views: SavedViews,
    log: Option<SavedLog>,
    peers: BTreeMap<NodeName, Vec<Address>>,
}

impl Node {
    /// Creates a seat from the state that its site has stored. `settings` must name it as a seat, and the identity is
    /// the same for all seats of a site.
    ///
    /// # Errors
    /// [`SettingsError`] when a setting is out of range.
    pub fn resume(settings: Settings, stored: SeatState, seed: u64) -> Result<Self, SettingsError> {
        let SeatState { durable, halted, log, views, peers } = stored;
        let mut node = Self::new(settings, durable, seed)?;
        node.quorum.resume(halted);
        node.saved = Some(SavedSeat { views, log, peers });
        Ok(node)
    }

    /// Starts the seat from its stored state. The members of its view are searched for at once.
    pub(super) fn resume_seat(&mut self, now: Now, out: &mut Vec<Effect>) {
        let Some(SavedSeat { views, log, peers }) = self.saved.take() else { return };
        self.integration(|integration, out| integration.resume(now, views, out));
        self.coordination.resume(now.at, log);
        self.drain_effects(now, out);
        if let Some((epoch, holdings)) = self.coordination.logged_holdings() {
            self.recovery.resume(epoch, &holdings);
        }
        self.sync_names_epoch(now, out);
        peers.into_iter().for_each(|(name, addresses)| self.discovery.on_lost(name, addresses, true));
        self.update_targets(now.at);
    }

    /// Returns what the site must store before peers hear of it: the last epoch that this node gave up, and its view.
    #[must_use]
    pub fn commitment(&self) -> (Epoch, ViewMark) {
        (self.quorum.halted_epoch(), self.integration.view_mark())
    }

    /// Whether the coordination log differs from the stored log.
    #[must_use]
    pub fn log_differs(&self, stored: Option<&LogMark>) -> bool {
        self.coordination.differs_from(stored)
    }

    /// Returns a version that changes with each report of a node.
    #[must_use]
    pub fn reports_version(&self) -> u64 {
        self.integration.reports_version()
    }

    /// Returns the last known addresses of the other members of the view, and of the lost ones.
    #[must_use]
    pub fn peers(&self) -> BTreeMap<NodeName, Vec<Address>> {
        let members = self.integration.members().map(|member| &member.name);
        let others = members.filter(|name| **name != self.settings.identity.name);
        let addresses = |name: &NodeName| {
            let endpoints = &self.integration.report(name)?.endpoints;
            Some((name.clone(), endpoints.iter().map(|(_, address)| address.clone()).collect()))
        };
        let lost = self.discovery.lost_peers().filter(|(name, _)| !self.channels.gate.evicted.contains_key(*name));
        lost.map(|(name, addresses)| (name.clone(), addresses.to_vec())).chain(others.filter_map(addresses)).collect()
    }

    /// The views, to be stored.
    #[must_use]
    pub fn saved_views(&self) -> SavedViews {
        self.integration.save()
    }

    /// Returns the change that brings the stored coordination log up to date.
    #[must_use]
    pub fn log_change(&self, now: Now, stored: Option<LogMark>) -> LogChange {
        self.coordination.change_since(now.at, stored)
    }
}
