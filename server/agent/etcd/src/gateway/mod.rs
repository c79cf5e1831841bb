//! etcd's JSON gateway: converts HTTP requests to gRPC calls of this listener, and serves `/version` and `/health`.

mod body;
mod json;

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::StreamBody;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, Uri,
    body::Frame,
    header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue},
    http::uri::PathAndQuery,
};
use quorate_agent_api::{ApiService, Caller, Context, RequestLimitLayer, etcd::INCOMPLETE};
use quorate_core::StaleReason;
use quorate_proto::store::v1::etcd_request::Kind;
use serde_json::json;
use tonic::{Status, body::Body, client::Grpc, metadata::MetadataMap};

use self::json::{DynamicCodec, error_json, http_status, message_json};
use crate::{VERSION, methods};

/// etcd's reason for a failed health check without a leader.
const UNHEALTHY: &str = "RAFT NO LEADER";

/// The path of each method below `/v3/`, and its path in gRPC.
const ROUTES: [(&str, &str); 25] = [
    ("kv/range", "/etcdserverpb.KV/Range"),
    ("kv/put", "/etcdserverpb.KV/Put"),
    ("kv/deleterange", "/etcdserverpb.KV/DeleteRange"),
    ("kv/txn", "/etcdserverpb.KV/Txn"),
    ("kv/compaction", "/etcdserverpb.KV/Compact"),
    ("watch", "/etcdserverpb.Watch/Watch"),
    ("lease/grant", "/etcdserverpb.Lease/LeaseGrant"),
    ("lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"),
    ("lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("cluster/member/list", "/etcdserverpb.Cluster/MemberList"),
    ("maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"),
    ("maintenance/status", "/etcdserverpb.Maintenance/Status"),
    ("auth/authenticate", "/etcdserverpb.Auth/Authenticate"),
    ("lock/lock", "/v3lockpb.Lock/Lock"),
    ("lock/unlock", "/v3lockpb.Lock/Unlock"),
    ("election/campaign", "/v3electionpb.Election/Campaign"),
    ("election/proclaim", "/v3electionpb.Election/Proclaim"),
    ("election/leader", "/v3electionpb.Election/Leader"),
    ("election/observe", "/v3electionpb.Election/Observe"),
    ("election/resign", "/v3electionpb.Election/Resign"),
];

#[derive(Clone)]
pub struct Gateway {
    pub context: Arc<Context>,
    pub grpc: ApiService,
    pub request_limit: RequestLimitLayer,
}

impl Gateway {
    pub async fn respond(self, request: Request<Body>) -> Response<Body> {
        let path = request.uri().path();
        let Some(name) = path.strip_prefix("/v3/").or(path.strip_prefix("/v3beta/")) else {
            return self.describe(request.uri().clone()).await;
        };
        let Some((_, grpc_path)) = ROUTES.iter().find(|(known, _)| *known == name) else {
            return error_response(
                &methods::unimplemented(&format!("/v3/{name}")).unwrap_or(Status::not_found("Not Found")),
                false,
            );
        };
        if request.method() != Method::POST {
            return error_response(&Status::unimplemented("Method Not Allowed"), false);
        }
        self.call(grpc_path, request).await.unwrap_or_else(|error| error_response(&error, false))
    }

    /// Returns why a linearizable read of keys would fail.
    async fn read_obstacle(&self) -> Option<String> {
        match self.context.handle.readiness().stale_storage() {
            Some(reason @ StaleReason::Database) => return Some(format!("the node {reason}: see `quorate status`")),
            Some(_) => return Some(UNHEALTHY.into()),
            None => {}
        }
        match Caller::system(&self.context).read_keys::<()>(Kind::Status(true)).await {
            Ok(_) => self.context.etcd_status().incomplete.then(|| INCOMPLETE.into()),
            Err(_) => Some(UNHEALTHY.into()),
        }
    }

    /// Serves the paths beside the API.
    async fn describe(&self, uri: Uri) -> Response<Body> {
        let is_local = uri.query().unwrap_or_default().split('&').any(|parameter| parameter == "serializable=true");
        let is_checked = matches!(uri.path(), "/health" | "/readyz") && !is_local;
        let obstacle = if is_checked { self.read_obstacle().await } else { None };
        match (uri.path(), obstacle) {
            ("/version", _) => json_response(
                StatusCode::OK,
                json!({ "etcdserver": VERSION, "etcdcluster": VERSION, "storage": VERSION }).to_string(),
            ),
            ("/livez", _) | ("/readyz", None) => Response::new(Body::new("ok\n".to_owned())),
            ("/health", None) => json_response(StatusCode::OK, json!({ "health": "true", "reason": "" }).to_string()),
            ("/health" | "/readyz", Some(reason)) => json_response(
                StatusCode::SERVICE_UNAVAILABLE,
                json!({ "health": "false", "reason": reason }).to_string(),
            ),
            ("/metrics", _) => {
                error_response(&Status::not_found("Quorate serves its metrics at the address http.listen"), false)
            }
            _ => error_response(
                &Status::not_found("Not Found: this port serves only version 3 of etcd's protocol"),
                false,
            ),
        }
    }

    async fn call(self, path: &'static str, request: Request<Body>) -> Result<Response<Body>, Status> {
        let method = methods::method(path).ok_or_else(|| Status::internal("the schema lacks a method"))?;
        let (head, body) = request.into_parts();
        let messages = body::messages(body, &method, &self.request_limit).await?;
        let request =
            tonic::Request::from_parts(MetadataMap::from_headers(metadata(&head.headers)), head.extensions, messages);
        let mut client = Grpc::new(self.grpc).max_decoding_message_size(usize::MAX);
        let responses = client.streaming(request, PathAndQuery::from_static(path), DynamicCodec(method.output())).await;
        let mut responses = match responses {
            Ok(responses) => responses.into_inner(),
            Err(error) => return Ok(error_response(&error, method.is_server_streaming())),
        };
        let first = responses.next().await;
        if !method.is_server_streaming() {
            let message = first.unwrap_or_else(|| Err(Status::internal("the response is missing")))?;
            return Ok(json_response(StatusCode::OK, message_json(&message)));
        }
        if let Some(Err(error)) = first {
            return Ok(error_response(&error, true));
        }
        let lines = stream::iter(first).chain(responses).map(|response| {
            let line = response.map_or_else(
                |error| error_json(&error, true),
                |message| format!("{{\"result\":{}}}", message_json(&message)),
            );
            Ok::<_, Status>(Frame::data(Bytes::from(line + "\n")))
        });
        Ok(json_response(StatusCode::OK, StreamBody::new(lines)))
    }
}

/// Returns the headers that are metadata of the call.
fn metadata(headers: &HeaderMap) -> HeaderMap {
    let rename = |name: &HeaderName| match name.as_str().strip_prefix("grpc-metadata-") {
        Some(name) => ["token", "hasleader"].into_iter().find(|known| *known == name).map(HeaderName::from_static),
        None => (name == AUTHORIZATION || name == "grpc-timeout").then(|| name.clone()),
    };
    headers.iter().filter_map(|(name, value)| Some((rename(name)?, value.clone()))).collect()
}

pub fn error_response(error: &Status, is_stream: bool) -> Response<Body> {
    json_response(http_status(error.code()), error_json(error, is_stream) + "\n")
}

fn json_response<B>(status: StatusCode, body: B) -> Response<Body>
where
    B: hyper::body::Body<Data = Bytes, Error: Into<tower::BoxError>> + Send + 'static,
{
    let mut response = Response::new(Body::new(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_route_has_a_method() {
        assert_eq!(ROUTES.iter().find(|(_, path)| methods::method(path).is_none()), None);
    }
}
