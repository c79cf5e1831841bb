//! The public API: a folder for each service, and `shared/` for what services share.
//!
//! Each service translates between the schema and the driver's handle. One port serves them all, with health, reflection
//! (v1 and v1alpha) and gRPC-Web. The page of the HTTP endpoint may make some of the calls. Browsers are served only
//! under host names of this node. The API knows neither connections to peers nor the core's rules.

mod access;
mod admin;
mod admission;
mod allowed_hosts;
mod at;
mod barrier;
mod browser;
mod call;
mod election;
mod event;
mod fencing;
mod health;
mod hierarchy;
pub mod http;
mod intake;
mod lock;
mod membership;
mod name;
mod permits;
mod quorum;
mod recovery;
mod role;
mod services;
mod session;
mod shared;
mod staleness;
#[cfg(test)]
mod tests;
mod value;

use std::{sync::Arc, time::Duration};

pub use allowed_hosts::AllowedHosts;
pub use at::{ApiService, LevelRouterLayer, level_service};
pub use browser::page_service;
pub use health::readiness;
pub use hierarchy::SITE_REPORTS_PREFIX;
pub use intake::RequestLimitLayer;
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::{ConnectionLimits, ListenSockets, ProtocolGuard, Refusals, incoming};
use quorate_proto::FILE_DESCRIPTOR_SET;
pub use shared::{
    context::{AgentInfo, Context},
    error::ApiError,
    map::timestamp,
    request::{ForwardedClient, client_of},
};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use tonic_web::GrpcWebLayer;

use self::{
    services::{SERVICES, services},
    shared::deadline::DeadlineLayer,
};

/// The standard health service.
const HEALTH_SERVICE: &str = "grpc.health.v1.Health";
/// Maximum number of concurrent calls on one connection.
const MAX_STREAMS: u32 = 10_000;
/// Maximum bytes of a request's headers.
const MAX_HEADER_BYTES: u32 = 32 * 1024;
/// Timeout for a client's answer to a keepalive ping, as in gRPC's default. An agent with thousands of clients on a
/// busy machine may itself be slow to read the answer.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// Grace period for open calls when the agent stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(3);

/// The layers that each call passes before it reaches a service.
#[derive(Clone, Debug)]
pub struct ApiLayers {
    /// The host names that browsers may use.
    pub allowed_hosts: AllowedHosts,
    /// The limits for reading a request.
    pub request_limit: RequestLimitLayer,
    /// The routing of calls for other levels.
    pub level_router: LevelRouterLayer,
}

/// Serves until `context.stopping`, then gives open calls a bounded time to end. A client that is silent for
/// `keepalive` gets a ping. With `tls`, only callers on this machine may use plain text.
///
/// # Errors
/// A text for the log, when the services cannot be built.
pub async fn serve(
    listener: ListenSockets,
    context: Arc<Context>,
    layers: ApiLayers,
    limits: ConnectionLimits,
    tls: Option<ApiTls>,
    keepalive: Duration,
) -> Result<(), String> {
    let (health, reporter) = health::service().await;
    let reflection = || {
        let services = SERVICES.into_iter().chain([HEALTH_SERVICE]);
        let builder = tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
            // With the types of error details, generic clients print reasons as text.
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
        services.fold(builder, tonic_reflection::server::Builder::with_service_name)
    };
    let routes = Server::builder()
        .accept_http1(true)
        .max_concurrent_streams(MAX_STREAMS)
        // A client may cancel all its calls at once, and keep its connection.
        .http2_max_pending_accept_reset_streams(Some(MAX_STREAMS as usize))
        .http2_max_header_list_size(MAX_HEADER_BYTES)
        .http2_keepalive_interval(Some(keepalive))
        .http2_keepalive_timeout(Some(keepalive.min(KEEPALIVE_TIMEOUT)))
        // This layer comes first, because gRPC-Web looks like native gRPC after the next one.
        .layer(layers.allowed_hosts)
        .layer(GrpcWebLayer::new())
        .layer(layers.request_limit)
        .layer(DeadlineLayer)
        .layer(staleness::StalenessLayer(Arc::clone(&context)))
        .layer(permits::PermitLayer(Arc::clone(&context)))
        .layer(layers.level_router)
        .add_routes(services(&context))
        .add_service(health)
        .add_service(reflection().build_v1().map_err(|error| error.to_string())?)
        .add_service(reflection().build_v1alpha().map_err(|error| error.to_string())?);

    let reporting = tokio::spawn(health::report_status(reporter, Arc::clone(&context)));
    let stopping = context.stopping.clone();
    let refusals = Refusals::new("client", limits.refused.untrusted.clone());
    let guard = match tls {
        Some(tls) => {
            ProtocolGuard::tls(move || tls.server_config(), move || context.gate.accepts_plain_text(), refusals)
        }
        None => ProtocolGuard::plain(refusals),
    };
    let disconnect = CancellationToken::new();
    let serving = incoming(listener, limits, guard, disconnect.clone());
    let serving = routes.serve_with_incoming_shutdown(serving, stopping.cancelled());
    tokio::pin!(serving);
    let result = tokio::select! {
        result = &mut serving => result,
        () = stopping.cancelled() => timeout(SHUTDOWN_GRACE, &mut serving).await.unwrap_or(Ok(())),
    };
    disconnect.cancel();
    reporting.abort();
    result.map_err(|error| error.to_string())
}
