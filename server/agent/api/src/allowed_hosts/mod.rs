//! Protection against DNS rebinding: restricts the host names under which this agent may be called.
//!
//! The owner of a web page can make the page's host name resolve to an address of this agent (DNS rebinding). The browser
//! then takes the agent for the server of that page, and the page may call the agent and read its responses. But the browser
//! names the page's host in `Host` (in HTTP/2 `:authority`) and in `Origin`, and a page can change neither. So a request is
//! refused unless each of them is an IP address, which needs no DNS, `localhost`, or a name that belongs to this node.
//!
//! Native gRPC is exempt, see [`is_native_grpc`].

mod host;
mod layer;
mod machine;

use std::{fmt, sync::Arc};

use hyper::{
    HeaderMap, Request, Response, StatusCode, Version,
    header::{CONTENT_TYPE, HOST, HeaderValue, ORIGIN},
};
use quorate_agent_config::Config;
use quorate_agent_host::{logging::Throttle, warn_if};
use quorate_agent_runtime::metrics::Metrics;
use quorate_agent_tls::ApiTls;
use tonic::{Status, body::Body};

use self::host::Host;
use super::shared::error::ApiError;

const GRPC: &[u8] = b"application/grpc";
const GRPC_WEB: &[u8] = b"application/grpc-web";
/// Maximum length of a host name in an error. No valid host name is longer.
const MAX_HOST_CHARS: usize = 253;
const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

/// The host names that may be used to call this agent. Clones share them.
#[derive(Clone)]
pub struct AllowedHosts(Arc<Inner>);

struct Inner {
    /// Names and `*.domain` patterns from the configuration.
    configured: Vec<String>,
    /// The node name, which is often a name of the machine, too.
    node: String,
    /// The API's certificate. The hosts that it names are allowed.
    certificate: Option<ApiTls>,
    metrics: Metrics,
    warnings: Throttle,
}

impl AllowedHosts {
    /// Allows the names of this node, the names in its certificate, and the configured names.
    #[must_use]
    pub fn new(config: &Config, certificate: Option<ApiTls>, metrics: &Metrics) -> Self {
        let advertised = config.networks.iter().map(|network| network.advertise.as_str());
        let advertised = advertised.chain(config.api_advertise.as_deref()).filter_map(|text| match Host::parse(text) {
            Some(Host::Name(name)) => Some(name),
            _ => None,
        });
        Self::of(
            advertised.chain(config.api_allowed_hosts.iter().cloned()).collect(),
            config.node_name.as_str(),
            certificate,
            metrics,
        )
    }

    /// Allows the configured names, and those of this node and its certificate.
    pub fn of(configured: Vec<String>, node: &str, certificate: Option<ApiTls>, metrics: &Metrics) -> Self {
        let (node, metrics, warned) = (node.to_owned(), metrics.clone(), Throttle::default());
        Self(Arc::new(Inner { configured, node, certificate, metrics, warnings: warned }))
    }

    /// Returns the response for a refused request; none if the request is allowed.
    #[must_use]
    pub fn refusal<B>(&self, request: &Request<B>) -> Option<Response<Body>> {
        let error = self.check(request).err()?;
        self.0.metrics.request_refused("host");
        let is_new = self.0.warnings.should_log(&error.to_string(), "");
        warn_if!(is_new, "request refused: {error}");
        Some(refusal_response(request.headers(), error))
    }

    fn check<B>(&self, request: &Request<B>) -> Result<(), ApiError> {
        if is_native_grpc(request) {
            return Ok(());
        }
        let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        // A request with a full URI, or in HTTP/2, may have a host in both places. A browser always sends a host, so a
        // request without one, such as a health check in HTTP/1.0, is not from a web page.
        let authority_host = request.uri().authority().map(|authority| authority.host().to_owned());
        let hosts = authority_host.into_iter().chain(request.headers().get_all(HOST).iter().map(text));
        for host in hosts.filter(|host| !host.is_empty()) {
            if !Host::parse(&host).is_some_and(|host| self.allows(&host)) {
                return Err(ApiError::HostNotAllowed { host: truncated(host) });
            }
        }
        for origin in request.headers().get_all(ORIGIN).iter().map(text) {
            if !host::origins(&origin).all(|host| host.is_some_and(|host| self.allows(&host))) {
                return Err(ApiError::OriginNotAllowed { origin: truncated(origin) });
            }
        }
        Ok(())
    }

    fn allows(&self, host: &Host) -> bool {
        let Host::Name(name) = host else { return true };
        let Inner { configured, node, certificate, .. } = &*self.0;
        // Nobody can register a name below `localhost`.
        name == "localhost"
            || name.ends_with(".localhost")
            || name == node
            || configured.iter().any(|pattern| host::matches(pattern, name))
            || certificate.as_ref().is_some_and(|tls| tls.dns_names().iter().any(|pattern| host::matches(pattern, name)))
            // Read each time, since the machine may get its names after the agent has started.
            || machine::names(node).contains(name)
    }
}

/// Whether a request is native gRPC, which no web page can send. Programs may therefore call a node by any name, such
/// as that of a load balancer, a Kubernetes service or an entry in a hosts file.
///
/// - Native gRPC needs HTTP/2. Browsers speak HTTP/2 only over TLS, and there the certificate of this agent is not for the
///   host name of a foreign page.
/// - Browsers add `Origin` to every POST request, and a page cannot remove it. It also stays when a proxy turns the request
///   into HTTP/2 in plain text.
///
/// `te: trailers` is not checked: Firefox sends it, too, and some proxies remove it.
fn is_native_grpc<B>(request: &Request<B>) -> bool {
    let content_type = request.headers().get(CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
    request.version() == Version::HTTP_2
        && content_type.starts_with(GRPC)
        && !content_type.starts_with(GRPC_WEB)
        && !request.headers().contains_key(ORIGIN)
}

/// Truncates a text whose length the client controls.
fn truncated(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(MAX_HOST_CHARS) {
        text.truncate(end);
    }
    text
}

/// Builds the refusal in the protocol of the request: a gRPC status, or plain text.
fn refusal_response(headers: &HeaderMap, error: ApiError) -> Response<Body> {
    let content_type = headers.get(CONTENT_TYPE).filter(|content_type| content_type.as_bytes().starts_with(GRPC));
    let Some(content_type) = content_type else {
        let mut response = Response::new(Body::new(format!("{error}\n")));
        *response.status_mut() = StatusCode::FORBIDDEN;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(PLAIN_TEXT));
        return response;
    };
    let mut response = Status::from(error).into_http();
    response.headers_mut().insert(CONTENT_TYPE, content_type.clone());
    response
}

impl fmt::Debug for AllowedHosts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AllowedHosts").field("configured", &self.0.configured).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
