//! Limits the cost of reading a request: its size, its time, and its share of a memory budget for all requests.
//!
//! This layer is in front of all services. Without it, every stream of every connection could send the largest request
//! except for its last byte, and hold that memory forever. The layer also ends the probation of a connection, and
//! refuses connections over the limit.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{
    TryFutureExt,
    future::{Either, MapOk, Ready, ready},
};
use hyper::{
    Request, Response,
    body::{Bytes, Frame},
};
use quorate_agent_config::memory::memory_limit;
use quorate_agent_runtime::metrics::Metrics;
use quorate_agent_transport::SocketInfo;
use quorate_core::values::MAX_CHANGE_BYTES;
use tokio::time::{Sleep, sleep};
use tonic::{Code, Status, body::Body};
use tower::{Layer, Service};

use super::{services::MAX_REQUEST_BYTES, shared::error::ApiError};

/// Maximum bytes of all requests that are being read, unless the memory limit is low.
const MAX_BUDGET_BYTES: usize = 64 * 1024 * 1024;
/// Overhead of a header in bytes, beyond its text.
const HEADER_OVERHEAD_BYTES: usize = 64;
/// The services and methods whose request is a stream, and has no time limit.
const STREAMING_PATHS: [&str; 7] = [
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Watch/Watch",
    "/grpc.reflection.",
    "/quorate.v1.AdminService/Restore",
    "/quorate.v1.CallService/StreamCalls",
    "/quorate.v1.SessionService/KeepAlive",
    "/quorate.v1.RecoveryService/Participate",
];
/// The services whose requests may be larger than others.
const LARGE_PATHS: [&str; 2] = ["/quorate.v1.ValueService/", "/quorate.v1.EtcdService/"];
/// The bytes before a message: whether it is compressed, and its length.
const FRAME_HEADER_BYTES: usize = 5;

/// Tower layer that applies the intake limits to a service.
#[derive(Clone, Debug)]
pub struct RequestLimitLayer {
    budget: ReadBudget,
    read_timeout: Duration,
    /// The limit of another protocol, in place of those of the API.
    message_limit: Option<MessageLimit>,
}

/// Maximum bytes of a message, and the error for a message of a given size.
type MessageLimit = (usize, fn(usize) -> Status);

impl RequestLimitLayer {
    /// Creates the layer. `read_timeout` limits the time for reading a request.
    pub fn new(metrics: &Metrics, read_timeout: Duration) -> Self {
        let limit = (memory_limit() / 8).clamp(2 * MAX_CHANGE_BYTES, MAX_BUDGET_BYTES);
        Self {
            budget: ReadBudget { limit, used: Arc::default(), metrics: metrics.clone() },
            read_timeout,
            message_limit: None,
        }
    }

    /// Returns a layer for another protocol, which has its own limit and error. Both layers share their memory.
    #[must_use]
    pub fn with_message_limit(&self, max_bytes: usize, too_large: fn(usize) -> Status) -> Self {
        Self { message_limit: Some((max_bytes, too_large)), ..self.clone() }
    }

    /// Returns an empty share of the memory, for a request that is not gRPC.
    #[must_use]
    pub fn reservation(&self) -> Reservation {
        Reservation { budget: self.budget.clone(), bytes: 0 }
    }

    /// Returns the time limit for reading a request.
    #[must_use]
    pub fn read_timeout(&self) -> Duration {
        self.read_timeout
    }
}

impl<S> Layer<S> for RequestLimitLayer {
    type Service = RequestLimit<S>;

    fn layer(&self, inner: S) -> RequestLimit<S> {
        RequestLimit { inner, layer: self.clone() }
    }
}

/// A service wrapped by the intake limits.
#[derive(Clone, Debug)]
pub struct RequestLimit<S> {
    inner: S,
    layer: RequestLimitLayer,
}

impl<S> Service<Request<Body>> for RequestLimit<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future =
        Either<Ready<Result<Self::Response, Infallible>>, MapOk<S::Future, fn(Self::Response) -> Self::Response>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let RequestLimitLayer { budget, read_timeout, message_limit } = &self.layer;
        if let Some(socket) = request.extensions().get::<SocketInfo>() {
            if socket.is_spare {
                budget.metrics.request_refused("connections");
                let full = ApiError::LimitReached { resource: "connections", limit: None };
                return Either::Left(ready(Ok(Status::from(full).into_http())));
            }
            socket.admission.admit();
        }
        let header_bytes = request
            .headers()
            .iter()
            .map(|(name, value)| name.as_str().len() + value.len() + HEADER_OVERHEAD_BYTES)
            .sum();
        let reservation = match budget.reserve(header_bytes) {
            Ok(reservation) => reservation,
            Err(full) => return Either::Left(ready(Ok(full.into_http()))),
        };
        let (max_bytes, time_limit) = match request.uri().path() {
            path if LARGE_PATHS.iter().any(|large| path.starts_with(large)) => {
                (MAX_CHANGE_BYTES + MAX_REQUEST_BYTES, Some(*read_timeout))
            }
            path if STREAMING_PATHS.iter().any(|streamed| path.starts_with(streamed)) => (MAX_REQUEST_BYTES, None),
            _ => (MAX_REQUEST_BYTES, Some(*read_timeout)),
        };
        let (max_bytes, too_large) =
            (message_limit.map_or(max_bytes, |limit| limit.0), message_limit.map(|limit| limit.1));
        let request = request.map(|body| {
            Body::new(LimitedBody { too_large, ..LimitedBody::new(body, reservation, max_bytes, time_limit) })
        });
        Either::Right(self.inner.call(request).map_ok(with_reason))
    }
}

fn with_reason(response: Response<Body>) -> Response<Body> {
    Status::from_header_map(response.headers()).as_ref().and_then(decode_error).map_or(response, Status::into_http)
}

/// Returns the typed error for a request that cannot be decoded. The library reports this case as an internal error
/// without a reason.
pub(super) fn decode_error(status: &Status) -> Option<Status> {
    (status.code() == Code::Internal && status.details().is_empty())
        .then(|| ApiError::bad_request("request", format!("cannot be read: {}", status.message())).into())
}

/// The memory budget that all requests share.
#[derive(Clone, Debug)]
struct ReadBudget {
    limit: usize,
    used: Arc<AtomicUsize>,
    metrics: Metrics,
}

impl ReadBudget {
    fn reserve(&self, bytes: usize) -> Result<Reservation, Status> {
        let mut reservation = Reservation { budget: self.clone(), bytes: 0 };
        reservation.grow(bytes).map(|()| reservation)
    }

    fn refuse(&self, reason: &'static str, error: ApiError) -> Status {
        self.metrics.request_refused(reason);
        error.into()
    }
}

/// One request's share of the budget, released on drop.
#[derive(Debug)]
pub struct Reservation {
    budget: ReadBudget,
    bytes: usize,
}

impl Reservation {
    /// Takes more bytes.
    ///
    /// # Errors
    /// `RESOURCE_EXHAUSTED` if all requests together take too many.
    pub fn grow(&mut self, bytes: usize) -> Result<(), Status> {
        self.bytes += bytes;
        let used = self.budget.used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if used <= self.budget.limit {
            return Ok(());
        }
        let resource = "bytes of requests that are being read";
        Err(self.budget.refuse("room", ApiError::LimitReached { resource, limit: Some(self.budget.limit) }))
    }

    /// Returns bytes that were taken.
    pub fn shrink(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.budget.used.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The body of a request, measured while it is read. A stream may have any number of messages, so each of them is
/// measured separately.
#[derive(Debug)]
struct LimitedBody {
    body: Body,
    reservation: Reservation,
    /// Maximum size in bytes.
    max_bytes: usize,
    /// The error of another protocol for a larger message.
    too_large: Option<fn(usize) -> Status>,
    /// Deadline for reading the body; none for a stream.
    deadline: Option<Pin<Box<Sleep>>>,
    /// The first bytes, which hold the length of the message.
    frame_header: Vec<u8>,
    bytes_read: usize,
}

impl LimitedBody {
    fn new(body: Body, reservation: Reservation, max_bytes: usize, time_limit: Option<Duration>) -> Self {
        Self {
            body,
            reservation,
            max_bytes,
            too_large: None,
            deadline: time_limit.map(|time_limit| Box::pin(sleep(time_limit))),
            frame_header: Vec::new(),
            bytes_read: 0,
        }
    }

    fn on_data(&mut self, mut data: &[u8]) -> Result<(), Status> {
        if self.deadline.is_some() {
            return self.count(data);
        }
        while !data.is_empty() {
            let missing = self.declared_length().map_or(FRAME_HEADER_BYTES, |declared| FRAME_HEADER_BYTES + declared)
                - self.bytes_read;
            let (piece, rest) = data.split_at(missing.min(data.len()));
            self.count(piece)?;
            if self.declared_length().is_some_and(|declared| self.bytes_read == FRAME_HEADER_BYTES + declared) {
                self.reservation.shrink(self.bytes_read);
                self.frame_header.clear();
                self.bytes_read = 0;
            }
            data = rest;
        }
        Ok(())
    }

    /// Returns the announced length of the message, once it is known.
    fn declared_length(&self) -> Option<usize> {
        match *self.frame_header {
            [_, a, b, c, d] => Some(u32::from_be_bytes([a, b, c, d]) as usize),
            _ => None,
        }
    }

    fn count(&mut self, data: &[u8]) -> Result<(), Status> {
        self.bytes_read += data.len();
        let missing = FRAME_HEADER_BYTES - self.frame_header.len();
        self.frame_header.extend(data.iter().take(missing));
        let declared = self.declared_length().unwrap_or_default();
        let max_bytes = self.max_bytes;
        if declared.max(self.bytes_read.saturating_sub(FRAME_HEADER_BYTES)) > max_bytes {
            let problem = format!("has {} bytes; allowed are at most {max_bytes}", declared.max(self.bytes_read));
            let error = self.reservation.budget.refuse("size", ApiError::bad_request("request", problem));
            return Err(self.too_large.map_or(error, |too_large| too_large(declared)));
        }
        self.reservation.grow(data.len())
    }

    fn poll_deadline(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let Some(deadline) = &mut self.deadline else { return Poll::Pending };
        deadline.as_mut().poll(cx).map(|()| {
            let problem = "did not arrive in time (limits.handshake_timeout of the agent)";
            self.reservation.budget.refuse("time", ApiError::bad_request("request", problem))
        })
    }
}

impl hyper::body::Body for LimitedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match Pin::new(&mut self.body).poll_frame(cx) {
            Poll::Ready(Some(Ok(frame))) => {
                let measured = frame.data_ref().map_or(Ok(()), |data| self.on_data(data));
                Poll::Ready(Some(measured.map(|()| frame)))
            }
            Poll::Ready(ended) => Poll::Ready(ended),
            Poll::Pending => self.poll_deadline(cx).map(|timed_out| Some(Err(timed_out))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use prost::Message as _;
    use prost_types::FileDescriptorSet;
    use quorate_agent_runtime::metrics::Metrics;
    use quorate_proto::FILE_DESCRIPTOR_SET;
    use tonic::Code;

    use super::{LimitedBody, MAX_BUDGET_BYTES, MAX_REQUEST_BYTES, ReadBudget, STREAMING_PATHS};

    fn budget() -> ReadBudget {
        ReadBudget { limit: MAX_BUDGET_BYTES, used: std::sync::Arc::default(), metrics: Metrics::new("1.0", "c", "n1") }
    }

    #[test]
    fn l1_requests_share_and_release_one_budget() {
        let budget = budget();
        let first = budget.reserve(MAX_BUDGET_BYTES - 1).unwrap();
        assert_eq!(budget.reserve(2).unwrap_err().code(), Code::ResourceExhausted);
        drop(first);
        assert!(budget.reserve(MAX_BUDGET_BYTES).is_ok());
    }

    #[test]
    fn all_client_streams_are_exempt_from_read_timeout() {
        let schema = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
        let mut streams = Vec::new();
        for file in schema.file.iter().filter(|file| file.package() == "quorate.v1") {
            for service in &file.service {
                let streamed = service.method.iter().filter(|method| method.client_streaming());
                streams.extend(streamed.map(|rpc| format!("/quorate.v1.{}/{}", service.name(), rpc.name())));
            }
        }
        assert!(streams.len() > 1);
        for path in streams {
            assert!(STREAMING_PATHS.contains(&path.as_str()), "{path}");
        }
    }

    #[test]
    fn l1_request_is_refused_by_declared_length() {
        let mut body =
            LimitedBody::new(tonic::body::Body::empty(), budget().reserve(0).unwrap(), MAX_REQUEST_BYTES, None);
        let length = u32::try_from(MAX_REQUEST_BYTES + 1).unwrap().to_be_bytes();
        assert!(body.on_data(&[0]).is_ok());
        assert_eq!(body.on_data(&length).unwrap_err().code(), Code::InvalidArgument);
    }

    #[test]
    fn l1_stream_is_limited_per_message() {
        let (budget, message) = (budget(), [&[0, 0, 0, 1, 0][..], &[7; 256]].concat());
        let mut body =
            LimitedBody::new(tonic::body::Body::empty(), budget.reserve(30).unwrap(), MAX_REQUEST_BYTES, None);
        for _ in 0..2 * MAX_REQUEST_BYTES / message.len() {
            body.on_data(&message).unwrap();
        }
        assert_eq!(body.reservation.bytes, 30, "what has been read is held no more");
        for piece in message.repeat(2).chunks(3) {
            body.on_data(piece).unwrap();
        }
        assert_eq!((body.bytes_read, body.reservation.bytes), (0, 30));
        body.on_data(&message.repeat(3)[..600]).unwrap();
        assert_eq!(body.reservation.bytes, 30 + 600 - 2 * message.len());
        drop(body);
        assert!(budget.reserve(MAX_BUDGET_BYTES).is_ok());
    }

    #[tokio::test]
    async fn l1_unary_request_is_limited_as_a_whole() {
        let mut body = LimitedBody::new(
            tonic::body::Body::empty(),
            budget().reserve(0).unwrap(),
            300,
            Some(std::time::Duration::MAX),
        );
        let message = [&[0, 0, 0, 1, 0][..], &[7; 256]].concat();
        body.on_data(&message).unwrap();
        assert_eq!(body.on_data(&message).unwrap_err().code(), Code::InvalidArgument);
    }
}
