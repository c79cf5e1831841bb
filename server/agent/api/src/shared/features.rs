//! Starts a feature when the first request needs it.

use std::sync::atomic::Ordering;

use quorate_core::{
    database::ChangeKind,
    status::{MembershipState, NodeStatus},
    types::Features,
};

use super::{context::Caller, error::ApiError};

impl Caller {
    /// Returns whether an earlier check found these features in use.
    #[must_use]
    pub fn is_feature_in_use(&self, features: Features) -> bool {
        Features(self.features.load(Ordering::Relaxed)).contains(features)
    }

    /// Returns whether the cluster has had keys of etcd's clients, or a known node has a listener for them.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn may_have_etcd_clients(&self) -> Result<bool, ApiError> {
        let has_keys = self.handle.inspect(|node| node.features_used().contains(Features::ETCD_KEYS)).await?;
        Ok(has_keys || self.handle.nodes().await?.iter().any(|node| !node.profile.etcd_url.is_empty()))
    }

    /// Starts the history of values. Unless required, it starts only when all voters are members and no known node
    /// lacks the feature: an absent node with an earlier release could not return.
    ///
    /// # Errors
    /// Those of [`Self::use_features`].
    pub async fn start_value_history(&self, is_required: bool) -> Result<(), ApiError> {
        self.start_feature(Features::VALUE_HISTORY, is_required).await
    }

    /// Starts any feature, under the same conditions as the history of values.
    ///
    /// # Errors
    /// Those of [`Self::use_features`].
    pub async fn start_feature(&self, feature: Features, is_required: bool) -> Result<(), ApiError> {
        let is_possible = self.check_features(feature).await.is_ok_and(|new| !new.is_empty());
        if is_required || is_possible && !self.may_exclude_a_node(feature).await? {
            self.use_features(feature).await?;
        }
        Ok(())
    }

    async fn may_exclude_a_node(&self, features: Features) -> Result<bool, ApiError> {
        let (voters, view) = (self.handle.quorum().await?.voters, self.handle.view().view);
        let lacks = |node: &NodeStatus| !node.profile.features.is_empty() && !node.profile.features.contains(features);
        let is_voter_away = view.is_none_or(|view| voters.iter().any(|voter| view.member(&voter.name).is_none()));
        Ok(is_voter_away
            || self.handle.nodes().await?.iter().filter(|node| node.membership != MembershipState::Evicted).any(lacks))
    }

    /// Checks that all members support these features. Returns those that the cluster does not use yet.
    ///
    /// # Errors
    /// [`ApiError::TooOld`], [`ApiError::Stopping`].
    pub async fn check_features(&self, features: Features) -> Result<Features, ApiError> {
        if features.is_empty() {
            return Ok(features);
        }
        let (used, members) = self.handle.inspect(|access| (access.features_used(), access.member_features())).await?;
        self.features.store(used.0, Ordering::Relaxed);
        let new = features.without(used);
        match members.into_iter().find(|(_, supported)| !supported.contains(new)) {
            Some((name, supported)) => {
                Err(ApiError::TooOld { name: name.to_string(), features: new.without(supported) })
            }
            None => Ok(new),
        }
    }

    /// Makes the cluster use these features. From then on, it refuses agents that lack one.
    ///
    /// # Errors
    /// Those of [`Self::check_features`] and [`Self::change`].
    pub async fn use_features(&self, features: Features) -> Result<(), ApiError> {
        let new = self.check_features(features).await?;
        if !new.is_empty() {
            self.change(ChangeKind::Features(new)).await?;
        }
        Ok(())
    }
}
