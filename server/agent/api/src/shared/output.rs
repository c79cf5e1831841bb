//! Bounds the memory of responses that clients have not read yet, for all of them together (L3).
//!
//! Bytes count from when they are encoded until the connection has sent them. Over the limit, large messages of streams wait for
//! their turn, and a connection whose client has stopped reading is cut. Small messages never wait.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use bytes::Bytes;
use quorate_agent_host::lock;
use quorate_agent_transport::SocketInfo;
use tokio::{
    sync::{Notify, Semaphore, SemaphorePermit},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::error::ApiError;

/// Size from which a message is large.
pub const LARGE_BYTES: usize = 16 * 1024;
/// Number of large messages that are built at a time. Further ones would only delay the small calls.
const TURNS: usize = 2;
/// Time without progress after which a client loses its connection, if others need the memory.
const MAX_STALL: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The memory of all responses that are not sent yet.
#[derive(Debug)]
pub struct OutputBudget {
    used: AtomicUsize,
    /// Bytes from which large messages of streams wait.
    limit: usize,
    /// Bytes from which large responses to single reads are refused. They cannot wait, since they are built already.
    hard_limit: usize,
    turns: Semaphore,
    /// Notified when `used` falls below `limit`.
    room: Notify,
    readers: Mutex<BTreeMap<u64, Weak<Reader>>>,
    next_reader: AtomicU64,
    is_checking: AtomicBool,
}

/// The client of one response.
#[derive(Debug)]
pub struct Reader {
    budget: Arc<OutputBudget>,
    number: u64,
    remote: SocketAddr,
    connection: CancellationToken,
    bytes: AtomicUsize,
    progress_at: Mutex<Instant>,
}

/// Bytes that count until they are dropped.
struct Counted(Bytes, Arc<Reader>);

impl OutputBudget {
    /// Returns the budget under a memory limit in bytes.
    #[must_use]
    pub fn new(memory_limit: usize) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicUsize::new(0),
            limit: (memory_limit / 16).clamp(4 << 20, 64 << 20),
            hard_limit: (memory_limit / 4).clamp(16 << 20, 1 << 30),
            turns: Semaphore::new(TURNS),
            room: Notify::new(),
            readers: Mutex::default(),
            next_reader: AtomicU64::new(0),
            is_checking: AtomicBool::new(false),
        })
    }

    /// Whether a message of this size may be built without a turn.
    pub fn has_room(&self, bytes: usize) -> bool {
        bytes < LARGE_BYTES || self.used.load(SeqCst) < self.limit
    }

    /// Waits for the turn to build a large message. It lasts until the result is dropped.
    pub async fn turn(&self) -> SemaphorePermit<'_> {
        let turn = self.turns.acquire().await.expect("the semaphore is never closed");
        // Small calls go first.
        tokio::task::yield_now().await;
        loop {
            let room = self.room.notified();
            if self.has_room(LARGE_BYTES) {
                return turn;
            }
            room.await;
        }
    }

    /// Checks that the response to a single read may be kept.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`].
    pub fn admit_response(&self, bytes: usize) -> Result<(), ApiError> {
        if bytes < LARGE_BYTES || self.used.load(SeqCst) < self.hard_limit {
            return Ok(());
        }
        Err(ApiError::LimitReached {
            resource: "bytes of responses that are not read yet",
            limit: Some(self.hard_limit),
        })
    }

    /// Begins to count a response on this connection.
    pub fn reader(self: &Arc<Self>, socket: &Connection) -> Arc<Reader> {
        let (number, (remote, connection)) = (self.next_reader.fetch_add(1, SeqCst), socket.clone());
        let (bytes, progress_at) = (AtomicUsize::new(0), Mutex::new(Instant::now()));
        let reader = Arc::new(Reader { budget: Arc::clone(self), number, remote, connection, bytes, progress_at });
        lock(&self.readers).insert(number, Arc::downgrade(&reader));
        reader
    }

    /// Cuts the connections of clients that have stopped reading, for as long as the memory is used up.
    async fn cut_stalled(&self) {
        while self.used.load(SeqCst) >= self.limit {
            let readers: Vec<_> = lock(&self.readers).values().filter_map(Weak::upgrade).collect();
            for reader in readers.into_iter().filter(|reader| reader.is_stalled()) {
                tracing::warn!(client = %reader.remote, "connection cut: the client does not read its responses");
                reader.connection.cancel();
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    fn check_readers(self: &Arc<Self>) {
        if self.used.load(SeqCst) >= self.limit && !self.is_checking.swap(true, SeqCst) {
            let budget = Arc::clone(self);
            tokio::spawn(async move {
                budget.cut_stalled().await;
                budget.is_checking.store(false, SeqCst);
                budget.check_readers();
            });
        }
    }
}

/// The other end of a connection, and the means to cut it.
pub type Connection = (SocketAddr, CancellationToken);

/// Returns the connection of a request.
#[must_use]
pub fn connection(socket: &SocketInfo) -> Connection {
    (socket.remote, socket.cancel.clone())
}

impl Reader {
    /// Returns the same bytes, which count until the last slice of them is dropped.
    pub fn count(self: &Arc<Self>, bytes: Bytes) -> Bytes {
        self.on_progress();
        self.bytes.fetch_add(bytes.len(), SeqCst);
        self.budget.used.fetch_add(bytes.len(), SeqCst);
        self.budget.check_readers();
        Bytes::from_owner(Counted(bytes, Arc::clone(self)))
    }

    /// Records that the connection has taken bytes.
    pub fn on_progress(&self) {
        *lock(&self.progress_at) = Instant::now();
    }

    fn is_stalled(&self) -> bool {
        self.bytes.load(SeqCst) > 0 && lock(&self.progress_at).elapsed() >= MAX_STALL && !self.connection.is_cancelled()
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        lock(&self.budget.readers).remove(&self.number);
    }
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let (bytes, budget) = (self.0.len(), &self.1.budget);
        self.1.bytes.fetch_sub(bytes, SeqCst);
        let before = budget.used.fetch_sub(bytes, SeqCst);
        if before >= budget.limit && before - bytes < budget.limit {
            budget.room.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn reader(budget: &Arc<OutputBudget>) -> Arc<Reader> {
        budget.reader(&(([127, 0, 0, 1], 1).into(), CancellationToken::new()))
    }

    #[tokio::test(start_paused = true)]
    async fn l3_large_messages_wait_and_only_a_client_that_has_stopped_reading_is_cut() {
        let budget = OutputBudget::new(0);
        let [stalled, slow, idle] = [(); 3].map(|()| reader(&budget));
        let unread = stalled.count(vec![0; 3 << 20].into());
        sleep(MAX_STALL * 10).await;
        assert!(!stalled.connection.is_cancelled(), "nobody needs the memory");

        stalled.on_progress();
        let _being_read = slow.count(vec![0; 1 << 20].into());
        assert_eq!([100, LARGE_BYTES].map(|bytes| budget.has_room(bytes)), [true, false]);
        let reading = async {
            while stalled.connection.cancelled().now_or_never().is_none() {
                slow.on_progress();
                sleep(MAX_STALL / 2).await;
            }
            drop(unread);
        };
        let start = Instant::now();
        let (waited, ()) = tokio::join!(budget.turn().map(|_| start.elapsed()), reading);
        assert!(waited >= MAX_STALL && !slow.connection.is_cancelled() && !idle.connection.is_cancelled());
    }

    #[tokio::test]
    async fn l3_large_response_is_refused_far_over_the_limit() {
        let budget = OutputBudget::new(0);
        let unread = reader(&budget).count(vec![0; 16 << 20].into()).slice(..1);
        assert_eq!([100, LARGE_BYTES].map(|bytes| budget.admit_response(bytes).is_ok()), [true, false]);
        drop(unread);
        assert!(budget.admit_response(LARGE_BYTES).is_ok() && lock(&budget.readers).is_empty());
    }
}
