//! Routes the requests of the port: gRPC to the services, and all others to the gateway.

use std::{convert::Infallible, sync::Arc};

use futures_util::FutureExt;
use hyper::{Request, Response, Version, header::CONTENT_TYPE};
use quorate_agent_api::{ApiService, DeadlineLayer, RequestLimitLayer};
use quorate_agent_transport::SocketInfo;
use quorate_proto::etcd::{
    etcdserverpb::{
        auth_server::AuthServer, cluster_server::ClusterServer, kv_server::KvServer, lease_server::LeaseServer,
        maintenance_server::MaintenanceServer,
    },
    v3electionpb::election_server::ElectionServer,
    v3lockpb::lock_server::LockServer,
};
use tonic::{Code, Status, body::Body, service::Routes};
use tower::{ServiceBuilder, ServiceExt, service_fn, util::BoxCloneSyncService};

use crate::{
    Server,
    budget::{ShareSlot, call_places},
    error::etcd_error,
    gateway::Gateway,
    methods::{method, unimplemented},
    watch::framing,
};

/// Maximum size of a message in bytes, as in etcd: the largest write, and room for the rest of a transaction.
const MAX_MESSAGE_BYTES: usize = 2 * 1024 * 1024;
/// The methods that wait for their turn in a queue.
const WAITING_PATHS: [&str; 2] = ["/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"];

pub fn new(server: Server, request_limit: RequestLimitLayer) -> ApiService {
    let routes = Routes::new(KvServer::new(server.clone()))
        .add_service(LeaseServer::new(server.clone()))
        .add_service(ClusterServer::new(server.clone()))
        .add_service(MaintenanceServer::new(server.clone()))
        .add_service(AuthServer::new(server.clone()))
        .add_service(LockServer::new(server.clone()))
        .add_service(ElectionServer::new(server.clone()));
    let (routes, watches) = (routes.prepare(), server.clone());
    let routes = service_fn(move |request: Request<Body>| match request.uri().path() {
        "/etcdserverpb.Watch/Watch" => framing::serve(watches.clone(), request).map(Ok).left_future(),
        _ => routes.clone().oneshot(request).right_future(),
    });
    let limit = request_limit.with_message_limit(MAX_MESSAGE_BYTES, too_large);
    let services = ServiceBuilder::new().layer(limit).layer(DeadlineLayer).service(routes);
    let (metrics, places) = (server.context.metrics().clone(), call_places());
    let grpc = BoxCloneSyncService::new(service_fn(move |request: Request<Body>| {
        let (services, metrics, method) = (services.clone(), metrics.clone(), method(request.uri().path()));
        // A call that waits for a lock has the place of a watch.
        let place = (!WAITING_PATHS.contains(&request.uri().path())).then(|| Arc::clone(&places).try_acquire_owned());
        async move {
            let Some(method) = method else {
                let other =
                    || Status::unimplemented("this port serves etcd's protocol; Quorate's own API has another port");
                return Ok::<_, Infallible>(unimplemented(request.uri().path()).unwrap_or_else(other).into_http());
            };
            let response = match place.transpose() {
                Ok(_place) => Box::pin(services.oneshot(request)).await?,
                Err(_) => etcd_error(Code::ResourceExhausted, "too many requests").into_http(),
            };
            let code =
                response.headers().get(Status::GRPC_STATUS).map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
            metrics.count_etcd_request(method.name(), code == Code::Ok);
            Ok(response)
        }
    }));
    let has_memory_limit = server.budget.is_some();
    let gateway = Gateway { context: server.context, grpc, request_limit };
    BoxCloneSyncService::new(service_fn(move |request: Request<Body>| {
        route(gateway.clone(), request, has_memory_limit)
    }))
}

async fn route(
    gateway: Gateway,
    mut request: Request<Body>,
    has_memory_limit: bool,
) -> Result<Response<Body>, Infallible> {
    // Any web page could send JSON here. Browsers name the page in each such request, and no client of etcd does.
    if request.headers().contains_key(hyper::header::ORIGIN) {
        return Ok(crate::gateway::error_response(
            &Status::permission_denied("web pages must not call this port"),
            false,
        ));
    }
    match request.extensions().get::<SocketInfo>() {
        Some(socket) if gateway.context.handle.readiness().is_evicted => {
            socket.cancel.cancel();
            return Ok(etcd_error(Code::Unavailable, "server stopped").into_http());
        }
        Some(socket) if !socket.is_spare => socket.admission.admit(),
        _ => {}
    }
    let is_grpc =
        request.headers().get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    let slot = ShareSlot::default();
    request.extensions_mut().insert(slot.clone());
    let is_grpc = is_grpc && request.version() == Version::HTTP_2;
    let response = if is_grpc { gateway.grpc.oneshot(request).await? } else { gateway.respond(request).await };
    Ok(if has_memory_limit { response.map(|body| slot.keep_with(body)) } else { response })
}

fn too_large(bytes: usize) -> Status {
    Status::resource_exhausted(format!("grpc: received message larger than max ({bytes} vs. {MAX_MESSAGE_BYTES})"))
}
