//! Client methods that read and watch durable values.

use futures_util::{Stream, stream};
use quorate_proto::v1;
use tonic::{Response, Status};

use super::{ReadOptions, ValueRange};
use crate::attempt::Attempt;
use crate::client::{Client, PAGE_SIZE};
use crate::error::{Error, OptionsError};
use crate::watch::{self, ValueWatchOptions, Watch};

impl Client {
    /// Returns one durable value. The response has every change that was confirmed before.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `QUORUM_LOST`.
    pub async fn value(&self, path: &str) -> Result<Option<v1::Value>, Error> {
        Ok(self.value_with(path, ReadOptions::new()).await?.value)
    }

    /// Like [`value`](Self::value), but can read at an older revision or from the agent's own copy.
    pub async fn value_with(&self, path: &str, options: ReadOptions) -> Result<v1::GetValueResponse, Error> {
        let (path, consistency, revision) = (path.to_owned(), options.consistency(), options.revision);
        let message = v1::GetValueRequest { path, consistency, revision, require_quorum: false };
        self.unary_with(|a| a.get_value(&message)).await
    }

    /// Returns the values with a prefix, sorted by path, at one revision; all pages as one response.
    ///
    /// Repeated when needed, also if its revision is compacted meanwhile. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `QUORUM_LOST`,
    /// `REVISION_COMPACTED`.
    pub async fn values(&self, prefix: &str) -> Result<v1::ListValuesResponse, Error> {
        self.values_in(&ValueRange::prefix(prefix), ReadOptions::new()).await
    }

    /// Lists the values with a prefix, without their bytes.
    pub async fn value_paths(&self, prefix: &str) -> Result<v1::ListValuesResponse, Error> {
        self.values_in(&ValueRange::prefix(prefix), ReadOptions::new().paths_only(true)).await
    }

    /// Like [`values`](Self::values), for a range and with options.
    pub async fn values_in(&self, range: &ValueRange, options: ReadOptions) -> Result<v1::ListValuesResponse, Error> {
        self.list_all_pages(|a, _, token| page(a, range, options, token)).await
    }

    /// Reads the values of a range page by page, for lists that do not fit into memory. Each page has its own deadline.
    ///
    /// All pages are of one revision. If the cluster no longer has it, the stream ends with `REVISION_COMPACTED`.
    pub fn value_pages(
        &self,
        range: &ValueRange,
        options: ReadOptions,
    ) -> impl Stream<Item = Result<v1::ListValuesResponse, Error>> {
        stream::try_unfold(Some((String::new(), options)), move |next| async move {
            let Some((token, options)) = next else { return Ok(None) };
            let fetch_page = || self.unary_with(|a| page(a, range, options, token.clone()));
            let page = if token.is_empty() {
                fetch_page().await
            } else {
                crate::retry_at_limit(crate::rate_limit::PAGE_TIMEOUT, fetch_page).await
            }?;
            let options = options.revision(page.header.as_ref().map_or(0, |header| header.revision));
            let next = (!page.next_page_token.is_empty()).then(|| (page.next_page_token.clone(), options));
            Ok(Some((page, next)))
        })
    }

    /// Counts the values of a range, at one revision.
    ///
    /// As [`value`](Self::value).
    pub async fn count_values(
        &self,
        range: &ValueRange,
        options: ReadOptions,
    ) -> Result<v1::CountValuesResponse, Error> {
        let ValueRange { prefix, start: start_path, end: end_path, .. } = range.clone();
        let (consistency, revision) = (options.consistency(), options.revision);
        let message =
            v1::CountValuesRequest { prefix, start_path, end_path, consistency, revision, require_quorum: false };
        self.unary(message, |a, r| async move { a.values().count_values(r).await }).await
    }

    /// Watches the values with a path prefix, without gaps. See [`Watch`] for what the stream does on its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with: `BAD_REQUEST`, `BAD_CURSOR`,
    /// `CLUSTER_STATE`, `REVISION_COMPACTED`.
    pub fn watch_values(&self, options: ValueWatchOptions) -> Result<Watch<v1::WatchValuesResponse>, OptionsError> {
        watch::values(self.pool.clone(), options)
    }
}

async fn page(
    attempt: Attempt,
    range: &ValueRange,
    options: ReadOptions,
    page_token: String,
) -> Result<Response<v1::ListValuesResponse>, Status> {
    let message = v1::ListValuesRequest {
        prefix: range.prefix.clone(),
        start_path: range.start.clone(),
        end_path: range.end.clone(),
        consistency: options.consistency(),
        paths_only: options.paths_only,
        revision: options.revision,
        page_size: PAGE_SIZE,
        page_token,
        require_quorum: false,
    };
    attempt.values().list_values(attempt.request(message)).await
}
