//! Metrics, health checks and the browser page over HTTP/1.1, in plain text or TLS.
//!
//! The program contains the files of the page. The page calls the agent by gRPC-Web at this endpoint, which lets only some
//! calls pass. This module knows three functions of the agent, those calls, and the allowed host names. A client that is
//! slow, or never ends its connection, takes one of a bounded number of connections, for a limited time.

mod discovery;
mod reply;

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_agent_access::BrowserCaller;
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::TLS_HANDSHAKE;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{sleep, timeout},
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_util::{either::Either, sync::CancellationToken, task::TaskTracker};

pub use self::reply::Sources;

/// Limits on the resources that clients may use.
#[derive(Clone, Copy, Debug)]
struct Limits {
    /// Maximum number of connections. More wait in the kernel's queue.
    connections: usize,
    /// Timeout for the head of a request, and for an idle connection.
    header_timeout: Duration,
    /// Maximum lifetime of a connection.
    lifetime: Duration,
    /// Time that running requests get to finish when a connection is closed.
    grace: Duration,
}

const DEFAULT_LIMITS: Limits = Limits {
    connections: 256,
    header_timeout: Duration::from_secs(10),
    lifetime: Duration::from_secs(600),
    grace: Duration::from_secs(5),
};

/// Serves up to `connections` at once until `cancel`. Running requests then get at most five seconds to finish.
pub fn serve(
    listener: TcpListener,
    sources: Sources,
    cancel: CancellationToken,
    connections: usize,
) -> impl Future<Output = ()> + Send {
    serve_with_limits(listener, sources, cancel, Limits { connections, ..DEFAULT_LIMITS })
}

async fn serve_with_limits(listener: TcpListener, sources: Sources, cancel: CancellationToken, limits: Limits) {
    let permits = Arc::new(Semaphore::new(limits.connections));
    let tasks = TaskTracker::new();
    while let Some((stream, permit)) = cancel.run_until_cancelled(accept(&listener, &permits)).await {
        tasks.spawn(serve_connection(stream, sources.clone(), cancel.clone(), limits, permit));
    }
    drop(listener);
    tasks.close();
    tasks.wait().await;
}

/// Waits until a connection is allowed, then accepts a client.
async fn accept(listener: &TcpListener, permits: &Arc<Semaphore>) -> (TcpStream, OwnedSemaphorePermit) {
    let permit = Arc::clone(permits).acquire_owned().await.expect("the semaphore is never closed");
    loop {
        match listener.accept().await {
            Ok((stream, _)) => return (stream, permit),
            // Out of file handles, or the client is already gone. The agent can repair neither.
            Err(why) => {
                tracing::debug!(error = %why, "HTTP: a connection could not be accepted");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Performs the TLS handshake if the client begins one, and the agent has a certificate.
async fn accept_tls(stream: TcpStream, tls: Option<&ApiTls>) -> io::Result<Either<TcpStream, TlsStream<TcpStream>>> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    let Some(config) = tls.filter(|_| first == [TLS_HANDSHAKE]).and_then(ApiTls::server_config) else {
        return Ok(Either::Left(stream));
    };
    let mut config = Arc::unwrap_or_clone(config);
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    TlsAcceptor::from(Arc::new(config)).accept(stream).await.map(Either::Right)
}

async fn serve_connection(
    stream: TcpStream,
    sources: Sources,
    cancel: CancellationToken,
    limits: Limits,
    _permit: OwnedSemaphorePermit,
) {
    let (Ok(remote), Ok(local)) = (stream.peer_addr(), stream.local_addr()) else { return };
    let accepted =
        cancel.run_until_cancelled(timeout(limits.header_timeout, accept_tls(stream, sources.tls.as_ref()))).await;
    let Some(Ok(Ok(stream))) = accepted else { return };
    let is_tls = matches!(stream, Either::Right(_));
    let service = service_fn(move |mut request: hyper::Request<_>| {
        request.extensions_mut().insert(BrowserCaller { remote, local, is_tls, is_change: false });
        let sources = sources.clone();
        async move { Ok::<_, Infallible>(reply::respond(request, &sources).await) }
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(limits.header_timeout).max_buf_size(16 * 1024);
    let mut connection = std::pin::pin!(http.serve_connection(TokioIo::new(stream), service));
    let result = tokio::select! {
        result = connection.as_mut() => Some(result),
        () = cancel.cancelled() => None,
        () = sleep(limits.lifetime) => None,
    };
    let result = match result {
        Some(result) => result,
        None => {
            connection.as_mut().graceful_shutdown();
            timeout(limits.grace, connection).await.unwrap_or(Ok(()))
        }
    };
    if let Err(why) = result {
        tracing::debug!(?remote, error = %why, "HTTP: a connection failed");
    }
}

#[cfg(test)]
mod tests;
