//! The standard gRPC health service. The agent as a whole (the empty name) is serving while the node is ready, as with
//! `/readyz` (C5). The services that report on the node itself are serving from the start. The other services are not
//! serving while the node lags behind a formed cluster (C3). No service is serving once the node leaves.

use std::sync::Arc;

use futures_util::{
    StreamExt,
    stream::{BoxStream, once, pending},
};
use quorate_agent_host::problems::{Problems, Subject};
use quorate_agent_runtime::driver::{Departure, Handle};
use quorate_core::NotReady;
use quorate_proto::v1::{admin_service_server, membership_service_server, quorum_service_server};
use tokio::time::{Duration, timeout};
use tonic::{Code, Request, Response, Status};
use tonic_health::{
    ServingStatus,
    pb::{
        HealthCheckRequest, HealthCheckResponse, health_check_response,
        health_server::{Health, HealthServer},
    },
    server::{HealthReporter, HealthService},
};

use super::{services::SERVICES, shared::context::Context};

/// The services that are useful without quorum.
const LOCAL_SERVICES: [&str; 3] =
    [admin_service_server::SERVICE_NAME, membership_service_server::SERVICE_NAME, quorum_service_server::SERVICE_NAME];
/// Polling interval for the agent's problems, which send no change notifications.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Checks that the node is ready.
///
/// # Errors
/// The reason as text.
pub fn readiness(handle: &Handle, problems: &Problems) -> Result<(), String> {
    if *handle.watch_departure().borrow() != Departure::Staying {
        return Err(NotReady::Leaving.to_string());
    }
    let is_alone = handle.view().view.is_none_or(|view| view.members.len() < 2);
    match problems.first(Subject::Refused).filter(|_| is_alone).or_else(|| problems.first(Subject::Database)) {
        Some(problem) => Err(problem.text),
        None => handle.readiness().not_ready.map_or(Ok(()), |reason| Err(reason.to_string())),
    }
}

/// Wraps the library's health service, so that watching an unknown name is no error. The protocol requires
/// SERVICE_UNKNOWN, and a stream that stays open.
pub(super) struct HealthHandler(HealthService);

#[tonic::async_trait]
impl Health for HealthHandler {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(&self, request: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        self.0.check(request).await
    }

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let stream = match self.0.watch(request).await {
            Ok(known) => known.into_inner().boxed(),
            Err(status) if status.code() == Code::NotFound => {
                let status = health_check_response::ServingStatus::ServiceUnknown.into();
                // All names are registered at the start, so an unknown name never becomes known.
                once(async move { Ok(HealthCheckResponse { status }) }).chain(pending()).boxed()
            }
            Err(status) => return Err(status),
        };
        Ok(Response::new(stream))
    }
}

/// Returns the health service with all names registered, and the reporter that updates them.
pub(super) async fn service() -> (HealthServer<HealthHandler>, HealthReporter) {
    let reporter = HealthReporter::new();
    reporter.set_service_status("", ServingStatus::NotServing).await;
    for service in SERVICES {
        reporter.set_service_status(service, ServingStatus::Serving).await;
    }
    (HealthServer::new(HealthHandler(HealthService::from_health_reporter(reporter.clone()))), reporter)
}

/// Keeps the reported status up to date until the agent stops.
pub(super) async fn report_status(reporter: HealthReporter, context: Arc<Context>) {
    let set = async |name: &str, is_serving| {
        reporter
            .set_service_status(name, if is_serving { ServingStatus::Serving } else { ServingStatus::NotServing })
            .await;
    };
    let (mut changes, mut departure) = (context.handle.watch_readiness(), context.handle.watch_departure());
    let follow = async {
        // Watchers get every status that is set, so set only the changes.
        let (mut was_ready, mut had_data) = (false, true);
        loop {
            let is_stale = changes.borrow_and_update().stale.is_some();
            let is_ready = readiness(&context.handle, &context.problems).is_ok();
            let has_data = !is_stale || context.handle.cluster().is_none();
            if std::mem::replace(&mut was_ready, is_ready) != is_ready {
                set("", is_ready).await;
            }
            if std::mem::replace(&mut had_data, has_data) != has_data {
                for service in SERVICES.into_iter().filter(|service| !LOCAL_SERVICES.contains(service)) {
                    set(service, has_data).await;
                }
            }
            if let Ok(Err(_)) = timeout(POLL_INTERVAL, changes.changed()).await {
                return;
            }
        }
    };
    tokio::select! {
        () = follow => {}
        _ = departure.wait_for(|now| *now != Departure::Staying) => {}
        () = context.stopping.cancelled() => {}
    }
    for service in SERVICES.into_iter().chain([""]) {
        set(service, false).await;
    }
}
