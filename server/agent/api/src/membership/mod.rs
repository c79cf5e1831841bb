//! `MembershipService`: the members of the cluster, and this node's view of the other nodes.

pub mod changes;
mod watch;

use std::{sync::Arc, time::Duration};

use quorate_core::{
    DepartureKind, Outcome,
    status::{MembershipState, NodeStatus},
    types::NodeName,
};
use quorate_proto::v1::{
    EvictNodeRequest, EvictNodeResponse, GetNodeRequest, GetNodeResponse, GetViewRequest, GetViewResponse,
    LeaveRequest, LeaveResponse, ListNodesRequest, ListNodesResponse, ReadmitNodeRequest, ReadmitNodeResponse,
    WatchMembershipRequest, WatchMembershipResponse, membership_service_server::MembershipService,
};
use tonic::{Request, Response};

use self::watch::MembershipWatch;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    deadline::with_deadline,
    error::ApiError,
    map,
    page::{self, PageTokens},
    request::node_name,
    watch::respond,
};

/// Maximum bytes of an eviction's reason.
const MAX_REASON_BYTES: usize = 256;
/// Default number of nodes in a page.
const DEFAULT_PAGE_SIZE: usize = 1000;

/// How long a departure waits for its record in the history. The agent cannot write it afterwards.
const AUDIT_FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

async fn list(caller: &Caller, request: ListNodesRequest) -> Result<ListNodesResponse, ApiError> {
    let size = page::size(request.page_size, DEFAULT_PAGE_SIZE)?;
    let listing = PageTokens::of("nodes", "");
    let after = listing.read_node(&request.page_token)?;
    let mut nodes = caller.handle.nodes().await?;
    nodes.sort_by(|a, b| sort_key(a).cmp(&sort_key(b)));
    if let Some((is_member, name)) = after {
        nodes.retain(|node| sort_key(node) > (!is_member, &name));
    }
    let me = &caller.info.identity.name;
    let mut page: Vec<_> = nodes.iter().take(size + 1).map(|node| map::node(node, me)).collect();
    let more = page::truncate(&mut page, size).is_some();
    let last = nodes.get(page.len().saturating_sub(1)).filter(|_| more);
    let next_page_token = last.map(|node| listing.after_node(!sort_key(node).0, &node.name)).unwrap_or_default();
    Ok(ListNodesResponse { header: caller.header(), nodes: page, next_page_token })
}

async fn get(caller: &Caller, request: GetNodeRequest) -> Result<GetNodeResponse, ApiError> {
    let me = &caller.info.identity.name;
    let name = if request.node_name.is_empty() { me.clone() } else { node_name("node_name", &request.node_name)? };
    let node = caller.handle.node(name).await?;
    let node = node.ok_or(ApiError::NodeNotFound { name: request.node_name })?;
    Ok(GetNodeResponse { header: caller.header(), node: Some(map::node(&node, me)) })
}

fn view(caller: &Caller) -> Result<GetViewResponse, ApiError> {
    let status = caller.handle.view();
    let view = status.view.ok_or(ApiError::NoView)?;
    Ok(GetViewResponse {
        header: caller.header_for_view(Some(&view.id)),
        view: Some(map::view(&view, !view.contains(&caller.info.identity))),
        state: map::view_state(status.state).into(),
    })
}

async fn evict(caller: &Caller, request: EvictNodeRequest) -> Result<EvictNodeResponse, ApiError> {
    let name = node_name("node_name", &request.node_name)?;
    if request.reason.len() > MAX_REASON_BYTES {
        let problem = format!("has {} bytes; at most {MAX_REASON_BYTES} are allowed", request.reason.len());
        return Err(ApiError::bad_request("reason", problem));
    }
    // The core refuses to evict the node itself.
    let is_self = name == caller.info.identity.name;
    let slot = caller.context.await_departure(&name, DepartureKind::Eviction, request.end_quorum || is_self).await?;
    // From here on the eviction takes effect, even if the caller gives up.
    let (context, evicted) = (Arc::clone(&caller.context), name.clone());
    let eviction = tokio::spawn(async move {
        check_outcome(context.handle.evict(evicted.clone(), request.reason).await?, &evicted, "is evicted already")?;
        slot.hold_until_departed(&context, &evicted);
        Ok::<_, ApiError>(())
    });
    eviction.await.map_err(|_| ApiError::Stopping)??;
    caller.audit(format!("eviction of {name} requested"));
    Ok(EvictNodeResponse { header: caller.header() })
}

async fn readmit(caller: &Caller, request: ReadmitNodeRequest) -> Result<ReadmitNodeResponse, ApiError> {
    let name = node_name("node_name", &request.node_name)?;
    let outcome = caller.handle.readmit(name.clone()).await?;
    check_outcome(outcome, &name, "is not evicted")?;
    caller.audit(format!("readmission of {name} requested"));
    Ok(ReadmitNodeResponse { header: caller.header() })
}

/// Returns the sort key of a node: members first, then the other nodes, each group by name.
fn sort_key(node: &NodeStatus) -> (bool, &NodeName) {
    (node.membership != MembershipState::Member, &node.name)
}

fn check_outcome(outcome: Outcome, name: &NodeName, state: &'static str) -> Result<(), ApiError> {
    match outcome {
        Outcome::Done => Ok(()),
        Outcome::Refounded(_) | Outcome::NotRefounded(_) => {
            Err(ApiError::Internal("unexpected response to EvictNode or ReadmitNode"))
        }
        Outcome::WrongState => Err(ApiError::EvictionState { name: name.to_string(), state }),
        Outcome::SelfEviction => {
            Err(ApiError::bad_request("node_name", "is the answering node itself: use Leave instead"))
        }
        Outcome::TooMany => Err(ApiError::LimitReached { resource: "evictions", limit: None }),
    }
}

#[tonic::async_trait]
impl MembershipService for Handlers {
    type WatchMembershipStream = RpcStream<WatchMembershipResponse>;

    async fn get_view(&self, request: Request<GetViewRequest>) -> RpcResult<GetViewResponse> {
        Ok(Response::new(view(&Caller::of(&request)?)?))
    }

    async fn list_nodes(&self, request: Request<ListNodesRequest>) -> RpcResult<ListNodesResponse> {
        Ok(Response::new(list(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn get_node(&self, request: Request<GetNodeRequest>) -> RpcResult<GetNodeResponse> {
        Ok(Response::new(get(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn watch_membership(
        &self,
        request: Request<WatchMembershipRequest>,
    ) -> RpcResult<Self::WatchMembershipStream> {
        let caller = Caller::of(&request)?;
        let watch = MembershipWatch::open(&caller, request.into_inner()).await?;
        Ok(respond(watch, caller.permit))
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> RpcResult<LeaveResponse> {
        let caller = Caller::of(&request)?;
        if ![0, caller.info.boot_count].contains(&request.get_ref().boot_count) {
            let text =
                "the agent has restarted meanwhile, and stays: its node may have been fenced, see `quorate history`";
            return Err(ApiError::ClusterState { state: "restarted", text }.into());
        }
        super::hierarchy::check_leave(&caller).await?;
        let me = &caller.info.identity.name;
        let slot = caller.context.await_departure(me, DepartureKind::Leave, request.get_ref().end_quorum).await?;
        caller.audit(format!("departure of {me} requested"));
        if caller.handle.epoch() > 0 {
            with_deadline(AUDIT_FLUSH_TIMEOUT, caller.gate.audit.flush()).await;
        }
        slot.hold_until_departed(&caller, me);
        let result = caller.handle.leave().await.map_err(ApiError::from)?;
        Ok(Response::new(LeaveResponse {
            header: caller.header(),
            confirmed: result.confirmed,
            failed_stops: result.failed_stops,
        }))
    }

    async fn evict_node(&self, request: Request<EvictNodeRequest>) -> RpcResult<EvictNodeResponse> {
        let caller = Caller::of(&request)?;
        Ok(Response::new(evict(&caller, request.into_inner()).await?))
    }

    async fn readmit_node(&self, request: Request<ReadmitNodeRequest>) -> RpcResult<ReadmitNodeResponse> {
        Ok(Response::new(readmit(&Caller::of(&request)?, request.into_inner()).await?))
    }
}
