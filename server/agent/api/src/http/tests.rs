//! Tests of the HTTP endpoint over real sockets.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use hyper::{Request, Response};
use quorate_agent_runtime::metrics::Metrics;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tower::{service_fn, util::BoxCloneSyncService};

use super::{DEFAULT_LIMITS, Limits, Sources, serve_with_limits};
use crate::AllowedHosts;

/// A running endpoint. A test can change its response to `/readyz`.
struct TestServer {
    address: SocketAddr,
    ready: Arc<AtomicBool>,
    cancel: CancellationToken,
    task: JoinHandle<()>,
}

async fn start(limits: Limits) -> TestServer {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let ready = Arc::new(AtomicBool::new(false));
    let is_ready = Arc::clone(&ready);
    let metrics = Metrics::new("1.2.3", "test", "n1");
    let sources = Sources {
        allowed_hosts: AllowedHosts::of(Vec::new(), "n1", None, &metrics),
        metrics: Arc::new(|| "quorate_up 1\n# EOF\n".into()),
        live: Arc::new(|| Ok(())),
        ready: Arc::new(move || if is_ready.load(Ordering::SeqCst) { Ok(()) } else { Err("forming a view".into()) }),
        tls: None,
        discovery: None,
        page: Some(BoxCloneSyncService::new(service_fn(|request: Request<Body>| async move {
            Ok(Response::new(Body::new(format!("called {}", request.uri().path()))))
        }))),
    };
    let cancel = CancellationToken::new();
    let task = tokio::spawn(serve_with_limits(listener, sources, cancel.clone(), limits));
    TestServer { address, ready, cancel, task }
}

/// Sends `text` and returns all that comes back until the other end closes.
async fn exchange(address: SocketAddr, text: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut response = String::new();
    timeout(Duration::from_secs(30), stream.read_to_string(&mut response)).await.expect("an answer in time").unwrap();
    response
}

async fn send(address: SocketAddr, method: &str, path: &str) -> String {
    exchange(address, &format!("{method} {path} HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\r\n")).await
}

#[tokio::test]
async fn metrics_have_the_type_that_prometheus_expects() {
    let http = start(DEFAULT_LIMITS).await;
    let response = send(http.address, "GET", "/metrics?x=1").await;
    assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
    assert!(
        response.contains("content-type: application/openmetrics-text; version=1.0.0; charset=utf-8\r\n"),
        "{response}"
    );
    assert!(response.ends_with("\r\n\r\nquorate_up 1\n# EOF\n"), "{response}");
}

#[tokio::test]
async fn failed_health_check_gives_its_reason() {
    let http = start(DEFAULT_LIMITS).await;
    assert!(send(http.address, "GET", "/livez").await.ends_with("\r\n\r\nok\n"));
    let response = send(http.address, "GET", "/readyz").await;
    assert!(response.starts_with("HTTP/1.1 503 ") && response.ends_with("\r\n\r\nforming a view\n"), "{response}");
    http.ready.store(true, Ordering::SeqCst);
    assert!(send(http.address, "GET", "/readyz").await.starts_with("HTTP/1.1 200 "));
}

#[tokio::test]
async fn head_has_no_body_and_invalid_requests_are_refused() {
    let http = start(DEFAULT_LIMITS).await;
    let response = send(http.address, "HEAD", "/metrics").await;
    assert!(
        response.starts_with("HTTP/1.1 200 ")
            && response.contains("content-length: 19")
            && response.ends_with("\r\n\r\n"),
        "{response}"
    );
    assert!(send(http.address, "GET", "/").await.contains("/readyz"));
    assert!(send(http.address, "GET", "/nothing").await.starts_with("HTTP/1.1 404 "));
    let response = send(http.address, "POST", "/metrics").await;
    assert!(response.starts_with("HTTP/1.1 405 ") && response.contains("allow: GET, HEAD\r\n"), "{response}");
    assert!(exchange(http.address, "nonsense\r\n\r\n").await.starts_with("HTTP/1.1 400 "));
}

#[tokio::test]
async fn browsers_get_a_page_whose_calls_are_served() {
    let http = start(DEFAULT_LIMITS).await;
    let browser = "GET / HTTP/1.1\r\nhost: n1\r\naccept: text/html,*/*\r\nconnection: close\r\n\r\n";
    let page = exchange(http.address, browser).await;
    assert!(page.contains("content-type: text/html") && page.contains("default-src 'none'"), "{page}");
    assert!(page.contains("src=\"page.js\""), "{page}");
    assert!(send(http.address, "GET", "/page.js").await.starts_with("HTTP/1.1 200 "));
    let response = send(http.address, "POST", "/quorate.v1.MembershipService/GetView").await;
    assert!(response.contains("called /quorate.v1.MembershipService/GetView"), "{response}");
}

#[tokio::test]
async fn a_connection_serves_several_requests() {
    let http = start(DEFAULT_LIMITS).await;
    let keep_alive = "GET /livez HTTP/1.1\r\nhost: n1\r\n\r\n";
    let last = "GET /livez HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\r\n";
    let response = exchange(http.address, &format!("{keep_alive}{keep_alive}{last}")).await;
    assert_eq!(response.matches("HTTP/1.1 200 OK").count(), 3, "{response}");
}

#[tokio::test]
async fn slow_clients_time_out_and_free_connections() {
    let http = start(Limits { connections: 2, header_timeout: Duration::from_millis(300), ..DEFAULT_LIMITS }).await;
    let mut slow = Vec::new();
    for _ in 0..4 {
        let mut stream = TcpStream::connect(http.address).await.unwrap();
        stream.write_all(b"GET /livez HTT").await.unwrap();
        slow.push(stream);
    }
    assert!(send(http.address, "GET", "/livez").await.starts_with("HTTP/1.1 200 "));
}

#[tokio::test]
async fn oversized_header_is_refused() {
    let http = start(DEFAULT_LIMITS).await;
    let mut stream = TcpStream::connect(http.address).await.unwrap();
    let long = format!("GET /livez HTTP/1.1\r\nx: {}", "x".repeat(64 * 1024));
    // The other end may close while this is still being sent.
    drop(stream.write_all(long.as_bytes()).await);
    let mut response = Vec::new();
    let result =
        timeout(Duration::from_secs(30), stream.read_to_end(&mut response)).await.expect("it must not be kept");
    let text = String::from_utf8_lossy(&response);
    assert!(result.is_err() || text.starts_with("HTTP/1.1 4"), "{text}");
}

#[tokio::test]
async fn a_connection_ends_after_its_lifetime() {
    let http = start(Limits { lifetime: Duration::from_millis(200), ..DEFAULT_LIMITS }).await;
    let started = Instant::now();
    let mut stream = TcpStream::connect(http.address).await.unwrap();
    let mut rest = Vec::new();
    timeout(Duration::from_secs(30), stream.read_to_end(&mut rest)).await.expect("it must end").unwrap();
    assert!(started.elapsed() >= Duration::from_millis(200));
}

#[tokio::test]
async fn server_stops_despite_idle_clients() {
    let http = start(DEFAULT_LIMITS).await;
    let _idle = TcpStream::connect(http.address).await.unwrap();
    assert!(send(http.address, "GET", "/livez").await.starts_with("HTTP/1.1 200 "));
    http.cancel.cancel();
    timeout(Duration::from_secs(30), http.task).await.expect("it must end").unwrap();
    assert!(TcpStream::connect(http.address).await.is_err());
}
