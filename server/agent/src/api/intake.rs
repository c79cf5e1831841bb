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
use quorate_core::values::MAX_CHANGE_BYTES;
use tokio::time::{Sleep, sleep};
use tonic::{Code, Status, body::Body};
use tower::{Layer, Service};

use super::{services::MAX_REQUEST, shared::error::ApiError};
use crate::{config::memory::memory_limit, metrics::Metrics, transport::SocketInfo};

/// Maximum bytes of all requests that are being read, unless the memory limit is low.
const ROOM: usize = 64 * 1024 * 1024;
/// Overhead of a header in bytes, beyond its text.
const HEADER_COST: usize = 64;
/// The services and methods whose request is a stream, and has no time limit.
const STREAMED: [&str; 5] = [
    "/grpc.reflection.",
    "/quorate.v1.AdminService/Restore",
    "/quorate.v1.CallService/StreamCalls",
    "/quorate.v1.SessionService/KeepAlive",
    "/quorate.v1.RecoveryService/Participate",
];
/// The service whose requests may be larger than others.
const VALUES: &str = "/quorate.v1.ValueService/";
/// The bytes before a message: whether it is compressed, and its length.
const PREFIX: usize = 5;

/// Tower layer that applies the intake limits to a service.
#[derive(Clone, Debug)]
pub struct IntakeLayer {
    room: Room,
    patience: Duration,
}

impl IntakeLayer {
    /// Creates the layer. `patience` limits the time for reading a request.
    pub fn new(metrics: &Metrics, patience: Duration) -> Self {
        let limit = (memory_limit() / 8).clamp(2 * MAX_CHANGE_BYTES, ROOM);
        Self { room: Room { limit, held: Arc::default(), metrics: metrics.clone() }, patience }
    }
}

impl<S> Layer<S> for IntakeLayer {
    type Service = Intake<S>;

    fn layer(&self, inner: S) -> Intake<S> {
        Intake { inner, layer: self.clone() }
    }
}

/// A service wrapped by the intake limits.
#[derive(Clone, Debug)]
pub struct Intake<S> {
    inner: S,
    layer: IntakeLayer,
}

impl<S> Service<Request<Body>> for Intake<S>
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
        let IntakeLayer { room, patience } = &self.layer;
        if let Some(socket) = request.extensions().get::<SocketInfo>() {
            if socket.is_spare {
                room.metrics.request_refused("connections");
                let full = ApiError::LimitReached { what: "connections", limit: None };
                return Either::Left(ready(Ok(Status::from(full).into_http())));
            }
            socket.admission.admit();
        }
        let head = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + HEADER_COST).sum();
        let share = match room.share(head) {
            Ok(share) => share,
            Err(full) => return Either::Left(ready(Ok(full.into_http()))),
        };
        let (most, time) = match request.uri().path() {
            path if path.starts_with(VALUES) => (MAX_CHANGE_BYTES + MAX_REQUEST, Some(*patience)),
            path if STREAMED.iter().any(|streamed| path.starts_with(streamed)) => (MAX_REQUEST, None),
            _ => (MAX_REQUEST, Some(*patience)),
        };
        let request = request.map(|body| Body::new(Measured::new(body, share, most, time)));
        Either::Right(self.inner.call(request).map_ok(with_reason))
    }
}

fn with_reason(response: Response<Body>) -> Response<Body> {
    Status::from_header_map(response.headers()).as_ref().and_then(unreadable).map_or(response, Status::into_http)
}

/// Returns the typed error for a request that cannot be decoded. The library reports this case as an internal error
/// without a reason.
pub(super) fn unreadable(status: &Status) -> Option<Status> {
    (status.code() == Code::Internal && status.details().is_empty())
        .then(|| ApiError::bad_request("request", format!("cannot be read: {}", status.message())).into())
}

/// The memory budget that all requests share.
#[derive(Clone, Debug)]
struct Room {
    limit: usize,
    held: Arc<AtomicUsize>,
    metrics: Metrics,
}

impl Room {
    fn share(&self, bytes: usize) -> Result<Share, Status> {
        let mut share = Share { room: self.clone(), bytes: 0 };
        share.grow(bytes).map(|()| share)
    }

    fn refuse(&self, reason: &'static str, error: ApiError) -> Status {
        self.metrics.request_refused(reason);
        error.into()
    }
}

/// One request's share of the budget, released on drop.
#[derive(Debug)]
struct Share {
    room: Room,
    bytes: usize,
}

impl Share {
    fn grow(&mut self, bytes: usize) -> Result<(), Status> {
        self.bytes += bytes;
        let held = self.room.held.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if held <= self.room.limit {
            return Ok(());
        }
        let what = "bytes of requests that are being read";
        Err(self.room.refuse("room", ApiError::LimitReached { what, limit: Some(self.room.limit) }))
    }

    fn shrink(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.room.held.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.room.held.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The body of a request, measured while it is read. A stream may have any number of messages, so each of them is
/// measured separately.
#[derive(Debug)]
struct Measured {
    body: Body,
    share: Share,
    /// Maximum size in bytes.
    most: usize,
    /// Deadline for reading the body; none for a stream.
    end: Option<Pin<Box<Sleep>>>,
    /// The first bytes, which hold the length of the message.
    prefix: Vec<u8>,
    read: usize,
}

impl Measured {
    fn new(body: Body, share: Share, most: usize, time: Option<Duration>) -> Self {
        Self { body, share, most, end: time.map(|time| Box::pin(sleep(time))), prefix: Vec::new(), read: 0 }
    }

    fn on_data(&mut self, mut data: &[u8]) -> Result<(), Status> {
        if self.end.is_some() {
            return self.take(data);
        }
        while !data.is_empty() {
            let missing = self.announced().map_or(PREFIX, |announced| PREFIX + announced) - self.read;
            let (piece, rest) = data.split_at(missing.min(data.len()));
            self.take(piece)?;
            if self.announced().is_some_and(|announced| self.read == PREFIX + announced) {
                self.share.shrink(self.read);
                self.prefix.clear();
                self.read = 0;
            }
            data = rest;
        }
        Ok(())
    }

    /// Returns the announced length of the message, once it is known.
    fn announced(&self) -> Option<usize> {
        match *self.prefix {
            [_, a, b, c, d] => Some(u32::from_be_bytes([a, b, c, d]) as usize),
            _ => None,
        }
    }

    fn take(&mut self, data: &[u8]) -> Result<(), Status> {
        self.read += data.len();
        let missing = PREFIX - self.prefix.len();
        self.prefix.extend(data.iter().take(missing));
        let announced = self.announced().unwrap_or_default();
        let most = self.most;
        if announced.max(self.read.saturating_sub(PREFIX)) > most {
            let problem = format!("has {} bytes; allowed are at most {most}", announced.max(self.read));
            return Err(self.share.room.refuse("size", ApiError::bad_request("request", problem)));
        }
        self.share.grow(data.len())
    }

    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        let Some(end) = &mut self.end else { return Poll::Pending };
        end.as_mut().poll(cx).map(|()| {
            let problem = "did not arrive in time (limits.handshake_timeout of the agent)";
            self.share.room.refuse("time", ApiError::bad_request("request", problem))
        })
    }
}

impl hyper::body::Body for Measured {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match Pin::new(&mut self.body).poll_frame(cx) {
            Poll::Ready(Some(Ok(frame))) => {
                let measured = frame.data_ref().map_or(Ok(()), |data| self.on_data(data));
                Poll::Ready(Some(measured.map(|()| frame)))
            }
            Poll::Ready(ended) => Poll::Ready(ended),
            Poll::Pending => self.poll_end(cx).map(|late| Some(Err(late))),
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
    use quorate_proto::FILE_DESCRIPTOR_SET;
    use tonic::Code;

    use super::{MAX_REQUEST, Measured, ROOM, Room, STREAMED};
    use crate::metrics::Metrics;

    fn room() -> Room {
        Room { limit: ROOM, held: std::sync::Arc::default(), metrics: Metrics::new("1.0", "c", "n1") }
    }

    #[test]
    fn l1_requests_share_one_room_and_give_it_back() {
        let room = room();
        let first = room.share(ROOM - 1).unwrap();
        assert_eq!(room.share(2).unwrap_err().code(), Code::ResourceExhausted);
        drop(first);
        assert!(room.share(ROOM).is_ok());
    }

    #[test]
    fn a_request_that_is_a_stream_by_the_schema_may_last() {
        let schema = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
        let mut streams = Vec::new();
        for file in schema.file.iter().filter(|file| file.package() == "quorate.v1") {
            for service in &file.service {
                let streamed = service.method.iter().filter(|method| method.client_streaming());
                streams.extend(streamed.map(|one| format!("/quorate.v1.{}/{}", service.name(), one.name())));
            }
        }
        assert!(streams.len() > 1);
        for path in streams {
            assert!(STREAMED.contains(&path.as_str()), "{path}");
        }
    }

    #[test]
    fn l1_a_request_is_refused_by_the_length_it_announces() {
        let mut body = Measured::new(tonic::body::Body::empty(), room().share(0).unwrap(), MAX_REQUEST, None);
        let length = u32::try_from(MAX_REQUEST + 1).unwrap().to_be_bytes();
        assert!(body.on_data(&[0]).is_ok());
        assert_eq!(body.on_data(&length).unwrap_err().code(), Code::InvalidArgument);
    }

    #[test]
    fn l1_a_stream_is_measured_message_by_message() {
        let (room, message) = (room(), [&[0, 0, 0, 1, 0][..], &[7; 256]].concat());
        let mut body = Measured::new(tonic::body::Body::empty(), room.share(30).unwrap(), MAX_REQUEST, None);
        for _ in 0..2 * MAX_REQUEST / message.len() {
            body.on_data(&message).unwrap();
        }
        assert_eq!(body.share.bytes, 30, "what has been read is held no more");
        for piece in message.repeat(2).chunks(3) {
            body.on_data(piece).unwrap();
        }
        assert_eq!((body.read, body.share.bytes), (0, 30));
        body.on_data(&message.repeat(3)[..600]).unwrap();
        assert_eq!(body.share.bytes, 30 + 600 - 2 * message.len());
        drop(body);
        assert!(room.share(ROOM).is_ok());
    }

    #[tokio::test]
    async fn l1_any_other_request_is_measured_as_a_whole() {
        let mut body =
            Measured::new(tonic::body::Body::empty(), room().share(0).unwrap(), 300, Some(std::time::Duration::MAX));
        let message = [&[0, 0, 0, 1, 0][..], &[7; 256]].concat();
        body.on_data(&message).unwrap();
        assert_eq!(body.on_data(&message).unwrap_err().code(), Code::InvalidArgument);
    }
}
