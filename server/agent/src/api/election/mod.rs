//! `ElectionService`: elections, which are names with one holder.

use quorate_core::{
    coordination::{News, State, What, state::Binding},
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
    leader::granted,
    present::{Present, Seen},
    request::{claimable, is_latest, path, request_id, span},
    watch::{Watch, stream},
};
use crate::{audience::Interest, driver::Access};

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
        let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Acquire(Claim {
            path: claimable("path", &request.path)?,
            kind: NameKind::Election,
            mode: Mode::Exclusive,
            value: request.value.into(),
            wait: true,
            delay: request.delay.map(|delay| span("delay", delay)).transpose()?.unwrap_or_default(),
        });
        let (done, at) = caller.coordinate_patiently(Some(proof), id, act).await?;
        Ok(Response::new(CampaignResponse { header: caller.header_when(at), token: Some(token(granted(&done)?)) }))
    }

    async fn proclaim(&self, request: Request<ProclaimRequest>) -> RpcResult<ProclaimResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Proclaim { path: path("path", &request.path)?, value: request.value.into() };
        let (_, at) = caller.coordinate(Some(proof), id, act).await?;
        Ok(Response::new(ProclaimResponse { header: caller.header_when(at) }))
    }

    async fn resign(&self, request: Request<ResignRequest>) -> RpcResult<ResignResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
        let act = Act::Release { path: path("path", &request.path)?, kind: NameKind::Election, token: None };
        let (_, at) = caller.coordinate(Some(proof), id, act).await?;
        Ok(Response::new(ResignResponse { header: caller.header_when(at) }))
    }

    async fn get_leader(&self, request: Request<GetLeaderRequest>) -> RpcResult<GetLeaderResponse> {
        let caller = Caller::of(&request)?;
        let GetLeaderRequest { path: text, consistency, .. } = request.into_inner();
        let election = caller.readable("path", &text)?;
        let found = move |access: Access<'_>| leader(access.state(), &election);
        let (found, at) = caller.look(is_latest(consistency), found).await?;
        let leader = found?.map(|leader| binding(&leader, &caller.permit.sight()));
        Ok(Response::new(GetLeaderResponse { header: caller.header_when(at), leader }))
    }

    async fn observe_leader(&self, request: Request<ObserveLeaderRequest>) -> RpcResult<Self::ObserveLeaderStream> {
        let caller = Caller::of(&request)?;
        let election = caller.readable("path", &request.into_inner().path)?;
        let name = election.clone();
        let concerns = move |news: &News| match &news.what {
            What::Bound(binding) | What::Unbound { binding, .. } => binding.path == name,
            _ => false,
        };
        let interest = Interest::paths(election.as_str());
        let watch = Present::new(&caller, interest, move |access| leader(access.state(), &election), concerns)?;
        Ok(Response::new(Box::pin(stream(watch, caller.permit))))
    }
}

/// One stream of `ObserveLeader`.
impl Watch for Present<Result<Option<Binding>, ApiError>> {
    type Message = ObserveLeaderResponse;

    async fn next(&mut self) -> Result<Vec<ObserveLeaderResponse>, ApiError> {
        let (at, message) = match self.next_update().await? {
            Seen::Changed(at, leader) => match leader? {
                Some(leader) => (at, Message::Leader(binding(&leader, &self.caller.permit.sight()))),
                None => (at, Message::NoLeader(NoLeader {})),
            },
            Seen::Quiet(at) => (at, Message::Bookmark(Bookmark {})),
        };
        Ok(vec![ObserveLeaderResponse { header: self.caller.header_when(at), message: Some(message) }])
    }
}
