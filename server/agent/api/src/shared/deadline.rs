//! Tracks the client's deadline for each call. A call that waits for other nodes ends before the deadline, and reports
//! what it waited for.

use std::{
    task::{Context, Poll},
    time::Duration,
};

use hyper::{HeaderMap, Request};
use tokio::{
    task::futures::TaskLocalFuture,
    time::{Instant, timeout},
};
use tonic::Status;
use tower::{Layer, Service};

use super::certainty;

/// The header with a gRPC client's timeout.
const TIMEOUT_HEADER: &str = "grpc-timeout";
/// Time reserved for a response to reach the client. At most half of the client's timeout is reserved.
const RESPONSE_MARGIN: Duration = Duration::from_millis(300);

tokio::task_local! {
    /// Time by which the response to the current call must be sent.
    static UNTIL: Option<Instant>;
}

/// Tower layer that records the deadline of each call.
#[derive(Clone, Copy, Debug)]
pub struct DeadlineLayer;

/// The service wrapped by the deadline layer.
#[derive(Clone, Debug)]
pub struct Deadline<S>(S);

impl<S> Layer<S> for DeadlineLayer {
    type Service = Deadline<S>;

    fn layer(&self, inner: S) -> Deadline<S> {
        Deadline(inner)
    }
}

impl<S: Service<Request<B>>, B> Service<Request<B>> for Deadline<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = TaskLocalFuture<Option<Instant>, certainty::Scope<S::Future>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        UNTIL.scope(parse_timeout(request.headers()).and_then(deadline_for), certainty::scope(self.0.call(request)))
    }
}

/// Executes a call that has no header for its deadline, since it is a message on a stream.
///
/// # Errors
/// Those of the call, and `DEADLINE_EXCEEDED`.
pub async fn with_timeout<T>(
    limit: Option<Duration>,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let call = certainty::scope(call);
    let Some(limit) = limit else { return call.await };
    let timed_out = |_| Err(Status::deadline_exceeded("the timeout of the call has passed"));
    timeout(limit, UNTIL.scope(deadline_for(limit), call)).await.unwrap_or_else(timed_out)
}

/// Returns the time by which to answer a client whose timeout `limit` starts now.
fn deadline_for(limit: Duration) -> Option<Instant> {
    Instant::now().checked_add(limit - RESPONSE_MARGIN.min(limit / 2))
}

/// Returns the time left until the current call's deadline, up to `max`.
#[must_use]
pub fn time_left(max: Duration) -> Duration {
    let deadline = UNTIL.try_with(|deadline| *deadline).ok().flatten();
    deadline.map_or(max, |deadline| max.min(deadline.saturating_duration_since(Instant::now())))
}

/// Runs `work` for at most `max`, and not beyond the current call's deadline. Returns none on timeout.
pub async fn with_deadline<T>(max: Duration, work: impl Future<Output = T>) -> Option<T> {
    timeout(time_left(max), work).await.ok()
}

/// Parses the timeout header: up to eight digits and a unit.
fn parse_timeout(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(TIMEOUT_HEADER)?.to_str().ok()?;
    let (count, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let count: u32 = count.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(3600) * count,
        "M" => Duration::from_secs(60) * count,
        "S" => Duration::from_secs(1) * count,
        "m" => Duration::from_millis(1) * count,
        "u" => Duration::from_micros(1) * count,
        "n" => Duration::from_nanos(1) * count,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_header_parses_all_units() {
        let read = |text: &str| {
            parse_timeout(&HeaderMap::from_iter([(TIMEOUT_HEADER.parse().unwrap(), text.parse().unwrap())]))
        };
        let millis = |count| Some(Duration::from_millis(count));
        assert_eq!(["5S", "250m", "1M", "2000u"].map(read), [millis(5000), millis(250), millis(60_000), millis(2)]);
        assert_eq!(["", "S", "5", "5x", "-5S"].map(read), [None; 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn call_times_out_before_client_deadline() {
        let max = Duration::from_secs(10);
        assert_eq!(time_left(max), max, "no client has said how long");
        let deadline = Instant::now() + Duration::from_secs(2);
        let remaining = UNTIL
            .scope(Some(deadline), async { (time_left(max), with_deadline(max, std::future::pending::<()>()).await) });
        assert_eq!(remaining.await, (Duration::from_secs(2), None));
        assert_eq!(Instant::now(), deadline);
    }
}
