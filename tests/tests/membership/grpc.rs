//! Tests of the API without the SDK: reflection, health, error details, pages, cursors, gRPC-Web, and the HTTP
//! endpoint.

use std::collections::BTreeSet;

use prost::Message as _;
use quorate_proto::{
    ERROR_DOMAIN,
    v1::{
        EvictNodeRequest, GetNodeRequest, GetViewRequest, GetViewResponse, ListEventsRequest, ListNodesRequest,
        ReadmitNodeRequest, WatchEventsRequest, WatchMembershipRequest, event_service_client::EventServiceClient,
        membership_service_client::MembershipServiceClient, watch_events_response,
    },
};
use quorate_tests::{
    Agent, Cluster, Plan, wait_until,
    web::{self, WebResponse},
};
use tokio::net::TcpStream;
use tokio_stream::once;
use tonic::{Code, Status};
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};
use tonic_types::StatusExt;

const SERVICES: [&str; 4] =
    ["grpc.health.v1.Health", "quorate.v1.AdminService", "quorate.v1.EventService", "quorate.v1.MembershipService"];

fn check_refusal<T: std::fmt::Debug>(result: Result<T, Status>, code: Code, reason: &str) {
    let status = result.unwrap_err();
    assert_eq!(status.code(), code, "{status:?}");
    let info = status.get_details_error_info().unwrap_or_else(|| panic!("no ErrorInfo in {status:?}"));
    assert_eq!((info.reason.as_str(), info.domain.as_str()), (reason, ERROR_DOMAIN), "{status:?}");
    assert!(!status.message().is_empty());
}

/// Sends a request with the stubs of one version of the reflection protocol. Returns the response, which must be of
/// the given kind.
macro_rules! reflect {
    ($version:ident, $channel:expr, $request:ident($argument:expr), $response:ident) => {{
        use tonic_reflection::pb::$version::{
            ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
            server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
        };
        let message_request = Some(MessageRequest::$request($argument));
        let request = ServerReflectionRequest { host: String::new(), message_request };
        let mut client = ServerReflectionClient::new($channel);
        let mut responses = client.server_reflection_info(once(request)).await.unwrap().into_inner();
        match responses.message().await.unwrap().unwrap().message_response {
            Some(MessageResponse::$response(response)) => response,
            other => panic!("{other:?}"),
        }
    }};
}

#[tokio::test]
async fn reflection_lists_the_services() {
    let cluster = Cluster::form(1).await;
    let channel = cluster.agent("n1").channel();
    let current = reflect!(v1, channel.clone(), ListServices(String::new()), ListServicesResponse).service;
    let alpha = reflect!(v1alpha, channel, ListServices(String::new()), ListServicesResponse).service;
    let current: BTreeSet<_> = current.into_iter().map(|service| service.name).collect();
    for services in [current, alpha.into_iter().map(|service| service.name).collect()] {
        for service in SERVICES {
            assert!(services.contains(service), "{service} is missing in {services:?}");
        }
        assert!(!services.iter().any(|service| service.starts_with("quorate.peer")), "{services:?}");
    }
}

/// grpcurl prints the details of an error only if reflection knows their type.
#[tokio::test]
async fn reflection_describes_error_details() {
    let cluster = Cluster::form(1).await;
    let channel = cluster.agent("n1").channel();
    reflect!(v1, channel, FileContainingSymbol("google.rpc.ErrorInfo".into()), FileDescriptorResponse);
}

async fn health(agent: &Agent, service: &str) -> Result<ServingStatus, Status> {
    let request = HealthCheckRequest { service: service.to_owned() };
    Ok(HealthClient::new(agent.channel()).check(request).await?.into_inner().status())
}

#[tokio::test]
async fn agent_without_view_is_live_but_not_serving() {
    let cluster = Plan::new(1).flags(&["--form-time", "60s"]).start();
    let agent = cluster.agent("n1");
    wait_until("the agent to listen", async || TcpStream::connect(agent.api()).await.is_ok()).await;
    assert_eq!(health(agent, "").await.unwrap(), ServingStatus::NotServing);
    let view = MembershipServiceClient::new(agent.channel()).get_view(GetViewRequest {}).await;
    check_refusal(view, Code::Unavailable, "NO_VIEW");
    assert!(http(agent, "GET /livez").await.starts_with("HTTP/1.1 200"));
    assert!(http(agent, "GET /readyz").await.starts_with("HTTP/1.1 503"));
}

#[tokio::test]
async fn an_agent_with_a_view_serves() {
    let cluster = Cluster::form(1).await;
    let agent = cluster.agent("n1");
    for service in SERVICES[1..].iter().chain(&[""]) {
        let serves = async || health(agent, service).await.is_ok_and(|status| status == ServingStatus::Serving);
        wait_until(format!("service '{service}' to serve"), serves).await;
    }
    assert_eq!(health(agent, "no.such.Service").await.unwrap_err().code(), Code::NotFound);
}

#[tokio::test]
async fn errors_carry_a_documented_reason() {
    let cluster = Cluster::form(1).await;
    let channel = cluster.agent("n1").channel();
    let mut members = MembershipServiceClient::new(channel.clone());
    let mut events = EventServiceClient::new(channel);
    let node = |name: &str| GetNodeRequest { node_name: name.to_owned() };
    check_refusal(members.get_node(node("n9")).await, Code::NotFound, "NODE_NOT_FOUND");
    check_refusal(members.get_node(node("Not A Name")).await, Code::InvalidArgument, "BAD_REQUEST");
    let readmit = ReadmitNodeRequest { node_name: "n9".to_owned() };
    check_refusal(members.readmit_node(readmit).await, Code::FailedPrecondition, "EVICTION_STATE");
    let evict = EvictNodeRequest { node_name: "n9".to_owned(), reason: "x".repeat(257), end_quorum: false };
    check_refusal(members.evict_node(evict).await, Code::InvalidArgument, "BAD_REQUEST");
    let list = ListNodesRequest { page_size: 1001, page_token: String::new() };
    check_refusal(members.list_nodes(list).await, Code::InvalidArgument, "BAD_REQUEST");
    let list = ListNodesRequest { page_size: 1, page_token: "nonsense".to_owned() };
    check_refusal(members.list_nodes(list).await, Code::InvalidArgument, "BAD_PAGE_TOKEN");
    for (nanos, seconds) in [(99_999_999, 0), (0, -1), (1, 3600), (0, 0)] {
        let figures_interval = Some(prost_types::Duration { seconds, nanos });
        let watch = WatchMembershipRequest { figures_interval, ..<_>::default() };
        check_refusal(members.watch_membership(watch).await, Code::InvalidArgument, "BAD_REQUEST");
    }
    let watch = |cursor: &str, kinds: &[i32]| WatchEventsRequest {
        cursor: cursor.to_owned(),
        kinds: kinds.to_vec(),
        ..<_>::default()
    };
    check_refusal(events.watch_events(watch("nonsense", &[])).await, Code::InvalidArgument, "BAD_CURSOR");
    check_refusal(events.watch_events(watch("", &[0])).await, Code::InvalidArgument, "BAD_REQUEST");
    check_refusal(events.watch_events(watch("", &[77])).await, Code::InvalidArgument, "BAD_REQUEST");
    let list = ListEventsRequest { cursor: "nonsense".to_owned(), ..ListEventsRequest::default() };
    check_refusal(events.list_events(list).await, Code::InvalidArgument, "BAD_CURSOR");
    let list = ListEventsRequest { page_token: "nonsense".to_owned(), ..ListEventsRequest::default() };
    check_refusal(events.list_events(list).await, Code::InvalidArgument, "BAD_PAGE_TOKEN");
}

#[tokio::test]
async fn a_cursor_of_another_cluster_is_refused() {
    let (first_cluster, other) = (Cluster::form(1).await, Cluster::form(1).await);
    let mut events = EventServiceClient::new(first_cluster.agent("n1").channel());
    let mut watch = events.watch_events(WatchEventsRequest::default()).await.unwrap().into_inner();
    let first = watch.message().await.unwrap().unwrap();
    assert!(matches!(first.message, Some(watch_events_response::Message::Snapshot(_))), "{first:?}");
    let request = WatchEventsRequest { cursor: first.cursor, ..<_>::default() };
    let mut events = EventServiceClient::new(other.agent("n1").channel());
    check_refusal(events.watch_events(request).await, Code::InvalidArgument, "BAD_CURSOR");
}

#[tokio::test]
async fn listings_are_paginated() {
    let mut cluster = Cluster::form(3).await;
    cluster.kill_and_agree("n3").await;
    let channel = cluster.agent("n1").channel();
    let mut members = MembershipServiceClient::new(channel.clone());
    let unpaged = members.list_nodes(ListNodesRequest::default()).await.unwrap().into_inner();
    let (mut paged, mut page_token) = (Vec::new(), String::new());
    while paged.is_empty() || !page_token.is_empty() {
        let page = members.list_nodes(ListNodesRequest { page_size: 1, page_token }).await.unwrap().into_inner();
        assert_eq!(page.nodes.len(), 1);
        paged.extend(page.nodes.into_iter().map(|node| node.node_name));
        page_token = page.next_page_token;
    }
    assert_eq!(paged, unpaged.nodes.iter().map(|node| node.node_name.clone()).collect::<Vec<_>>());
    assert!(paged.starts_with(&["n1".to_owned(), "n2".to_owned()]), "members come first: {paged:?}");

    let mut events = EventServiceClient::new(channel);
    let unpaged = events.list_events(ListEventsRequest::default()).await.unwrap().into_inner();
    assert!(unpaged.events.len() >= 2 && unpaged.next_page_token.is_empty());
    let (mut paged, mut page_token) = (Vec::new(), String::new());
    while paged.is_empty() || !page_token.is_empty() {
        let request = ListEventsRequest { page_size: 1, page_token, ..ListEventsRequest::default() };
        let page = events.list_events(request).await.unwrap().into_inner();
        paged.extend(page.events);
        page_token = page.next_page_token;
    }
    assert_eq!(paged, unpaged.events);
}

async fn http(agent: &Agent, line: &str) -> String {
    web::http(agent.http(), line, &[("host", agent.http())]).await
}

async fn grpc_web(agent: &Agent, method: &str, message: &[u8]) -> WebResponse {
    web::grpc_web(agent.api(), method, &[("host", agent.api())], message).await
}

#[tokio::test]
async fn grpc_web_calls_succeed() {
    let cluster = Cluster::form(1).await;
    let agent = cluster.agent("n1");
    let WebResponse { head, frames } = grpc_web(agent, "quorate.v1.MembershipService/GetView", b"").await;
    assert!(head.starts_with("http/1.1 200") && head.contains("application/grpc-web"), "{head}");
    assert_eq!(frames.iter().map(|(flag, _)| *flag).collect::<Vec<_>>(), [0, 0x80], "a message and trailers");
    let response = GetViewResponse::decode(frames[0].1.as_slice()).unwrap();
    assert_eq!(response.view.unwrap().members[0].node_name, "n1");
    assert!(String::from_utf8_lossy(&frames[1].1).contains("grpc-status:0"), "{frames:?}");

    let request = GetNodeRequest { node_name: "n9".to_owned() }.encode_to_vec();
    let refusal = grpc_web(agent, "quorate.v1.MembershipService/GetNode", &request).await;
    assert_eq!(refusal.status(), Some(5), "{refusal:?}");
}

#[tokio::test]
async fn metrics_and_health_are_served_over_http() {
    let cluster = Cluster::form(2).await;
    let agent = cluster.agent("n1");
    for path in ["/livez", "/readyz"] {
        wait_until(format!("{path} to be good"), async || {
            let response = http(agent, &format!("GET {path}")).await;
            response.starts_with("HTTP/1.1 200") && response.ends_with("ok\n")
        })
        .await;
    }
    let metrics = http(agent, "GET /metrics").await;
    assert!(metrics.starts_with("HTTP/1.1 200") && metrics.to_ascii_lowercase().contains("openmetrics"), "{metrics}");
    assert!(metrics.contains("quorate_") && metrics.trim_end().ends_with("# EOF"), "{metrics}");
    assert!(http(agent, "GET /nowhere").await.starts_with("HTTP/1.1 404"));
    assert!(http(agent, "POST /livez").await.starts_with("HTTP/1.1 405"));
}
