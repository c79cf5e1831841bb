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
        let local = match (latest, query.count > SHORT_PAGE) {
            (false, _) => self.read_copy(&query, 0).await?,
            (true, true) => self.read_long_page(&query).await?,
            (true, false) => None,
        };
        match local {
            Some(page) => Ok(page),
            None => self.read_at_leader(query, latest).await,
        }
    }

    /// Reads the start of a latest page at the leader, and the whole page from the copy of this follower at that revision
    /// or a later one. Returns none if the leader must send it.
    async fn read_long_page(&self, query: &Query) -> Result<Option<Page>, ApiError> {
        let copy = self.handle.local_values().filter(|values| !values.is_leader() && values.store().usage().count > 0);
        let Some(copy) = copy else { return Ok(None) };
        let start = self.read_at_leader(Query { count: SHORT_PAGE, ..query.clone() }, true).await?;
        if !start.more || start.values.len() < SHORT_PAGE as usize {
            return Ok(Some(start));
        }
        let mut usage = copy.store().watch();
        let caught_up =
            timeout(CATCH_UP_TIMEOUT, usage.wait_for(|usage| usage.revision >= start.revision)).await.is_ok();
        if caught_up { self.read_copy(query, start.revision).await } else { Ok(None) }
    }

    /// Reads a page from the copy of this node. Returns none if there is no copy with at least this revision.
    async fn read_copy(&self, query: &Query, min_revision: u64) -> Result<Option<Page>, ApiError> {
        let Some(store) = self.handle.store().await? else { return Ok(None) };
        let (revision, query) = (query.revision, query.clone());
        let result = read_blocking(&store, move |store| store.view()?.page(&query)).await;
        // The values must not be newer than the rules by which the caller sees them.
        self.permit.recheck(0).await?;
        match result {
            Ok(Ok(page)) if page.revision >= min_revision => Ok(Some(page)),
            Ok(Err(available)) if revision <= available.newest => Err(revision_error(revision, available)),
            // This copy lags, or its store has reported a failure.
            _ => Ok(None),
        }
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
