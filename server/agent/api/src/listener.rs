//! The connections of a port for clients: their limits, TLS, and their end when the agent stops.

use std::{io, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::BoxStream};
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::{Connection, ConnectionLimits, ListenSockets, ProtocolGuard, Refusals, incoming};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Error, Server};

use crate::shared::context::Context;

/// Maximum number of concurrent calls on one connection.
const MAX_STREAMS: usize = 10_000;
/// Bytes that a client may send ahead on one connection. h2 counts each small frame that is not read yet as 256 bytes, and
/// closes the connection at half of this window. That leaves three frames for each call of a burst.
const CONNECTION_WINDOW: u32 = 16 * 1024 * 1024;
/// Maximum bytes of a request's headers.
const MAX_HEADER_BYTES: u32 = 32 * 1024;
/// Timeout for a client's answer to a keepalive ping, as in gRPC's default. An agent with thousands of clients on a
/// busy machine may itself be slow to read the answer.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// Grace period for open calls when the agent stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(3);

/// Returns a server for HTTP/2 and HTTP/1. A client that is silent for `keepalive` gets a ping. A connection may have
/// `waiting_calls` beyond the usual number of calls.
#[must_use]
pub fn server_builder(keepalive: Duration, waiting_calls: usize) -> Server {
    let max_streams = MAX_STREAMS + waiting_calls;
    Server::builder()
        .accept_http1(true)
        .max_concurrent_streams(u32::try_from(max_streams).ok())
        .initial_connection_window_size(CONNECTION_WINDOW)
        // A client may cancel all its calls at once, and keep its connection.
        .http2_max_pending_accept_reset_streams(Some(max_streams))
        .http2_max_header_list_size(MAX_HEADER_BYTES)
        .http2_keepalive_interval(Some(keepalive))
        .http2_keepalive_timeout(Some(keepalive.min(KEEPALIVE_TIMEOUT)))
}

/// Runs a server on the admitted connections of a port. When the agent stops, open calls get a bounded time to end.
///
/// # Errors
/// A text for the log.
pub async fn serve_connections<F: Future<Output = Result<(), Error>>>(
    listener: ListenSockets,
    context: Arc<Context>,
    limits: ConnectionLimits,
    tls: Option<ApiTls>,
    serve: impl FnOnce(BoxStream<'static, io::Result<Connection>>) -> F,
) -> Result<(), String> {
    let stopping = context.stopping.clone();
    let refusals = Refusals::new("client", limits.refused.untrusted.clone());
    let guard = match tls {
        Some(tls) => {
            ProtocolGuard::tls(move || tls.server_config(), move || context.gate.accepts_plain_text(), refusals)
        }
        None => ProtocolGuard::plain(refusals),
    };
    let disconnect = CancellationToken::new();
    let serving = serve(incoming(listener, limits, guard, disconnect.clone()).boxed());
    tokio::pin!(serving);
    let result = tokio::select! {
        result = &mut serving => result,
        () = stopping.cancelled() => timeout(SHUTDOWN_GRACE, &mut serving).await.unwrap_or(Ok(())),
    };
    disconnect.cancel();
    result.map_err(|error| error.to_string())
}
