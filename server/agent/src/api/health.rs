//! The standard health service. The agent as a whole (the empty name) serves while the node is ready, as with `/readyz` (C5).
//! The services that report on the node itself serve from the start. The others do not while a formed cluster has left the node
//! behind (C3). Nothing serves once the node leaves.

use std::sync::Arc;

use futures_util::{
    StreamExt,
    stream::{BoxStream, once, pending},
};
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
use crate::{
    driver::{Departure, Handle},
    problems::{Problems, Subject},
};

/// The services that are of use without quorum.
const LOCAL: [&str; 3] =
    [admin_service_server::SERVICE_NAME, membership_service_server::SERVICE_NAME, quorum_service_server::SERVICE_NAME];
/// Time between two looks at the problems of the agent, whose changes wake nobody.
const POLL: Duration = Duration::from_secs(1);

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
        None => handle.readiness().not_ready.map_or(Ok(()), |why| Err(why.to_string())),
    }
}

/// The library's service, but that watching an unknown name is no error: the protocol wants SERVICE_UNKNOWN, and a stream
/// that goes on.
pub(super) struct Checks(HealthService);

#[tonic::async_trait]
impl Health for Checks {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(&self, request: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        self.0.check(request).await
    }

    async fn watch(&self, request: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let stream = match self.0.watch(request).await {
            Ok(known) => known.into_inner().boxed(),
            Err(status) if status.code() == Code::NotFound => {
                let status = health_check_response::ServingStatus::ServiceUnknown.into();
                // All names are there from the start, so that one never becomes known.
                once(async move { Ok(HealthCheckResponse { status }) }).chain(pending()).boxed()
            }
            Err(status) => return Err(status),
        };
        Ok(Response::new(stream))
    }
}

/// The service with all its names, and what keeps them up to date.
pub(super) async fn service() -> (HealthServer<Checks>, HealthReporter) {
    let reporter = HealthReporter::new();
    reporter.set_service_status("", ServingStatus::NotServing).await;
    for service in SERVICES {
        reporter.set_service_status(service, ServingStatus::Serving).await;
    }
    (HealthServer::new(Checks(HealthService::from_health_reporter(reporter.clone()))), reporter)
}

/// Keeps the reported status up to date until the agent stops.
pub(super) async fn report(reporter: HealthReporter, context: Arc<Context>) {
    let set = async |name: &str, serves| {
        reporter
            .set_service_status(name, if serves { ServingStatus::Serving } else { ServingStatus::NotServing })
            .await;
    };
    let (mut changes, mut departure) = (context.handle.watch_readiness(), context.handle.watch_departure());
    let follow = async {
        // Watchers get every status that is set, so only changes are.
        let (mut was_ready, mut had_data) = (false, true);
        loop {
            let is_stale = changes.borrow_and_update().stale.is_some();
            let is_ready = readiness(&context.handle, &context.problems).is_ok();
            let has_data = !is_stale || context.handle.cluster().is_none();
            if std::mem::replace(&mut was_ready, is_ready) != is_ready {
                set("", is_ready).await;
            }
            if std::mem::replace(&mut had_data, has_data) != has_data {
                for service in SERVICES.into_iter().filter(|service| !LOCAL.contains(service)) {
                    set(service, has_data).await;
                }
            }
            if let Ok(Err(_)) = timeout(POLL, changes.changed()).await {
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
