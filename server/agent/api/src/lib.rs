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
pub mod etcd;
mod event;
mod fencing;
mod health;
mod hierarchy;
pub mod http;
mod intake;
mod listener;
mod lock;
mod membership;
mod name;
mod outlet;
mod permits;
mod quorum;
mod recovery;
mod reflection;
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
pub use intake::{RequestLimitLayer, Reservation};
pub use listener::{serve_connections, server_builder};
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::{ConnectionLimits, ListenSockets};
pub use shared::{
    context::{AgentInfo, Caller, Context, WatchSlot},
    deadline::DeadlineLayer,
    error::ApiError,
    map::timestamp,
    request::{ForwardedClient, client_of},
};
use tonic_web::GrpcWebLayer;

use self::services::services;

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
    let routes = server_builder(keepalive, 0)
        // This layer comes first, because gRPC-Web looks like native gRPC after the next one.
        .layer(layers.allowed_hosts)
        .layer(GrpcWebLayer::new())
        .layer(layers.request_limit)
        .layer(DeadlineLayer)
        .layer(staleness::StalenessLayer(Arc::clone(&context)))
        .layer(permits::PermitLayer(Arc::clone(&context)))
        .layer(layers.level_router)
        .layer(outlet::OutletLayer(Arc::clone(&context.output)))
        .add_routes(services(&context))
        .add_service(health)
        .add_service(reflection::v1())
        .add_service(reflection::v1alpha());

    let reporting = tokio::spawn(health::report_status(reporter, Arc::clone(&context)));
    let stopping = context.stopping.clone();
    let serving = serve_connections(listener, context, limits, tls, |connections| {
        routes.serve_with_incoming_shutdown(connections, stopping.cancelled_owned())
    });
    let result = serving.await;
    reporting.abort();
    result
}
