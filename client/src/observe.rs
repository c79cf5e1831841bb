//! Observability of calls: spans and events of [`tracing`], and an observer for metrics.

use std::collections::HashMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use prost::Message;
use prost_types::FileDescriptorSet;
use quorate_proto::FILE_DESCRIPTOR_SET;
use tonic::Code;
use tracing::{Span, debug, debug_span, field};

use crate::error::Cause;

/// The Protobuf package of the API.
const PACKAGE: &str = "quorate.v1";

/// One attempt of a call at one agent. See [`ClientOptions::observer`](crate::ClientOptions::observer).
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct AttemptReport<'a> {
    /// The method, such as `AcquireLock`; `call` for a [`Client::call`](crate::Client::call) of an unknown method.
    pub method: &'static str,
    /// The endpoint, as `host:port`.
    pub endpoint: &'a str,
    /// Duration of the attempt.
    pub took: Duration,
    /// The cause of the failure; `None` if the agent answered.
    pub failure: Option<&'a Cause>,
}

/// Callback that receives a report of each attempt.
#[derive(Clone)]
pub(crate) struct Observer(Arc<dyn Fn(&AttemptReport<'_>) + Send + Sync>);

impl Observer {
    pub(crate) fn new(observer: impl Fn(&AttemptReport<'_>) + Send + Sync + 'static) -> Self {
        Self(Arc::new(observer))
    }

    /// Calls the observer. A panic in the observer is logged, and the call continues.
    fn notify(&self, report: &AttemptReport<'_>) {
        if catch_unwind(AssertUnwindSafe(|| (self.0)(report))).is_err() {
            tracing::error!("the observer of the client panicked");
        }
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observer")
    }
}

/// Returns the name of the method that has this response type.
pub(crate) fn method<T>() -> &'static str {
    let name = std::any::type_name::<T>();
    name.rsplit("::").next().and_then(|name| name.strip_suffix("Response")).unwrap_or("call")
}

/// Returns the full name of the service that has a method, such as `quorate.v1.LockService`.
fn service(method: &str) -> &'static str {
    static SERVICES: LazyLock<HashMap<String, String>> = LazyLock::new(|| {
        let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap_or_default().file;
        let services = files.iter().filter(|file| file.package() == PACKAGE).flat_map(|file| &file.service);
        let methods = services.flat_map(|service| service.method.iter().map(move |method| (method, service)));
        methods.map(|(method, service)| (method.name().to_owned(), format!("{PACKAGE}.{}", service.name()))).collect()
    });
    SERVICES.get(method).map_or(PACKAGE, String::as_str)
}

/// Returns the span of one attempt, by OpenTelemetry's conventions for gRPC.
pub(crate) fn span<T>(endpoint: &str) -> Span {
    let address = || endpoint.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<i64>().ok()?)));
    debug_span!(
        "quorate",
        otel.name = format!("{}/{}", service(method::<T>()), method::<T>()),
        otel.kind = "client",
        otel.status_code = field::Empty,
        rpc.system = "grpc",
        rpc.service = service(method::<T>()),
        rpc.method = method::<T>(),
        rpc.grpc.status_code = field::Empty,
        server.address =
            address().map_or(endpoint.trim_start_matches("unix:"), |(host, _)| host.trim_matches(['[', ']'])),
        server.port = address().map(|(_, port)| port),
        error = field::Empty,
    )
}

/// Reports an attempt that has ended.
pub(crate) fn report_attempt<T>(
    observer: Option<&Observer>,
    span: &Span,
    endpoint: &str,
    took: Duration,
    failure: Option<&Cause>,
) {
    let code = match failure {
        None => Code::Ok,
        Some(Cause::Refused(refusal)) => refusal.code,
        Some(Cause::Silent(_)) => Code::DeadlineExceeded,
        Some(_) => Code::Unavailable,
    };
    span.record("rpc.grpc.status_code", i32::from(code));
    if let Some(cause) = failure {
        span.record("otel.status_code", "ERROR");
        span.record("error", field::display(cause));
        debug!(method = method::<T>(), endpoint, %cause, "an attempt failed");
    }
    if let Some(observer) = observer {
        observer.notify(&AttemptReport { method: method::<T>(), endpoint, took, failure });
    }
}

/// The function of [`ClientOptions::on_stale`](crate::ClientOptions::on_stale).
#[derive(Clone)]
pub(crate) struct StaleHandler(pub(crate) Arc<dyn Fn(&str) + Send + Sync>);

impl StaleHandler {
    /// Calls the handler. A panic in the handler is logged, and the call continues.
    pub(crate) fn call(&self, endpoint: &str) {
        if catch_unwind(AssertUnwindSafe(|| (self.0)(endpoint))).is_err() {
            tracing::error!("the handler for stale data panicked");
        }
    }
}

impl fmt::Debug for StaleHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StaleHandler")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::v1;

    #[test]
    fn method_name_comes_from_response_type() {
        assert_eq!(method::<v1::AcquireLockResponse>(), "AcquireLock");
        assert_eq!(method::<Vec<u8>>(), "call");
    }

    #[test]
    fn span_names_the_service_of_its_method() {
        assert_eq!(service(method::<v1::AcquireLockResponse>()), "quorate.v1.LockService");
    }
}
