//! Keeps calls that require quorum away from stale data (C3), and marks the responses of all other calls.
//!
//! A call requires quorum by its metadata, or by the field `require_quorum`, which has the same number in all requests. The check
//! comes before that of the access rules, because these may be stale too.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context as TaskContext, Poll, ready},
};

use futures_util::future::{BoxFuture, Either};
use http_body_util::{BodyExt, Full};
use hyper::{
    HeaderMap, Request, Response,
    body::{Body as _, Bytes, Frame},
    header::HeaderValue,
};
use prost::Message;
use quorate_agent_access::Method;
use quorate_core::{Readiness, StaleReason};
use quorate_proto::v1::{EventKind, WatchEventsRequest};
use tonic::{Status, body::Body};
use tower::{Layer, Service};

use super::shared::{context::Context, error::ApiError};

/// The metadata of a call that requires quorum.
const REQUIRE_QUORUM_HEADER: &str = "quorate-require-quorum";
/// The metadata of a response from stale data.
const STALE_HEADER: &str = "quorate-stale";
/// Bytes before a message.
const FRAME_HEADER_BYTES: usize = 5;

/// Methods that are about the answering agent, or that report the loss of quorum themselves.
const EXEMPT_METHODS: [&str; 8] = [
    "AdminService/GetAgent",
    "MembershipService/Leave",
    "MembershipService/WatchMembership",
    "QuorumService/ForceNewCluster",
    "QuorumService/GetQuorum",
    "QuorumService/WatchQuorum",
    "RecoveryService/Participate",
    "SessionService/KeepAlive",
];
/// Methods that wait for other clients, and keep their place when the call ends.
const QUEUEING_METHODS: [&str; 5] = [
    "BarrierService/AwaitBarrier",
    "BarrierService/EnterBarrier",
    "BarrierService/LeaveBarrier",
    "ElectionService/Campaign",
    "LockService/AcquireLock",
];

/// The field of a request by which it requires quorum.
#[derive(Message)]
struct QuorumRequirement {
    #[prost(bool, tag = "15")]
    require_quorum: bool,
}

/// Marks the request of a call that requires quorum, for a service that ends its call by itself.
#[derive(Clone, Copy, Debug)]
pub struct RequiresQuorum;

/// Marks a response with values from this agent's own copy.
#[derive(Clone, Copy, Debug)]
pub struct LocalRead;

/// Tower layer that checks one level's calls for stale data.
#[derive(Clone, Debug)]
pub struct StalenessLayer(pub Arc<Context>);

/// The services behind a [`StalenessLayer`].
#[derive(Clone, Debug)]
pub struct Staleness<S> {
    inner: S,
    context: Arc<Context>,
}

impl<S> Layer<S> for StalenessLayer {
    type Service = Staleness<S>;

    fn layer(&self, inner: S) -> Staleness<S> {
        Staleness { inner, context: self.0.clone() }
    }
}

impl<S> Service<Request<Body>> for Staleness<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send> + Clone + Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        // The requests of StreamCalls are checked one by one.
        let is_checked =
            |method: &&Method| !EXEMPT_METHODS.contains(&&*method.name) && method.name != super::call::STREAM_CALLS;
        let Some(method) = Method::by_path(request.uri().path()).filter(is_checked) else {
            return Either::Left(self.inner.call(request));
        };
        let replacement = self.inner.clone();
        let (service, context) = (std::mem::replace(&mut self.inner, replacement), self.context.clone());
        Either::Right(Box::pin(async move {
            Ok(check(&context, method, request, service).await.unwrap_or_else(Status::into_http))
        }))
    }
}

async fn check<S>(
    context: &Context,
    method: &Method,
    request: Request<Body>,
    mut service: S,
) -> Result<Response<Body>, Status>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    let (mut request, is_required) = read_requirement(method, request).await?;
    if !is_required {
        let Ok(mut response) = service.call(request).await;
        if !is_confirmed(method, &response) && staleness_check(method)(&context.handle.readiness()).is_some() {
            response.headers_mut().insert(STALE_HEADER, HeaderValue::from_static("true"));
        }
        return Ok(response);
    }
    request.extensions_mut().insert(RequiresQuorum);
    let call = async move {
        let Ok(response) = service.call(request).await;
        Ok(response)
    };
    let response = context.requiring_quorum(method, call).await?;
    if !method.is_streaming || !may_interrupt(method) || response.body().is_end_stream() {
        return Ok(response);
    }
    let stale = Some(Box::pin(context.until_stale_by(staleness_check(method))) as BoxFuture<'static, ApiError>);
    Ok(response.map(|body| Body::new(UntilStale { body, stale })))
}

/// Returns whether a request requires quorum. Reads its message if that may say so, and puts it back.
async fn read_requirement(method: &Method, request: Request<Body>) -> Result<(Request<Body>, bool), Status> {
    let by_metadata = match request.headers().get(REQUIRE_QUORUM_HEADER).map(HeaderValue::as_bytes) {
        None | Some(b"false") => false,
        Some(b"true") => true,
        Some(_) => return Err(ApiError::bad_request(REQUIRE_QUORUM_HEADER, "must be true or false").into()),
    };
    let watches_events = method.name == "EventService/WatchEvents";
    if !watches_events && (by_metadata || !method.may_require_quorum) {
        return Ok((request, by_metadata));
    }
    let (head, body) = request.into_parts();
    let bytes = body.collect().await?.to_bytes();
    // The service reports a message that cannot be read.
    let message = bytes.get(FRAME_HEADER_BYTES..).unwrap_or_default();
    let is_required = by_metadata || QuorumRequirement::decode(message).is_ok_and(|request| request.require_quorum);
    let is_exempt =
        watches_events && WatchEventsRequest::decode(message).is_ok_and(|watch| is_about_membership(&watch));
    Ok((Request::from_parts(head, Body::new(Full::new(bytes))), is_required && !is_exempt))
}

fn is_about_membership(request: &WatchEventsRequest) -> bool {
    use EventKind::{Quorum, TransitionStarted, View, ViewStable};
    !request.kinds.is_empty()
        && request.kinds().all(|kind| matches!(kind, View | TransitionStarted | ViewStable | Quorum))
}

/// Whether a quorum has confirmed a response. Values can have a leader before this agent has a grant.
fn is_confirmed(method: &Method, response: &Response<Body>) -> bool {
    is_about_storage(method)
        && !method.is_streaming
        && !response.headers().contains_key(Status::GRPC_STATUS)
        && response.extensions().get::<LocalRead>().is_none()
}

fn is_about_storage(method: &Method) -> bool {
    ["ValueService/", "EtcdService/"].iter().any(|service| method.name.starts_with(service))
}

/// A function that returns why the data of a method is stale.
type StalenessCheck = fn(&Readiness) -> Option<StaleReason>;

fn staleness_check(method: &Method) -> StalenessCheck {
    if is_about_storage(method) || method.name == "AdminService/Backup" {
        Readiness::stale_storage
    } else {
        |now| now.stale
    }
}

/// Whether a call can end at any moment without leaving its outcome unknown: it reads, or it waits in a queue.
fn may_interrupt(method: &Method) -> bool {
    method.only_reads() || QUEUEING_METHODS.contains(&&*method.name)
}

impl Context {
    /// Executes a call of this method unless the data of this agent is stale. A call that reads or waits ends when it turns stale.
    ///
    /// # Errors
    /// [`ApiError::Stale`], and those of the call.
    pub async fn requiring_quorum<T>(
        &self,
        method: &Method,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        if let Some(reason) = staleness_check(method)(&self.handle.readiness()) {
            return Err(ApiError::Stale(reason).into());
        }
        tokio::select! {
            biased;
            result = call => result,
            stale = self.until_stale_by(staleness_check(method)), if may_interrupt(method) => Err(stale.into()),
        }
    }

    /// Waits until the data of this agent is stale, and returns the error that says so.
    pub fn until_stale(&self) -> impl Future<Output = ApiError> + Send + use<> {
        self.until_stale_by(|now| now.stale)
    }

    fn until_stale_by(&self, stale: StalenessCheck) -> impl Future<Output = ApiError> + Send + use<> {
        let mut readiness = self.handle.watch_readiness();
        async move {
            let reason = readiness.wait_for(|now| stale(now).is_some()).await.ok().and_then(|now| stale(&now));
            reason.map_or(ApiError::Stopping, ApiError::Stale)
        }
    }
}

/// The body of a stream, which ends with an error when the data of the agent turns stale.
struct UntilStale {
    body: Body,
    /// None after the end.
    stale: Option<BoxFuture<'static, ApiError>>,
}

impl hyper::body::Body for UntilStale {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body, stale: Some(stale) } = &mut *self else { return Poll::Ready(None) };
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) {
            return Poll::Ready(frame);
        }
        let status = Status::from(ready!(stale.as_mut().poll(cx)));
        self.stale = None;
        let mut trailers = HeaderMap::new();
        Poll::Ready(Some(status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))))
    }
}
