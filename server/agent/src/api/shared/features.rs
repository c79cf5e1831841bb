//! Starts a feature when the first request needs it.

use quorate_core::{database::ChangeKind, types::Features};

use super::{context::Context, error::ApiError};

impl Context {
    /// Checks that all members support these features. Returns those that the cluster does not use yet.
    ///
    /// # Errors
    /// [`ApiError::TooOld`], [`ApiError::Stopping`].
    pub async fn check_features(&self, features: Features) -> Result<Features, ApiError> {
        if features.is_empty() {
            return Ok(features);
        }
        let (used, members) = self.handle.look(|access| (access.features_used(), access.member_features())).await?;
        let new = features.without(used);
        match members.into_iter().find(|(_, supported)| !supported.contains(new)) {
            Some((name, supported)) => {
                Err(ApiError::TooOld { name: name.to_string(), features: new.without(supported) })
            }
            None => Ok(new),
        }
    }

    /// Has the cluster use these features. From then on, it refuses agents that lack one.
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
