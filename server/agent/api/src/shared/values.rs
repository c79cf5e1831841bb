//! Reads of values: from the copy of this node, or from the leader.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use quorate_agent_runtime::{
    requests::ChangesAfter,
    values::{changes_after, read_blocking},
};
use quorate_core::values::{ChangesSince, Page, Query, RevisionUnavailable};

use super::{
    context::{Caller, Context},
    error::ApiError,
};

impl Caller {
    /// Reads a page: from this node if it votes and the page need not be the latest, otherwise from the leader.
    ///
    /// # Errors
    /// [`ApiError::Compacted`], [`ApiError::BadRequest`] for a future revision, and those of [`Self::request_leader`].
    pub async fn read_values(&self, query: Query, latest: bool) -> Result<Page, ApiError> {
        self.check_cluster()?;
        let revision = query.revision;
        if !latest && let Some(store) = self.handle.store().await? {
            let query = query.clone();
            let result = read_blocking(&store, move |store| store.view()?.page(&query)).await;
            // The values must not be newer than the rules by which the caller sees them.
            self.permit.recheck(0).await?;
            match result {
                Ok(Ok(page)) => return Ok(page),
                Ok(Err(available)) if revision <= available.newest => return Err(revision_error(revision, available)),
                // This copy lags, or its store has reported a failure.
                _ => {}
            }
        }
        match self.request_leader(query).await {
            Err(ApiError::QuorumLost) if !latest && self.is_disk_failing() => Err(ApiError::NoReadableCopy),
            page => page?.map_err(|available| revision_error(revision, available)),
        }
    }
}

impl Context {
    /// Returns the changes after a revision, and waits about `max_wait` if there are none.
    ///
    /// # Errors
    /// Those of `Caller::request_leader`.
    pub async fn values_after(self: &Arc<Self>, revision: u64, max_wait: Duration) -> Result<ChangesSince, ApiError> {
        if let Some(store) = self.handle.store().await? {
            let since = self.stopping.run_until_cancelled(changes_after(&store, revision, max_wait)).await;
            if let Ok(since) = since.ok_or(ApiError::Stopping)? {
                return Ok(since);
            }
        }
        self.check_cluster()?;
        // All streams share the response, and each filters it.
        let system = Caller::system(self);
        let request = async move { system.request_leader(ChangesAfter(revision)).await };
        self.value_requests.request(revision, || request.boxed()).await
    }
}

fn revision_error(revision: u64, RevisionUnavailable { oldest, newest }: RevisionUnavailable) -> ApiError {
    if revision > newest {
        return ApiError::bad_request("revision", format!("is {revision}, but the current revision is {newest}"));
    }
    ApiError::Compacted { revision, oldest }
}
