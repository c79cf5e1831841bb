//! Keeps a request from the leader until the cluster uses the features that it needs.

use std::sync::atomic::Ordering;

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::consensus::Proposal;
use quorate_core::{
    database::{Change, ChangeKind},
    types::Features,
};

use super::{context::Caller, error::ApiError};

impl Caller {
    /// Returns once the cluster uses these features, and all others that its members support.
    ///
    /// # Errors
    /// [`ApiError::TooOld`], and those of [`Self::request_leader`].
    pub async fn require_features(&self, needed: Features) -> Result<(), ApiError> {
        let settled = Features(self.features.load(Ordering::Relaxed)) | Features::never_used(self.info.level > 0);
        if settled.contains(Features::known() | needed) {
            return Ok(());
        }
        Box::pin(self.catch_up_on_features(needed.without(settled))).await
    }

    /// Whether the cluster used these features at the last [`Self::require_features`].
    #[must_use]
    pub fn uses_features(&self, features: Features) -> bool {
        Features(self.features.load(Ordering::Relaxed)).contains(features)
    }

    /// Checks that the members support these features, and changes nothing.
    ///
    /// # Errors
    /// [`ApiError::TooOld`], [`ApiError::Stopping`].
    pub async fn check_features(&self, needed: Features) -> Result<(), ApiError> {
        let (used, members) = self.handle.inspect(|node| (node.features_used(), node.member_features())).await?;
        let new = needed.without(used);
        match members.into_iter().find(|(_, supported)| !supported.contains(new)) {
            Some((name, supported)) => {
                Err(ApiError::TooOld { name: name.to_string(), features: new.without(supported) })
            }
            None => Ok(()),
        }
    }

    async fn catch_up_on_features(&self, needed: Features) -> Result<(), ApiError> {
        self.check_features(needed).await?;
        let (used, wanted) = self.handle.inspect(|node| (node.features_used(), node.wanted_features())).await?;
        let wanted = wanted | needed;
        // A request can come before the leader's next heartbeat, and a leader of 0.4.0 starts no feature by itself.
        if used != wanted {
            let start = Change { wall: wall(), kind: ChangeKind::Features(wanted) };
            Self::system(&self.context).request_leader(Proposal::from(&start)).await?;
        }
        self.features.fetch_or(wanted.0, Ordering::Relaxed);
        Ok(())
    }
}
