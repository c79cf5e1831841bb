//! Tunnels to the seat of this cluster. When a peer of the seat or a client connects to another agent, a tunnel carries
//! the connection to the agent that has the seat.

use std::{io, pin::pin, time::Duration};

use futures_util::{
    Stream, StreamExt,
    future::ready,
    stream::{BoxStream, once},
};
use quorate_core::types::Address;
use quorate_proto::peer::v1::{OpenTunnel, TunnelRequest, peer_service_client::PeerServiceClient};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, DuplexStream, WriteHalf},
    sync::{mpsc, oneshot},
    time::{sleep, timeout},
};
use tokio_util::{io::ReaderStream, sync::CancellationToken};
use tonic::Status;

use super::{
    channel::CLOSE_TIMEOUT,
    connector::{CallError, Connector, Target},
    http2::{RequestStream, Sender},
};

/// Timeout for opening a tunnel.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of buffered bytes in each direction, and maximum size of a message.
const BUFFER_BYTES: usize = 64 * 1024;

/// A request for a tunnel.
#[derive(Debug)]
pub struct TunnelCall {
    /// Which seat, and on which network the connection came in.
    pub request: OpenTunnel,
    /// Takes the connection if this agent has the seat. Dropping this says that it does not.
    pub reply: oneshot::Sender<oneshot::Sender<ByteStream>>,
}

/// Reads and writes bytes.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

impl std::fmt::Debug for dyn Duplex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Duplex")
    }
}

/// One end of a connection.
pub type ByteStream = Box<dyn Duplex>;

/// Opens a tunnel at the agent with this address.
///
/// # Errors
/// When that agent does not have the seat, or does not answer.
pub async fn open_tunnel(address: &Address, connector: &Connector, open: OpenTunnel) -> io::Result<ByteStream> {
    let cancel = CancellationToken::new();
    let cancel_guard = cancel.clone().drop_guard();
    let refused = |error: &str| io::Error::new(io::ErrorKind::ConnectionRefused, error.to_owned());
    let opening = async {
        let target = Target { has_keepalive: true, ..Target::new(address.as_str(), &cancel) };
        let connection = connector.connect(target).await.map_err(|error| match error {
            CallError::Io(error) => error,
            error => refused(&error.to_string()),
        })?;
        call(connection.client, open, cancel.clone()).await.map_err(|error| refused(error.message()))
    };
    let stream = timeout(OPEN_TIMEOUT, opening).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    cancel_guard.disarm();
    Ok(stream)
}

async fn call(
    mut client: PeerServiceClient<Sender>,
    open: OpenTunnel,
    cancel: CancellationToken,
) -> Result<ByteStream, Status> {
    let (stream, outbound, inbound) = pipe(cancel);
    let first = TunnelRequest { open: Some(open), data: Vec::new() };
    let requests = once(ready(first)).chain(outbound.map(|data| TunnelRequest { open: None, data }));
    let responses = client.tunnel(RequestStream(requests.boxed())).await?.into_inner();
    inbound.forward(responses.map(|response| response.map(|response| response.data)));
    Ok(stream)
}

/// Returns the sender through which the seat takes a connection.
pub(super) async fn find_seat(
    tunnels: &mpsc::Sender<TunnelCall>,
    request: OpenTunnel,
) -> Result<oneshot::Sender<ByteStream>, Status> {
    let (reply, response) = oneshot::channel();
    // A request that nobody takes is dropped with its sender.
    let _ = tunnels.send(TunnelCall { request, reply }).await;
    response.await.map_err(|_| Status::unavailable("this agent does not have the seat"))
}

/// Takes the bytes that arrive through a tunnel.
pub(super) struct Inbound {
    writer: WriteHalf<DuplexStream>,
    /// Cancelled when the last bytes in the other direction were taken.
    sent_all: CancellationToken,
    cancel: CancellationToken,
}

/// Returns one end of a tunnel, the stream of the bytes written to it, and the sink for the bytes to be read from it.
/// Soon after one direction has ended, `cancel` is cancelled.
pub(super) fn pipe(cancel: CancellationToken) -> (ByteStream, BoxStream<'static, Vec<u8>>, Inbound) {
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    let (reader, writer) = tokio::io::split(far);
    let sent_all = CancellationToken::new();
    let guard = sent_all.clone().drop_guard();
    let outbound = async_stream::stream! {
        let (_guard, mut chunks) = (guard, ReaderStream::with_capacity(reader, BUFFER_BYTES));
        while let Some(Ok(chunk)) = chunks.next().await {
            yield chunk.to_vec();
        }
    };
    (Box::new(near), outbound.boxed(), Inbound { writer, sent_all, cancel })
}

impl Inbound {
    /// Passes these bytes on, in a task of its own.
    pub(super) fn forward(self, chunks: impl Stream<Item = Result<Vec<u8>, Status>> + Send + 'static) {
        let Self { mut writer, sent_all, cancel } = self;
        tokio::spawn(async move {
            let (mut chunks, _close) = (pin!(chunks), cancel.drop_guard());
            let copying = async {
                while let Some(Ok(chunk)) = chunks.next().await
                    && writer.write_all(&chunk).await.is_ok()
                {}
            };
            let half_closed = async {
                sent_all.cancelled().await;
                sleep(CLOSE_TIMEOUT).await;
            };
            tokio::select! {
                () = copying => {}
                () = half_closed => {}
            }
            // This never fails for a pipe in memory.
            let _ = writer.shutdown().await;
            sleep(CLOSE_TIMEOUT).await;
        });
    }
}
