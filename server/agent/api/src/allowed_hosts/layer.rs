//! Tower layer that checks the host of each request before it reaches a service.

use std::{
    convert::Infallible,
    task::{Context, Poll},
};

use futures_util::future::{Either, Ready, ready};
use hyper::{Request, Response};
use tonic::body::Body;
use tower::{Layer, Service};

use super::AllowedHosts;

impl<S> Layer<S> for AllowedHosts {
    type Service = HostCheck<S>;

    fn layer(&self, inner: S) -> HostCheck<S> {
        HostCheck { inner, allowed: self.clone() }
    }
}

/// A service that gets only requests for allowed hosts.
#[derive(Clone, Debug)]
pub struct HostCheck<S> {
    inner: S,
    allowed: AllowedHosts,
}

impl<S> Service<Request<Body>> for HostCheck<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Ready<Result<Self::Response, Infallible>>, S::Future>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.allowed.refusal(&request) {
            Some(refusal) => Either::Left(ready(Ok(refusal))),
            None => Either::Right(self.inner.call(request)),
        }
    }
}
