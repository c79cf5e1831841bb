//! The gRPC-Web calls that the browser page may make: read-only methods and, with a key, the control of services.

use std::sync::Arc;

use hyper::{Request, Response, StatusCode, header::AUTHORIZATION};
use quorate_agent_access::{BrowserCaller, Method};
use quorate_proto::v1::Right;
use tonic::body::Body;
use tonic_web::GrpcWebLayer;
use tower::{ServiceBuilder, ServiceExt, service_fn, util::BoxCloneSyncService};

use super::{
    at::{ApiService, LevelRouterLayer},
    intake::RequestLimitLayer,
    outlet::OutletLayer,
    permits::PermitLayer,
    services::services,
    shared::context::Context,
    staleness::StalenessLayer,
};

/// Builds the agent's own services, restricted to the calls that the page may make.
pub fn page_service(context: &Arc<Context>, intake: RequestLimitLayer, router: LevelRouterLayer) -> ApiService {
    let layers = ServiceBuilder::new().layer(GrpcWebLayer::new()).layer(intake).layer(StalenessLayer(context.clone()));
    let layers = layers.layer(PermitLayer(context.clone())).layer(router);
    let service = layers.layer(OutletLayer(context.output.clone())).service(services(context));
    BoxCloneSyncService::new(service_fn(move |mut request: Request<Body>| {
        let service = service.clone();
        async move {
            if admit(&mut request) {
                return service.oneshot(request).await;
            }
            let mut refusal =
                Response::new(Body::new("only read-only calls are allowed here; use the API for changes\n".to_owned()));
            *refusal.status_mut() = StatusCode::FORBIDDEN;
            Ok(refusal)
        }
    }))
}

/// Returns whether the page may make a call. Marks a call that changes something.
fn admit<B>(request: &mut Request<B>) -> bool {
    let (right, has_key) = (
        Method::by_path(request.uri().path()).map(|method| method.right),
        request.headers().contains_key(AUTHORIZATION),
    );
    match (right, request.extensions_mut().get_mut::<BrowserCaller>()) {
        // The output of services may have secrets, and in the mode `open` this port shows everything to everybody.
        (Some(Right::Anyone | Right::Members | Right::See), _) => !request.uri().path().ends_with("/ReadServiceOutput"),
        (Some(Right::OperateService), Some(browser)) if has_key => {
            browser.is_change = true;
            true
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_cannot_call_mutating_methods() {
        let admits = |path: &str| admit(&mut Request::post(path).body(()).unwrap());
        for reading in ["MembershipService/GetView", "NameService/WatchNames", "ElectionService/ObserveLeader"] {
            assert!(admits(&format!("/quorate.v1.{reading}")), "{reading}");
        }
        for other in [
            "AdminService/Backup",
            "AdminService/SetSetting",
            "MembershipService/Leave",
            "AccessService/GetAccess",
            "RecoveryService/ControlService",
            "RecoveryService/ReadServiceOutput",
            "X/../Leave",
            "Get",
        ] {
            assert!(!admits(&format!("/quorate.v1.{other}")), "{other}");
        }
        assert!(!admits("/grpc.reflection.v1.ServerReflection/GetX"));
    }
}
