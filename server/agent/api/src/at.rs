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
    outlet::OutletLayer,
    permits::PermitLayer,
    services::services,
    shared::{context::Context, deadline::DeadlineLayer, error::ApiError},
    staleness::StalenessLayer,
};

/// A boxed service that answers API calls.
pub type ApiService = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// The metadata that names the level.
pub const LEVEL_HEADER: &str = "quorate-at";
/// Path prefix of the calls that can go to another level. Health and reflection always refer to this agent.
const ROUTED_PREFIX: &str = "/quorate.v1.";

/// Tower layer that forwards calls for higher levels.
#[derive(Clone, Debug)]
pub struct LevelRouterLayer {
    own_level: Arc<str>,
    above: Option<(Arc<[String]>, ApiService)>,
}

impl LevelRouterLayer {
    /// Creates the layer for the level `own_level`. `above` has the names of all higher levels, and the service that answers
    /// for them.
    #[must_use]
    pub fn new(own_level: &str, above: Option<(Vec<String>, ApiService)>) -> Self {
        Self { own_level: own_level.into(), above: above.map(|(names, service)| (names.into(), service)) }
    }

    /// Returns the higher level's service for a call; none if this level answers the call.
    fn route(&self, request: &Request<Body>) -> Result<Option<&ApiService>, ApiError> {
        let Some(level) =
            request.headers().get(LEVEL_HEADER).filter(|_| request.uri().path().starts_with(ROUTED_PREFIX))
        else {
            return Ok(None);
        };
        let level = level.to_str().unwrap_or_default();
        match &self.above {
            _ if level == &*self.own_level => Ok(None),
            Some((names, service)) if names.iter().any(|name| name == level) => Ok(Some(service)),
            above => {
                let names = above.iter().flat_map(|(names, _)| names.iter()).map(String::as_str);
                let known: Vec<&str> = std::iter::once(&*self.own_level).chain(names).collect();
                let problem = format!("names no level that this agent knows: it is part of {}", known.join(", "));
                Err(ApiError::bad_request(LEVEL_HEADER, problem))
            }
        }
    }
}

impl<S> Layer<S> for LevelRouterLayer {
    type Service = LevelRouter<S>;

    fn layer(&self, inner: S) -> LevelRouter<S> {
        LevelRouter { inner, layer: self.clone() }
    }
}

/// The services of a level, wrapped by the layer that forwards calls for higher levels.
#[derive(Clone, Debug)]
pub struct LevelRouter<S> {
    inner: S,
    layer: LevelRouterLayer,
}

impl<S> Service<Request<Body>> for LevelRouter<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future =
        Either<Either<Oneshot<ApiService, Request<Body>>, Ready<Result<Response<Body>, Infallible>>>, S::Future>;

    fn poll_ready(&mut self, cx: &mut TaskContext<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.layer.route(&request) {
            Ok(None) => Either::Right(self.inner.call(request)),
            Ok(Some(service)) => Either::Left(Either::Left(service.clone().oneshot(request))),
            Err(error) => Either::Left(Either::Right(ready(Ok(Status::from(error).into_http())))),
        }
    }
}

/// Builds the API of a higher level, including the levels above it.
pub fn level_service(context: &Arc<Context>, above: Option<(Vec<String>, ApiService)>) -> ApiService {
    let router = LevelRouterLayer::new(&context.info.cluster, above);
    BoxCloneSyncService::new(
        ServiceBuilder::new()
            .layer(StalenessLayer(Arc::clone(context)))
            .layer(PermitLayer(Arc::clone(context)))
            .layer(router)
            .layer(DeadlineLayer)
            .layer(OutletLayer(Arc::clone(&context.output)))
            .service(services(context)),
    )
}
