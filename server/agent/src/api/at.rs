//! Routes calls to higher levels. A call with `quorate-at: NAME` in its metadata is for the cluster of clusters with
//! this name. The seat of this cluster answers it, on whichever agent the seat runs. All other calls are for the
//! agent's own cluster.

use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context as TaskContext, Poll},
};

use futures_util::future::{Either, Ready, ready};
use hyper::{Request, Response};
use tonic::{Status, body::Body};
use tower::{
    Layer, Service, ServiceBuilder, ServiceExt,
    util::{BoxCloneSyncService, Oneshot},
};

use super::{
    permits::PermitLayer,
    services::services,
    shared::{context::Context, deadline::DeadlineLayer, error::ApiError},
    staleness::StalenessLayer,
};

/// A boxed service that answers API calls.
pub type Calls = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// The metadata that names the level.
pub const AT: &str = "quorate-at";
/// Path prefix of the calls that can go to another level. Health and reflection always refer to this agent.
const OWN: &str = "/quorate.v1.";

/// Tower layer that forwards calls for higher levels.
#[derive(Clone, Debug)]
pub struct AtLayer {
    own: Arc<str>,
    above: Option<(Arc<[String]>, Calls)>,
}

impl AtLayer {
    /// Creates the layer for the level `own`. `above` has the names of all higher levels, and the service that answers
    /// for them.
    #[must_use]
    pub fn new(own: &str, above: Option<(Vec<String>, Calls)>) -> Self {
        Self { own: own.into(), above: above.map(|(names, calls)| (names.into(), calls)) }
    }

    /// Returns the higher level's service for a call; none if this level answers the call.
    fn way(&self, request: &Request<Body>) -> Result<Option<&Calls>, ApiError> {
        let Some(wanted) = request.headers().get(AT).filter(|_| request.uri().path().starts_with(OWN)) else {
            return Ok(None);
        };
        let wanted = wanted.to_str().unwrap_or_default();
        match &self.above {
            _ if wanted == &*self.own => Ok(None),
            Some((names, calls)) if names.iter().any(|name| name == wanted) => Ok(Some(calls)),
            above => {
                let names = above.iter().flat_map(|(names, _)| names.iter()).map(String::as_str);
                let known: Vec<&str> = std::iter::once(&*self.own).chain(names).collect();
                let problem = format!("names no level that this agent knows: it is part of {}", known.join(", "));
                Err(ApiError::bad_request(AT, problem))
            }
        }
    }
}

impl<S> Layer<S> for AtLayer {
    type Service = At<S>;

    fn layer(&self, inner: S) -> At<S> {
        At { inner, layer: self.clone() }
    }
}

/// The services of a level, wrapped by the layer that forwards calls for higher levels.
#[derive(Clone, Debug)]
pub struct At<S> {
    inner: S,
    layer: AtLayer,
}

impl<S> Service<Request<Body>> for At<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Either<Oneshot<Calls, Request<Body>>, Ready<Result<Response<Body>, Infallible>>>, S::Future>;

    fn poll_ready(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.layer.way(&request) {
            Ok(None) => Either::Right(self.inner.call(request)),
            Ok(Some(calls)) => Either::Left(Either::Left(calls.clone().oneshot(request))),
            Err(why) => Either::Left(Either::Right(ready(Ok(Status::from(why).into_http())))),
        }
    }
}

/// Builds the API of a higher level, including the levels above it.
pub fn level_calls(context: &Arc<Context>, above: Option<(Vec<String>, Calls)>) -> Calls {
    let at = AtLayer::new(&context.about.cluster, above);
    BoxCloneSyncService::new(
        ServiceBuilder::new()
            .layer(StalenessLayer(Arc::clone(context)))
            .layer(PermitLayer(Arc::clone(context)))
            .layer(at)
            .layer(DeadlineLayer)
            .service(services(context)),
    )
}
