//! Reads the values that a caller may see. Not even the position at the end of a page names a hidden path (A2).

use quorate_agent_access::AccessError;
use quorate_core::{
    access::PathFilter,
    values::{Page, Query},
};

use crate::shared::{context::Caller, error::ApiError};

/// How many paths are read at once to get past hidden values, or to count.
const SCAN_PAGE_SIZE: u32 = 10_000;

impl Caller {
    /// Reads a page of visible values. It has at least one value if more follow.
    pub(super) async fn visible_values(
        &self,
        mut query: Query,
        latest: bool,
        filter: &PathFilter,
    ) -> Result<Page, ApiError> {
        let mut first = None;
        loop {
            let mut page = self.read_values(query.clone(), latest).await?;
            if self.permit.path_filter() != *filter {
                return Err(AccessError::NoRules.into());
            }
            // Without history, later reads are newer. A watch continues from the earliest, so it misses no value.
            query.revision = *first.get_or_insert(page.revision);
            let last = page.values.last().filter(|_| page.more).map(|(path, _)| path.to_string());
            page.values.retain(|(path, _)| filter.is_visible(path.as_str()));
            match last.filter(|_| page.values.is_empty()) {
                Some(after) => query.after = self.skip_hidden(Query { after, ..query.clone() }, latest, filter).await?,
                None => return Ok(Page { revision: query.revision, ..page }),
            }
        }
    }

    /// Returns the last of the hidden paths at the start of a query.
    async fn skip_hidden(&self, query: Query, latest: bool, filter: &PathFilter) -> Result<String, ApiError> {
        let mut query = Query { count: SCAN_PAGE_SIZE, paths_only: true, ..query };
        loop {
            let Page { values, more, .. } = self.read_values(query.clone(), latest).await?;
            let hidden = values.iter().take_while(|(path, _)| !filter.is_visible(path.as_str())).count();
            query.after = values[..hidden].last().map_or(query.after, |(path, _)| path.to_string());
            if hidden < values.len() || !more {
                return Ok(query.after);
            }
        }
    }

    /// Counts the visible values. Returns the revision and the count.
    pub(super) async fn count_values(
        &self,
        query: Query,
        latest: bool,
        filter: &PathFilter,
    ) -> Result<(u64, u64), ApiError> {
        let (mut query, mut count) = (Query { count: SCAN_PAGE_SIZE, paths_only: true, ..query }, 0);
        loop {
            let page = check_revision(query.revision, self.visible_values(query.clone(), latest, filter).await?)?;
            count += page.values.len() as u64;
            let Some((last, _)) = page.values.last().filter(|_| page.more) else { return Ok((page.revision, count)) };
            (query.after, query.revision) = (last.to_string(), page.revision);
        }
    }
}

/// Checks that a page has the requested revision, if any. A cluster without history returns its current one.
pub(super) fn check_revision(revision: u64, page: Page) -> Result<Page, ApiError> {
    if [0, page.revision].contains(&revision) {
        Ok(page)
    } else {
        Err(ApiError::Compacted { revision, oldest: page.revision })
    }
}
