//! The accept loop of a listener: yields the connections that are within the limit and pass the guard.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{Stream, future::OptionFuture};
use rustix::process::geteuid;
use tokio::{
    net::{TcpListener, UnixListener},
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinSet,
    time::sleep,
};
use tokio_util::sync::CancellationToken;

use super::{
    connection::Connection,
    guard::ProtocolGuard,
    limits::{ConnectionLimits, Probation, WarningLimiter},
    socket::{LocalAddr, RawStream, Socket, SocketInfo},
};

/// Pause after a failed accept: most often the process has no free file descriptor.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Further connections for root on the Unix socket, so that no client can lock it out.
const ROOT_RESERVE: usize = 8;

/// The sockets on which a listener accepts connections.
#[derive(Debug)]
pub struct ListenSockets {
    /// The port.
    pub tcp: TcpListener,
    /// An additional Unix socket.
    pub unix: Option<UnixListener>,
}

impl From<TcpListener> for ListenSockets {
    fn from(tcp: TcpListener) -> Self {
        Self { tcp, unix: None }
    }
}

impl ListenSockets {
    async fn accept(&self) -> io::Result<RawStream> {
        tokio::select! {
            accepted = self.tcp.accept() => Ok(RawStream::Left(accepted?.0)),
            Some(accepted) = OptionFuture::from(self.unix.as_ref().map(UnixListener::accept)) => Ok(RawStream::Right(accepted?.0)),
        }
    }
}

/// Returns the connections that `listener` accepts and `guard` admits. Connections beyond the limit and its spare slots
/// are closed at once. Cancelling `cancel` closes them all. The stream never ends and never fails.
pub fn incoming(
    listener: impl Into<ListenSockets>,
    limits: ConnectionLimits,
    guard: ProtocolGuard,
    cancel: CancellationToken,
) -> impl Stream<Item = io::Result<Connection>> + Send {
    let listener = listener.into();
    async_stream::stream! {
        let mut slots = ConnectionSlots::new(limits);
        // At most one task for each slot. The tasks end with this stream.
        let mut handshakes = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                Some(handshake) = handshakes.join_next() => {
                    if let Ok(Some(connection)) = handshake {
                        yield Ok(connection);
                    }
                    continue;
                }
            };
            match accepted {
                Ok(stream) => {
                    if let Some(socket) = slots.admit(stream, &cancel) {
                        let guard = guard.clone();
                        handshakes.spawn(async move { guard.admit(socket).await });
                    }
                }
                Err(error) => {
                    if let Some(tries) = slots.accept_warnings.record(Instant::now()) {
                        tracing::warn!(%error, tries, "cannot accept a connection");
                    }
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
    }
}

/// The connection slots of a listener.
struct ConnectionSlots {
    limits: ConnectionLimits,
    regular: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    limit_warnings: WarningLimiter,
    accept_warnings: WarningLimiter,
}

impl ConnectionSlots {
    fn new(limits: ConnectionLimits) -> Self {
        let semaphore = |limit: usize| Arc::new(Semaphore::new(limit.min(Semaphore::MAX_PERMITS)));
        let (regular, spare) = (semaphore(limits.max_connections), semaphore(limits.spare_connections));
        Self {
            limits,
            regular,
            reserve: semaphore(ROOT_RESERVE),
            spare,
            limit_warnings: WarningLimiter::default(),
            accept_warnings: WarningLimiter::default(),
        }
    }

    /// Accepts a connection if a slot is free.
    fn admit(&mut self, stream: RawStream, cancel: &CancellationToken) -> Option<Socket> {
        let log_closed = |error: &io::Error| tracing::debug!(%error, "connection closed before the agent served it");
        let info = SocketInfo::of(&stream, cancel.child_token()).inspect_err(log_closed).ok()?;
        let (permit, is_spare) = self.take_slot(&info)?;
        let probation = Probation::start(&self.limits, info.admission.clone());
        Socket::new(stream, SocketInfo { is_spare, ..info }, Some(probation), Some(permit)).inspect_err(log_closed).ok()
    }

    /// Takes a slot. Also returns whether it is a spare one.
    fn take_slot(&mut self, SocketInfo { remote, local, .. }: &SocketInfo) -> Option<(OwnedSemaphorePermit, bool)> {
        let is_root = matches!(local, LocalAddr::Unix { uid } if *uid == 0 || *uid == geteuid().as_raw());
        let mut pools = [&self.regular].into_iter().chain(is_root.then_some(&self.reserve));
        if let Some(permit) = pools.find_map(|pools| Arc::clone(pools).try_acquire_owned().ok()) {
            return Some((permit, false));
        }
        self.limits.refused.full.inc();
        if let Some(connections) = self.limit_warnings.record(Instant::now()) {
            let limit = self.limits.max_connections;
            tracing::warn!(%remote, limit, connections, "turned away: connection limit reached");
        }
        Arc::clone(&self.spare).try_acquire_owned().ok().map(|permit| (permit, true))
    }
}
