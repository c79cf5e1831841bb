//! An HTTP/2 ping on demand, to learn within seconds whether one client still runs.
//!
//! The kernel of a frozen client acknowledges data, so only a ping detects the freeze. hyper pings all connections at
//! one interval, and a short interval would cost too much with thousands of idle clients. So the connection writes this
//! ping itself, and h2 ignores the response.

use std::{
    io,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    task::Waker,
    time::{Duration, Instant},
};

use futures_util::task::AtomicWaker;
use quorate_agent_host::lock;
use tokio::sync::Notify;

/// A PING frame, with eight bytes that h2 does not use for its own.
pub(super) const PING_FRAME: &[u8] = b"\0\0\x08\x06\0\0\0\0\0quorate?";

/// Time without input after which a client counts as silent. Keepalive closes a connection after 2 s of silence at the earliest.
const SILENCE_THRESHOLD: Duration = Duration::from_secs(1);

/// The pings of one connection.
#[derive(Debug, Default)]
pub struct Pinger {
    is_http2: AtomicBool,
    is_due: AtomicBool,
    waker: AtomicWaker,
    received: Notify,
    /// When the client last sent bytes, or closed the connection.
    last_received: Mutex<Option<Instant>>,
}

impl Pinger {
    /// Sends a ping, and waits until any bytes arrive. Returns at once for HTTP/1, which has no pings.
    pub async fn ping(&self) {
        if self.is_http2.load(SeqCst) {
            let received = self.received.notified();
            self.is_due.store(true, SeqCst);
            self.waker.wake();
            received.await;
        }
    }

    /// Returns whether nothing has come from the client lately. A call that ends now was then not ended by the client.
    pub fn is_silent(&self) -> bool {
        lock(&self.last_received).is_some_and(|at| at.elapsed() >= SILENCE_THRESHOLD)
    }

    /// Handles the result of a read.
    pub(super) fn on_read(&self, result: &io::Result<()>) {
        match result {
            Ok(()) => self.record_activity(),
            Err(error) => self.on_error(error),
        }
    }

    /// Handles the error of a read or a write.
    pub(super) fn on_error(&self, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) {
            self.record_activity();
        }
    }

    fn record_activity(&self) {
        *lock(&self.last_received) = Some(Instant::now());
    }

    /// Detects HTTP/2 by the first bytes of the connection.
    pub(super) fn on_first_bytes(&self, bytes: &[u8]) {
        self.is_http2.store(bytes.starts_with(b"PRI"), SeqCst);
    }

    pub(super) fn on_bytes(&self) {
        self.received.notify_waiters();
    }

    /// Returns whether a ping is to be sent now, and has `waker` woken for the next one.
    pub(super) fn take_due(&self, waker: &Waker) -> bool {
        self.waker.register(waker);
        self.is_due.swap(false, SeqCst)
    }
}
