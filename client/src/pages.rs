//! Pagination: combines the pages of a listing into one response.
//!
//! All pages of a listing come from the agent that sent the first page, because each agent lists its own state. If that
//! agent fails halfway, the listing starts again at another agent.

use quorate_proto::v1::{
    ListBarriersResponse, ListEventsResponse, ListHistoryResponse, ListNamesResponse, ListNodesResponse,
    ListServicesResponse, ListSessionsResponse, ListValuesResponse,
};
use tonic::{Response, Status};

use crate::attempt::Attempt;
use crate::error::Error;
use crate::pool::Pool;
use crate::reason::Reason;
use crate::retry::{Limits, Safety};

/// Maximum number of starts of a transfer with several responses, before the failure is returned.
pub(crate) const MAX_STARTS: usize = 3;

/// A response that is one page of a listing.
pub(crate) trait Page: Sized {
    /// Returns the token for the next page; empty on the last page.
    fn next_page_token(&self) -> &str;
    /// Appends the page that follows.
    fn append(&mut self, next: Self);
}

macro_rules! page {
    ($($answer:ident $items:ident)*) => {
        $(impl Page for $answer {
            fn next_page_token(&self) -> &str {
                &self.next_page_token
            }

            fn append(&mut self, next: Self) {
                self.$items.extend(next.$items);
                self.next_page_token = next.next_page_token;
            }
        })*
    };
}

page! {
    ListNodesResponse nodes
    ListHistoryResponse records
    ListSessionsResponse sessions
    ListNamesResponse bindings
    ListBarriersResponse barriers
    ListValuesResponse values
    ListServicesResponse services
}

impl Page for ListEventsResponse {
    fn next_page_token(&self) -> &str {
        &self.next_page_token
    }

    fn append(&mut self, next: Self) {
        self.events.extend(next.events);
        self.next_page_token = next.next_page_token;
        self.history_dropped |= next.history_dropped;
    }
}

impl Pool {
    /// Reads all pages. `list` asks for the page with the given token, which is empty for the first.
    pub(crate) async fn list<P, F, Fut>(&self, limits: Limits, list: F) -> Result<P, Error>
    where
        P: Page,
        F: Fn(Attempt, String) -> Fut,
        Fut: Future<Output = Result<Response<P>, Status>>,
    {
        let mut starts = 1;
        loop {
            let first = self.call(Safety::Idempotent, limits, |attempt| list(attempt, String::new())).await;
            let pinned = self.with_only(first.index);
            match read_remaining_pages(&pinned, limits, first.result?, &list).await {
                Err(error) if starts < MAX_STARTS && can_restart(&error) => starts += 1,
                result => return result,
            }
        }
    }
}

/// Reads the pages after the first, at one endpoint.
async fn read_remaining_pages<P, F, Fut>(pinned: &Pool, limits: Limits, mut combined: P, list: &F) -> Result<P, Error>
where
    P: Page,
    F: Fn(Attempt, String) -> Fut,
    Fut: Future<Output = Result<Response<P>, Status>>,
{
    while !combined.next_page_token().is_empty() {
        let token = combined.next_page_token().to_owned();
        let fetch_page =
            || async { pinned.call(Safety::Idempotent, limits, |attempt| list(attempt, token.clone())).await.result };
        let page = crate::retry_at_limit(crate::rate_limit::PAGE_TIMEOUT, fetch_page).await?;
        if page.next_page_token() == token {
            let endpoint = pinned.name(0).to_owned();
            return Err(Error::Contract { endpoint, what: "a page names itself as the next one" });
        }
        combined.append(page);
    }
    Ok(combined)
}

fn can_restart(error: &Error) -> bool {
    matches!(error, Error::Unavailable { .. })
        || matches!(error.reason(), Some(Reason::BadPageToken | Reason::RevisionCompacted))
}
