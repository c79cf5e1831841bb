//! The services `Cluster`, `Maintenance` and `Auth`, as far as clients need them to connect.

use std::time::Duration;

use quorate_agent_access::AccessError;
use quorate_agent_api::{
    ApiError, Caller,
    etcd::{INCOMPLETE, id_of},
};
use quorate_agent_services::keys;
use quorate_core::{
    access::{AccessMode, KeyError},
    status::NodeStatus,
    types::NodeName,
    values::etcd::QUOTA_BYTES,
};
use quorate_proto::{
    etcd::etcdserverpb::{
        self as pb, alarm_request::AlarmAction, auth_server::Auth, cluster_server::Cluster,
        maintenance_server::Maintenance,
    },
    store::v1::{EtcdStatus, etcd_request::Kind},
};
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use crate::{
    Server, VERSION,
    caller::{RpcResult, header},
    error::{NO_LEADER, etcd_error, status},
};

/// Time for which an agent without a copy waits for the leader's status.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

impl Server {
    /// Returns the newest status that is available, also without quorum.
    async fn known_status(&self) -> EtcdStatus {
        let _ =
            timeout(STATUS_TIMEOUT, Caller::system(&self.context).read_keys_locally::<()>(Kind::Status(true))).await;
        self.context.etcd_status()
    }
}

fn member(node: &NodeStatus) -> pb::Member {
    pb::Member {
        id: id_of(node.name.as_str().as_bytes()),
        name: node.name.to_string(),
        peer_ur_ls: node.endpoints.iter().map(|(_, address)| format!("quorate://{address}")).collect(),
        client_ur_ls: vec![node.profile.etcd_url.clone()],
    }
}

#[tonic::async_trait]
impl Cluster for Server {
    async fn member_list(&self, request: Request<pb::MemberListRequest>) -> RpcResult<pb::MemberListResponse> {
        let (call, request) = self.accept("Status", request).await?;
        // Clients replace their endpoints by this list, so an agent that knows only itself must not send one.
        call.caller.check_cluster().map_err(status)?;
        if request.linearizable {
            call.caller.read_keys::<()>(Kind::Status(true)).await.map_err(status)?;
        }
        let nodes = self.context.handle.nodes().await.map_err(|error| status(ApiError::from(error)))?;
        let quorum = self.context.handle.quorum().await.map_err(|error| status(ApiError::from(error)))?;
        let is_known = |name: &NodeName| nodes.iter().any(|node| node.name == *name && node.identity.is_some());
        let knows_voters = !quorum.voters.is_empty() && quorum.voters.iter().all(|voter| is_known(&voter.name));
        // An agent that has started while it is cut off has not learnt the addresses of the others.
        if quorum.granted.is_none() && !knows_voters {
            return Err(Status::unavailable(NO_LEADER));
        }
        let view = self.context.handle.view().view;
        // An agent without quorum lists all others, so that its clients find them. With quorum, it leaves out the nodes that the cluster
        // has given up: those may be a cluster of their own after `force-new-cluster`.
        let belongs = |name: &NodeName| {
            quorum.granted.is_none()
                || quorum.voters.iter().any(|voter| voter.name == *name)
                || view.as_ref().is_some_and(|view| view.member(name).is_some())
        };
        let is_listed = |node: &&NodeStatus| {
            belongs(&node.name)
                && call.caller.is_listed(node, node.profile.etcd_url.rsplit('/').next().unwrap_or_default())
        };
        let members = nodes.iter().filter(is_listed).map(member).collect();
        Ok(Response::new(pb::MemberListResponse { header: call.header(self.known_status().await.revision), members }))
    }
}

#[tonic::async_trait]
impl Maintenance for Server {
    async fn alarm(&self, request: Request<pb::AlarmRequest>) -> RpcResult<pb::AlarmResponse> {
        let (call, request) = self.accept("Status", request).await?;
        if request.action != i32::from(AlarmAction::Get) {
            return Err(Status::unimplemented(
                "Quorate has no alarms: writes work again when there is space; see `quorate status`",
            ));
        }
        Ok(Response::new(pb::AlarmResponse { header: call.header(self.known_status().await.revision) }))
    }

    async fn status(&self, request: Request<pb::StatusRequest>) -> RpcResult<pb::StatusResponse> {
        let (call, _) = self.accept("Status", request).await?;
        let (known, handle) = (self.known_status().await, &self.context.handle);
        let leader = handle.quorum().await.map_err(|error| status(ApiError::from(error)))?.leader;
        let leader = leader.filter(|_| !handle.readiness().is_cut_off);
        let errors = [leader.is_none().then_some(NO_LEADER), known.incomplete.then_some(INCOMPLETE)];
        Ok(Response::new(pb::StatusResponse {
            header: call.header(known.revision),
            version: VERSION.into(),
            db_size: (known.quota_bytes + known.history_bytes).cast_signed(),
            errors: errors.into_iter().flatten().map(Into::into).collect(),
            leader: leader.map_or(0, |name| id_of(name.as_str().as_bytes())),
            raft_index: known.index,
            raft_term: known.term,
            raft_applied_index: known.index,
            db_size_in_use: known.quota_bytes.cast_signed(),
            storage_version: VERSION.into(),
            db_size_quota: QUOTA_BYTES.cast_signed(),
        }))
    }
}

#[tonic::async_trait]
impl Auth for Server {
    async fn authenticate(&self, request: Request<pb::AuthenticateRequest>) -> RpcResult<pb::AuthenticateResponse> {
        let (_, extensions, pb::AuthenticateRequest { password, .. }) = request.into_parts();
        let (token, gate) = (password.trim().to_owned(), &self.context.gate);
        let failed = || etcd_error(Code::InvalidArgument, "authentication failed, invalid user ID or password");
        let has_prefix = [keys::ACCOUNT_PREFIX, keys::SERVICE_PREFIX].iter().any(|prefix| token.starts_with(prefix));
        let is_key = has_prefix && token.bytes().all(|byte| byte.is_ascii_graphic());
        match self.permit("Status", if is_key { &token } else { "" }, &extensions).await {
            Err(ApiError::Access(AccessError::Key(KeyError::Unknown | KeyError::Expired | KeyError::Disabled))) => {
                Err(failed())
            }
            Err(error) => Err(status(error)),
            Ok(_) if is_key => Ok(Response::new(pb::AuthenticateResponse {
                header: header(&self.context, self.known_status().await.revision),
                token,
            })),
            Ok(_) if gate.mode(&gate.rules.get()) == AccessMode::Enforced => Err(failed()),
            // Clients go on without a token after this error.
            Ok(_) => Err(etcd_error(Code::FailedPrecondition, "authentication is not enabled")),
        }
    }
}
