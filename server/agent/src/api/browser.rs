//! The gRPC-Web calls that the browser page may make: read-only methods and, with a key, the control of services.

use std::sync::Arc;

use hyper::{Request, Response, StatusCode, header::AUTHORIZATION};
use quorate_proto::v1::Right;
use tonic::body::Body;
use tonic_web::GrpcWebLayer;
use tower::{ServiceBuilder, ServiceExt, service_fn, util::BoxCloneSyncService};

use super::{
    at::{AtLayer, Calls},
    intake::IntakeLayer,
    permits::PermitLayer,
    services::services,
    shared::context::Context,
    staleness::StalenessLayer,
};
use crate::access::{Method, PageVisitor};

/// Builds the agent's own services, restricted to the calls that the page may make.
pub fn page_calls(context: &Arc<Context>, intake: IntakeLayer, at: AtLayer) -> Calls {
    let layers = ServiceBuilder::new().layer(GrpcWebLayer::new()).layer(intake).layer(StalenessLayer(context.clone()));
    let all = layers.layer(PermitLayer(context.clone())).layer(at).service(services(context));
    BoxCloneSyncService::new(service_fn(move |mut request: Request<Body>| {
        let all = all.clone();
        async move {
            if admit(&mut request) {
                return all.oneshot(request).await;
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
    let (right, has_key) =
        (Method::at(request.uri().path()).map(|method| method.right), request.headers().contains_key(AUTHORIZATION));
    match (right, request.extensions_mut().get_mut::<PageVisitor>()) {
        // The output of services may have secrets, and in the mode `open` this port shows everything to everybody.
        (Some(Right::Anyone | Right::See), _) => !request.uri().path().ends_with("/ReadServiceOutput"),
        (Some(Right::OperateService), Some(visitor)) if has_key => {
            visitor.changes = true;
            true
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_that_changes_something_is_kept_out() {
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
