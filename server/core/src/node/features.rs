//! Feature negotiation: the features that the members support, and the features that the cluster uses.
//!
//! ```text
//!   reports --> leader: starts what all members support --> cluster database
//!   cluster database --> voters --reports--> all members --> data folder; the handshake refuses nodes that lack one
//! ```

use alloc::vec::Vec;

use super::{Effect, Node};
use crate::types::{Features, NodeName, Profile, SeatAbility};

impl Node {
    /// Handles the features in use, and stops this node if it lacks one. That happens if it joined just as the cluster
    /// began to use the feature.
    pub(super) fn on_features_used(&mut self, used: Features, out: &mut Vec<Effect>) {
        self.channels.gate.features_used = used;
        let missing = used.without(self.settings.profile.features);
        if !missing.is_empty() {
            out.push(Effect::Unsupported(missing));
        }
    }

    /// The features that the cluster uses, as far as this node knows.
    #[must_use]
    pub fn features_used(&self) -> Features {
        self.channels.gate.features_used
    }

    /// The members of the view, each with the features that it supports. A member without a report supports none.
    #[must_use]
    pub fn member_features(&self) -> Vec<(NodeName, Features)> {
        self.map_profiles(|profile| profile.features)
    }

    /// Those of `own` that all members support.
    #[must_use]
    pub fn common_features(&self, own: Features) -> Features {
        self.member_features().into_iter().map(|(_, supported)| supported).fold(own, Features::intersection)
    }

    /// The features that the cluster uses, and those that it starts because all members support them (G2).
    #[must_use]
    pub fn wanted_features(&self) -> Features {
        let used = self.features_used();
        let own = self.settings.profile.features.without(Features::never_used(self.settings.seat.is_some()));
        if used.contains(own) || self.integration.members().next().is_none() {
            return used;
        }
        used | self.known_view_features().map_or_else(|| self.common_features(own), |common| common.intersection(own))
    }

    /// Remembers the features of the view once all members have reported, so that no heartbeat looks at all of them.
    pub(super) fn update_view_features(&mut self) {
        if self.known_view_features().is_none()
            && let (Some(view), _) = self.integration.view()
            && view.members.iter().all(|member| self.profile_of(&member.identity.name).is_some())
        {
            self.view_features = Some((view.id.clone(), self.common_features(self.settings.profile.features)));
        }
    }

    fn known_view_features(&self) -> Option<Features> {
        let (id, features) = self.view_features.as_ref()?;
        self.integration.view().0.filter(|view| view.id == *id).map(|_| *features)
    }

    /// Returns the members of the view, each with its ability to represent this cluster in a cluster of clusters.
    #[must_use]
    pub fn member_seats(&self) -> Vec<(NodeName, SeatAbility)> {
        self.map_profiles(|profile| profile.seat)
    }

    fn map_profiles<T: Default>(&self, property: impl Fn(&Profile) -> T) -> Vec<(NodeName, T)> {
        let property_of = |name: &NodeName| self.profile_of(name).map(|profile| property(profile)).unwrap_or_default();
        self.integration.members().map(|member| (member.name.clone(), property_of(&member.name))).collect()
    }
}
