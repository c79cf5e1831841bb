//! `BarrierService`: points that participants pass together or not at all.

use std::time::Duration;

use quorate_core::{
    coordination::{News, What},
    types::Path,
    wire::{Act, Denial, Departure, Done, Parties, Plan},
};
use quorate_proto::v1::{
    self, AbortBarrierRequest, AbortBarrierResponse, AwaitBarrierRequest, AwaitBarrierResponse, BarrierPassed,
    BarrierPlan, Bookmark, DeparturePolicy, EnterBarrierRequest, EnterBarrierResponse, GetBarrierRequest,
    GetBarrierResponse, GroupParties, LeaveBarrierRequest, LeaveBarrierResponse, ListBarriersRequest,
    ListBarriersResponse, MemberParties, NoBarrier, WatchBarrierRequest, WatchBarrierResponse, await_barrier_response,
    barrier_plan, barrier_service_server::BarrierService, watch_barrier_response::Message,
};
use tokio::time::timeout;
use tonic::{Extensions, Request, Response};

use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream, filtered},
    coordination::{barrier, barriers},
    error::ApiError,
    implicit::Implicit,
    page::{self, Listing},
    present::{Present, Seen},
    request::{claimable, label, path, request_id, span},
    watch::{QUIET, Watch, stream},
};
use crate::{audience::Interest, driver::Access};

/// TTL of an implicit session, which lasts for one call.
const TTL: Duration = Duration::from_secs(5);
/// Default number of barriers in a page.
const PAGE: usize = 100;

fn plan(plan: Option<BarrierPlan>) -> Result<Plan, ApiError> {
    let missing = |field, what: &str| ApiError::bad_request(field, what.to_owned());
    let plan = plan.ok_or_else(|| missing("plan", "is missing"))?;
    let departure = match plan.departure() {
        DeparturePolicy::Unspecified | DeparturePolicy::Abort => Departure::Abort,
        DeparturePolicy::Wait => Departure::Wait,
        DeparturePolicy::Shrink => Departure::Shrink,
    };
    let parties = match plan.parties.ok_or_else(|| missing("plan.parties", "needs count, members or group"))? {
        barrier_plan::Parties::Count(count) => Parties::Count(count),
        barrier_plan::Parties::Members(MemberParties { labels }) => {
            let mut labels: Vec<_> = labels.into_iter().collect();
            labels.sort();
            for (key, value) in &labels {
                label("plan.members.labels", key)?;
                label("plan.members.labels", value)?;
            }
            Parties::Members { labels }
        }
        barrier_plan::Parties::Group(GroupParties { name, least }) => {
            if name.is_empty() {
                return Err(missing("plan.group.name", "is missing"));
            }
            Parties::Group { name: label("plan.group.name", &name)?, least }
        }
    };
    let deadline = plan.deadline.map(|deadline| span("plan.deadline", deadline)).transpose()?;
    if deadline.is_some_and(|deadline| deadline.is_zero()) {
        return Err(missing("plan.deadline", "must be more than 0; unset for no limit"));
    }
    if plan.stays_open && plan.is_double {
        return Err(missing("plan.stays_open", "is not allowed together with is_double"));
    }
    Ok(Plan { parties, double: plan.is_double, departure, deadline, stays_open: plan.stays_open })
}

fn seen(access: Access<'_>, path: &Path) -> Option<v1::Barrier> {
    let state = access.state()?;
    state.barrier(path.as_str()).map(|known| barrier(state, path, known))
}

/// Refuses a new barrier with `stays_open` if the account has a limit of names. The barrier would outlast the
/// sessions that the limit counts.
async fn check_latch(caller: &Caller, act: &Act) -> Result<(), ApiError> {
    let Act::Enter { path, plan: Plan { stays_open: true, .. }, .. } = act else { return Ok(()) };
    let (path, is_limited) = (path.clone(), caller.permit.permission().is_some_and(|one| one.names > 0));
    if is_limited && caller.handle.look(move |access| seen(access, &path)).await?.is_none() {
        let what = "new barriers that stay open, for an account with a limit of names";
        return Err(ApiError::LimitReached { what, limit: Some(0) });
    }
    Ok(())
}

async fn enter(
    caller: &Caller,
    request: EnterBarrierRequest,
    from: &Extensions,
) -> Result<EnterBarrierResponse, ApiError> {
    let node = caller.about.identity.name.clone();
    let act = Act::Enter {
        path: claimable("path", &request.path)?,
        plan: plan(request.plan)?,
        node,
        participant: label("participant", &request.participant)?,
        generation: (request.generation > 0).then_some(request.generation),
    };
    let id = request_id(&request.request_id)?;
    check_latch(caller, &act).await?;
    let implicit;
    let needs_session = |plan: &Plan| plan.double || matches!(plan.parties, Parties::Group { .. });
    let proof = if request.session.is_empty() {
        // A participant of a double barrier, or of a group, needs a session that outlasts the call.
        if matches!(&act, Act::Enter { plan, .. } if needs_session(plan)) {
            return Err(ApiError::Denied(Denial::NoSession));
        }
        implicit = Implicit::open(caller, TTL, "a call of EnterBarrier".into(), from).await?;
        implicit.proof()
    } else {
        caller.proof(&request.session)?
    };
    let (done, at) = caller.coordinate_patiently(Some(proof), id, act).await?;
    let Done::Passed { generation } = done else {
        return Err(ApiError::Internal("unexpected response to EnterBarrier"));
    };
    Ok(EnterBarrierResponse { header: caller.header_when(at), generation })
}

#[tonic::async_trait]
impl BarrierService for Handlers {
    type AwaitBarrierStream = RpcStream<AwaitBarrierResponse>;
    type WatchBarrierStream = RpcStream<WatchBarrierResponse>;

    async fn enter_barrier(&self, request: Request<EnterBarrierRequest>) -> RpcResult<EnterBarrierResponse> {
        let caller = Caller::of(&request)?;
        let (_, from, request) = request.into_parts();
        Ok(Response::new(enter(&caller, request, &from).await?))
    }

    async fn await_barrier(&self, request: Request<AwaitBarrierRequest>) -> RpcResult<Self::AwaitBarrierStream> {
        use await_barrier_response::Message;
        let caller = Caller::of(&request)?;
        let (_, from, request) = request.into_parts();
        let request = request.enter.ok_or_else(|| ApiError::bad_request("enter", "is missing"))?;
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let mut entering = std::pin::pin!(enter(&caller, request, &from));
            let entered = loop {
                match timeout(QUIET, &mut entering).await {
                    Ok(entered) => break entered,
                    Err(_) => yield AwaitBarrierResponse { header: caller.header(), message: Some(Message::Bookmark(Bookmark {})) },
                }
            };
            let EnterBarrierResponse { header, generation } = entered?;
            yield AwaitBarrierResponse { header, message: Some(Message::Passed(BarrierPassed { generation })) };
        })))
    }

    async fn leave_barrier(&self, request: Request<LeaveBarrierRequest>) -> RpcResult<LeaveBarrierResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Leave { path: path("path", &request.path)? };
        let (done, at) = caller.coordinate_patiently(Some(proof), id, act).await?;
        let Done::Left { generation } = done else {
            return Err(ApiError::Internal("unexpected response to LeaveBarrier").into());
        };
        Ok(Response::new(LeaveBarrierResponse { header: caller.header_when(at), generation }))
    }

    async fn get_barrier(&self, request: Request<GetBarrierRequest>) -> RpcResult<GetBarrierResponse> {
        let caller = Caller::of(&request)?;
        let wanted = caller.readable("path", &request.into_inner().path)?;
        let (found, at) = caller.look(false, move |access| seen(access, &wanted)).await?;
        let barrier = Some(found.ok_or(ApiError::Denied(Denial::NotThere))?);
        Ok(Response::new(GetBarrierResponse { header: caller.header_when(at), barrier }))
    }

    async fn list_barriers(&self, request: Request<ListBarriersRequest>) -> RpcResult<ListBarriersResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let prefix = caller.prefix("prefix", request.prefix)?;
        let (size, listing) = (page::size(request.page_size, PAGE)?, Listing::of("barriers", &prefix));
        let after = listing.text(&request.page_token)?;
        let sight = caller.permit.sight();
        let (shown, wanted) = (sight.clone(), prefix.clone());
        let page = move |access: Access<'_>| {
            let after = after.as_deref().unwrap_or_default();
            let all = access.state().into_iter().flat_map(|state| barriers(state, &shown, &wanted, after));
            all.filter(|barrier| barrier.path != after).take(size + 1).collect::<Vec<_>>()
        };
        let (mut barriers, at) = caller.look(false, page).await?;
        let next_page_token =
            page::cut(&mut barriers, size).map(|last| listing.after_text(&last.path)).unwrap_or_default();
        Ok(Response::new(ListBarriersResponse {
            header: filtered(caller.header_when(at), &sight, &prefix),
            barriers,
            next_page_token,
        }))
    }

    async fn watch_barrier(&self, request: Request<WatchBarrierRequest>) -> RpcResult<Self::WatchBarrierStream> {
        let caller = Caller::of(&request)?;
        let wanted = caller.readable("path", &request.into_inner().path)?;
        let name = wanted.clone();
        let concerns = move |news: &News| match &news.what {
            What::Barrier { path, .. } => *path == name,
            // A barrier that is not retained disappears with the last session that entered it.
            What::Ended { .. } => true,
            _ => false,
        };
        let interest = Interest::paths(wanted.as_str()).and_sessions();
        let watch = Present::new(&caller, interest, move |access| seen(access, &wanted), concerns)?;
        Ok(Response::new(Box::pin(stream(watch, caller.permit))))
    }

    async fn abort_barrier(&self, request: Request<AbortBarrierRequest>) -> RpcResult<AbortBarrierResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Abort { path: path("path", &request.path)?, reason: label("reason", &request.reason)? };
        let (done, at) = caller.coordinate(Some(proof), id, act).await?;
        let Done::Aborted { generation } = done else {
            return Err(ApiError::Internal("unexpected response to AbortBarrier").into());
        };
        Ok(Response::new(AbortBarrierResponse { header: caller.header_when(at), generation }))
    }
}

/// One stream of `WatchBarrier`.
impl Watch for Present<Option<v1::Barrier>> {
    type Message = WatchBarrierResponse;

    async fn next(&mut self) -> Result<Vec<WatchBarrierResponse>, ApiError> {
        let (at, message) = match self.next_update().await? {
            Seen::Changed(at, Some(barrier)) => (at, Message::Barrier(barrier)),
            Seen::Changed(at, None) => (at, Message::NoBarrier(NoBarrier {})),
            Seen::Quiet(at) => (at, Message::Bookmark(Bookmark {})),
        };
        Ok(vec![WatchBarrierResponse { header: self.caller.header_when(at), message: Some(message) }])
    }
}
