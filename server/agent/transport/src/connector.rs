//! Opens connections to other agents: DNS look-up, TCP, TLS or plain text as the mode says, and HTTP/2.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use hyper::Uri;
use hyper_util::rt::TokioIo;
use quorate_agent_config::{PeerMode, PlainPeers};
use quorate_agent_host::dns::Dns;
use quorate_agent_tls::PeerTls;
use quorate_proto::peer::v1::peer_service_client::PeerServiceClient;
use quorate_tls::{Fault, Faults, Stream};
use rustls::{
    ClientConfig,
    pki_types::{CertificateDer, ServerName},
};
use tokio::sync::oneshot;
use tokio_rustls::TlsConnector;
use tokio_util::{io::InspectReader, sync::CancellationToken};

use super::{
    http2::{self, MAX_MESSAGE_BYTES, Sender},
    local_user, outdated,
    socket::Socket,
};

/// Number of first bytes that identify the protocol of the other end.
const PREFIX_BYTES: usize = outdated::RESPONSE_TO_HTTP2.len();
/// Type of the frame with which an HTTP/2 server begins.
const SETTINGS_FRAME: u8 = 4;

/// Opens connections to other agents.
#[derive(Clone, Debug, Default)]
pub struct Connector {
    /// TLS between agents; none for plain text.
    pub tls: Option<PeerTls>,
    /// Who is a peer in plain text.
    pub plain_peers: PlainPeers,
    /// Looks up host names.
    pub dns: Dns,
}

/// A dialled connection, ready for one call.
pub(super) struct PeerConnection {
    pub(super) client: PeerServiceClient<Sender>,
    /// The names in the certificate of the other end; none in plain text.
    pub(super) names: Option<Vec<String>>,
    /// The certificate of the other end.
    pub(super) certificate: Option<Arc<CertificateDer<'static>>>,
    /// The address of this end.
    pub(super) local_ip: IpAddr,
}

/// The parameters of one connection.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) address: &'a str,
    /// Closes the connection when it is cancelled.
    pub(super) cancel: &'a CancellationToken,
    /// Whether pings notice that the other end is gone.
    pub(super) has_keepalive: bool,
}

/// The reason why a call has no response.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// There is no connection.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// One end does not trust the other.
    #[error(transparent)]
    Untrusted(Fault),
    /// The other end is an agent from which no cluster upgrades to this release.
    #[error("it runs a release before 0.4.0: upgrade it to 0.4.0 first")]
    Outdated,
    /// The other end is silent, or is no agent.
    #[error("it gave no answer")]
    NoResponse,
}

impl<'a> Target<'a> {
    pub(super) fn new(address: &'a str, cancel: &'a CancellationToken) -> Self {
        Self { address, cancel, has_keepalive: false }
    }
}

impl Connector {
    /// Connects to an agent. Unless TLS is required, a second attempt follows when the other end speaks only the other
    /// protocol. A refused certificate never leads to plain text.
    pub(super) async fn connect(&self, target: Target<'_>) -> Result<PeerConnection, CallError> {
        let connect = |tls| connect_checked(&self.dns, target, tls, self.plain_peers);
        let (preferred, other) = match self.tls.as_ref().map(|tls| (tls.mode(), tls.client_config())) {
            Some((PeerMode::Require, None)) => return Err(CallError::Untrusted(Fault::NotAdmitted)),
            None | Some((_, None)) => return connect(None).await,
            Some((PeerMode::Require, config)) => return connect(config).await,
            Some((PeerMode::Prefer, config)) => (config, None),
            Some((PeerMode::Allow, config)) => (None, config),
        };
        match connect(preferred).await {
            Err(CallError::Untrusted(Fault::PlainText | Fault::SpeaksTls)) => connect(other).await,
            connection => connection,
        }
    }
}

/// Connects to an agent with this configuration of TLS.
pub(super) async fn connect_once(
    dns: &Dns,
    target: Target<'_>,
    tls: Arc<ClientConfig>,
) -> Result<PeerConnection, CallError> {
    connect_checked(dns, target, Some(tls), PlainPeers::OwnUser).await
}

/// Connects to an agent with this configuration of TLS, or in plain text. Returns when the agent has begun to speak HTTP/2, or has
/// said that it cannot.
async fn connect_checked(
    dns: &Dns,
    target: Target<'_>,
    tls: Option<Arc<ClientConfig>>,
    plain_peers: PlainPeers,
) -> Result<PeerConnection, CallError> {
    let (faults, cancel) = (Faults::default(), target.cancel.child_token());
    let cancel_guard = cancel.clone().drop_guard();
    let scheme = if tls.is_some() { "https" } else { "http" };
    let is_plain = tls.is_none();
    let (stream, local) = open(dns, target.address, tls, cancel, faults.clone()).await?;
    let (names, certificate) = (stream.peer_names(), stream.peer_certificate().cloned().map(Arc::new));
    // Without the scope of an IPv6 address, which a URI cannot have.
    let remote = SocketAddr::new(stream.get_ref().remote().ip(), stream.get_ref().remote().port());
    let origin = Uri::try_from(format!("{scheme}://{remote}")).map_err(io::Error::other)?;
    let (inspect, head) = first_bytes();
    let handshake = http2::client(target.has_keepalive).handshake(TokioIo::new(InspectReader::new(stream, inspect)));
    let no_response = || faults.last().map_or(CallError::NoResponse, CallError::Untrusted);
    let (sender, connection) = handshake.await.map_err(|_| no_response())?;
    let connection = tokio::spawn(connection);
    let client = match head.await {
        Ok(outdated::RESPONSE_TO_HTTP2) => return Err(CallError::Outdated),
        // Refusals begin with empty settings.
        Ok([0, 0, 1..=255, SETTINGS_FRAME, ..]) => PeerServiceClient::with_origin(Sender(sender), origin),
        head => {
            tracing::debug!(address = target.address, ?head, "the other end is no peer");
            // When the connection ends, it has recorded the reason of a refusal.
            drop(connection.await);
            return Err(no_response());
        }
    };
    if is_plain {
        local_user::check_peer(plain_peers, remote, local)
            .map_err(|fault| fault.map_or(CallError::NoResponse, CallError::Untrusted))?;
    }
    cancel_guard.disarm();
    Ok(PeerConnection {
        client: client.max_decoding_message_size(MAX_MESSAGE_BYTES),
        names,
        certificate,
        local_ip: local.ip(),
    })
}

/// Opens a connection up to the end of the TLS handshake. Also returns the address of this end.
async fn open(
    dns: &Dns,
    address: &str,
    tls: Option<Arc<ClientConfig>>,
    cancel: CancellationToken,
    faults: Faults,
) -> Result<(Stream<Socket>, SocketAddr), CallError> {
    let tcp = dns.connect(address).await?;
    let local = tcp.local_addr()?;
    let socket = Socket::dialled(tcp, cancel)?;
    socket.limit_unsent(http2::MAX_UNSENT_BYTES);
    let stream = match tls {
        None => Stream::plain(socket, faults),
        // The name is not checked: which node answers is not known yet.
        Some(tls) => match TlsConnector::from(tls).connect(ServerName::from(socket.remote().ip()), socket).await {
            Ok(tls_stream) => Stream::tls(tls_stream, faults),
            Err(error) => return Err(Fault::of_io(&error).map_or_else(|| error.into(), CallError::Untrusted)),
        },
    };
    Ok((stream, local))
}

/// Returns a function that takes all bytes of a connection, and a receiver of the first ones.
fn first_bytes() -> (impl FnMut(&[u8]) + Send, oneshot::Receiver<[u8; PREFIX_BYTES]>) {
    let (sender, receiver) = oneshot::channel();
    let (mut sender, mut head) = (Some(sender), Vec::new());
    let inspect = move |bytes: &[u8]| {
        head.extend(bytes.iter().take(PREFIX_BYTES - head.len()));
        if let Some((head, sender)) = head.first_chunk().and_then(|head| Some((*head, sender.take()?))) {
            // The caller may have given up.
            let _ = sender.send(head);
        }
    };
    (inspect, receiver)
}
