//! Gives each call its permit, as a [`Caller`] in the extensions of its request. A method that declares no right is not
//! served (A1).

use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context as TaskContext, Poll},
};

use futures_util::future::{BoxFuture, Either};
use http_body_util::{BodyExt, StreamBody};
use hyper::{Request, Response};
use quorate_agent_access::{AccessError, Method, Permit};
use quorate_agent_host::scheduling;
use quorate_agent_transport::SocketInfo;
use quorate_core::access::{self, Need};
use quorate_proto::v1::Right;
use tonic::{Status, body::Body};
use tower::{Layer, Service};

use super::{
    at::LEVEL_HEADER,
    call::STREAM_CALLS,
    shared::{
        context::{Caller, Context},
        error::ApiError,
        watch::trailers,
    },
};

/// Tower layer that checks the access of one level's calls.
#[derive(Clone, Debug)]
pub struct PermitLayer(pub Arc<Context>);

/// The services wrapped by the permit layer.
#[derive(Clone, Debug)]
pub struct PermitService<S> {
    inner: S,
    context: Arc<Context>,
}

impl<S> Layer<S> for PermitLayer {
    type Service = PermitService<S>;

    fn layer(&self, inner: S) -> PermitService<S> {
        PermitService { inner, context: self.0.clone() }
    }
}

impl<S> Service<Request<Body>> for PermitService<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible, Future: Send> + Clone + Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        // The permit of a lower level is never valid here.
        request.extensions_mut().remove::<Caller>();
        let method = Method::by_path(request.uri().path());
        // Programs stop when they cannot read quorum, so not even a bad key prevents that.
        let reads_quorum =
            method.is_some_and(|method| method.right == Right::Anyone && method.name.starts_with("QuorumService/"));
        let reader = request.extensions().get::<SocketInfo>().filter(|_| reads_quorum);
        if let Some(Err(error)) = reader.map(|socket| self.context.gate.count_quorum_reader(socket, request.headers()))
        {
            return Either::Right(Box::pin(async move { Ok(Status::from(ApiError::from(error)).into_http()) }));
        }
        if reads_quorum {
            request.extensions_mut().insert(Caller::system(&self.context));
        }
        if reads_quorum || !Method::is_public(request.uri().path()) {
            return Either::Left(self.inner.call(request));
        }
        let replacement = self.inner.clone();
        let (mut service, context) = (std::mem::replace(&mut self.inner, replacement), self.context.clone());
        Either::Right(Box::pin(async move {
            let Some(method) = method else {
                return Ok(Status::unimplemented("this agent has no such method").into_http());
            };
            let is_for_upper_level =
                request.headers().get(LEVEL_HEADER).is_some_and(|level| *level != context.info.cluster);
            if method.name == STREAM_CALLS {
                // The service of StreamCalls checks each call. A higher level would not apply this level's rules to
                // them.
                if is_for_upper_level {
                    let problem = "must not name a higher level with StreamCalls: call the methods themselves";
                    return Ok(Status::from(ApiError::bad_request(LEVEL_HEADER, problem)).into_http());
                }
                return service.call(request).await;
            }
            let _in_progress = scheduling::ActiveCall::begin();
            let (mut head, body) = request.into_parts();
            let parts = (&head.headers, &head.extensions);
            let permit = match Permit::issue(context.gate.clone(), method, parts, is_for_upper_level).await {
                Ok(permit) => permit,
                Err(error) => return Ok(Status::from(ApiError::from(error)).into_http()),
            };
            if !is_for_upper_level {
                head.extensions.insert(Caller { context, permit });
                return service.call(Request::from_parts(head, body)).await;
            }
            // Only root may define a ticket, and the level above may not enforce that.
            if method.right == Right::Define
                && let Err(error) = permit.require(Need::Right(access::Right::Root))
            {
                return Ok(Status::from(ApiError::from(error)).into_http());
            }
            head.headers.remove(hyper::header::AUTHORIZATION);
            head.extensions.insert(permit.credentials_for_upper_level(&context.info.site));
            let response = service.call(Request::from_parts(head, body)).await?;
            // The end of HoldLock would free a lock on which the client still relies (A7).
            let may_end = method.is_streaming && method.name != "LockService/HoldLock";
            Ok(if may_end { response.map(|body| while_allowed(body, permit)) } else { response })
        }))
    }
}

/// Wraps a stream from a higher level, so that it ends when this level's rules stop allowing it. The seat does not know
/// these rules.
fn while_allowed(mut body: Body, permit: Permit) -> Body {
    if hyper::body::Body::is_end_stream(&body) {
        return body;
    }
    let account = permit.author().account;
    Body::new(StreamBody::new(async_stream::stream! {
        while let Some(frame) = body.frame().await {
            let error = match permit.recheck(0).await {
                Ok(()) if permit.author().account == account => {
                    yield frame;
                    continue;
                }
                // The client calls again, under its new account.
                Ok(()) => AccessError::NoRules,
                Err(error) => error,
            };
            yield trailers(ApiError::from(error).into());
            return;
        }
    }))
}
