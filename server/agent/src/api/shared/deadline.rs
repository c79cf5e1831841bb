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
const TIMEOUT: &str = "grpc-timeout";
/// Time reserved for a response to reach the client. At most half of the client's timeout is reserved.
const ON_ITS_WAY: Duration = Duration::from_millis(300);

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
        UNTIL.scope(limit(request.headers()).and_then(until), certainty::scope(self.0.call(request)))
    }
}

/// Executes a call that has no header for its deadline, since it is a message on a stream.
///
/// # Errors
/// Those of the call, and `DEADLINE_EXCEEDED`.
pub async fn within<T>(limit: Option<Duration>, call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let call = certainty::scope(call);
    let Some(limit) = limit else { return call.await };
    let late = |_| Err(Status::deadline_exceeded("the timeout of the call has passed"));
    timeout(limit, UNTIL.scope(until(limit), call)).await.unwrap_or_else(late)
}

/// Returns the time by which to answer a client whose timeout `limit` starts now.
fn until(limit: Duration) -> Option<Instant> {
    Instant::now().checked_add(limit - ON_ITS_WAY.min(limit / 2))
}

/// Returns the time left until the current call's deadline, up to `most`.
#[must_use]
pub fn patience(most: Duration) -> Duration {
    let until = UNTIL.try_with(|until| *until).ok().flatten();
    until.map_or(most, |until| most.min(until.saturating_duration_since(Instant::now())))
}

/// Runs `work` for at most `most`, and not beyond the current call's deadline. Returns none on timeout.
pub async fn in_time<T>(most: Duration, work: impl Future<Output = T>) -> Option<T> {
    timeout(patience(most), work).await.ok()
}

/// Parses the timeout header: up to eight digits and a unit.
fn limit(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(TIMEOUT)?.to_str().ok()?;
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
    fn all_units_are_read() {
        let read = |text: &str| limit(&HeaderMap::from_iter([(TIMEOUT.parse().unwrap(), text.parse().unwrap())]));
        let millis = |count| Some(Duration::from_millis(count));
        assert_eq!(["5S", "250m", "1M", "2000u"].map(read), [millis(5000), millis(250), millis(60_000), millis(2)]);
        assert_eq!(["", "S", "5", "5x", "-5S"].map(read), [None; 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_is_given_up_before_its_client_does() {
        let most = Duration::from_secs(10);
        assert_eq!(patience(most), most, "no client has said how long");
        let until = Instant::now() + Duration::from_secs(2);
        let left =
            UNTIL.scope(Some(until), async { (patience(most), in_time(most, std::future::pending::<()>()).await) });
        assert_eq!(left.await, (Duration::from_secs(2), None));
        assert_eq!(Instant::now(), until);
    }
}
