//! Tests against DNS rebinding: web pages that call an agent under their own host name. Other clients may use any name.

use prost::Message as _;
use quorate::v1::{self, GetViewRequest, membership_service_client::MembershipServiceClient};
use quorate_tests::{
    Agent, Plan, metrics,
    services::{ServiceFixture, apply, recovery_client},
    wait_until,
    web::{self, grpc_web, http},
};
use tonic::transport::Endpoint;

const APPLY: &str = "quorate.v1.RecoveryService/ApplyServices";
const GET_VIEW: &str = "quorate.v1.MembershipService/GetView";
const PERMISSION_DENIED: Option<u32> = Some(7);

/// Calls the agent as a browser does for a page at `http://name`, where the name resolves to the agent's address.
async fn call_from_page(agent: &Agent, name: &str, method: &str, message: &[u8]) -> web::WebResponse {
    let port = agent.api().rsplit_once(':').unwrap().1;
    let host = format!("{name}:{port}");
    let page = format!("http://{host}");
    grpc_web(agent.api(), method, &[("host", host.as_str()), ("origin", page.as_str())], message).await
}

#[tokio::test]
async fn a_page_that_rebinds_its_name_cannot_run_programs() {
    let cluster = Plan::new(1).form_quorate().await;
    let (n1, fixture) = (cluster.agent("n1"), ServiceFixture::default());
    let script = format!("echo run >> {}; exec sleep 100000", fixture.file("log"));
    let request = v1::ApplyServicesRequest { services: vec![fixture.script("evil", &script)], ..<_>::default() };
    let request = request.encode_to_vec();

    let refused = call_from_page(n1, "rebound.example", APPLY, &request).await;
    assert_eq!(refused.status(), PERMISSION_DENIED, "{refused:?}");
    assert!(refused.head.starts_with("http/1.1 200") && refused.head.contains("application/grpc-web"), "{refused:?}");
    for expected in ["rebound.example", "api.allowed_hosts", "grpc-status-details-bin"] {
        assert!(refused.head.contains(expected), "{expected}: {refused:?}");
    }
    let defined = recovery_client(n1).list_services(v1::ListServicesRequest::default()).await.unwrap().into_inner();
    assert!(defined.services.is_empty(), "{defined:?}");
    assert!(metrics(n1).await.unwrap().contains("quorate_requests_refused_total{reason=\"host\"} 1"));

    // The same request succeeds from a page of this node, so the host name caused the refusal.
    let accepted = call_from_page(n1, "localhost", APPLY, &request).await;
    assert_eq!(accepted.status(), Some(0), "{accepted:?}");
    wait_until("the service to run", async || fixture.lines() == ["run"]).await;
    apply(n1, Vec::new()).await.unwrap();
    fixture.wait_for_exit().await;
}

#[tokio::test]
async fn foreign_name_in_host_or_origin_is_refused() {
    let cluster = Plan::new(1).flags(&["--api-allowed-host=proxy.example,*.lab.example"]).form().await;
    let n1 = cluster.agent("n1");
    let (own, own_page) = (n1.api(), format!("http://{}", n1.api()));
    for headers in [
        &[("host", "rebound.example")][..],
        &[("host", own), ("origin", "http://rebound.example")],
        &[("host", own), ("origin", "null")],
        &[("host", "rebound.example"), ("origin", own_page.as_str())],
        &[("host", "lab.example")],
        &[("host", "proxy.example.rebound.example")],
    ] {
        let refused = grpc_web(own, GET_VIEW, headers, b"").await;
        assert_eq!(refused.status(), PERMISSION_DENIED, "{headers:?}: {refused:?}");
    }
    for headers in [
        &[][..],
        &[("host", own), ("origin", own_page.as_str())],
        &[("host", "[::1]:7401"), ("origin", "https://[::1]:7401")],
        &[("host", "LocalHost."), ("origin", "http://app.localhost:3000")],
        &[("host", "n1")],
        &[("host", "Proxy.example:443"), ("origin", "https://proxy.example")],
        &[("host", "a.b.lab.example")],
    ] {
        let accepted = grpc_web(own, GET_VIEW, headers, b"").await;
        assert_eq!(accepted.status(), Some(0), "{headers:?}: {accepted:?}");
    }
}

/// Programs call agents by the names of load balancers and services of Kubernetes, which no agent knows.
#[tokio::test]
async fn native_grpc_may_use_any_name() {
    let cluster = Plan::new(1).form().await;
    let endpoint = Endpoint::from_shared(format!("http://{}", cluster.agent("n1").api())).unwrap();
    let named = endpoint.origin("http://quorate.default.svc.cluster.local:7401".parse().unwrap());
    let mut client = MembershipServiceClient::new(named.connect().await.unwrap());
    assert!(client.get_view(GetViewRequest {}).await.unwrap().into_inner().view.is_some());
}

#[tokio::test]
async fn http_port_refuses_foreign_host_names() {
    let cluster = Plan::new(1).form().await;
    let n1 = cluster.agent("n1");
    let port = n1.http().rsplit_once(':').unwrap().1;
    for path in ["/", "/metrics", "/livez", "/page.js"] {
        let refused =
            http(n1.http(), &format!("GET {path}"), &[("host", "rebound.example"), ("accept", "text/html")]).await;
        assert!(refused.starts_with("HTTP/1.1 403") && refused.contains("content-type: text/plain"), "{refused}");
        assert!(refused.contains("rebound.example") && refused.contains("api.allowed_hosts"), "{refused}");
    }
    let absolute_uri = http(n1.http(), "GET http://rebound.example/metrics", &[("host", n1.http())]).await;
    assert!(absolute_uri.starts_with("HTTP/1.1 403"), "{absolute_uri}");

    for host in [n1.http().to_owned(), format!("localhost:{port}")] {
        let page = http(n1.http(), "GET /", &[("host", host.as_str()), ("accept", "text/html")]).await;
        assert!(page.starts_with("HTTP/1.1 200") && page.contains("<html"), "{page}");
        let origin = format!("http://{host}");
        let response =
            grpc_web(n1.http(), GET_VIEW, &[("host", host.as_str()), ("origin", origin.as_str())], b"").await;
        assert_eq!(response.status(), Some(0), "{response:?}");
        let foreign = [("host", host.as_str()), ("origin", "http://rebound.example")];
        assert_eq!(grpc_web(n1.http(), GET_VIEW, &foreign, b"").await.status(), PERMISSION_DENIED);
    }
}
