//! The accept loop of a listener: yields the connections that are within the limit and pass the guard.

use std::{
    collections::VecDeque,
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
    time::{sleep, sleep_until},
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

/// Time that a connection over the limit gets for its first call, before it yields its slot to the next one from the port.
const SPARE_TIME: Duration = Duration::from_millis(500);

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
    /// Accepts a connection; from the port only after `pause`. The Unix socket never waits, since root has a reserve there.
    async fn accept(&self, pause: Option<Instant>) -> io::Result<RawStream> {
        let from_port = async {
            OptionFuture::from(pause.map(|end| sleep_until(end.into()))).await;
            self.tcp.accept().await
        };
        tokio::select! {
            accepted = from_port => Ok(RawStream::Left(accepted?.0)),
            Some(accepted) = OptionFuture::from(self.unix.as_ref().map(UnixListener::accept)) => Ok(RawStream::Right(accepted?.0)),
        }
    }
}

/// Returns the connections that `listener` accepts and `guard` admits. Connections beyond the limit take turns in
/// the spare slots, or are closed at once if there are none. Cancelling `cancel` closes them all. The stream never ends and never fails.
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
                accepted = listener.accept(slots.full_until()) => accepted,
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
    /// The last connections over the limit, each with the end of its time.
    spares: VecDeque<(Instant, CancellationToken)>,
    limit_warnings: WarningLimiter,
    accept_warnings: WarningLimiter,
}

impl ConnectionSlots {
    fn new(limits: ConnectionLimits) -> Self {
        let semaphore = |limit: usize| Arc::new(Semaphore::new(limit.min(Semaphore::MAX_PERMITS)));
        Self {
            regular: semaphore(limits.max_connections),
            limits,
            reserve: semaphore(ROOT_RESERVE),
            spares: VecDeque::new(),
            limit_warnings: WarningLimiter::default(),
            accept_warnings: WarningLimiter::default(),
        }
    }

    /// Returns when the next connection can have a slot, if all are taken.
    fn full_until(&self) -> Option<Instant> {
        let is_full = self.regular.available_permits() == 0 && self.spares.len() == self.limits.spare_connections;
        self.spares.front().filter(|_| is_full).map(|(end, _)| *end)
    }

    /// Accepts a connection if there is a slot for it.
    fn admit(&mut self, stream: RawStream, cancel: &CancellationToken) -> Option<Socket> {
        let log_closed = |error: &io::Error| tracing::debug!(%error, "connection closed before the agent served it");
        let info = SocketInfo::of(&stream, cancel.child_token()).inspect_err(log_closed).ok()?;
        let permit = self.take_slot(info.local);
        let is_spare = permit.is_none();
        if is_spare && !self.take_spare_slot(&info) {
            return None;
        }
        let probation = Probation::start(&self.limits, info.admission.clone());
        Socket::new(stream, SocketInfo { is_spare, ..info }, Some(probation), permit).inspect_err(log_closed).ok()
    }

    fn take_slot(&self, local: LocalAddr) -> Option<OwnedSemaphorePermit> {
        let is_root = matches!(local, LocalAddr::Unix { uid } if uid == 0 || uid == geteuid().as_raw());
        let mut pools = [&self.regular].into_iter().chain(is_root.then_some(&self.reserve));
        pools.find_map(|pool| Arc::clone(pool).try_acquire_owned().ok())
    }

    /// Gives a connection over the limit a spare slot, if need be that of the oldest. Returns whether there are any.
    fn take_spare_slot(&mut self, SocketInfo { remote, cancel, .. }: &SocketInfo) -> bool {
        let now = Instant::now();
        self.limits.refused.full.inc();
        if let Some(connections) = self.limit_warnings.record(now) {
            let limit = self.limits.max_connections;
            tracing::warn!(%remote, limit, connections, "turned away: connection limit reached");
        }
        self.spares.push_back((now + SPARE_TIME, cancel.clone()));
        if self.spares.len() > self.limits.spare_connections
            && let Some((_, oldest)) = self.spares.pop_front()
        {
            oldest.cancel();
        }
        !self.spares.is_empty()
    }
}
