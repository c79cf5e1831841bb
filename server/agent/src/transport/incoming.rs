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
    entrance::{Entrance, Grumble, Probation},
    guard::Guard,
    socket::{Carrier, Local, Socket, SocketInfo},
};

/// Pause after a failed accept: most often the process has no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Further connections for root on the Unix socket, so that no client can lock it out.
const RESERVE: usize = 8;

/// The sockets on which a listener accepts connections.
#[derive(Debug)]
pub struct Listening {
    /// The port.
    pub tcp: TcpListener,
    /// An additional Unix socket.
    pub unix: Option<UnixListener>,
}

impl From<TcpListener> for Listening {
    fn from(tcp: TcpListener) -> Self {
        Self { tcp, unix: None }
    }
}

impl Listening {
    async fn accept(&self) -> io::Result<Carrier> {
        tokio::select! {
            accepted = self.tcp.accept() => Ok(Carrier::Left(accepted?.0)),
            Some(accepted) = OptionFuture::from(self.unix.as_ref().map(UnixListener::accept)) => Ok(Carrier::Right(accepted?.0)),
        }
    }
}

/// Returns the connections that `listener` accepts and `guard` admits. Connections beyond the limit and its spare slots
/// are closed at once. Cancelling `cut` closes them all. The stream never ends and never fails.
pub fn incoming(
    listener: impl Into<Listening>,
    entrance: Entrance,
    guard: Guard,
    cut: CancellationToken,
) -> impl Stream<Item = io::Result<Connection>> + Send {
    let listener = listener.into();
    async_stream::stream! {
        let mut door = Door::new(entrance);
        // At most one task for each slot. The tasks end with this stream.
        let mut coming = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                Some(came) = coming.join_next() => {
                    if let Ok(Some(connection)) = came {
                        yield Ok(connection);
                    }
                    continue;
                }
            };
            match accepted {
                Ok(carrier) => {
                    if let Some(socket) = door.open(carrier, &cut) {
                        let guard = guard.clone();
                        coming.spawn(async move { guard.admit(socket).await });
                    }
                }
                Err(error) => {
                    if let Some(tries) = door.failures.note(Instant::now()) {
                        tracing::warn!(%error, tries, "cannot accept a connection");
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

/// The connection slots of a listener.
struct Door {
    entrance: Entrance,
    places: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    crowd: Grumble,
    failures: Grumble,
}

impl Door {
    fn new(entrance: Entrance) -> Self {
        let room = |limit: usize| Arc::new(Semaphore::new(limit.min(Semaphore::MAX_PERMITS)));
        let (places, spare) = (room(entrance.limit), room(entrance.spare));
        Self {
            entrance,
            places,
            reserve: room(RESERVE),
            spare,
            crowd: Grumble::default(),
            failures: Grumble::default(),
        }
    }

    /// Accepts a connection if a slot is free.
    fn open(&mut self, carrier: Carrier, cut: &CancellationToken) -> Option<Socket> {
        let closed = |error: &io::Error| tracing::debug!(%error, "connection closed before the agent served it");
        let info = SocketInfo::of(&carrier, cut.child_token()).inspect_err(closed).ok()?;
        let (permit, is_spare) = self.permit(&info)?;
        let probation = Probation::begin(&self.entrance, info.admission.clone());
        Socket::new(carrier, SocketInfo { is_spare, ..info }, Some(probation), Some(permit)).inspect_err(closed).ok()
    }

    /// Takes a slot. Also returns whether it is a spare one.
    fn permit(&mut self, SocketInfo { remote, local, .. }: &SocketInfo) -> Option<(OwnedSemaphorePermit, bool)> {
        let is_root = matches!(local, Local::Unix { uid } if *uid == 0 || *uid == geteuid().as_raw());
        let mut places = [&self.places].into_iter().chain(is_root.then_some(&self.reserve));
        if let Some(permit) = places.find_map(|places| Arc::clone(places).try_acquire_owned().ok()) {
            return Some((permit, false));
        }
        self.entrance.turned_away.full.inc();
        if let Some(connections) = self.crowd.note(Instant::now()) {
            let limit = self.entrance.limit;
            tracing::warn!(%remote, limit, connections, "turned away: connection limit reached");
        }
        Arc::clone(&self.spare).try_acquire_owned().ok().map(|permit| (permit, true))
    }
}
