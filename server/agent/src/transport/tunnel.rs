//! A way to the seat of this cluster through the agent that has it, for those who have come to another agent: peers of the seat,
//! and clients.

use std::{io, time::Duration};

use bytes::Bytes;
use quorate_core::types::Address;
use quorate_proto::peer::v1::{Failure, FailureReason, OpenTunnel, TunnelOpened, peer_message::Kind};
use quorate_tls::Stream;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, Chain, Join, ReadHalf, WriteHalf},
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{
    call::{CallError, call},
    line::{Reader, Writer, say},
    socket::Socket,
};
use crate::tls::PeerTls;

/// How long it may take until there is a way.
const LIMIT: Duration = Duration::from_secs(5);

/// Somebody asks for a way to the seat.
#[derive(Debug)]
pub struct Tunnel {
    /// Which seat, and on which network the connection came in.
    pub asked: OpenTunnel,
    /// Takes the connection if this agent has the seat. Dropping this says that it does not.
    pub answer: oneshot::Sender<oneshot::Sender<Passage>>,
}

/// A connection whose beginning has been read.
pub type Passage = Join<Chain<io::Cursor<Bytes>, ReadHalf<Stream<Socket>>>, WriteHalf<Stream<Socket>>>;

/// Asks the agent at this address for a way to the seat.
///
/// # Errors
/// When it has none, or does not answer.
pub async fn open_tunnel(address: &Address, tls: Option<&PeerTls>, asked: OpenTunnel) -> io::Result<Passage> {
    let opening = async {
        let called = call(address.as_str(), tls, Kind::OpenTunnel(asked), &CancellationToken::new()).await;
        let called = called.map_err(|why| match why {
            CallError::Io(why) => why,
            why => refused(&why.to_string()),
        })?;
        match called.answer {
            Kind::TunnelOpened(_) => Ok(join(called.reader, called.writer)),
            Kind::Failure(failure) => Err(refused(&failure.text)),
            _ => Err(refused("it gave no answer")),
        }
    };
    timeout(LIMIT, opening).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// Passes a connection on to whoever has the seat here.
pub(super) async fn answer(tunnels: &mpsc::Sender<Tunnel>, asked: OpenTunnel, reader: Reader, mut writer: Writer) {
    let (answer, answered) = oneshot::channel();
    // Whoever does not take it does not answer either.
    let _ = tunnels.send(Tunnel { asked, answer }).await;
    let Ok(taker) = answered.await else {
        let text = "this agent does not have the seat".to_owned();
        if say(&mut writer, Kind::Failure(Failure { reason: FailureReason::Unavailable.into(), text })).await.is_ok() {
            let _ = writer.shutdown().await;
        }
        return;
    };
    if say(&mut writer, Kind::TunnelOpened(TunnelOpened {})).await.is_ok() {
        // It may have given up.
        let _ = taker.send(join(reader, writer));
    }
}

/// The whole connection again, with what its other end has said since.
fn join(reader: Reader, writer: Writer) -> Passage {
    let said = io::Cursor::new(reader.read_buffer().clone().freeze());
    tokio::io::join(said.chain(reader.into_inner()), writer)
}

fn refused(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionRefused, why.to_owned())
}
