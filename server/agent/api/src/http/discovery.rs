//! Lists of targets for the HTTP service discovery of Prometheus: the members, and the bound names.

use std::sync::Arc;

use hyper::{StatusCode, http::request::Parts};
use quorate_agent_access::{AccessError, Method, Permit};
use quorate_agent_runtime::driver::NodeReader;
use quorate_core::{access::Need, status::NodeStatus, wire::NameKind};
use serde_json::{Map, Value, json};

use crate::shared::{
    context::{Caller, Context},
    coordination::bindings,
    error::ApiError,
};

pub const MEMBERS_PATH: &str = "/discovery/members";
pub const NAMES_PATH: &str = "/discovery/names";

/// Returns the list at the path of a request. After a failure Prometheus keeps its last list, so a stale agent sends none.
pub async fn targets(context: &Arc<Context>, request: &Parts) -> Result<String, (StatusCode, String)> {
    let is_names = request.uri.path() == NAMES_PATH;
    let groups = async {
        let prefix = prefix(request.uri.query().unwrap_or_default(), is_names)?;
        // The lists need no right, like the metrics. Spaces hide their names.
        let method = Method::by_name("GetCaller").ok_or(ApiError::Internal("a method is missing"))?;
        let permit =
            Permit::issue(context.gate.clone(), method, (&request.headers, &request.extensions), false).await?;
        let readiness = context.handle.readiness();
        let stale = if is_names { readiness.stale } else { readiness.stale_storage() };
        stale.map_or(Ok(()), |reason| Err(ApiError::Stale(reason)))?;
        let caller = Caller { context: Arc::clone(context), permit };
        if is_names { names(&caller, prefix).await } else { members(&caller).await }
    };
    groups.await.map(|groups| format!("{}\n", Value::from(groups))).map_err(|error| {
        let status = match error {
            ApiError::BadRequest { .. } => StatusCode::BAD_REQUEST,
            ApiError::Access(AccessError::Denied { .. } | AccessError::Key(_)) => StatusCode::FORBIDDEN,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, format!("{error}\n"))
    })
}

fn prefix(query: &str, is_allowed: bool) -> Result<String, ApiError> {
    let mut prefix = String::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        if name != "prefix" || !is_allowed {
            return Err(ApiError::bad_request("query", format!("the only parameter is `prefix`, of {NAMES_PATH}")));
        }
        prefix = value.into_owned();
    }
    Ok(prefix)
}

/// Lists also the nodes that have failed, so that Prometheus reports them as down.
async fn members(caller: &Caller) -> Result<Vec<Value>, ApiError> {
    let is_target = |node: &NodeStatus| caller.is_listed(node, &node.profile.http_address);
    let groups = caller.handle.nodes().await?.into_iter().filter(is_target).map(|node| {
        let own = [("cluster".to_owned(), caller.info.cluster.clone()), ("node".to_owned(), node.name.to_string())];
        let labels = node.profile.labels.iter().map(|(key, value)| (format!("label_{key}"), value.clone()));
        group(&node.profile.http_address, own.into_iter().chain(labels))
    });
    Ok(groups.collect())
}

/// Lists the names whose value is `host:port`.
async fn names(caller: &Caller, prefix: String) -> Result<Vec<Value>, ApiError> {
    caller.require(Need::Prefix(prefix.clone()))?;
    let filter = caller.permit.path_filter();
    let read = move |node: NodeReader<'_>| {
        let all = node.state().into_iter().flat_map(|state| bindings(state, &filter, &prefix, ""));
        all.filter(|binding| binding.kind == NameKind::Binding).collect::<Vec<_>>()
    };
    let groups = caller.read_state(false, read).await?.0.into_iter().filter_map(|binding| {
        let labels = [
            ("cluster", caller.info.cluster.as_str()),
            ("name", binding.path.as_str()),
            ("session_label", &binding.label),
        ];
        Some(group(address(&binding.value)?, labels.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned()))))
    });
    Ok(groups.collect())
}

fn address(value: &[u8]) -> Option<&str> {
    let text = str::from_utf8(value).ok()?.trim();
    let authority: hyper::http::uri::Authority = text.parse().ok()?;
    (authority.port_u16().is_some() && !authority.host().is_empty() && !text.contains('@')).then_some(text)
}

fn group(target: &str, labels: impl Iterator<Item = (String, String)>) -> Value {
    let name = |key: String| format!("__meta_quorate_{}", key.replace(|c: char| !c.is_ascii_alphanumeric(), "_"));
    json!({ "targets": [target], "labels": labels.map(|(key, value)| (name(key), value.into())).collect::<Map<_, _>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_host_and_port_is_a_target() {
        assert_eq!([&b"web1:80\n"[..], b"[::1]:9100"].map(address), [Some("web1:80"), Some("[::1]:9100")]);
        for other in [&b""[..], b"web1", b":80", b"web1:x", b"http://web1:80", b"a@web1:80", b"web1:80/x", b"\xff:80"] {
            assert_eq!(address(other), None, "{other:?}");
        }
    }
}
