//! `MembershipService`: the members of the cluster, and this node's view of the other nodes.

pub mod changes;
mod watch;

use std::{pin::Pin, sync::Arc, time::Duration};

use futures_util::Stream;
use quorate_core::{
    DepartureKind, Outcome,
    status::{NodeStatus, Standing},
    types::NodeName,
};
use quorate_proto::v1::{
    EvictNodeRequest, EvictNodeResponse, GetNodeRequest, GetNodeResponse, GetViewRequest, GetViewResponse,
    LeaveRequest, LeaveResponse, ListNodesRequest, ListNodesResponse, ReadmitNodeRequest, ReadmitNodeResponse,
    WatchMembershipRequest, WatchMembershipResponse, membership_service_server::MembershipService,
};
use tonic::{Request, Response, Status};

use self::watch::{MembershipWatch, figures_interval};
use super::shared::{
    context::Context,
    deadline::in_time,
    departure::accepts_end,
    error::ApiError,
    map,
    page::{self, Listing},
    request::node_name,
    watch::stream,
};

/// Maximum bytes of an eviction's reason.
const MAX_REASON: usize = 256;
/// Default number of nodes in a page.
const PAGE: usize = 1000;

/// How long a departure waits for its record in the history. The agent cannot write it afterwards.
const LAST_RECORD: Duration = Duration::from_millis(500);

/// Implements `MembershipService`.
#[derive(Clone, Debug)]
pub struct Membership(pub Arc<Context>);

impl Membership {
    async fn list(&self, request: ListNodesRequest) -> Result<ListNodesResponse, ApiError> {
        let size = page::size(request.page_size, PAGE)?;
        let listing = Listing::of("nodes", "");
        let after = listing.node(&request.page_token)?;
        let mut nodes = self.0.handle.nodes().await?;
        nodes.sort_by(|a, b| place(a).cmp(&place(b)));
        if let Some((is_member, name)) = after {
            nodes.retain(|node| place(node) > (!is_member, &name));
        }
        let me = &self.0.about.identity.name;
        let mut page: Vec<_> = nodes.iter().take(size + 1).map(|node| map::node(node, me)).collect();
        let more = page::cut(&mut page, size).is_some();
        let last = nodes.get(page.len().saturating_sub(1)).filter(|_| more);
        let next_page_token = last.map(|node| listing.after_node(!place(node).0, &node.name)).unwrap_or_default();
        Ok(ListNodesResponse { header: self.0.header(), nodes: page, next_page_token })
    }

    async fn get(&self, request: GetNodeRequest) -> Result<GetNodeResponse, ApiError> {
        let me = &self.0.about.identity.name;
        let name = if request.node_name.is_empty() { me.clone() } else { node_name("node_name", &request.node_name)? };
        let node = self.0.handle.node(name).await?;
        let node = node.ok_or(ApiError::NodeNotFound { name: request.node_name })?;
        Ok(GetNodeResponse { header: self.0.header(), node: Some(map::node(&node, me)) })
    }

    fn view(&self) -> Result<GetViewResponse, ApiError> {
        let now = self.0.handle.view();
        let view = now.view.ok_or(ApiError::NoView)?;
        Ok(GetViewResponse {
            header: self.0.header_at(Some(&view.id)),
            view: Some(map::view(&view, !view.contains(&self.0.about.identity))),
            state: map::view_state(now.state).into(),
        })
    }

    async fn evict(&self, request: EvictNodeRequest, accepts_end: bool) -> Result<EvictNodeResponse, ApiError> {
        let name = node_name("node_name", &request.node_name)?;
        if request.reason.len() > MAX_REASON {
            let problem = format!("has {} bytes; at most {MAX_REASON} are allowed", request.reason.len());
            return Err(ApiError::bad_request("reason", problem));
        }
        // The core refuses to evict the node itself.
        let is_myself = name == self.0.about.identity.name;
        let turn = self.0.await_departure(&name, DepartureKind::Eviction, accepts_end || is_myself).await?;
        // From here on the eviction takes effect, even if the caller gives up.
        let (context, evicted) = (Arc::clone(&self.0), name.clone());
        let eviction = tokio::spawn(async move {
            check(context.handle.evict(evicted.clone(), request.reason).await?, &evicted, "is evicted already")?;
            turn.keep_until_gone(&context, &evicted);
            Ok::<_, ApiError>(())
        });
        eviction.await.map_err(|_| ApiError::Stopping)??;
        self.0.audit(format!("eviction of {name} requested"));
        Ok(EvictNodeResponse { header: self.0.header() })
    }

    async fn readmit(&self, request: ReadmitNodeRequest) -> Result<ReadmitNodeResponse, ApiError> {
        let name = node_name("node_name", &request.node_name)?;
        let outcome = self.0.handle.readmit(name.clone()).await?;
        check(outcome, &name, "is not evicted")?;
        self.0.audit(format!("readmission of {name} requested"));
        Ok(ReadmitNodeResponse { header: self.0.header() })
    }
}

/// Returns the sort key of a node: members first, then the other nodes, each group by name.
fn place(node: &NodeStatus) -> (bool, &NodeName) {
    (node.standing != Standing::Member, &node.name)
}

fn check(outcome: Outcome, name: &NodeName, state: &'static str) -> Result<(), ApiError> {
    match outcome {
        Outcome::Done => Ok(()),
        Outcome::Refounded(_) | Outcome::NotRefounded(_) => {
            Err(ApiError::Internal("unexpected response to EvictNode or ReadmitNode"))
        }
        Outcome::WrongState => Err(ApiError::EvictionState { name: name.to_string(), state }),
        Outcome::Myself => Err(ApiError::bad_request("node_name", "is the answering node itself: use Leave instead")),
        Outcome::TooMany => Err(ApiError::LimitReached { what: "evictions", limit: None }),
    }
}

#[tonic::async_trait]
impl MembershipService for Membership {
    type WatchMembershipStream = Pin<Box<dyn Stream<Item = Result<WatchMembershipResponse, Status>> + Send>>;

    async fn get_view(&self, _: Request<GetViewRequest>) -> Result<Response<GetViewResponse>, Status> {
        Ok(Response::new(self.view()?))
    }

    async fn list_nodes(&self, request: Request<ListNodesRequest>) -> Result<Response<ListNodesResponse>, Status> {
        Ok(Response::new(self.list(request.into_inner()).await?))
    }

    async fn get_node(&self, request: Request<GetNodeRequest>) -> Result<Response<GetNodeResponse>, Status> {
        Ok(Response::new(self.get(request.into_inner()).await?))
    }

    async fn watch_membership(
        &self,
        request: Request<WatchMembershipRequest>,
    ) -> Result<Response<Self::WatchMembershipStream>, Status> {
        let request = request.into_inner();
        let interval = figures_interval(request.figures_interval)?;
        let watch = MembershipWatch::open(&self.0, &request.cursor, interval).await?;
        Ok(Response::new(Box::pin(stream(watch))))
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> Result<Response<LeaveResponse>, Status> {
        if ![0, self.0.about.starts].contains(&request.get_ref().boot_count) {
            let text =
                "the agent has restarted meanwhile, and stays: its node may have been fenced, see `quorate history`";
            return Err(ApiError::ClusterState { state: "restarted", text }.into());
        }
        super::hierarchy::check_leave(&self.0).await?;
        let (me, accepts_end) =
            (&self.0.about.identity.name, accepts_end(request.get_ref().end_quorum, request.metadata()));
        let turn = self.0.await_departure(me, DepartureKind::Leave, accepts_end).await?;
        self.0.audit(format!("departure of {me} requested"));
        if self.0.handle.epoch() > 0 {
            in_time(LAST_RECORD, self.0.gate.audit.recorded()).await;
        }
        turn.keep_until_gone(&self.0, me);
        let result = self.0.handle.leave().await.map_err(ApiError::from)?;
        Ok(Response::new(LeaveResponse {
            header: self.0.header(),
            confirmed: result.confirmed,
            failed_stops: result.failed_stops,
        }))
    }

    async fn evict_node(&self, request: Request<EvictNodeRequest>) -> Result<Response<EvictNodeResponse>, Status> {
        let accepts_end = accepts_end(request.get_ref().end_quorum, request.metadata());
        Ok(Response::new(self.evict(request.into_inner(), accepts_end).await?))
    }

    async fn readmit_node(
        &self,
        request: Request<ReadmitNodeRequest>,
    ) -> Result<Response<ReadmitNodeResponse>, Status> {
        Ok(Response::new(self.readmit(request.into_inner()).await?))
    }
}
