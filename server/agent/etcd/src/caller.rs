//! The caller of a request: its permit, the header of its responses, and the end of its streams.

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, stream::BoxStream};
use hyper::{
    HeaderMap,
    header::{AUTHORIZATION, HeaderValue},
    http::Extensions,
};
use quorate_agent_access::{AccessError, Method, Permit};
use quorate_agent_api::{ApiError, Caller, Context, etcd::id_of};
use quorate_agent_transport::SocketInfo;
use quorate_core::{NotReady, Readiness, StaleReason};
use quorate_proto::{etcd::etcdserverpb::ResponseHeader, store::v1::etcd_request::Kind};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

use crate::{
    Server,
    budget::{ResponseBudget, SMALL_BYTES, Share, ShareSlot},
    error::{NO_LEADER, etcd_error, status},
};

pub type RpcResult<T> = Result<Response<T>, Status>;
pub type RpcStream<T> = BoxStream<'static, Result<T, Status>>;

/// Time for which the data of an agent may be stale before its streams end (C3). A change of the leader takes less.
const STALE_TIMEOUT: Duration = Duration::from_secs(2);

/// The caller of one call.
#[derive(Clone, Debug)]
pub struct Call {
    pub caller: Caller,
    /// Whether the client asks to fail without a leader.
    requires_leader: bool,
    /// The budget, the connection, and the place for the share of a single response; none without a memory limit.
    memory: Option<(Arc<ResponseBudget>, CancellationToken, ShareSlot)>,
}

impl Server {
    /// Checks the caller of a request, and returns it with the message.
    pub async fn accept<T>(&self, method: &str, request: Request<T>) -> Result<(Call, T), Status> {
        let (metadata, extensions, message) = request.into_parts();
        let headers = metadata.into_headers();
        let requires_leader = headers.get("hasleader").is_some_and(|value| value == "true");
        if requires_leader && self.context.handle.readiness().is_cut_off {
            return Err(no_leader(&self.context));
        }
        let token = headers.get("token").or(headers.get(AUTHORIZATION)).and_then(|token| token.to_str().ok());
        let permit =
            self.permit(method, token.unwrap_or_default(), &extensions).await.map_err(|error| match error {
                ApiError::Access(AccessError::NoRules) if !requires_leader => unhealthy(),
                error => status(error),
            })?;
        let connection = extensions.get::<SocketInfo>().map(|socket| socket.cancel.clone()).unwrap_or_default();
        let memory =
            self.budget.clone().map(|budget| (budget, connection, extensions.get().cloned().unwrap_or_default()));
        Ok((Call { caller: Caller { context: Arc::clone(&self.context), permit }, requires_leader, memory }, message))
    }

    /// Returns the permit for a token, which may have `Bearer` in front.
    pub async fn permit(&self, method: &str, token: &str, extensions: &Extensions) -> Result<Permit, ApiError> {
        let bearer =
            token.split_whitespace().last().and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let headers: HeaderMap = bearer.map(|bearer| (AUTHORIZATION, bearer)).into_iter().collect();
        let method = Method::of_etcd(method).ok_or(ApiError::Internal("the method declares no right"))?;
        Ok(Permit::issue(self.context.gate.clone(), method, (&headers, extensions), false).await?)
    }
}

/// Returns the error of an agent that reaches no leader. If the agent is leaving, the others may have one.
fn no_leader(context: &Context) -> Status {
    if is_leaving(&context.handle.readiness()) { status(ApiError::Stopping) } else { Status::unavailable(NO_LEADER) }
}

/// Waits until the data has been stale for [`STALE_TIMEOUT`]. A voter whose own copy lags has current data while the leader answers.
async fn wait_until_stale(system: &Caller) {
    let mut readiness = system.handle.watch_readiness();
    while readiness.wait_for(|now| now.stale_storage().is_some()).await.is_ok() {
        let recovery = timeout(STALE_TIMEOUT, readiness.wait_for(|now| now.stale_storage().is_none()));
        if recovery.await.is_ok_and(|now| now.is_ok()) {
            continue;
        }
        let probe = || Box::pin(timeout(STALE_TIMEOUT, system.read_keys::<()>(Kind::Status(true))));
        if system.handle.readiness().stale != Some(StaleReason::Database) || !matches!(probe().await, Ok(Ok(_))) {
            return;
        }
    }
}

fn is_leaving(readiness: &Readiness) -> bool {
    readiness.not_ready == Some(NotReady::Leaving)
}

fn unhealthy() -> Status {
    etcd_error(Code::Unavailable, "unhealthy cluster")
}

/// Returns the header of a response that shows this revision.
pub fn header(context: &Context, revision: u64) -> Option<ResponseHeader> {
    Some(ResponseHeader {
        cluster_id: context.handle.cluster().map_or(0, |uid| id_of(&uid.0)),
        member_id: id_of(context.info.identity.name.as_str().as_bytes()),
        revision: revision.cast_signed(),
        raft_term: context.etcd_status().term,
    })
}

impl Call {
    pub fn header(&self, revision: u64) -> Option<ResponseHeader> {
        header(&self.caller, revision)
    }

    pub fn has_memory_limit(&self) -> bool {
        self.memory.is_some()
    }

    /// Waits for memory for a response of so many bytes. Returns none if it needs no share.
    pub async fn take_memory(&self, bytes: usize) -> Option<Share> {
        let (budget, connection, _) = self.memory.as_ref().filter(|_| bytes > SMALL_BYTES)?;
        Some(budget.take(bytes, connection).await)
    }

    /// Keeps a share until the client has taken the response of the call.
    pub fn keep_for_response(&self, mut share: Share, bytes: usize) {
        share.shrink_to(bytes);
        if let Some((.., slot)) = &self.memory {
            drop(slot.0.set(share));
        }
    }

    /// Returns the error for a stream. Go's client gives up after `no leader`, so only a client that asks for that error gets it.
    /// After the other one, clients resume at any of their endpoints.
    fn resumable(&self, error: Status) -> Status {
        match error.message() {
            NO_LEADER if self.requires_leader => no_leader(&self.caller),
            NO_LEADER => unhealthy(),
            _ => error,
        }
    }

    /// Waits until the agent begins to leave the cluster. It then keeps quorum while it hands its work over.
    pub async fn departure(&self) {
        drop(self.caller.handle.watch_readiness().wait_for(is_leaving).await);
    }

    /// Waits until the call must end, and returns its error. etcd would leave a client without `hasleader` at a member that is cut off.
    pub fn end(&self) -> impl Future<Output = Status> + Send + use<> {
        let (system, mut cluster) = (Caller::system(&self.caller.context), self.caller.handle.watch_cluster());
        let (stopping, uid) = (self.caller.stopping.clone(), *cluster.borrow());
        async move {
            tokio::select! {
                () = stopping.cancelled() => status(ApiError::Stopping),
                _ = cluster.wait_for(|now| *now != uid) => Status::unavailable(NO_LEADER),
                () = wait_until_stale(&system) => Status::unavailable(NO_LEADER),
            }
        }
    }

    /// Passes on the responses of a stream until [`Self::end`].
    pub fn stream<T: Send + 'static>(
        &self,
        responses: impl Stream<Item = Result<T, Status>> + Send + 'static,
    ) -> RpcStream<T> {
        let (call, end) = (self.clone(), self.end());
        Box::pin(async_stream::try_stream! {
            let (mut responses, mut end) = (pin!(responses), pin!(end));
            loop {
                let next = tokio::select! {
                    next = responses.next() => next,
                    error = &mut end => Some(Err(error)),
                };
                let Some(response) = next else { break };
                yield response.map_err(|error| call.resumable(error))?;
            }
        })
    }
}
