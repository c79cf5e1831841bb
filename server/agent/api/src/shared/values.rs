//! Reads of values: from the copy of this node, or from the leader.

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use quorate_agent_runtime::{
    requests::ChangesAfter,
    values::{changes_after, read_blocking},
};
use quorate_core::values::{ChangesSince, Page, Query, RevisionUnavailable};
use tokio::time::timeout;

use super::{
    context::{Caller, Context},
    error::ApiError,
};

/// Number of values that the leader sends in any case. A voter reads a longer page from its own copy.
const SHORT_PAGE: u32 = 32;
/// Time for which a voter waits for the revision of the leader. It covers a delayed notice of a commit.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(3);

impl Caller {
    /// Reads a page: from this node if it votes and its copy is new enough, otherwise from the leader.
    ///
    /// # Errors
    /// [`ApiError::Compacted`], [`ApiError::BadRequest`] for a future revision, and those of [`Self::request_leader`].
    pub async fn read_values(&self, query: Query, latest: bool) -> Result<Page, ApiError> {
        self.check_cluster()?;
        let (revision, mut oldest_allowed) = (query.revision, (!latest).then_some(0));
        let copy = self.handle.local_values().filter(|values| !values.is_leader() && values.store().usage().count > 0);
        if let Some(copy) = copy.filter(|_| latest && query.count > SHORT_PAGE) {
            let first = self.read_at_leader(Query { count: SHORT_PAGE, ..query.clone() }, latest).await?;
            if !first.more || first.values.len() < SHORT_PAGE as usize {
                return Ok(first);
            }
            let mut usage = copy.store().watch();
            let caught_up = timeout(CATCH_UP_TIMEOUT, usage.wait_for(|usage| usage.revision >= first.revision));
            oldest_allowed = caught_up.await.is_ok().then_some(first.revision);
        }
        if let Some(oldest_allowed) = oldest_allowed
            && let Some(store) = self.handle.store().await?
        {
            let query = query.clone();
            let result = read_blocking(&store, move |store| store.view()?.page(&query)).await;
            // The values must not be newer than the rules by which the caller sees them.
            self.permit.recheck(0).await?;
            match result {
                Ok(Ok(page)) if page.revision >= oldest_allowed => return Ok(page),
                Ok(Err(available)) if revision <= available.newest => return Err(revision_error(revision, available)),
                // This copy lags, or its store has reported a failure.
                _ => {}
            }
        }
        self.read_at_leader(query, latest).await
    }

    async fn read_at_leader(&self, query: Query, latest: bool) -> Result<Page, ApiError> {
        let revision = query.revision;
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
