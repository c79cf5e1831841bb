//! `EventService`: the events of the cluster, in one order, without gaps.

mod coordination;
mod history;
mod recovery;
mod watch;

use quorate_agent_runtime::driver::{ClusterEvent, ClusterEventKind};
use quorate_core::types::{ViewId, WallTime};
use quorate_proto::v1::{
    ListEventsRequest, ListEventsResponse, ListHistoryRequest, ListHistoryResponse, WatchEventsRequest,
    WatchEventsResponse, event_service_server::EventService,
};
use tonic::{Request, Response};

use self::watch::EventWatch;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    error::ApiError,
    events::event_message,
    page::{self, PageTokens},
    request::wall_time,
    watch::{respond, subscribe},
};

/// Default number of events in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

/// Parses a filter of the kinds of a `noun`, whose numbers are 1 to `max`.
fn parse_kinds<K: TryFrom<i32>>(numbers: &[i32], noun: &str, max: u8) -> Result<Vec<K>, ApiError> {
    let parse = |number: &i32| {
        let problem = || format!("{number} is not a kind of {noun}; allowed are 1 to {max}");
        K::try_from(*number).ok().filter(|_| *number != 0).ok_or_else(|| ApiError::bad_request("kinds", problem()))
    };
    numbers.iter().map(parse).collect()
}

async fn list(caller: &Caller, request: ListEventsRequest) -> Result<ListEventsResponse, ApiError> {
    let size = page::size(request.page_size, DEFAULT_PAGE_SIZE)?;
    let since = wall_time("since_time", request.since_time)?.unwrap_or(WallTime(0));
    let cursor = caller.cursors.read(&request.cursor)?;
    let pages = PageTokens::of("events", &format!("{} {}", request.cursor, since.0));
    let after: Option<ViewId> = pages.read_view(&request.page_token)?;
    let mut history = caller.handle.history(cursor.clone()).await?;
    if history.dropped && cursor.is_some() {
        // The node may merely be behind the cursor, between two views. Wait until it catches up.
        subscribe(caller, cursor.clone()).await?;
        history = caller.handle.history(cursor).await?;
    }
    let is_selected = |event: &&ClusterEvent| match &event.kind {
        ClusterEventKind::View { view, .. } => {
            view.committed >= since && after.as_ref().is_none_or(|after| view.id > *after)
        }
        _ => false,
    };
    let selected: Vec<_> = history.events.iter().filter(is_selected).take(size + 1).collect();
    let mut events: Vec<_> =
        selected.iter().map(|stored| event_message(stored, caller.cursors.write(&stored.cursor))).collect();
    let more = page::truncate(&mut events, size).is_some();
    let last = selected.get(events.len().saturating_sub(1)).filter(|_| more);
    let next_page_token = match last.map(|event| &event.kind) {
        Some(ClusterEventKind::View { view, .. }) => pages.after_view(&view.id),
        _ => String::new(),
    };
    let header = caller.header_for_view(history.head.as_ref());
    Ok(ListEventsResponse { header, events, next_page_token, history_dropped: history.dropped })
}

#[tonic::async_trait]
impl EventService for Handlers {
    type WatchEventsStream = RpcStream<WatchEventsResponse>;

    async fn watch_events(&self, request: Request<WatchEventsRequest>) -> RpcResult<Self::WatchEventsStream> {
        let caller = Caller::of(&request)?;
        let WatchEventsRequest { cursor, kinds: kind_numbers, path_prefix, with_missed_views, .. } =
            request.into_inner();
        let prefix = caller.readable_prefix("path_prefix", path_prefix)?;
        let watch =
            EventWatch::open(&caller, &cursor, parse_kinds(&kind_numbers, "event", 9)?, prefix, with_missed_views)
                .await?;
        Ok(respond(watch, caller.permit))
    }

    async fn list_history(&self, request: Request<ListHistoryRequest>) -> RpcResult<ListHistoryResponse> {
        Ok(Response::new(history::list(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn list_events(&self, request: Request<ListEventsRequest>) -> RpcResult<ListEventsResponse> {
        Ok(Response::new(list(&Caller::of(&request)?, request.into_inner()).await?))
    }
}
