//! Decides whether to accept a connection: it must use TLS or plain text as this agent does, and come from a trusted
//! party.
//!
//! The first bytes distinguish TLS from plain text. A client that uses the wrong one gets a response that lets it
//! report the reason, and is then refused.

use std::{fmt, sync::Arc, time::Duration};

use quorate_agent_config::{PeerMode, PlainPeers};
use quorate_tls::{Fault, Faults, SPEAKS_TLS, Stream};
use rustls::ServerConfig;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    time::timeout,
};
use tokio_rustls::TlsAcceptor;

use super::{
    connection::Connection,
    connector::Connector,
    local_user,
    refusals::Refusals,
    socket::{LocalAddr, Socket, SocketInfo},
};

/// First byte of a TLS connection: a record of a handshake.
pub const TLS_HANDSHAKE: u8 = 0x16;
/// The first bytes of HTTP/2.
const HTTP2_PREFIX: &[u8] = b"PRI";
/// How long a refused client may take to read the reason.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A response of HTTP/1 with this text.
macro_rules! bad_request {
    ($text:literal) => {
        concat!("HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n", $text, "\n")
            .as_bytes()
    };
}

/// The answer to HTTP/1 in plain text at a port that accepts only TLS.
const HTTP1_SPEAKS_TLS: &[u8] = bad_request!("this port speaks only TLS");
/// The answer to TLS at a port for plain text. A TLS client cannot read it, but its log may show it.
const SPEAKS_PLAIN: &[u8] = bad_request!("this port speaks no TLS");

type ConfigFn = dyn Fn() -> Option<Arc<ServerConfig>> + Send + Sync;

/// The protocols that a listener accepts, and the log of its refusals.
#[derive(Clone)]
pub struct ProtocolGuard {
    tls: Option<Arc<ConfigFn>>,
    accepts_plain: Arc<dyn Fn(&SocketInfo) -> bool + Send + Sync>,
    /// Who may speak plain text. The access rules decide about clients.
    plain_peers: PlainPeers,
    refusals: Refusals,
}

impl ProtocolGuard {
    /// Creates a guard that accepts only plain text.
    #[must_use]
    pub fn plain(refusals: Refusals) -> Self {
        Self { tls: None, accepts_plain: Arc::new(|_| true), plain_peers: PlainPeers::Anybody, refusals }
    }

    /// Creates a guard for TLS, with the configuration that `config` returns for each connection. Plain text is
    /// accepted only from this machine, and only while `accepts_local` returns true.
    #[must_use]
    pub fn tls(
        config: impl Fn() -> Option<Arc<ServerConfig>> + Send + Sync + 'static,
        accepts_local: impl Fn() -> bool + Send + Sync + 'static,
        refusals: Refusals,
    ) -> Self {
        let accepts_plain = Arc::new(move |socket: &SocketInfo| socket.is_local() && accepts_local());
        Self { tls: Some(Arc::new(config)), accepts_plain, plain_peers: PlainPeers::Anybody, refusals }
    }

    /// Creates the guard for peers: TLS once the node has a certificate, and plain text unless TLS is required.
    pub(super) fn peers(Connector { tls, plain_peers, .. }: Connector, refusals: Refusals) -> Self {
        let accepts_plain = tls.as_ref().is_none_or(|tls| tls.mode() != PeerMode::Require);
        Self {
            tls: tls.map(|tls| Arc::new(move || tls.server_config()) as Arc<ConfigFn>),
            accepts_plain: Arc::new(move |_| accepts_plain),
            plain_peers,
            refusals,
        }
    }

    /// Returns the connection over this socket, unless it is refused.
    pub(super) async fn admit(&self, mut socket: Socket) -> Option<Connection> {
        let remote = socket.remote();
        // The kernel protects a Unix socket, and names its user.
        let LocalAddr::Tcp(local) = socket.info().local else {
            return Some(Connection::new(Stream::plain(socket, Faults::default())));
        };
        let head = socket.head().await.ok()?.to_vec();
        let is_tls = *head.first()? == TLS_HANDSHAKE;
        let result = match self.tls.as_ref().filter(|_| is_tls).and_then(|config| config()) {
            None if is_tls => {
                refuse(socket, SPEAKS_PLAIN).await;
                Err(Some(if self.tls.is_some() { Fault::NotAdmitted } else { Fault::SpeaksTls }))
            }
            None if !(self.accepts_plain)(socket.info()) => {
                refuse(socket, if head.starts_with(HTTP2_PREFIX) { SPEAKS_TLS } else { HTTP1_SPEAKS_TLS }).await;
                Err(Some(Fault::PlainText))
            }
            None => local_user::check_peer(self.plain_peers, remote, local)
                .map(|()| Stream::plain(socket, Faults::default())),
            Some(config) => accept_tls(config, socket).await,
        };
        match result {
            Ok(stream) => Some(Connection::new(stream)),
            Err(fault) => {
                if let Some(fault) = fault {
                    self.refusals.turned_away(remote.ip(), &fault);
                }
                None
            }
        }
    }
}

/// Performs the TLS handshake. The error has the fault of the other end, if there was one.
async fn accept_tls(config: Arc<ServerConfig>, socket: Socket) -> Result<Stream<Socket>, Option<Fault>> {
    match TlsAcceptor::from(config).accept(socket).into_fallible().await {
        Ok(tls_stream) => Ok(Stream::tls(tls_stream, Faults::default())),
        Err((error, socket)) => {
            let fault = Fault::of_io(&error);
            tracing::debug!(remote = %socket.remote(), %error, "TLS handshake failed");
            if fault.is_some() {
                // The library has sent the reason. The other end may assume that it is trusted, and already send data.
                refuse(socket, &[]).await;
            }
            Err(fault)
        }
    }
}

/// Sends the reason, and waits a moment for the other end to read it. Closing while the other end still sends would
/// discard the reason.
pub(super) async fn refuse(mut socket: impl AsyncRead + AsyncWrite + Unpin, response: &[u8]) {
    let responding = async {
        socket.write_all(response).await?;
        socket.shutdown().await?;
        tokio::io::copy(&mut socket, &mut tokio::io::sink()).await
    };
    // A client that does not read in time misses the reason.
    drop(timeout(REFUSAL_TIMEOUT, responding).await);
}

impl fmt::Debug for ProtocolGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard").field("tls", &self.tls.is_some()).finish_non_exhaustive()
    }
}
