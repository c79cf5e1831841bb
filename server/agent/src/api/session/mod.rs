//! `SessionService`: the leases of clients.

mod tie;

use std::{sync::Arc, time::Duration};

use futures_util::{future::OptionFuture, stream::try_unfold};
use quorate_core::{
    coordination::{Reply, state},
    types::{Secret, SessionId},
    wire::{Act, Denial, Done},
};
use quorate_proto::v1::{
    CloseSessionRequest, CloseSessionResponse, EndSessionRequest, EndSessionResponse, GetSessionRequest,
    GetSessionResponse, KeepAliveRequest, KeepAliveResponse, ListSessionsRequest, ListSessionsResponse,
    OpenSessionRequest, OpenSessionResponse, session_service_server::SessionService,
};
use tonic::{Extensions, Request, Response, Status, Streaming};

use self::tie::Process;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream, filtered},
    coordination::{duration, session},
    deadline::in_time,
    error::ApiError,
    leader::{PATIENCE, answer, opening},
    page::{self, Listing},
    request::{Proof, client_of, label, request_id, session_id, session_token, span},
};
use crate::driver::{Access, Call};

/// Default TTL of a session.
const TTL: Duration = Duration::from_secs(10);
/// Default number of sessions in a page.
const PAGE: usize = 100;

async fn open(
    caller: &Caller,
    request: OpenSessionRequest,
    from: &Extensions,
) -> Result<OpenSessionResponse, ApiError> {
    let ttl = request.ttl.map(|ttl| span("ttl", ttl)).transpose()?.unwrap_or(TTL);
    let (text, group) = (label("label", &request.label)?, label("group", &request.group)?);
    let id = request_id(&request.request_id)?.map(|id| caller.permit.own_request_id(id));
    let process = Process::of(request.process_id, from)?;
    let opening = opening(caller, ttl, text, group, client_of(from));
    let (done, at) = caller.coordinate(None, id, Act::Open(opening)).await?;
    let Done::Opened { session, secret, ttl } = done else {
        return Err(ApiError::Internal("unexpected response to OpenSession"));
    };
    if let Some(process) = process {
        tokio::spawn(process.tie(Arc::clone(&caller.context), (session, secret)));
    }
    Ok(OpenSessionResponse {
        header: caller.header_when(at),
        session: session_token(session, secret),
        session_id: session.to_string(),
        ttl: duration(ttl),
    })
}

/// Renews a session. The returned call reports the end of the session.
async fn renew(caller: &Caller, proof: Proof) -> Result<(Call, KeepAliveResponse), ApiError> {
    loop {
        let mut call = caller.begin_call(Some(proof), None, Act::Renew).await?;
        let answered = tokio::select! {
            biased;
            answered = in_time(PATIENCE, answer(&mut call)) => answered,
            () = until_cut_off(caller) => None,
        };
        match answered.ok_or(ApiError::NotServed)?? {
            (Ok(Done::Renewed { ttl }), at) => {
                let header = caller.header_when(at);
                let session_id = proof.0.to_string();
                return Ok((call, KeepAliveResponse { header, ttl: duration(ttl), session_id }));
            }
            // This agent has missed the outcome. A repeated renewal is harmless.
            (Err(Denial::Uncertain), _) => {}
            (Err(denial), _) => return Err(ApiError::Denied(denial)),
            (Ok(_), _) => return Err(ApiError::Internal("unexpected response to KeepAlive")),
        }
    }
}

/// Waits until this agent is in a minority, or in no cluster. The client then needs the rest of its TTL to reach
/// another agent.
async fn until_cut_off(caller: &Caller) {
    if caller.handle.watch_readiness().wait_for(|now| now.is_cut_off).await.is_err() {
        // The call itself reports the end of the driver.
        std::future::pending::<()>().await;
    }
}

/// Returns the response to the next keepalive request; none when the client sends no more. Fails if the last
/// renewed session ends, for any reason.
async fn next_answer(
    caller: &Caller,
    signs: &mut Streaming<KeepAliveRequest>,
    last: &mut Option<Call>,
) -> Result<Option<KeepAliveResponse>, Status> {
    let sign = loop {
        tokio::select! {
            sign = signs.message() => break sign?,
            Some(reply) = OptionFuture::from(last.as_mut().map(Call::next)) => match reply {
                Some(Reply::Lost(_)) => return Err(ApiError::Denied(Denial::SessionEnded).into()),
                // This agent has missed the session's fate. The next keepalive will show it.
                _ => *last = None,
            },
            () = caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
        }
    };
    let Some(sign) = sign else { return Ok(None) };
    let (call, answer) = renew(caller, caller.proof(&sign.session)?).await?;
    *last = Some(call);
    Ok(Some(answer))
}

/// Returns the error that explains why a session does not exist.
fn absent(state: Option<&state::State>, id: SessionId) -> ApiError {
    let nobody = Secret([0; 16]);
    match state.map(|state| state.check(id, nobody)) {
        Some(Err(denial)) if denial != Denial::WrongSecret => ApiError::Denied(denial),
        _ => ApiError::NotServed,
    }
}

#[tonic::async_trait]
impl SessionService for Handlers {
    type KeepAliveStream = RpcStream<KeepAliveResponse>;

    async fn open_session(&self, request: Request<OpenSessionRequest>) -> RpcResult<OpenSessionResponse> {
        let caller = Caller::of(&request)?;
        let (_, from, request) = request.into_parts();
        Ok(Response::new(open(&caller, request, &from).await?))
    }

    async fn keep_alive(&self, request: Request<Streaming<KeepAliveRequest>>) -> RpcResult<Self::KeepAliveStream> {
        let caller = Caller::of(&request)?;
        let answers = try_unfold((caller, request.into_inner(), None), async |(caller, mut signs, mut last)| {
            let answer = next_answer(&caller, &mut signs, &mut last).await?;
            Ok(answer.map(|answer| (answer, (caller, signs, last))))
        });
        Ok(Response::new(Box::pin(answers)))
    }

    async fn get_session(&self, request: Request<GetSessionRequest>) -> RpcResult<GetSessionResponse> {
        let caller = Caller::of(&request)?;
        let id = session_id("session_id", &request.into_inner().session_id)?;
        let sight = caller.permit.sight();
        let shown = sight.clone();
        let found = move |access: Access<'_>| {
            let known = access.state().and_then(|state| state.session(id));
            known.map(|known| session(known, access, &shown)).ok_or_else(|| absent(access.state(), id))
        };
        let (found, at) = caller.look(false, found).await?;
        Ok(Response::new(GetSessionResponse {
            header: filtered(caller.header_when(at), &sight, ""),
            session: Some(found?),
        }))
    }

    async fn list_sessions(&self, request: Request<ListSessionsRequest>) -> RpcResult<ListSessionsResponse> {
        let caller = Caller::of(&request)?;
        let ListSessionsRequest { page_size, page_token, .. } = request.into_inner();
        let (size, listing) = (page::size(page_size, PAGE)?, Listing::of("sessions", ""));
        let after = listing.text(&page_token)?;
        let after =
            after.map(|text| session_id("page_token", &text)).transpose().map_err(|_| ApiError::BadPageToken)?;
        let sight = caller.permit.sight();
        let shown = sight.clone();
        let page = move |access: Access<'_>| {
            let all = access.state().into_iter().flat_map(state::State::sessions);
            let rest = all.filter(|known| after.is_none_or(|after| known.id > after));
            rest.take(size + 1).map(|known| session(known, access, &shown)).collect::<Vec<_>>()
        };
        let (mut sessions, at) = caller.look(false, page).await?;
        let next_page_token =
            page::cut(&mut sessions, size).map(|last| listing.after_text(&last.session_id)).unwrap_or_default();
        Ok(Response::new(ListSessionsResponse {
            header: filtered(caller.header_when(at), &sight, ""),
            sessions,
            next_page_token,
        }))
    }

    async fn end_session(&self, request: Request<EndSessionRequest>) -> RpcResult<EndSessionResponse> {
        let caller = Caller::of(&request)?;
        let EndSessionRequest { session_id: id, release_now } = request.into_inner();
        let session = session_id("session_id", &id)?;
        let act = Act::EndSession { session, at_once: release_now };
        let (_, at) = caller.coordinate(None, None, act).await?;
        caller.audit(format!("session {session} ended"));
        Ok(Response::new(EndSessionResponse { header: caller.header_when(at) }))
    }

    async fn close_session(&self, request: Request<CloseSessionRequest>) -> RpcResult<CloseSessionResponse> {
        let caller = Caller::of(&request)?;
        let proof = caller.proof(&request.into_inner().session)?;
        let (_, at) = caller.coordinate(Some(proof), None, Act::Close).await?;
        Ok(Response::new(CloseSessionResponse { header: caller.header_when(at) }))
    }
}
