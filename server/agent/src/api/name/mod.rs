//! `NameService`: bindings of paths to values.

mod watch;

use quorate_core::{
    access::{Need, Reach},
    coordination::state::Binding,
    types::Revision,
    wire::{Act, Done},
};
use quorate_proto::v1::{
    BindNameRequest, BindNameResponse, EndReservationRequest, EndReservationResponse, GetNameRequest, GetNameResponse,
    ListNamesRequest, ListNamesResponse, UnbindNameRequest, UnbindNameResponse, WatchNamesRequest, WatchNamesResponse,
    name_service_server::NameService,
};
use tonic::{Request, Response};

use self::watch::NameWatch;
use super::shared::{
    context::{Caller, Handlers, RpcResult, RpcStream, filtered},
    coordination::{binding, bindings, duration, token, weight},
    error::ApiError,
    page::{self, Listing},
    request::{claimable, is_latest, path, request_id, session_id},
    watch::stream,
};
use crate::driver::Access;

/// Default number of bindings in a page.
const PAGE: usize = 100;

async fn bind(caller: &Caller, request: BindNameRequest) -> Result<BindNameResponse, ApiError> {
    let act = Act::Bind {
        path: claimable("path", &request.path)?,
        value: request.value.into(),
        shared: request.shared,
        expected: request.expected_revision.map(Revision),
    };
    let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
    let (done, at) = caller.coordinate(Some(proof), id, act).await?;
    let Done::Bound { token: granted, modified } = done else {
        return Err(ApiError::Internal("unexpected response to BindName"));
    };
    let header = caller.header_when(at);
    Ok(BindNameResponse { header, token: Some(token(granted)), modified_revision: modified.0 })
}

async fn unbind(caller: &Caller, request: UnbindNameRequest) -> Result<UnbindNameResponse, ApiError> {
    let act = Act::Unbind { path: path("path", &request.path)?, expected: request.expected_revision.map(Revision) };
    let (proof, id) = (caller.proof(&request.session)?, request_id(&request.request_id)?);
    let (_, at) = caller.coordinate(Some(proof), id, act).await?;
    Ok(UnbindNameResponse { header: caller.header_when(at) })
}

async fn list(caller: &Caller, request: ListNamesRequest) -> Result<ListNamesResponse, ApiError> {
    let prefix = caller.prefix("prefix", request.prefix)?;
    let (size, listing) = (page::size(request.page_size, PAGE)?, Listing::of("names", &prefix));
    let after = listing.text(&request.page_token)?;
    let after = after.map(|text| place(&text).ok_or(ApiError::BadPageToken)).transpose()?;
    let sight = caller.permit.sight();
    let (shown, wanted) = (sight.clone(), prefix.clone());
    let page = move |access: Access<'_>| {
        let from = after.as_ref().map_or("", |(path, _)| path.as_str());
        let is_later = |one: &Binding| {
            after.as_ref().is_none_or(|(path, session)| (one.path.as_str(), one.session) > (path.as_str(), *session))
        };
        let state = access.state().into_iter();
        let rest = state.flat_map(|state| bindings(state, &shown, &wanted, from)).filter(is_later);
        (rest.take(size + 1).collect::<Vec<_>>(), access.all_reserved().and_then(duration))
    };
    let ((page, all_reserved_for), at) = caller.look(is_latest(request.consistency), page).await?;
    let found = page.len();
    let bindings = page::first_part(page.iter().take(size).map(|one| binding(one, &sight)), weight);
    let last = bindings.last().filter(|_| bindings.len() < found);
    let next_page_token =
        last.map(|last| listing.after_text(&format!("{} {}", last.session_id, last.path))).unwrap_or_default();
    Ok(ListNamesResponse {
        header: filtered(caller.header_when(at), &sight, &prefix),
        bindings,
        next_page_token,
        all_reserved_for,
    })
}

/// Parses the position at which a page ended: a path, and a session at that path.
fn place(text: &str) -> Option<(String, quorate_core::types::SessionId)> {
    let (session, path) = text.split_once(' ')?;
    Some((path.to_owned(), session_id("page_token", session).ok()?))
}

#[tonic::async_trait]
impl NameService for Handlers {
    type WatchNamesStream = RpcStream<WatchNamesResponse>;

    async fn bind_name(&self, request: Request<BindNameRequest>) -> RpcResult<BindNameResponse> {
        Ok(Response::new(bind(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn unbind_name(&self, request: Request<UnbindNameRequest>) -> RpcResult<UnbindNameResponse> {
        Ok(Response::new(unbind(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn get_name(&self, request: Request<GetNameRequest>) -> RpcResult<GetNameResponse> {
        let caller = Caller::of(&request)?;
        let GetNameRequest { path: text, consistency, .. } = request.into_inner();
        let wanted = caller.readable("path", &text)?;
        let found = move |access: Access<'_>| {
            let name = access.state().and_then(|state| state.name(wanted.as_str()));
            let sessions = name.into_iter().flat_map(|name| name.holders.keys().map(move |session| (name, session)));
            let found = sessions.filter_map(|(name, session)| name.binding(&wanted, *session)).collect::<Vec<_>>();
            (found, access.reserved(&wanted).and_then(duration))
        };
        let ((found, reserved_for), at) = caller.look(is_latest(consistency), found).await?;
        let binding_count = u32::try_from(found.len()).unwrap_or(u32::MAX);
        let sight = caller.permit.sight();
        let bindings = page::first_part(found.iter().map(|one| binding(one, &sight)), weight);
        Ok(Response::new(GetNameResponse { header: caller.header_when(at), bindings, binding_count, reserved_for }))
    }

    async fn end_reservation(&self, request: Request<EndReservationRequest>) -> RpcResult<EndReservationResponse> {
        let caller = Caller::of(&request)?;
        let text = request.into_inner().path;
        let path = (!text.is_empty()).then(|| path("path", &text)).transpose()?;
        if path.is_none() {
            let rules = caller.gate.rules.get();
            rules.rules.spaces.keys().try_for_each(|space| caller.require(Need::Path(space.clone(), Reach::Use)))?;
        }
        let (_, at) = caller.coordinate(None, None, Act::EndReservation { path: path.clone() }).await?;
        caller.free_duties(path.as_ref()).await?;
        caller.audit(format!("reservation of {} ended", if text.is_empty() { "all names" } else { &text }));
        Ok(Response::new(EndReservationResponse { header: caller.header_when(at) }))
    }

    async fn list_names(&self, request: Request<ListNamesRequest>) -> RpcResult<ListNamesResponse> {
        Ok(Response::new(list(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn watch_names(&self, request: Request<WatchNamesRequest>) -> RpcResult<Self::WatchNamesStream> {
        let caller = Caller::of(&request)?;
        let WatchNamesRequest { prefix: text, cursor, .. } = request.into_inner();
        let watch = NameWatch::open(&caller, caller.prefix("prefix", text)?, &cursor).await?;
        Ok(Response::new(Box::pin(stream(watch, caller.permit))))
    }
}
