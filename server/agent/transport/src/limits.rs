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
const WARN_INTERVAL: Duration = Duration::from_secs(10);

/// The limits that a listener applies to connections.
#[derive(Clone, Debug)]
pub struct ConnectionLimits {
    /// Maximum number of concurrent connections.
    pub max_connections: usize,
    /// Number of further connections that are accepted only to get a response that the limit is reached. Each yields
    /// its slot to a later one.
    pub spare_connections: usize,
    /// Timeout for a connection to be admitted.
    pub probation_timeout: Duration,
    /// Maximum number of bytes that are read from a connection before it is admitted.
    pub probation_bytes: usize,
    /// The counters of refused connections.
    pub refused: RefusalCounters,
}

#[cfg(test)]
impl ConnectionLimits {
    /// Returns limits for `limit` connections, with a timeout that suffices on any machine.
    pub(crate) fn for_tests(limit: usize) -> Self {
        let probation_timeout = Duration::from_secs(20);
        Self {
            max_connections: limit,
            spare_connections: 0,
            probation_timeout,
            probation_bytes: 64 * 1024,
            refused: RefusalCounters::default(),
        }
    }
}

/// Counts the connections that a listener refused.
#[derive(Clone, Debug, Default)]
pub struct RefusalCounters {
    /// The connection limit was reached.
    pub full: Counter,
    /// The first request came too late.
    pub slow: Counter,
    /// The client sent too many bytes before it was admitted.
    pub oversized: Counter,
    /// The client used TLS instead of plain text, or the reverse, or its certificate was refused.
    pub untrusted: Counter,
}

/// Whether a connection is admitted; clones share it.
#[derive(Clone, Debug, Default)]
pub struct AdmissionFlag(Arc<AtomicBool>);

impl AdmissionFlag {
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
    admission: AdmissionFlag,
    deadline: Pin<Box<Sleep>>,
    bytes_left: usize,
    refused: RefusalCounters,
}

impl Probation {
    /// Starts a probation.
    pub(super) fn start(limits: &ConnectionLimits, admission: AdmissionFlag) -> Self {
        Self {
            admission,
            deadline: Box::pin(sleep(limits.probation_timeout)),
            bytes_left: limits.probation_bytes,
            refused: limits.refused.clone(),
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.admission.is_admitted()
    }

    /// Counts received bytes, and fails above the limit.
    pub(super) fn on_read(&mut self, bytes: usize) -> io::Result<()> {
        match self.bytes_left.checked_sub(bytes) {
            Some(remaining) => self.bytes_left = remaining,
            None => {
                self.refused.oversized.inc();
                return Err(io::Error::new(io::ErrorKind::InvalidData, "too many bytes before the first request"));
            }
        }
        Ok(())
    }

    /// Polls the timeout of the probation, while no bytes arrive.
    pub(super) fn poll_deadline(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        self.deadline.as_mut().poll(cx).map(|()| {
            self.refused.slow.inc();
            io::Error::new(io::ErrorKind::TimedOut, "no request in time")
        })
    }
}

/// Rate limit for warnings about refused connections.
#[derive(Debug, Default)]
pub(super) struct WarningLimiter {
    last_warning: Option<Instant>,
    suppressed: u64,
}

impl WarningLimiter {
    /// Counts a refusal. If a warning is due, returns the number of refusals since the last warning.
    pub(super) fn record(&mut self, now: Instant) -> Option<u64> {
        self.suppressed += 1;
        if self.last_warning.is_some_and(|last| now.duration_since(last) < WARN_INTERVAL) {
            return None;
        }
        self.last_warning = Some(now);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::{WARN_INTERVAL, WarningLimiter};

    #[test]
    fn flood_of_refusals_warns_once_per_interval() {
        let (mut limiter, now) = (WarningLimiter::default(), Instant::now());
        let warnings: Vec<_> = (0..1000).filter_map(|_| limiter.record(now)).collect();
        assert_eq!(warnings, [1]);
        assert_eq!(limiter.record(now + WARN_INTERVAL), Some(1000));
    }
}
