//! `SessionService`: the leases of clients.

mod tie;

use std::{sync::Arc, time::Duration};

use futures_util::{future::OptionFuture, stream::try_unfold};
use quorate_agent_runtime::driver::{NodeReader, PendingCall};
use quorate_core::{
    coordination::{Reply, WaitUntil, state},
    types::{Secret, SessionId},
    wire::{self, Act, Denial, Done},
};
use quorate_proto::v1::{
    CloseSessionRequest, CloseSessionResponse, EndSessionRequest, EndSessionResponse, GetSessionRequest,
    GetSessionResponse, KeepAliveRequest, KeepAliveResponse, ListSessionsRequest, ListSessionsResponse,
    OpenSessionRequest, OpenSessionResponse, session_service_server::SessionService,
};
use tonic::{Extensions, Request, Response, Status, Streaming};

use self::tie::WatchedProcess;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream, mark_filtered},
    coordination::{duration, session},
    deadline::with_deadline,
    error::ApiError,
    leader::{COORDINATION_TIMEOUT, next_result, session_parameters},
    page::{self, PageTokens},
    request::{SessionProof, client_of, is_latest, label, parse_duration, request_id, session_id, session_token},
};

/// Default TTL of a session.
const DEFAULT_TTL: Duration = Duration::from_secs(10);
/// Default number of sessions in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

async fn open(
    caller: &Caller,
    request: OpenSessionRequest,
    extensions: &Extensions,
) -> Result<OpenSessionResponse, ApiError> {
    let ttl = request.ttl.map(|ttl| parse_duration("ttl", ttl)).transpose()?.unwrap_or(DEFAULT_TTL);
    let (text, group) = (label("label", &request.label)?, label("group", &request.group)?);
    let id = request_id(&request.request_id)?.map(|id| caller.permit.scoped_request_id(id));
    let process = WatchedProcess::of(request.process_id, extensions)?;
    let opening = session_parameters(caller, ttl, text, group, client_of(extensions));
    let (done, revision) = caller.coordinate(None, id, Act::Open(opening)).await?;
    let Done::Opened { session, secret, ttl } = done else {
        return Err(ApiError::Internal("unexpected response to OpenSession"));
    };
    if let Some(process) = process {
        tokio::spawn(process.close_session_on_exit(Arc::clone(&caller.context), (session, secret)));
    }
    Ok(OpenSessionResponse {
        header: caller.header_at_revision(revision),
        session: session_token(session, secret),
        session_id: session.to_string(),
        ttl: duration(ttl),
    })
}

/// Renews a session. With [`WaitUntil::Lost`], the returned call reports the end of the session.
async fn renew(
    caller: &Caller,
    proof: SessionProof,
    until: WaitUntil,
) -> Result<(PendingCall, KeepAliveResponse), ApiError> {
    loop {
        let request = wire::Request { session: Some(proof), id: None, act: Act::Renew, permission: None };
        let mut call = caller.handle.coordinate(request, until).await?;
        let reply = tokio::select! {
            biased;
            reply = with_deadline(COORDINATION_TIMEOUT, next_result(&mut call)) => reply,
            () = until_cut_off(caller) => None,
        };
        match reply.ok_or(ApiError::NotServed)?? {
            (Ok(Done::Renewed { ttl }), revision) => {
                let header = caller.header_at_revision(revision);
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
async fn next_keep_alive(
    caller: &Caller,
    requests: &mut Streaming<KeepAliveRequest>,
    watched: &mut Option<(SessionProof, PendingCall)>,
) -> Result<Option<KeepAliveResponse>, Status> {
    let keep_alive = loop {
        tokio::select! {
            keep_alive = requests.message() => break keep_alive?,
            Some(reply) = OptionFuture::from(watched.as_mut().map(|(_, call)| call.next())) => match reply {
                Some(Reply::Lost(_)) => return Err(ApiError::Denied(Denial::SessionEnded).into()),
                // This agent has missed the session's fate. The next keepalive will show it.
                _ => *watched = None,
            },
            () = caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
        }
    };
    let Some(keep_alive) = keep_alive else { return Ok(None) };
    let proof = caller.session_proof(&keep_alive.session)?;
    let is_watched = watched.as_ref().is_some_and(|(session, _)| *session == proof);
    // The box keeps an idle stream small.
    let (call, response) =
        Box::pin(renew(caller, proof, if is_watched { WaitUntil::Answer } else { WaitUntil::Lost })).await?;
    if !is_watched {
        *watched = Some((proof, call));
    }
    Ok(Some(response))
}

/// Returns the error that explains why a session does not exist.
fn missing_session_error(state: Option<&state::State>, id: SessionId) -> ApiError {
    let no_secret = Secret([0; 16]);
    match state.map(|state| state.check_session(id, no_secret)) {
        Some(Err(denial)) if denial != Denial::WrongSecret => ApiError::Denied(denial),
        _ => ApiError::NotServed,
    }
}

#[tonic::async_trait]
impl SessionService for Handlers {
    type KeepAliveStream = RpcStream<KeepAliveResponse>;

    async fn open_session(&self, request: Request<OpenSessionRequest>) -> RpcResult<OpenSessionResponse> {
        let caller = Caller::of(&request)?;
        let (_, extensions, request) = request.into_parts();
        Ok(Response::new(open(&caller, request, &extensions).await?))
    }

    async fn keep_alive(&self, request: Request<Streaming<KeepAliveRequest>>) -> RpcResult<Self::KeepAliveStream> {
        let caller = Caller::of(&request)?;
        let responses =
            try_unfold((caller, request.into_inner(), None), async |(caller, mut requests, mut watched)| {
                let response = next_keep_alive(&caller, &mut requests, &mut watched).await?;
                Ok(response.map(|response| (response, (caller, requests, watched))))
            });
        Ok(Response::new(Box::pin(responses)))
    }

    async fn get_session(&self, request: Request<GetSessionRequest>) -> RpcResult<GetSessionResponse> {
        let caller = Caller::of(&request)?;
        let request = request.into_inner();
        let id = session_id("session_id", &request.session_id)?;
        let filter = caller.permit.path_filter();
        let reader_filter = filter.clone();
        let read = move |access: NodeReader<'_>| {
            let known = access.state().and_then(|state| state.session(id));
            known
                .map(|known| session(known, &access.remaining_times(), &reader_filter))
                .ok_or_else(|| missing_session_error(access.state(), id))
        };
        let (read, revision) = caller.read_state(is_latest(request.consistency), read).await?;
        Ok(Response::new(GetSessionResponse {
            header: mark_filtered(caller.header_at_revision(revision), &filter, ""),
            session: Some(read?),
        }))
    }

    async fn list_sessions(&self, request: Request<ListSessionsRequest>) -> RpcResult<ListSessionsResponse> {
        let caller = Caller::of(&request)?;
        let ListSessionsRequest { page_size, page_token, consistency, .. } = request.into_inner();
        let (size, listing) = (page::size(page_size, DEFAULT_PAGE_SIZE)?, PageTokens::of("sessions", ""));
        let after = listing.read_text(&page_token)?;
        let after =
            after.map(|text| session_id("page_token", &text)).transpose().map_err(|_| ApiError::BadPageToken)?;
        let filter = caller.permit.path_filter();
        let reader_filter = filter.clone();
        let page = move |access: NodeReader<'_>| {
            let (first, times) = (after.unwrap_or_default(), access.remaining_times());
            let all = access.state().into_iter().flat_map(|state| state.sessions_from(&first));
            let rest = all.filter(|known| after.is_none_or(|after| known.id > after));
            rest.take(size + 1).map(|known| session(known, &times, &reader_filter)).collect::<Vec<_>>()
        };
        let (mut sessions, revision) = caller.read_state(is_latest(consistency), page).await?;
        let next_page_token =
            page::truncate(&mut sessions, size).map(|last| listing.after_text(&last.session_id)).unwrap_or_default();
        Ok(Response::new(ListSessionsResponse {
            header: mark_filtered(caller.header_at_revision(revision), &filter, ""),
            sessions,
            next_page_token,
        }))
    }

    async fn end_session(&self, request: Request<EndSessionRequest>) -> RpcResult<EndSessionResponse> {
        let caller = Caller::of(&request)?;
        let EndSessionRequest { session_id: id, release_now } = request.into_inner();
        let session = session_id("session_id", &id)?;
        let act = Act::EndSession { session, at_once: release_now };
        let (_, revision) = caller.coordinate(None, None, act).await?;
        caller.audit(format!("session {session} ended"));
        Ok(Response::new(EndSessionResponse { header: caller.header_at_revision(revision) }))
    }

    async fn close_session(&self, request: Request<CloseSessionRequest>) -> RpcResult<CloseSessionResponse> {
        let caller = Caller::of(&request)?;
        let proof = caller.session_proof(&request.into_inner().session)?;
        let (_, revision) = caller.coordinate(Some(proof), None, Act::Close).await?;
        Ok(Response::new(CloseSessionResponse { header: caller.header_at_revision(revision) }))
    }
}
