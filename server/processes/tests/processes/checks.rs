//! Tests of health checks against targets that are up, are down, or do not answer.

use std::{net::SocketAddr, time::Duration};

use quorate_processes::check::{Check, CheckError, RunAs};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpSocket},
};
use tokio_stream::wrappers::TcpListenerStream;

use crate::support::{TIMEOUT, sh, state, wait_for};

const SHORT_TIMEOUT: Duration = Duration::from_millis(500);

async fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Starts a server that sends `response` after the request of each connection.
async fn mock_server(response: &'static str) -> SocketAddr {
    let (listener, address) = listener().await;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.read(&mut [0; 1024]).await;
            let _ = stream.write_all(response.as_bytes()).await;
        }
    });
    address
}

/// Returns an address without a listener. The port stays bound until the process exits, so that no other process gets
/// it.
fn closed_address() -> SocketAddr {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let bound: &TcpSocket = Box::leak(Box::new(socket));
    bound.local_addr().unwrap()
}

#[tokio::test]
async fn tcp() {
    let (_listener, address) = listener().await;
    assert_eq!(Check::Tcp { address }.probe(TIMEOUT).await, Ok(()));
    let result = Check::Tcp { address: closed_address() }.probe(TIMEOUT).await;
    assert!(matches!(result, Err(CheckError::Unreachable { .. })), "{result:?}");
}

#[tokio::test]
async fn http() {
    let check = |address: SocketAddr| Check::Http { url: format!("http://{address}/health"), expect: 200..=399 };
    let good = mock_server("HTTP/1.1 204 No Content\r\n\r\n").await;
    assert_eq!(check(good).probe(TIMEOUT).await, Ok(()));
    let bad = mock_server("HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n").await;
    let message = "the answer is 503 Service Unavailable, and not 200 to 399";
    assert_eq!(check(bad).probe(TIMEOUT).await, Err(CheckError::BadResponse(message.into())));
    let other = mock_server("what?\n").await;
    assert!(matches!(check(other).probe(TIMEOUT).await, Err(CheckError::BadResponse(_))));
    assert!(matches!(check(closed_address()).probe(TIMEOUT).await, Err(CheckError::Unreachable { .. })));
    let (_silent, address) = listener().await;
    assert_eq!(check(address).probe(SHORT_TIMEOUT).await, Err(CheckError::Timeout(SHORT_TIMEOUT)));
    let check = Check::Http { url: "https://localhost/".into(), expect: 200..=399 };
    assert!(matches!(check.probe(TIMEOUT).await, Err(CheckError::CannotRun(_))));
}

#[tokio::test]
async fn grpc() {
    let (listener, address) = listener().await;
    let (reporter, service) = tonic_health::server::health_reporter();
    reporter.set_service_status("good", tonic_health::ServingStatus::Serving).await;
    reporter.set_service_status("bad", tonic_health::ServingStatus::NotServing).await;
    let server = tonic::transport::Server::builder().add_service(service);
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    let check = |service: &str| Check::Grpc { address, service: service.to_owned() };
    assert_eq!(check("").probe(TIMEOUT).await, Ok(()));
    assert_eq!(check("good").probe(TIMEOUT).await, Ok(()));
    assert_eq!(check("bad").probe(TIMEOUT).await, Err(CheckError::BadResponse("it says NOT_SERVING".into())));
    assert_eq!(check("other").probe(TIMEOUT).await, Err(CheckError::BadResponse("it knows no service `other`".into())));
    let result = Check::Grpc { address: closed_address(), service: String::new() }.probe(TIMEOUT).await;
    assert!(matches!(result, Err(CheckError::Unreachable { .. })), "{result:?}");
}

#[tokio::test]
async fn command() {
    let check = |script: &str| Check::Command { argv: sh(script), run_as: None };
    assert_eq!(check("exit 0").probe(TIMEOUT).await, Ok(()));
    assert_eq!(check("exit 3").probe(TIMEOUT).await, Err(CheckError::BadResponse("`sh` exited with 3".into())));
    let missing = Check::Command { argv: vec!["quorate-no-such-program".into()], run_as: None };
    assert!(matches!(missing.probe(TIMEOUT).await, Err(CheckError::CannotRun(_))));

    // The whole group is killed, including its background processes.
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 1000 & echo $$ $! > {0}.new; mv {0}.new {0}; wait", pids.display());
    let check = check(&script);
    // Long enough to start them.
    let limit = Duration::from_secs(6);
    let probe = tokio::spawn(async move { check.probe(limit).await });
    let text = wait_for("its processes", || std::fs::read_to_string(&pids).ok()).await;
    assert_eq!(probe.await.unwrap(), Err(CheckError::Timeout(limit)));
    for pid in text.split_whitespace() {
        let pid = pid.parse().unwrap();
        wait_for("its end", || state(pid).is_none().then_some(())).await;
    }
}

#[tokio::test]
async fn a_command_runs_as_the_user_of_the_service() {
    if !rustix::process::geteuid().is_root() {
        return;
    }
    let check = |script: &str, user: &str| {
        let variables = [("PORT".to_owned(), "5432".to_owned())].into();
        let run_as = Some(RunAs { user: Some(user.to_owned()), group: None, variables });
        Check::Command { argv: sh(script), run_as }
    };
    // The check has only one group, and inherits nothing from the environment of this process.
    for script in [
        "test $(id -un) = nobody",
        "test \"$(id -G)\" = \"$(id -g nobody)\"",
        "test $PORT = 5432",
        "test ${CARGO_MANIFEST_DIR-clean} = clean",
    ] {
        assert_eq!(check(script, "nobody").probe(TIMEOUT).await, Ok(()), "{script}");
    }
    let unknown = check("true", "quorate-no-such-user").probe(TIMEOUT).await;
    assert!(
        matches!(&unknown, Err(CheckError::CannotRun(reason)) if reason.contains("quorate-no-such-user")),
        "{unknown:?}"
    );
}
