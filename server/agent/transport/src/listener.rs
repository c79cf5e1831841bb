//! Accepts connections on one network's listener, and serves `PeerService` on each.

use std::{pin::pin, sync::Arc};

use futures_util::{
    StreamExt,
    future::{Either, ready},
};
use hyper::{Request, body::Incoming};
use hyper_util::{rt::TokioIo, service::TowerToHyperService};
use quorate_core::types::Network;
use quorate_proto::peer::v1::peer_service_server::{PeerServiceServer, SERVICE_NAME};
use tokio::{io::AsyncReadExt, net::TcpListener};
use tonic::Status;
use tower::{ServiceExt, service_fn};

use super::{
    connection::Connection,
    guard::{ProtocolGuard, refuse},
    http2::{self, MAX_MESSAGE_BYTES},
    incoming::incoming,
    limits::ConnectionLimits,
    outdated,
    service::PeerServer,
    shared::Shared,
};

/// The message for a client that takes this port for that of the API.
const NOT_THE_API: &str = "this port is for other agents, not for API clients";

/// Serves one listener until `shared.stop` is cancelled.
pub(super) async fn serve(shared: Arc<Shared>, network: Network, listener: TcpListener, limits: ConnectionLimits) {
    let guard = ProtocolGuard::peers(shared.connector.clone(), shared.refusals.clone());
    let mut connections = pin!(incoming(listener, limits, guard, shared.cancel.clone()));
    loop {
        tokio::select! {
            () = shared.stop.cancelled() => return,
            Some(Ok(connection)) = connections.next() => {
                tokio::spawn(serve_connection(Arc::clone(&shared), network.clone(), connection));
            }
        }
    }
}

/// Serves one connection, or refuses it if its first bytes are not those of HTTP/2.
async fn serve_connection(shared: Arc<Shared>, network: Network, connection: Connection) {
    let (stream, info) = connection.into_parts();
    stream.get_ref().limit_unsent(http2::MAX_UNSENT_BYTES);
    let (mut reader, writer) = tokio::io::split(stream);
    let mut head = [0; outdated::GREETING.len()];
    if reader.read_exact(&mut head).await.is_err() {
        return;
    }
    let stream = tokio::io::join(std::io::Cursor::new(head).chain(reader), writer);
    let service = PeerServer { shared, network, info };
    if head.starts_with(b"PRI ") {
        let server = PeerServiceServer::new(service).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let calls = service_fn(move |request: Request<Incoming>| match request.uri().path().split('/').nth(1) {
            Some(SERVICE_NAME) => Either::Left(server.clone().oneshot(request)),
            _ => Either::Right(ready(Ok(Status::unimplemented(NOT_THE_API).into_http()))),
        });
        // The reader of a channel reports that its connection broke.
        drop(http2::server().serve_connection(TokioIo::new(stream), TowerToHyperService::new(calls)).await);
    } else if head[..4].iter().all(|byte| byte.is_ascii_uppercase() || *byte == b' ') {
        // HTTP/1 begins with the name of a method.
        let response =
            format!("HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n{NOT_THE_API}\n");
        refuse(stream, response.as_bytes()).await;
    } else if head == outdated::GREETING && service.require_certificate().is_ok() {
        service.shared.report_outdated(&service.info.remote.ip().to_string());
        refuse(stream, outdated::REFUSAL).await;
    }
}
