//! Counts the bytes of responses until their clients have read them (L3). This layer comes last before the services.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::{Request, Response, body::Frame};
use quorate_agent_access::Method;
use quorate_agent_transport::SocketInfo;
use tonic::{Status, body::Body};
use tower::{Layer, Service};

use crate::shared::{
    output::{Connection, LARGE_BYTES, OutputBudget, Reader, connection},
    watch::{EncodedStream, trailers},
};

/// Maximum size of a frame. The server asks for the next frame only when the client has made room, which shows its progress.
const SLICE_BYTES: usize = 64 * 1024;
/// The first bytes of a response, which do not count. Most responses are shorter.
const FREE_BYTES: usize = LARGE_BYTES / 4;

/// Tower layer that counts the responses of one level.
#[derive(Clone, Debug)]
pub struct OutletLayer(pub Arc<OutputBudget>);

/// The services behind an [`OutletLayer`].
#[derive(Clone, Debug)]
pub struct Outlet<S> {
    inner: S,
    budget: Arc<OutputBudget>,
}

impl<S> Layer<S> for OutletLayer {
    type Service = Outlet<S>;

    fn layer(&self, inner: S) -> Outlet<S> {
        Outlet { inner, budget: Arc::clone(&self.0) }
    }
}

impl<S> Service<Request<Body>> for Outlet<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send + 'static>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let (budget, connection) = (Arc::clone(&self.budget), request.extensions().get::<SocketInfo>().map(connection));
        let may_refuse = Method::by_path(request.uri().path()).is_some_and(is_single_read);
        let response = self.inner.call(request);
        Box::pin(async move {
            let (mut head, body) = response.await?.into_parts();
            let body = head.extensions.remove::<EncodedStream>().and_then(EncodedStream::into_body).unwrap_or(body);
            let Some(connection) = connection else { return Ok(Response::from_parts(head, body)) };
            let (rest, reader) = <_>::default();
            let counted = CountedBody { body, budget, connection, may_refuse, free_bytes: FREE_BYTES, reader, rest };
            Ok(Response::from_parts(head, Body::new(counted)))
        })
    }
}

/// Whether a method changes nothing, and has one response.
fn is_single_read(method: &Method) -> bool {
    !method.is_streaming && ["/Get", "/List"].iter().any(|verb| method.name.contains(verb))
}

struct CountedBody {
    body: Body,
    budget: Arc<OutputBudget>,
    connection: Connection,
    may_refuse: bool,
    free_bytes: usize,
    reader: Option<Arc<Reader>>,
    /// The bytes of the last frame that are not passed on yet.
    rest: Bytes,
}

impl hyper::body::Body for CountedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        if this.rest.is_empty() {
            let data = match ready!(Pin::new(&mut this.body).poll_frame(cx)).transpose()?.map(Frame::into_data) {
                Some(Ok(data)) => data,
                Some(Err(trailers)) => return Poll::Ready(Some(Ok(trailers))),
                None => return Poll::Ready(None),
            };
            this.free_bytes = this.free_bytes.saturating_sub(data.len());
            if this.free_bytes > 0 {
                return Poll::Ready(Some(Ok(Frame::data(data))));
            }
            if let (true, Err(refusal)) = (this.may_refuse, this.budget.admit_response(data.len())) {
                this.body = Body::empty();
                return Poll::Ready(Some(trailers(refusal.into())));
            }
            this.rest = this.reader.get_or_insert_with(|| this.budget.reader(&this.connection)).count(data);
        } else if let Some(reader) = &this.reader {
            reader.on_progress();
        }
        let slice = if this.rest.len() > SLICE_BYTES {
            this.rest.split_to(SLICE_BYTES)
        } else {
            std::mem::take(&mut this.rest)
        };
        Poll::Ready(Some(Ok(Frame::data(slice))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }
}
