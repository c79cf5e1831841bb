//! Routes HTTP requests, and builds the responses.

use std::sync::Arc;

use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{ACCEPT, ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderValue, VARY},
};
use quorate_agent_tls::ApiTls;
use tonic::body::Body;
use tower::ServiceExt;

use super::discovery::{self, MEMBERS_PATH, NAMES_PATH};
use crate::{AllowedHosts, ApiService, Context};

const TEXT_TYPE: &str = "text/plain; charset=utf-8";
const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const INDEX: &str = "Quorate node agent\n\n/         in a browser: the cluster, live\n/metrics  metrics for Prometheus\n\
                     /livez    200 while the agent works\n/readyz   200 while the agent has quorum and current data\n\
                     /discovery/members, /discovery/names  targets for Prometheus\n";

/// The files of the page. `make page` builds them from sdk-bindings/typescript/page.
const PAGE_FILES: [(&str, &str, &str); 3] = [
    ("/", "text/html; charset=utf-8", include_str!("page/index.html")),
    ("/page.css", "text/css; charset=utf-8", include_str!("page/page.css")),
    ("/page.js", "text/javascript; charset=utf-8", include_str!("page/page.js")),
];
/// Content security policy: the page loads nothing from other origins, and no other page may embed it in a frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The sources of the responses. Each is called once for a request and must not block.
#[derive(Clone)]
pub struct Sources {
    /// The host names that clients may use.
    pub allowed_hosts: AllowedHosts,
    /// The certificates of the API, with which this port speaks TLS too.
    pub tls: Option<ApiTls>,
    /// All metrics as OpenMetrics text.
    pub metrics: Arc<dyn Fn() -> String + Send + Sync>,
    /// Liveness check. The error says why the agent should be restarted.
    pub live: Arc<dyn Fn() -> Result<(), String> + Send + Sync>,
    /// Readiness check. The error says why the agent cannot serve clients yet.
    pub ready: Arc<dyn Fn() -> Result<(), String> + Send + Sync>,
    /// The API calls that the page makes. `None` if the page is off.
    pub page: Option<ApiService>,
    /// The source of the targets for Prometheus. `None` if the page is off, since they show the cluster too.
    pub discovery: Option<Arc<Context>>,
}

/// Returns the response to a request. For HEAD, hyper omits the body.
pub(super) async fn respond(request: Request<Incoming>, sources: &Sources) -> Response<Body> {
    if let Some(refusal) = sources.allowed_hosts.refusal(&request) {
        return refusal;
    }
    if [MEMBERS_PATH, NAMES_PATH].contains(&request.uri().path()) {
        let Some(context) = &sources.discovery else {
            return reply(
                StatusCode::FORBIDDEN,
                TEXT_TYPE,
                "this list shows the cluster: switch http.page on to serve it\n".into(),
            );
        };
        return match discovery::targets(context, &request.into_parts().0).await {
            Ok(targets) => reply(StatusCode::OK, "application/json", targets),
            Err((status, text)) => reply(status, TEXT_TYPE, text),
        };
    }
    match &sources.page {
        Some(calls) if request.uri().path().starts_with("/quorate.v1.") => {
            calls.clone().oneshot(request.map(Body::new)).await.unwrap_or_else(|never| match never {})
        }
        page => serve_get(&request, sources, page.is_some()),
    }
}

fn serve_get(request: &Request<Incoming>, sources: &Sources, has_page: bool) -> Response<Body> {
    let path = request.uri().path();
    let file = PAGE_FILES.iter().find(|(name, _, _)| has_page && *name == path && (path != "/" || wants_html(request)));
    let is_known = file.is_some() || matches!(path, "/" | "/metrics" | "/livez" | "/readyz");
    if is_known && !matches!(*request.method(), Method::GET | Method::HEAD) {
        let mut refusal = reply(StatusCode::METHOD_NOT_ALLOWED, TEXT_TYPE, "only GET and HEAD are allowed\n".into());
        refusal.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        return refusal;
    }
    if let Some((_, content_type, text)) = file {
        return with_policy(reply(StatusCode::OK, content_type, (*text).to_owned()));
    }
    match path {
        "/" => reply(StatusCode::OK, TEXT_TYPE, INDEX.into()),
        "/metrics" => reply(StatusCode::OK, METRICS_TYPE, (sources.metrics)()),
        "/livez" => health((sources.live)()),
        "/readyz" => health((sources.ready)()),
        _ => reply(StatusCode::NOT_FOUND, TEXT_TYPE, "not found; / lists what there is\n".into()),
    }
}

/// Whether the client accepts HTML, as browsers do. Other clients get text.
fn wants_html<B>(request: &Request<B>) -> bool {
    let accepted = request.headers().get_all(ACCEPT).iter();
    accepted.filter_map(|value| value.to_str().ok()).any(|value| value.contains("text/html"))
}

fn health(state: Result<(), String>) -> Response<Body> {
    match state {
        Ok(()) => reply(StatusCode::OK, TEXT_TYPE, "ok\n".into()),
        Err(reason) => reply(StatusCode::SERVICE_UNAVAILABLE, TEXT_TYPE, format!("{reason}\n")),
    }
}

fn with_policy(mut response: Response<Body>) -> Response<Body> {
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    response.headers_mut().insert(VARY, HeaderValue::from_static("accept"));
    response
}

fn reply(status: StatusCode, content_type: &'static str, body: String) -> Response<Body> {
    let mut response = Response::new(Body::new(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
