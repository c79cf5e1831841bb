//! Server reflection. The schema is read at the first call, because that takes as long as the rest of an agent's start.

use std::{
    sync::{Arc, LazyLock},
    task::{Context, Poll},
};

use quorate_proto::FILE_DESCRIPTOR_SET;
use tonic::server::NamedService;
use tonic_reflection::server::{Builder, v1, v1alpha};
use tower::{Service, ServiceExt as _, util::Oneshot};

use crate::services::SERVICES;

/// A service that is built at its first call.
#[derive(Clone)]
pub(crate) struct Lazy<S>(Arc<LazyLock<S>>);

impl<S: NamedService> NamedService for Lazy<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<R> + Clone, R> Service<R> for Lazy<S> {
    type Error = S::Error;
    type Future = Oneshot<S, R>;
    type Response = S::Response;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: R) -> Self::Future {
        S::clone(&self.0).oneshot(request)
    }
}

/// Returns the service `grpc.reflection.v1`.
pub(crate) fn v1() -> Lazy<v1::ServerReflectionServer<impl v1::ServerReflection>> {
    Lazy(Arc::new(LazyLock::new(|| builder().build_v1().expect("the schema is generated"))))
}

/// Returns the service `grpc.reflection.v1alpha`.
pub(crate) fn v1alpha() -> Lazy<v1alpha::ServerReflectionServer<impl v1alpha::ServerReflection>> {
    Lazy(Arc::new(LazyLock::new(|| builder().build_v1alpha().expect("the schema is generated"))))
}

fn builder() -> Builder<'static> {
    let builder = Builder::configure()
        .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
        // With the types of error details, generic clients print reasons as text.
        .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
    let services = SERVICES.into_iter().chain([tonic_health::pb::health_server::SERVICE_NAME]);
    services.fold(builder, Builder::with_service_name)
}
