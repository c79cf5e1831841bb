//! The listener for clients of etcd's v3 protocol. It translates their calls into requests about keys, and decides nothing about them:
//! see [`quorate_core::values::etcd`].
//!
//! ```text
//!   gRPC --------------+                  KV, Lease, Lock, Election --> Caller --> the leader
//!                      +--> router --+--> Watch <-- Feed <-- this node's copy, or the leader
//!   JSON --> gateway --+
//! ```

mod authority;
mod budget;
mod caller;
mod cluster;
mod election;
mod error;
mod gateway;
mod kv;
mod lease;
mod lock;
mod methods;
mod queue;
mod router;
mod watch;

use std::{future::ready, sync::Arc, time::Duration};

use futures_util::TryStreamExt;
use quorate_agent_api::{Context, RequestLimitLayer, server_builder};
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::{ConnectionLimits, ListenSockets};

use self::{authority::LenientConnection, budget::ResponseBudget, watch::Feed};

/// The version of etcd whose protocol is served. Clients parse it, and choose their features by it.
const VERSION: &str = "3.6.0";
/// Bytes that a client may send ahead on one stream. Clients send each renewal in a frame of its own, and h2 closes a connection
/// at 32,768 unread frames. So the smallest messages, of 5 bytes, must fill this window before that.
const STREAM_WINDOW: u32 = 128 * 1024;

/// Implements all services.
#[derive(Clone, Debug)]
struct Server {
    context: Arc<Context>,
    feed: Arc<Feed>,
    /// None without a memory limit.
    budget: Option<Arc<ResponseBudget>>,
}

/// Serves until `context.stopping`, with the limits and the certificates of the API.
///
/// # Errors
/// A text for the log.
pub async fn serve(
    listener: ListenSockets,
    context: Arc<Context>,
    (request_limit, limits): (RequestLimitLayer, ConnectionLimits),
    tls: Option<ApiTls>,
    keepalive: Duration,
) -> Result<(), String> {
    let server = Server { context: Arc::clone(&context), feed: Arc::default(), budget: ResponseBudget::of_process() };
    let following = tokio::spawn(Arc::clone(&server.feed).run(Arc::clone(&context)));
    let (router, stopping) = (router::new(server, request_limit), context.stopping.clone());
    // Calls that wait for locks must not fill a connection, or its client could release none.
    let max_waiters = context.max_watchers;
    // Clients avoid only the endpoints to which they cannot connect, so an evicted agent keeps no connection.
    let handle = context.handle.clone();
    let serving =
        quorate_agent_api::serve_connections(listener, context, limits, tls, |connections| {
            let connections =
                connections.try_filter(move |_| ready(!handle.readiness().is_evicted)).map_ok(LenientConnection::new);
            server_builder(keepalive, max_waiters)
                .initial_stream_window_size(STREAM_WINDOW)
                .serve_with_incoming_shutdown(router, connections, stopping.cancelled_owned())
        });
    let result = serving.await;
    following.abort();
    result
}
