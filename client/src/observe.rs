//! What a program sees of its calls: spans and events of [`tracing`], and an observer for metrics.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tracing::{Span, debug, debug_span, field};

use crate::error::Cause;

/// One attempt of a call at one agent. See [`ClientOptions::observer`](crate::ClientOptions::observer).
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct AttemptReport<'a> {
    /// The method, such as `AcquireLock`; `call` for a [`Client::call`](crate::Client::call) of something else.
    pub method: &'static str,
    /// The endpoint, as `host:port`.
    pub endpoint: &'a str,
    /// How long the attempt took.
    pub took: Duration,
    /// Why it failed; `None` when the agent answered.
    pub failure: Option<&'a Cause>,
}

/// What is told of each attempt.
#[derive(Clone)]
pub(crate) struct Observer(Arc<dyn Fn(&AttemptReport<'_>) + Send + Sync>);

impl Observer {
    pub(crate) fn new(observer: impl Fn(&AttemptReport<'_>) + Send + Sync + 'static) -> Self {
        Self(Arc::new(observer))
    }

    /// Tells it. A panic in it is logged, and the call goes on.
    fn tell(&self, report: &AttemptReport<'_>) {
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

/// The method that is answered with a message of this type.
pub(crate) fn method<T>() -> &'static str {
    let name = std::any::type_name::<T>();
    name.rsplit("::").next().and_then(|name| name.strip_suffix("Response")).unwrap_or("call")
}

/// The span of one attempt, with the names that OpenTelemetry has for its parts.
pub(crate) fn span<T>(endpoint: &str) -> Span {
    debug_span!(
        "quorate",
        otel.name = method::<T>(),
        otel.kind = "client",
        otel.status_code = field::Empty,
        rpc.system = "grpc",
        rpc.method = method::<T>(),
        server.address = endpoint,
        error = field::Empty,
    )
}

/// Tells of an attempt that has ended.
pub(crate) fn attempted<T>(
    observer: Option<&Observer>,
    span: &Span,
    endpoint: &str,
    took: Duration,
    failure: Option<&Cause>,
) {
    if let Some(cause) = failure {
        span.record("otel.status_code", "ERROR");
        span.record("error", field::display(cause));
        debug!(method = method::<T>(), endpoint, %cause, "an attempt failed");
    }
    if let Some(observer) = observer {
        observer.tell(&AttemptReport { method: method::<T>(), endpoint, took, failure });
    }
}

/// The function of [`ClientOptions::on_stale`](crate::ClientOptions::on_stale).
#[derive(Clone)]
pub(crate) struct StaleHandler(pub(crate) Arc<dyn Fn(&str) + Send + Sync>);

impl StaleHandler {
    /// Calls it. A panic in it is logged, and the call goes on.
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
    fn a_method_is_known_by_its_answer() {
        assert_eq!(method::<v1::AcquireLockResponse>(), "AcquireLock");
        assert_eq!(method::<Vec<u8>>(), "call");
    }
}
