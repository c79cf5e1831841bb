//! `BarrierService`: points that participants pass together or not at all.

mod enter;

use quorate_agent_runtime::{driver::NodeReader, subscribers::Interest};
use quorate_core::{
    coordination::{StateChange, StateEvent},
    types::Path,
    wire::{Act, Denial, Done},
};
use quorate_proto::v1::{
    self, AbortBarrierRequest, AbortBarrierResponse, AwaitBarrierRequest, AwaitBarrierResponse, BarrierPassed,
    Bookmark, EnterBarrierRequest, EnterBarrierResponse, GetBarrierRequest, GetBarrierResponse, LeaveBarrierRequest,
    LeaveBarrierResponse, ListBarriersRequest, ListBarriersResponse, NoBarrier, WatchBarrierRequest,
    WatchBarrierResponse, await_barrier_response, barrier_service_server::BarrierService,
    watch_barrier_response::Message,
};
use tokio::time::timeout;
use tonic::{Request, Response};

use self::enter::enter;
use super::shared::{
    barriers::{absentees, barrier, barriers},
    context::{Caller, Handlers, RpcResult, RpcStream, mark_filtered},
    error::ApiError,
    object_watch::{ObjectUpdate, ObjectWatch},
    page::{self, PageTokens},
    request::{is_latest, label, path, request_id},
    watch::{BOOKMARK_INTERVAL, Watch, respond},
};

/// Default number of barriers in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

fn read_barrier(access: NodeReader<'_>, path: &Path) -> Option<v1::Barrier> {
    let state = access.state()?;
    state.barrier(path.as_str()).map(|known| barrier(state, path, known))
}

#[tonic::async_trait]
impl BarrierService for Handlers {
    type AwaitBarrierStream = RpcStream<AwaitBarrierResponse>;
    type WatchBarrierStream = RpcStream<WatchBarrierResponse>;

    async fn enter_barrier(&self, request: Request<EnterBarrierRequest>) -> RpcResult<EnterBarrierResponse> {
        let caller = Caller::of(&request)?;
        let (_, extensions, request) = request.into_parts();
        Ok(Response::new(enter(&caller, request, &extensions).await?))
    }

    async fn await_barrier(&self, request: Request<AwaitBarrierRequest>) -> RpcResult<Self::AwaitBarrierStream> {
        use await_barrier_response::Message;
        let caller = Caller::of(&request)?;
        let (_, extensions, request) = request.into_parts();
        let request = request.enter.ok_or_else(|| ApiError::bad_request("enter", "is missing"))?;
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let mut entering = std::pin::pin!(enter(&caller, request, &extensions));
            let entered = loop {
                match timeout(BOOKMARK_INTERVAL, &mut entering).await {
                    Ok(entered) => break entered,
                    Err(_) => yield AwaitBarrierResponse { header: caller.header(), message: Some(Message::Bookmark(Bookmark {})) },
                }
            };
            let EnterBarrierResponse { header, generation, result } = entered?;
            yield AwaitBarrierResponse { header, message: Some(Message::Passed(BarrierPassed { generation, result })) };
        })))
    }

    async fn leave_barrier(&self, request: Request<LeaveBarrierRequest>) -> RpcResult<LeaveBarrierResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Leave { path: path("path", &request.path)? };
        let (done, revision) = caller.coordinate_queued(Some(proof), id, act).await?;
        let Done::Left { generation, absent } = done else {
            return Err(ApiError::Internal("unexpected response to LeaveBarrier").into());
        };
        Ok(Response::new(LeaveBarrierResponse {
            header: caller.header_at_revision(revision),
            generation,
            absent: absentees(&absent),
        }))
    }

    async fn get_barrier(&self, request: Request<GetBarrierRequest>) -> RpcResult<GetBarrierResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let barrier_path = caller.readable_path("path", &request.path)?;
        let read = move |access: NodeReader<'_>| read_barrier(access, &barrier_path);
        let (result, revision) = caller.read_state(is_latest(request.consistency), read).await?;
        let barrier = Some(result.ok_or(ApiError::Denied(Denial::NotThere))?);
        Ok(Response::new(GetBarrierResponse { header: caller.header_at_revision(revision), barrier }))
    }

    async fn list_barriers(&self, request: Request<ListBarriersRequest>) -> RpcResult<ListBarriersResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let prefix = caller.readable_prefix("prefix", request.prefix)?;
        let (size, listing) = (page::size(request.page_size, DEFAULT_PAGE_SIZE)?, PageTokens::of("barriers", &prefix));
        let after = listing.read_text(&request.page_token)?;
        let filter = caller.permit.path_filter();
        let (reader_filter, reader_prefix) = (filter.clone(), prefix.clone());
        let page = move |access: NodeReader<'_>| {
            let after = after.as_deref().unwrap_or_default();
            let all =
                access.state().into_iter().flat_map(|state| barriers(state, &reader_filter, &reader_prefix, after));
            all.filter(|barrier| barrier.path != after).take(size + 1).collect::<Vec<_>>()
        };
        let (mut barriers, revision) = caller.read_state(is_latest(request.consistency), page).await?;
        let next_page_token =
            page::truncate(&mut barriers, size).map(|last| listing.after_text(&last.path)).unwrap_or_default();
        Ok(Response::new(ListBarriersResponse {
            header: mark_filtered(caller.header_at_revision(revision), &filter, &prefix),
            barriers,
            next_page_token,
        }))
    }

    async fn watch_barrier(&self, request: Request<WatchBarrierRequest>) -> RpcResult<Self::WatchBarrierStream> {
        let caller = Caller::of(&request)?;
        let barrier_path = caller.readable_path("path", &request.into_inner().path)?;
        let name = barrier_path.clone();
        let is_relevant = move |change: &StateChange| match &change.event {
            StateEvent::Barrier { path, .. } => *path == name,
            // A barrier that is not retained disappears with the last session that entered it.
            StateEvent::Ended { .. } => true,
            _ => false,
        };
        let interest = Interest::paths(barrier_path.as_str()).and_sessions();
        let watch =
            ObjectWatch::new(&caller, interest, move |access| read_barrier(access, &barrier_path), is_relevant)?;
        Ok(respond(watch, caller.permit))
    }

    async fn abort_barrier(&self, request: Request<AbortBarrierRequest>) -> RpcResult<AbortBarrierResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Abort { path: path("path", &request.path)?, reason: label("reason", &request.reason)? };
        let (done, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
        let Done::Aborted { generation } = done else {
            return Err(ApiError::Internal("unexpected response to AbortBarrier").into());
        };
        Ok(Response::new(AbortBarrierResponse { header: caller.header_at_revision(revision), generation }))
    }
}

/// One stream of `WatchBarrier`.
impl Watch for ObjectWatch<Option<v1::Barrier>> {
    type Message = WatchBarrierResponse;

    async fn next(&mut self) -> Result<Vec<WatchBarrierResponse>, ApiError> {
        let (revision, message) = match self.next_update().await? {
            ObjectUpdate::Changed(revision, Some(barrier)) => (revision, Message::Barrier(barrier)),
            ObjectUpdate::Changed(revision, None) => (revision, Message::NoBarrier(NoBarrier {})),
            ObjectUpdate::Idle(revision) => (revision, Message::Bookmark(Bookmark {})),
        };
        Ok(vec![WatchBarrierResponse { header: self.caller.header_at_revision(revision), message: Some(message) }])
    }
}
