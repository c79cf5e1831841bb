//! HTTP/2 between agents: the settings of both ends, and the connection adapter for the generated client.
//!
//! Each call has a TCP connection of its own. The windows are larger than that of TCP, so flow control never holds a frame back.
//! The send buffers are small, so that bulk data waits in the queue of its channel, where heartbeats overtake it.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{Stream, StreamExt, future::BoxFuture, stream::BoxStream};
use hyper::{
    Request, Response,
    body::Incoming,
    client::conn::http2::{Builder as ClientBuilder, SendRequest},
    server::conn::http2::Builder as ServerBuilder,
};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use quorate_proto::codec::MAX_BYTES;
use tonic::body::Body;

/// Maximum size of a message in bytes: the largest frame, and the smaller ones before it in its batch.
pub(super) const MAX_MESSAGE_BYTES: usize = MAX_BYTES + 1024 * 1024;
/// Bytes that the other end may send before this one has read them.
const WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// Maximum size of an HTTP/2 frame in bytes.
const MAX_FRAME_BYTES: u32 = 256 * 1024;
/// Unsent bytes above which HTTP/2, or the kernel, takes no further message.
pub(super) const MAX_UNSENT_BYTES: u32 = 64 * 1024;
/// Maximum size of the headers of a call in bytes.
const MAX_HEADER_BYTES: u32 = 4096;
/// Silence after which the caller of a tunnel sends a ping, and time for the answer. Channels have heartbeats instead.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the settings of the end that accepts.
pub(super) fn server() -> ServerBuilder<TokioExecutor> {
    let mut builder = ServerBuilder::new(TokioExecutor::new());
    builder.max_concurrent_streams(1).max_header_list_size(MAX_HEADER_BYTES).auto_date_header(false);
    builder.initial_stream_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    builder.max_frame_size(MAX_FRAME_BYTES).max_send_buf_size(MAX_UNSENT_BYTES as usize);
    builder
}

/// Returns the settings of the end that dials.
pub(super) fn client(has_keepalive: bool) -> ClientBuilder<TokioExecutor> {
    let mut builder = ClientBuilder::new(TokioExecutor::new());
    builder.initial_stream_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    builder.max_frame_size(MAX_FRAME_BYTES).max_send_buf_size(MAX_UNSENT_BYTES as usize);
    if has_keepalive {
        builder.timer(TokioTimer::new()).keep_alive_interval(KEEPALIVE_INTERVAL).keep_alive_timeout(KEEPALIVE_INTERVAL);
    }
    builder
}

/// One connection, without the buffer and the reconnects of tonic's `Channel`: only the core decides when to dial.
#[derive(Debug)]
pub(super) struct Sender(pub(super) SendRequest<Body>);

impl tower::Service<Request<Body>> for Sender {
    type Response = Response<Incoming>;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, hyper::Result<Self::Response>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<hyper::Result<()>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

/// The messages of a streaming call. The compiler cannot prove that a call with a bare `BoxStream` is `Send`.
pub(super) struct RequestStream<T>(pub(super) BoxStream<'static, T>);

impl<T> Stream for RequestStream<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(cx)
    }
}
