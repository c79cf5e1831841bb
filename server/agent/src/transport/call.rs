//! The beginning of every dialled connection: TCP, TLS or plain text as the mode says, the first message and its answer.

use std::{io, net::IpAddr, sync::Arc};

use futures_util::StreamExt;
use quorate_proto::peer::v1::{PeerMessage, peer_message::Kind};
use quorate_tls::{Fault, Faults, Stream};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;

use super::{
    line::{Reader, Writer, halves, say},
    socket::Socket,
};
use crate::{config::PeerMode, tls::PeerTls};

/// A connection whose first message was answered.
pub(super) struct Called {
    pub(super) answer: Kind,
    pub(super) reader: Reader,
    pub(super) writer: Writer,
    /// The names in the certificate of the other end; none in plain text.
    pub(super) names: Option<Vec<String>>,
    /// The address of this end.
    pub(super) own: IpAddr,
}

/// Why a call has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// There is no connection.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// One end does not trust the other.
    #[error(transparent)]
    Untrusted(Fault),
    /// The other end is silent, or is no agent.
    #[error("it gave no answer")]
    NoAnswer,
}

/// Calls an agent. Unless TLS is required, a second attempt follows when the other end speaks only the other protocol. A
/// refused certificate never leads to plain text.
pub(super) async fn call(
    address: &str,
    tls: Option<&PeerTls>,
    first: Kind,
    cut: &CancellationToken,
) -> Result<Called, CallError> {
    let (preferred, other) = match tls.map(|tls| (tls.mode(), tls.dialling())) {
        Some((PeerMode::Require, None)) => return Err(CallError::Untrusted(Fault::NotAdmitted)),
        None | Some((_, None)) => return attempt(address, None, first, cut).await,
        Some((PeerMode::Require, config)) => return attempt(address, config, first, cut).await,
        Some((PeerMode::Prefer, config)) => (config, None),
        Some((PeerMode::Allow, config)) => (None, config),
    };
    match attempt(address, preferred, first.clone(), cut).await {
        Err(CallError::Untrusted(Fault::PlainText | Fault::SpeaksTls)) => attempt(address, other, first, cut).await,
        called => called,
    }
}

/// Calls an agent once: with this configuration of TLS, or in plain text.
pub(super) async fn attempt(
    address: &str,
    tls: Option<Arc<ClientConfig>>,
    first: Kind,
    cut: &CancellationToken,
) -> Result<Called, CallError> {
    let tcp = TcpStream::connect(address).await?;
    let own = tcp.local_addr()?.ip();
    let (socket, faults) = (Socket::dialled(tcp, cut.clone())?, Faults::default());
    let stream = match tls {
        None => Stream::plain(socket, faults.clone()),
        // The name is not checked: which node answers is not known yet.
        Some(tls) => match TlsConnector::from(tls).connect(ServerName::from(socket.remote().ip()), socket).await {
            Ok(secured) => Stream::tls(secured, faults.clone()),
            Err(error) => return Err(Fault::of_io(&error).map_or_else(|| error.into(), CallError::Untrusted)),
        },
    };
    let names = stream.peer_names();
    let (mut reader, mut writer) = halves(stream);
    let answer = match say(&mut writer, first).await {
        Ok(()) => reader.next().await,
        Err(why) => Some(Err(why.into())),
    };
    match answer {
        Some(Ok(PeerMessage { kind: Some(answer) })) => Ok(Called { answer, reader, writer, names, own }),
        answer => {
            tracing::debug!(address, ?answer, "the other end is no peer");
            Err(faults.last().map_or(CallError::NoAnswer, CallError::Untrusted))
        }
    }
}
