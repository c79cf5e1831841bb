//! `ElectionService`: elections, which are names with one holder.

use quorate_agent_runtime::{driver::NodeReader, subscribers::Interest};
use quorate_core::{
    coordination::{State, StateChange, StateEvent, state::Binding},
    types::Path,
    wire::{Act, Claim, Denial, Mode, NameKind},
};
use quorate_proto::v1::{
    Bookmark, CampaignRequest, CampaignResponse, GetLeaderRequest, GetLeaderResponse, NoLeader, ObserveLeaderRequest,
    ObserveLeaderResponse, ProclaimRequest, ProclaimResponse, ResignRequest, ResignResponse,
    election_service_server::ElectionService, observe_leader_response::Message,
};
use tonic::{Request, Response};

use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream},
    coordination::{binding, token},
    error::ApiError,
    leader::granted_token,
    object_watch::{ObjectUpdate, ObjectWatch},
    request::{claimable_path, is_latest, parse_duration, path, request_id},
    watch::{Watch, respond},
};

/// Returns the leader of an election.
fn leader(state: Option<&State>, path: &Path) -> Result<Option<Binding>, ApiError> {
    match state.and_then(|state| state.name(path.as_str())) {
        Some(name) if name.kind != NameKind::Election => Err(ApiError::Denied(Denial::OtherKind { kind: name.kind })),
        Some(name) => Ok(name.holders.keys().next().and_then(|session| name.binding(path, *session))),
        None => Ok(None),
    }
}

#[tonic::async_trait]
impl ElectionService for Handlers {
    type ObserveLeaderStream = RpcStream<ObserveLeaderResponse>;

    async fn campaign(&self, request: Request<CampaignRequest>) -> RpcResult<CampaignResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Acquire(Claim {
            path: claimable_path("path", &request.path)?,
            kind: NameKind::Election,
            mode: Mode::Exclusive,
            value: request.value.into(),
            wait: true,
            delay: request.delay.map(|delay| parse_duration("delay", delay)).transpose()?.unwrap_or_default(),
        });
        let (done, revision) = caller.coordinate_queued(Some(proof), id, act).await?;
        Ok(Response::new(CampaignResponse {
            header: caller.header_at_revision(revision),
            token: Some(token(granted_token(&done)?)),
        }))
    }

    async fn proclaim(&self, request: Request<ProclaimRequest>) -> RpcResult<ProclaimResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Proclaim { path: path("path", &request.path)?, value: request.value.into() };
        let (_, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
        Ok(Response::new(ProclaimResponse { header: caller.header_at_revision(revision) }))
    }

    async fn resign(&self, request: Request<ResignRequest>) -> RpcResult<ResignResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Release { path: path("path", &request.path)?, kind: NameKind::Election, token: None };
        let (_, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
        Ok(Response::new(ResignResponse { header: caller.header_at_revision(revision) }))
    }

    async fn get_leader(&self, request: Request<GetLeaderRequest>) -> RpcResult<GetLeaderResponse> {
        let caller = Caller::of(&request)?;
        let GetLeaderRequest { path: text, consistency, .. } = request.into_inner();
        let election = caller.readable_path("path", &text)?;
        let read = move |access: NodeReader<'_>| leader(access.state(), &election);
        let (read, revision) = caller.read_state(is_latest(consistency), read).await?;
        let leader = read?.map(|leader| binding(&leader, &caller.permit.path_filter()));
        Ok(Response::new(GetLeaderResponse { header: caller.header_at_revision(revision), leader }))
    }

    async fn observe_leader(&self, request: Request<ObserveLeaderRequest>) -> RpcResult<Self::ObserveLeaderStream> {
        let caller = Caller::of(&request)?;
        let election = caller.readable_path("path", &request.into_inner().path)?;
        let name = election.clone();
        let is_relevant = move |change: &StateChange| match &change.event {
            StateEvent::Bound(binding) | StateEvent::Unbound { binding, .. } => binding.path == name,
            _ => false,
        };
        let interest = Interest::paths(election.as_str());
        let watch = ObjectWatch::new(&caller, interest, move |access| leader(access.state(), &election), is_relevant)?;
        Ok(respond(watch, caller.permit))
    }
}

/// One stream of `ObserveLeader`.
impl Watch for ObjectWatch<Result<Option<Binding>, ApiError>> {
    type Message = ObserveLeaderResponse;

    async fn next(&mut self) -> Result<Vec<ObserveLeaderResponse>, ApiError> {
        let (revision, message) = match self.next_update().await? {
            ObjectUpdate::Changed(revision, leader) => match leader? {
                Some(leader) => (revision, Message::Leader(binding(&leader, &self.caller.permit.path_filter()))),
                None => (revision, Message::NoLeader(NoLeader {})),
            },
            ObjectUpdate::Idle(revision) => (revision, Message::Bookmark(Bookmark {})),
        };
        Ok(vec![ObserveLeaderResponse { header: self.caller.header_at_revision(revision), message: Some(message) }])
    }
}
