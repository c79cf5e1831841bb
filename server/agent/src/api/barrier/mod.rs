//! `BarrierService`: points that participants pass together or not at all.

use std::{pin::Pin, sync::Arc, time::Duration};

use futures_util::Stream;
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
use tonic::{Extensions, Request, Response, Status};

use super::shared::{
    context::{Context, Watcher, filtered},
    coordination::{barrier, barriers},
    error::ApiError,
    implicit::Implicit,
    page::{self, Listing},
    present::{Present, Seen},
    request::{claimable, label, path, prefix, proof, readable, request_id, span},
    watch::{QUIET, Watch, stream},
};
use crate::{access::Permit, audience::Interest, driver::Access};

/// TTL of an implicit session, which lasts for one call.
const TTL: Duration = Duration::from_secs(5);
/// Default number of barriers in a page.
const PAGE: usize = 100;

/// Implements `BarrierService`.
#[derive(Clone, Debug)]
pub struct Barriers(pub Arc<Context>);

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

impl Barriers {
    /// Refuses a new barrier with `stays_open` if the account has a limit of names. The barrier would outlast the
    /// sessions that the limit counts.
    async fn check_latch(&self, act: &Act) -> Result<(), ApiError> {
        let Act::Enter { path, plan: Plan { stays_open: true, .. }, .. } = act else { return Ok(()) };
        let (path, is_limited) = (path.clone(), Permit::current().permission().is_some_and(|one| one.names > 0));
        if is_limited && self.0.handle.look(move |access| seen(access, &path)).await?.is_none() {
            let what = "new barriers that stay open, for an account with a limit of names";
            return Err(ApiError::LimitReached { what, limit: Some(0) });
        }
        Ok(())
    }

    async fn enter(&self, request: EnterBarrierRequest, from: &Extensions) -> Result<EnterBarrierResponse, ApiError> {
        let node = self.0.about.identity.name.clone();
        let act = Act::Enter {
            path: claimable("path", &request.path)?,
            plan: plan(request.plan)?,
            node,
            participant: label("participant", &request.participant)?,
            generation: (request.generation > 0).then_some(request.generation),
        };
        let id = request_id(&request.request_id)?;
        self.check_latch(&act).await?;
        let implicit;
        let needs_session = |plan: &Plan| plan.double || matches!(plan.parties, Parties::Group { .. });
        let proof = if request.session.is_empty() {
            // A participant of a double barrier, or of a group, needs a session that outlasts the call.
            if matches!(&act, Act::Enter { plan, .. } if needs_session(plan)) {
                return Err(ApiError::Denied(Denial::NoSession));
            }
            implicit = Implicit::open(&self.0, TTL, "a call of EnterBarrier".into(), from).await?;
            implicit.proof()
        } else {
            proof(&request.session)?
        };
        let (done, at) = self.0.coordinate_patiently(Some(proof), id, act).await?;
        let Done::Passed { generation } = done else {
            return Err(ApiError::Internal("unexpected response to EnterBarrier"));
        };
        Ok(EnterBarrierResponse { header: self.0.header_when(at), generation })
    }
}

#[tonic::async_trait]
impl BarrierService for Barriers {
    type AwaitBarrierStream = Pin<Box<dyn Stream<Item = Result<AwaitBarrierResponse, Status>> + Send>>;
    type WatchBarrierStream = Pin<Box<dyn Stream<Item = Result<WatchBarrierResponse, Status>> + Send>>;

    async fn enter_barrier(
        &self,
        request: Request<EnterBarrierRequest>,
    ) -> Result<Response<EnterBarrierResponse>, Status> {
        let (_, from, request) = request.into_parts();
        Ok(Response::new(self.enter(request, &from).await?))
    }

    async fn await_barrier(
        &self,
        request: Request<AwaitBarrierRequest>,
    ) -> Result<Response<Self::AwaitBarrierStream>, Status> {
        use await_barrier_response::Message;
        let (_, from, request) = request.into_parts();
        let enter = request.enter.ok_or_else(|| ApiError::bad_request("enter", "is missing"))?;
        let (service, permit) = (self.clone(), Permit::current());
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let mut entering = std::pin::pin!(permit.scope(service.enter(enter, &from)));
            let entered = loop {
                match timeout(QUIET, &mut entering).await {
                    Ok(entered) => break entered,
                    Err(_) => yield AwaitBarrierResponse { header: service.0.header(), message: Some(Message::Bookmark(Bookmark {})) },
                }
            };
            let EnterBarrierResponse { header, generation } = entered?;
            yield AwaitBarrierResponse { header, message: Some(Message::Passed(BarrierPassed { generation })) };
        })))
    }

    async fn leave_barrier(
        &self,
        request: Request<LeaveBarrierRequest>,
    ) -> Result<Response<LeaveBarrierResponse>, Status> {
        let request = request.into_inner();
        let (proof, id) = (proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Leave { path: path("path", &request.path)? };
        let (done, at) = self.0.coordinate_patiently(Some(proof), id, act).await?;
        let Done::Left { generation } = done else {
            return Err(ApiError::Internal("unexpected response to LeaveBarrier").into());
        };
        Ok(Response::new(LeaveBarrierResponse { header: self.0.header_when(at), generation }))
    }

    async fn get_barrier(&self, request: Request<GetBarrierRequest>) -> Result<Response<GetBarrierResponse>, Status> {
        let wanted = readable("path", &request.into_inner().path)?;
        let (found, at) = self.0.look(false, move |access| seen(access, &wanted)).await?;
        let barrier = Some(found.ok_or(ApiError::Denied(Denial::NotThere))?);
        Ok(Response::new(GetBarrierResponse { header: self.0.header_when(at), barrier }))
    }

    async fn list_barriers(
        &self,
        request: Request<ListBarriersRequest>,
    ) -> Result<Response<ListBarriersResponse>, Status> {
        let request = request.into_inner();
        let prefix = prefix("prefix", request.prefix)?;
        let (size, listing) = (page::size(request.page_size, PAGE)?, Listing::of("barriers", &prefix));
        let after = listing.text(&request.page_token)?;
        let sight = Permit::current().sight();
        let (shown, wanted) = (sight.clone(), prefix.clone());
        let page = move |access: Access<'_>| {
            let after = after.as_deref().unwrap_or_default();
            let all = access.state().into_iter().flat_map(|state| barriers(state, &shown, &wanted, after));
            all.filter(|barrier| barrier.path != after).take(size + 1).collect::<Vec<_>>()
        };
        let (mut barriers, at) = self.0.look(false, page).await?;
        let next_page_token =
            page::cut(&mut barriers, size).map(|last| listing.after_text(&last.path)).unwrap_or_default();
        Ok(Response::new(ListBarriersResponse {
            header: filtered(self.0.header_when(at), &sight, &prefix),
            barriers,
            next_page_token,
        }))
    }

    async fn watch_barrier(
        &self,
        request: Request<WatchBarrierRequest>,
    ) -> Result<Response<Self::WatchBarrierStream>, Status> {
        let wanted = readable("path", &request.into_inner().path)?;
        let watcher = self.0.watcher()?;
        let name = wanted.clone();
        let concerns = move |news: &News| match &news.what {
            What::Barrier { path, .. } => *path == name,
            // A barrier that is not retained disappears with the last session that entered it.
            What::Ended { .. } => true,
            _ => false,
        };
        let interest = Interest::paths(wanted.as_str()).and_sessions();
        let present = Present::new(&self.0, interest, move |access| seen(access, &wanted), concerns);
        let watch = BarrierWatch { context: Arc::clone(&self.0), present, _watcher: watcher };
        Ok(Response::new(Box::pin(stream(watch))))
    }

    async fn abort_barrier(
        &self,
        request: Request<AbortBarrierRequest>,
    ) -> Result<Response<AbortBarrierResponse>, Status> {
        let request = request.into_inner();
        let (proof, id) = (proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Abort { path: path("path", &request.path)?, reason: label("reason", &request.reason)? };
        let (done, at) = self.0.coordinate(Some(proof), id, act).await?;
        let Done::Aborted { generation } = done else {
            return Err(ApiError::Internal("unexpected response to AbortBarrier").into());
        };
        Ok(Response::new(AbortBarrierResponse { header: self.0.header_when(at), generation }))
    }
}

/// One stream of `WatchBarrier`.
struct BarrierWatch {
    context: Arc<Context>,
    present: Present<Option<v1::Barrier>>,
    _watcher: Watcher,
}

impl Watch for BarrierWatch {
    type Message = WatchBarrierResponse;

    async fn next(&mut self) -> Result<Vec<WatchBarrierResponse>, ApiError> {
        let (at, message) = match self.present.next(&self.context).await? {
            Seen::Changed(at, Some(barrier)) => (at, Message::Barrier(barrier)),
            Seen::Changed(at, None) => (at, Message::NoBarrier(NoBarrier {})),
            Seen::Quiet(at) => (at, Message::Bookmark(Bookmark {})),
        };
        Ok(vec![WatchBarrierResponse { header: self.context.header_when(at), message: Some(message) }])
    }
}
