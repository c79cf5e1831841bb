//! `NameService`: bindings of paths to values.

mod watch;

use quorate_agent_runtime::driver::NodeReader;
use quorate_core::{
    access::{Need, PathAccess},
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
    context::{Caller, Handlers, RpcResult, RpcStream, mark_filtered},
    coordination::{binding, binding_size, bindings, duration, token},
    error::ApiError,
    page::{self, PageTokens},
    request::{claimable_path, is_latest, path, request_id, session_id},
    watch::respond,
};

/// Default number of bindings in a page.
const DEFAULT_PAGE_SIZE: usize = 100;

async fn bind(caller: &Caller, request: BindNameRequest) -> Result<BindNameResponse, ApiError> {
    let act = Act::Bind {
        path: claimable_path("path", &request.path)?,
        value: request.value.into(),
        shared: request.shared,
        expected: request.expected_revision.map(Revision),
    };
    let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
    let (done, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
    let Done::Bound { token: granted, modified } = done else {
        return Err(ApiError::Internal("unexpected response to BindName"));
    };
    let header = caller.header_at_revision(revision);
    Ok(BindNameResponse { header, token: Some(token(granted)), modified_revision: modified.0 })
}

async fn unbind(caller: &Caller, request: UnbindNameRequest) -> Result<UnbindNameResponse, ApiError> {
    let act = Act::Unbind { path: path("path", &request.path)?, expected: request.expected_revision.map(Revision) };
    let (proof, id) = (caller.session_proof(&request.session)?, request_id(&request.request_id)?);
    let (_, revision) = caller.change_once(proof, (id, request.request_age), act).await?;
    Ok(UnbindNameResponse { header: caller.header_at_revision(revision) })
}

async fn list(caller: &Caller, request: ListNamesRequest) -> Result<ListNamesResponse, ApiError> {
    let prefix = caller.readable_prefix("prefix", request.prefix)?;
    let (size, listing) = (page::size(request.page_size, DEFAULT_PAGE_SIZE)?, PageTokens::of("names", &prefix));
    let after = listing.read_text(&request.page_token)?;
    let after = after.map(|text| parse_position(&text).ok_or(ApiError::BadPageToken)).transpose()?;
    let filter = caller.permit.path_filter();
    let (reader_filter, reader_prefix) = (filter.clone(), prefix.clone());
    let page = move |access: NodeReader<'_>| {
        let from = after.as_ref().map_or("", |(path, _)| path.as_str());
        let is_later = |bound: &Binding| {
            after
                .as_ref()
                .is_none_or(|(path, session)| (bound.path.as_str(), bound.session) > (path.as_str(), *session))
        };
        let state = access.state().into_iter();
        let rest = state.flat_map(|state| bindings(state, &reader_filter, &reader_prefix, from)).filter(is_later);
        (rest.take(size + 1).collect::<Vec<_>>(), access.all_reserved_for().and_then(duration))
    };
    let ((page, all_reserved_for), revision) = caller.read_state(is_latest(request.consistency), page).await?;
    let count = page.len();
    let bindings = page::first_part(page.iter().take(size).map(|bound| binding(bound, &filter)), binding_size);
    let last = bindings.last().filter(|_| bindings.len() < count);
    let next_page_token =
        last.map(|last| listing.after_text(&format!("{} {}", last.session_id, last.path))).unwrap_or_default();
    Ok(ListNamesResponse {
        header: mark_filtered(caller.header_at_revision(revision), &filter, &prefix),
        bindings,
        next_page_token,
        all_reserved_for,
    })
}

/// Parses the position at which a page ended: a path, and a session at that path.
fn parse_position(text: &str) -> Option<(String, quorate_core::types::SessionId)> {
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
        let name_path = caller.readable_path("path", &text)?;
        let holders = move |access: NodeReader<'_>| {
            let name = access.state().and_then(|state| state.name(name_path.as_str()));
            let sessions = name.into_iter().flat_map(|name| name.holders.keys().map(move |session| (name, session)));
            let holders = sessions.filter_map(|(name, session)| name.binding(&name_path, *session)).collect::<Vec<_>>();
            (holders, access.reserved_for(&name_path).and_then(duration))
        };
        let ((holders, reserved_for), revision) = caller.read_state(is_latest(consistency), holders).await?;
        let binding_count = u32::try_from(holders.len()).unwrap_or(u32::MAX);
        let filter = caller.permit.path_filter();
        let bindings = page::first_part(holders.iter().map(|bound| binding(bound, &filter)), binding_size);
        Ok(Response::new(GetNameResponse {
            header: caller.header_at_revision(revision),
            bindings,
            binding_count,
            reserved_for,
        }))
    }

    async fn end_reservation(&self, request: Request<EndReservationRequest>) -> RpcResult<EndReservationResponse> {
        let caller = Caller::of(&request)?;
        let text = request.into_inner().path;
        let path = (!text.is_empty()).then(|| path("path", &text)).transpose()?;
        if path.is_none() {
            let rules = caller.gate.rules.get();
            rules
                .rules
                .spaces
                .keys()
                .try_for_each(|space| caller.require(Need::Path(space.clone(), PathAccess::Use)))?;
        }
        let (_, revision) = caller.coordinate(None, None, Act::EndReservation { path: path.clone() }).await?;
        caller.free_duties(path.as_ref()).await?;
        caller.audit(format!("reservation of {} ended", if text.is_empty() { "all names" } else { &text }));
        Ok(Response::new(EndReservationResponse { header: caller.header_at_revision(revision) }))
    }

    async fn list_names(&self, request: Request<ListNamesRequest>) -> RpcResult<ListNamesResponse> {
        Ok(Response::new(list(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn watch_names(&self, request: Request<WatchNamesRequest>) -> RpcResult<Self::WatchNamesStream> {
        let caller = Caller::of(&request)?;
        let WatchNamesRequest { prefix: text, cursor, .. } = request.into_inner();
        let watch = NameWatch::open(&caller, caller.readable_prefix("prefix", text)?, &cursor).await?;
        Ok(respond(watch, caller.permit))
    }
}
