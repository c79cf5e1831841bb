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
mod intake;
mod lock;
mod membership;
mod name;
mod permits;
mod quorum;
mod recovery;
mod services;
mod session;
mod shared;
mod staleness;
#[cfg(test)]
mod tests;
mod value;

use std::{sync::Arc, time::Duration};

use quorate_proto::FILE_DESCRIPTOR_SET;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use tonic_web::GrpcWebLayer;

pub use allowed_hosts::AllowedHosts;
pub use at::{AtLayer, Calls, level_calls};
pub use browser::page_calls;
pub use health::readiness;
pub use hierarchy::REPORTS;
pub use intake::IntakeLayer;
pub use shared::{
    context::{About, Context},
    error::ApiError,
    map::timestamp,
    request::{Passed, client_of},
};

use self::{
    services::{SERVICES, services},
    shared::deadline::DeadlineLayer,
};
use crate::{
    tls::ApiTls,
    transport::{Entrance, Guard, Listening, Refusals, incoming},
};

/// The standard health service.
const HEALTH: &str = "grpc.health.v1.Health";
/// Maximum number of concurrent calls on one connection.
const MAX_STREAMS: u32 = 10_000;
/// Maximum bytes of a request's headers.
const MAX_HEADERS: u32 = 32 * 1024;
/// Timeout for a client's answer to a keepalive ping, as in gRPC's default. An agent with thousands of clients on a
/// busy machine may itself be slow to read the answer.
const KEEPALIVE_ANSWER: Duration = Duration::from_secs(20);
/// Grace period for open calls when the agent stops.
const GRACE: Duration = Duration::from_secs(3);

/// The layers that each call passes before it reaches a service.
#[derive(Clone, Debug)]
pub struct Passage {
    /// The host names that browsers may use.
    pub allowed: AllowedHosts,
    /// The limits for reading a request.
    pub intake: IntakeLayer,
    /// The routing of calls for other levels.
    pub at: AtLayer,
}

/// Serves until `context.stopping`, then gives open calls a bounded time to end. A client that is silent for
/// `keepalive` gets a ping. With `tls`, only callers on this machine may use plain text.
///
/// # Errors
/// A text for the log, when the services cannot be built.
pub async fn serve(
    listener: Listening,
    context: Arc<Context>,
    passage: Passage,
    entrance: Entrance,
    tls: Option<ApiTls>,
    keepalive: Duration,
) -> Result<(), String> {
    let (health, reporter) = health::service().await;
    let reflection = || {
        let services = SERVICES.into_iter().chain([HEALTH]);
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
        .http2_max_header_list_size(MAX_HEADERS)
        .http2_keepalive_interval(Some(keepalive))
        .http2_keepalive_timeout(Some(keepalive.min(KEEPALIVE_ANSWER)))
        // This layer comes first, because gRPC-Web looks like native gRPC after the next one.
        .layer(passage.allowed)
        .layer(GrpcWebLayer::new())
        .layer(passage.intake)
        .layer(DeadlineLayer)
        .layer(staleness::StalenessLayer(Arc::clone(&context)))
        .layer(permits::PermitLayer(Arc::clone(&context)))
        .layer(passage.at)
        .add_routes(services(&context))
        .add_service(health)
        .add_service(reflection().build_v1().map_err(|error| error.to_string())?)
        .add_service(reflection().build_v1alpha().map_err(|error| error.to_string())?);

    let reporting = tokio::spawn(health::report(reporter, Arc::clone(&context)));
    let stopping = context.stopping.clone();
    let refusals = Refusals::new("client", entrance.turned_away.untrusted.clone());
    let guard = match tls {
        Some(tls) => Guard::tls(move || tls.accepting(), move || context.gate.accepts_plain_text(), refusals),
        None => Guard::plain(refusals),
    };
    let cut = CancellationToken::new();
    let serving = incoming(listener, entrance, guard, cut.clone());
    let serving = routes.serve_with_incoming_shutdown(serving, stopping.cancelled());
    tokio::pin!(serving);
    let served = tokio::select! {
        served = &mut serving => served,
        () = stopping.cancelled() => timeout(GRACE, &mut serving).await.unwrap_or(Ok(())),
    };
    cut.cancel();
    reporting.abort();
    served.map_err(|error| error.to_string())
}
