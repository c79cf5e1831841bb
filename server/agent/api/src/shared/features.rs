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
        if Features(self.features.load(Ordering::Relaxed)).contains(Features::known() | needed) {
            return Ok(());
        }
        Box::pin(self.catch_up_on_features(needed)).await
    }

    async fn catch_up_on_features(&self, needed: Features) -> Result<(), ApiError> {
        let read = self.handle.inspect(|node| (node.features_used(), node.common_features(), node.member_features()));
        let (used, common, members) = read.await?;
        let new = needed.without(used);
        if let Some((name, supported)) = members.into_iter().find(|(_, supported)| !supported.contains(new)) {
            return Err(ApiError::TooOld { name: name.to_string(), features: new.without(supported) });
        }
        // A request can come before the leader's next heartbeat, and a leader of 0.4.0 starts no feature by itself.
        if !used.contains(common | needed) {
            let start = Change { wall: wall(), kind: ChangeKind::Features(common | needed) };
            Self::system(&self.context).request_leader(Proposal::from(&start)).await?;
        }
        self.features.fetch_or((used | common | needed).0, Ordering::Relaxed);
        Ok(())
    }
}
