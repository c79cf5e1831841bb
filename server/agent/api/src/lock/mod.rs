//! `LockService`: locks, built on names.

mod hold;

use std::time::Duration;

use quorate_agent_runtime::driver::NodeReader;
use quorate_core::{
    access::{Need, PathAccess},
    types::{Epoch, Token},
    wire::{Act, Claim, Denial, Mode, NameKind},
};
use quorate_proto::v1::{
    AcquireLockRequest, AcquireLockResponse, GetLockRequest, GetLockResponse, HoldLockRequest, HoldLockResponse,
    LockClaim, NameMode, ReleaseLockRequest, ReleaseLockResponse, lock_service_server::LockService,
};
use tonic::{Request, Response};

use self::hold::LockHold;
use super::{
    shared::{
        context::{Caller, Handlers, RpcResult, RpcStream},
        coordination::{binding, binding_size, duration, token},
        error::ApiError,
        leader::granted_token,
        page::first_part,
        request::{claimable_path, is_latest, label, parse_duration, path, request_id},
    },
    staleness::RequiresQuorum,
};

/// Default time for which a lock outlives an agent that dies while its call holds the lock.
const DEFAULT_TTL: Duration = Duration::from_secs(5);
/// Maximum number of queued sessions in a response.
const MAX_LISTED_WAITERS: usize = 100;

/// Parses the claim of a request.
fn parse_claim(claim: Option<LockClaim>) -> Result<Claim, ApiError> {
    let claim = claim.ok_or_else(|| ApiError::bad_request("claim", "is missing"))?;
    let mode = match claim.mode() {
        NameMode::Unspecified | NameMode::Exclusive => Mode::Exclusive,
        NameMode::Shared => Mode::Shared,
        NameMode::Counted if claim.limit == 0 => {
            return Err(ApiError::bad_request("claim.limit", "must be 1 or more with NAME_MODE_COUNTED"));
        }
        NameMode::Counted => Mode::Counted(claim.limit),
    };
    if claim.limit > 0 && !matches!(mode, Mode::Counted(_)) {
        return Err(ApiError::bad_request("claim.limit", "is allowed only with NAME_MODE_COUNTED"));
    }
    Ok(Claim {
        path: claimable_path("claim.path", &claim.path)?,
        kind: NameKind::Lock,
        mode,
        value: claim.value.into(),
        wait: !claim.no_wait,
        delay: claim.delay.map(|delay| parse_duration("claim.delay", delay)).transpose()?.unwrap_or_default(),
    })
}

async fn acquire(caller: &Caller, request: AcquireLockRequest) -> Result<AcquireLockResponse, ApiError> {
    let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
    let act = Act::Acquire(parse_claim(request.claim)?);
    let (done, revision) = caller.coordinate_queued(Some(proof), id, act).await?;
    Ok(AcquireLockResponse { header: caller.header_at_revision(revision), token: Some(token(granted_token(&done)?)) })
}

async fn release(caller: &Caller, request: ReleaseLockRequest) -> Result<ReleaseLockResponse, ApiError> {
    let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
    let token = request.token.map(|token| Token { epoch: Epoch(token.epoch), counter: token.counter });
    let act = Act::Release { path: path("path", &request.path)?, kind: NameKind::Lock, token };
    let (_, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
    Ok(ReleaseLockResponse { header: caller.header_at_revision(revision) })
}

async fn get(caller: &Caller, request: GetLockRequest) -> Result<GetLockResponse, ApiError> {
    let (lock_path, filter) = (caller.readable_path("path", &request.path)?, caller.permit.path_filter());
    let read = move |access: NodeReader<'_>| {
        let Some(state) = access.state() else { return Ok(GetLockResponse::default()) };
        let name = state.name(lock_path.as_str());
        let delayed = state.is_reserved(name);
        let reserved_for = access.reserved_for(&lock_path).and_then(duration);
        let Some(name) = name else {
            return Ok(GetLockResponse { delayed, reserved_for, ..GetLockResponse::default() });
        };
        if name.kind != NameKind::Lock {
            return Err(ApiError::Denied(Denial::OtherKind { kind: name.kind }));
        }
        let holders = name.holders.keys().filter_map(|session| name.binding(&lock_path, *session));
        let limit = name.holders.values().find_map(|holder| match holder.mode {
            Mode::Counted(limit) => Some(limit),
            Mode::Exclusive | Mode::Shared => None,
        });
        let waiting = name.queue.values().take(MAX_LISTED_WAITERS).map(|waiter| waiter.session.to_string());
        Ok(GetLockResponse {
            header: None,
            holders: first_part(holders.map(|held| binding(&held, &filter)), binding_size),
            waiting: u32::try_from(name.queue.len()).unwrap_or(u32::MAX),
            waiting_session_ids: waiting.collect(),
            delayed,
            holder_count: u32::try_from(name.holders.len()).unwrap_or(u32::MAX),
            limit: limit.unwrap_or_default(),
            reserved_for,
        })
    };
    let (read, revision) = caller.read_state(is_latest(request.consistency), read).await?;
    Ok(GetLockResponse { header: caller.header_at_revision(revision), ..read? })
}

#[tonic::async_trait]
impl LockService for Handlers {
    type HoldLockStream = RpcStream<HoldLockResponse>;

    async fn acquire_lock(&self, request: Request<AcquireLockRequest>) -> RpcResult<AcquireLockResponse> {
        Ok(Response::new(acquire(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn release_lock(&self, request: Request<ReleaseLockRequest>) -> RpcResult<ReleaseLockResponse> {
        Ok(Response::new(release(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn hold_lock(&self, request: Request<HoldLockRequest>) -> RpcResult<Self::HoldLockStream> {
        let caller = Caller::of(&request)?;
        let (_, extensions, HoldLockRequest { session, claim, ttl, label: text, .. }) = request.into_parts();
        let claim = parse_claim(claim)?;
        caller.require(Need::Path(claim.path.clone(), PathAccess::Use))?;
        let ttl = ttl.map(|ttl| parse_duration("ttl", ttl)).transpose()?.unwrap_or(DEFAULT_TTL);
        let text = label("label", &text)?;
        let hold = if session.is_empty() {
            LockHold::with_implicit_session(&caller, claim, ttl, text, &extensions).await?
        } else {
            LockHold::with_session(&caller, claim, caller.session_proof(&session)?)
        };
        Ok(Response::new(Box::pin(hold::stream(hold.requiring_quorum(extensions.get::<RequiresQuorum>().is_some())))))
    }

    async fn get_lock(&self, request: Request<GetLockRequest>) -> RpcResult<GetLockResponse> {
        Ok(Response::new(get(&Caller::of(&request)?, request.into_inner()).await?))
    }
}
