//! Routes client calls for the cluster above to the seat, on this agent or on another.

use std::{convert::Infallible, io, sync::Arc};

use hyper::{Request, Response, body::Incoming, client::conn::http2, header::HeaderValue};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    service::TowerToHyperService,
};
use quorate_agent_access::VerifiedCredentials;
use quorate_agent_api::{ApiError, ApiService, ForwardedClient, client_of};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::Mutex,
};
use tonic::body::Body;
use tower::{ServiceExt, service_fn, util::BoxCloneSyncService};

use super::ClusterAbove;

/// Header that identifies the client to the agent that has the seat.
const CLIENT_HEADER: &str = "quorate-client";
/// Header with the caller's credentials, as this agent has verified them.
const CREDENTIALS_HEADER: &str = "quorate-credentials";

/// The connection over which calls go to the agent that has the seat.
#[derive(Clone, Default)]
pub(super) struct SeatConnection(Arc<Mutex<Option<http2::SendRequest<Body>>>>);

impl ClusterAbove {
    /// Returns the API of the seat as a service.
    #[must_use]
    pub fn calls(&self) -> ApiService {
        let above = self.clone();
        BoxCloneSyncService::new(service_fn(move |request| {
            let above = above.clone();
            async move { Ok::<_, Infallible>(above.call(request).await) }
        }))
    }

    async fn call(&self, mut request: Request<Body>) -> Response<Body> {
        if let Some(seat) = self.seat() {
            let Ok(response) = seat.calls.clone().oneshot(request).await;
            return response;
        }
        let client = HeaderValue::from_str(&client_of(request.extensions()));
        request.headers_mut().insert(CLIENT_HEADER, client.unwrap_or_else(|_| HeaderValue::from_static("unknown")));
        // This replaces a header of the same name that the client has sent.
        let credentials = request.extensions().get::<VerifiedCredentials>().cloned().unwrap_or_default().encode();
        request.headers_mut().insert(CREDENTIALS_HEADER, credentials.parse().unwrap_or(HeaderValue::from_static("")));
        let sending = async { self.connect_to_seat().await?.send_request(request).await.map_err(io::Error::other) };
        match sending.await {
            Ok(response) => response.map(Body::new),
            Err(why) => {
                tracing::debug!(%why, "the seat of this cluster cannot be reached");
                tonic::Status::from(ApiError::NoSeat).into_http()
            }
        }
    }

    async fn connect_to_seat(&self) -> io::Result<http2::SendRequest<Body>> {
        let mut cached = self.0.connection.0.lock().await;
        if let Some(sender) = cached.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }
        let stream = self.tunnel_to_leader(None).await?;
        let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
        let (sender, connection) = handshake.map_err(io::Error::other)?;
        self.0.below.serving.spawn(connection);
        Ok(cached.insert(sender).clone())
    }
}

/// Serves the calls that another agent forwards.
pub(super) async fn serve(
    above: &ClusterAbove,
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> io::Result<()> {
    let Some(seat) = above.seat() else { return Ok(()) };
    let calls = seat.calls.clone().map_request(|mut request: Request<Incoming>| {
        let client = request.headers_mut().remove(CLIENT_HEADER);
        let client = client.and_then(|client| Some(client.to_str().ok()?.into()));
        request.extensions_mut().insert(ForwardedClient(client.unwrap_or_else(|| "unknown".into())));
        let header = request.headers_mut().remove(CREDENTIALS_HEADER);
        let credentials = header.and_then(|header| VerifiedCredentials::decode(header.as_bytes()));
        request.extensions_mut().insert(credentials.unwrap_or_default());
        request.map(Body::new)
    });
    let builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    let serving = builder.serve_connection(TokioIo::new(stream), TowerToHyperService::new(calls));
    // The connection ends with the seat, so that waiting callers find the next seat.
    let mut seats = above.0.seat.subscribe();
    tokio::select! {
        result = serving => result.map_err(io::Error::other),
        _ = seats.wait_for(|current| current.as_ref().is_none_or(|current| !Arc::ptr_eq(current, &seat))) => Ok(()),
    }
}
