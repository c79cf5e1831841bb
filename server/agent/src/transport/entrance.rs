//! The limits of a listener: the number of connections, and the time and bytes that a new connection gets for its first
//! request.
//!
//! A connection is on probation until its server has read the first request or frame, and admits it. So a client that
//! sends nothing, or a byte now and then, holds its slot for a bounded time, whatever protocol it pretends to speak.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};

use prometheus_client::metrics::counter::Counter;
use tokio::time::{Sleep, sleep};

/// Time between two warnings of one listener about the same thing.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// The limits that a listener applies to connections.
#[derive(Clone, Debug)]
pub struct Entrance {
    /// Maximum number of concurrent connections.
    pub limit: usize,
    /// Number of further connections that are accepted only to get a response that the limit is reached. Any others are
    /// closed at once.
    pub spare: usize,
    /// Timeout for a connection to be admitted.
    pub patience: Duration,
    /// Maximum number of bytes that are read from a connection before it is admitted.
    pub first_bytes: usize,
    /// The counters of refused connections.
    pub turned_away: TurnedAway,
}

#[cfg(test)]
impl Entrance {
    /// Returns limits for `limit` connections, with a timeout that suffices on any machine.
    pub(crate) fn with_room_for(limit: usize) -> Self {
        let patience = Duration::from_secs(20);
        Self { limit, spare: 0, patience, first_bytes: 64 * 1024, turned_away: TurnedAway::default() }
    }
}

/// Counts the connections that a listener refused.
#[derive(Clone, Debug, Default)]
pub struct TurnedAway {
    /// The connection limit was reached.
    pub full: Counter,
    /// The first request came too late.
    pub slow: Counter,
    /// The client sent too many bytes before it was admitted.
    pub wordy: Counter,
    /// The client used TLS instead of plain text, or the reverse, or its certificate was refused.
    pub untrusted: Counter,
}

/// Whether a connection is admitted; clones share it.
#[derive(Clone, Debug, Default)]
pub struct Admission(Arc<AtomicBool>);

impl Admission {
    /// Ends the probation.
    pub fn admit(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn is_admitted(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A connection's probation.
#[derive(Debug)]
pub(super) struct Probation {
    admission: Admission,
    end: Pin<Box<Sleep>>,
    bytes_left: usize,
    turned_away: TurnedAway,
}

impl Probation {
    /// Starts a probation.
    pub(super) fn begin(entrance: &Entrance, admission: Admission) -> Self {
        Self {
            admission,
            end: Box::pin(sleep(entrance.patience)),
            bytes_left: entrance.first_bytes,
            turned_away: entrance.turned_away.clone(),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.admission.is_admitted()
    }

    /// Counts received bytes, and fails above the limit.
    pub(super) fn on_read(&mut self, bytes: usize) -> io::Result<()> {
        match self.bytes_left.checked_sub(bytes) {
            Some(left) => self.bytes_left = left,
            None => {
                self.turned_away.wordy.inc();
                return Err(io::Error::new(io::ErrorKind::InvalidData, "too many bytes before the first request"));
            }
        }
        Ok(())
    }

    /// Polls the timeout of the probation, while no bytes arrive.
    pub(super) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        self.end.as_mut().poll(cx).map(|()| {
            self.turned_away.slow.inc();
            io::Error::new(io::ErrorKind::TimedOut, "no request in time")
        })
    }
}

/// Rate limit for warnings about refused connections.
#[derive(Debug, Default)]
pub(super) struct Grumble {
    last: Option<Instant>,
    untold: u64,
}

impl Grumble {
    /// Counts a refusal. If a warning is due, returns the number of refusals since the last warning.
    pub(super) fn note(&mut self, now: Instant) -> Option<u64> {
        self.untold += 1;
        if self.last.is_some_and(|last| now.duration_since(last) < WARN_EVERY) {
            return None;
        }
        self.last = Some(now);
        Some(std::mem::take(&mut self.untold))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::{Grumble, WARN_EVERY};

    #[test]
    fn a_flood_is_told_of_now_and_then() {
        let (mut grumble, now) = (Grumble::default(), Instant::now());
        let told: Vec<_> = (0..1000).filter_map(|_| grumble.note(now)).collect();
        assert_eq!(told, [1]);
        assert_eq!(grumble.note(now + WARN_EVERY), Some(1000));
    }
}
