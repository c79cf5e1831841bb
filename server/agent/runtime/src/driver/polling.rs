//! Busy polling: while events follow each other closely, the driver polls for the next one instead of sleeping.
//!
//! To wake a processor can take longer than to handle a request, most of all in a virtual machine. A commit pays that twice: at
//! the voter, and at the primary for the acknowledgement. A driver that polls offers its processor to other threads at each turn,
//! and stops polling for a while when that has not paid off.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

/// Longest wait for an event that is worth polling for.
const POLL_WINDOW: Duration = Duration::from_micros(300);
/// Polling begins after this many windows without a longer wait. A burst of heartbeats is over sooner.
const WARM_UP_WINDOWS: u32 = 8;
/// After a poll that has missed its window, polling pauses for this multiple of the poll's duration. The processor may
/// have gone to another program, which a thread that wakes up would have interrupted.
const BACKOFF_FACTOR: u32 = 16;
/// Longest time without polling after such a poll.
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// Decides when the driver polls.
#[derive(Clone, Copy, Debug)]
pub(super) struct Polling {
    window: Duration,
    /// Time when polling begins, unless a wait is too long before then. `None` if polling is off.
    starts_at: Option<Instant>,
}

impl Polling {
    pub(super) fn new(is_enabled: bool) -> Self {
        Self { window: POLL_WINDOW, starts_at: is_enabled.then(|| Instant::now() + POLL_WINDOW * WARM_UP_WINDOWS) }
    }

    /// Waits for an event. The other tasks of the thread run meanwhile, with or without polling.
    pub(super) async fn wait<T>(&mut self, event: impl Future<Output = T>) -> T {
        let (start, mut event) = (Instant::now(), pin!(event));
        let early = if self.is_polling_at(start) {
            tokio::select! {
                biased;
                output = &mut event => Some(output),
                () = spin_until(start + self.window) => None,
            }
        } else {
            None
        };
        let poll_time = start.elapsed();
        let output = match early {
            Some(output) => output,
            None => event.await,
        };
        self.record_wait(start, poll_time, Instant::now());
        output
    }

    fn is_polling_at(&self, now: Instant) -> bool {
        self.starts_at.is_some_and(|starts_at| starts_at <= now)
    }

    /// Records a finished wait, of which the time `poll_time` was spent polling.
    fn record_wait(&mut self, start: Instant, poll_time: Duration, end: Instant) {
        if end.duration_since(start) > self.window {
            let pause = (poll_time * BACKOFF_FACTOR).min(MAX_BACKOFF).max(self.window * WARM_UP_WINDOWS);
            self.starts_at = self.starts_at.map(|starts_at| starts_at.max(end + pause));
        }
    }
}

/// Keeps the runtime from sleeping. The runtime checks its sockets and timers at each turn.
async fn spin_until(until: Instant) {
    while Instant::now() < until {
        tokio::task::yield_now().await;
        std::thread::yield_now();
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, task::Poll};

    use tokio::time::timeout;

    use super::*;

    const MICRO: Duration = Duration::from_micros(1);

    /// Returns the share of ten seconds that is spent polling when events repeat with these gaps. With `slice`, another
    /// program takes the processor for that long at each poll.
    fn polled_share(is_enabled: bool, gaps: &[Duration], slice: Option<Duration>) -> f64 {
        let (mut polling, start) = (Polling::new(is_enabled), Instant::now());
        let (mut now, mut spent, total) = (start, Duration::ZERO, Duration::from_secs(10));
        for &gap in gaps.iter().cycle() {
            let poll_time =
                if polling.is_polling_at(now) { slice.unwrap_or(gap.min(POLL_WINDOW)) } else { Duration::ZERO };
            let end = now + gap.max(poll_time);
            polling.record_wait(now, poll_time, end);
            (now, spent) = (end, spent + poll_time);
            if now - start >= total {
                break;
            }
        }
        spent.div_duration_f64(total)
    }

    #[test]
    fn only_steady_events_turn_polling_on() {
        assert!(polled_share(true, &[MICRO * 100], None) > 0.99);
        assert!(polled_share(false, &[MICRO * 100], None) < 0.001, "switched off");
        assert!(polled_share(true, &[MICRO * 100, MICRO * 900], None) < 0.001, "a thousand commits a second");
        let heartbeats = [&[MICRO * 100_000], &[MICRO * 50; 16][..]].concat();
        assert!(polled_share(true, &heartbeats, None) < 0.001, "bursts of an idle cluster");
    }

    #[test]
    fn preempted_polls_use_little_time() {
        for slice in [MICRO * 400, MICRO * 3000, MICRO * 20_000] {
            assert!(polled_share(true, &[MICRO * 100], Some(slice)) < 0.065, "{slice:?}");
        }
    }

    /// The paused clock of the runtime moves on only when the runtime sleeps.
    #[tokio::test(start_paused = true)]
    async fn the_runtime_sleeps_only_after_the_window() {
        let hour = Duration::from_secs(3600);
        let mut turns = 0;
        let wakes_nobody = poll_fn(|_| {
            turns += 1;
            if turns < 100 { Poll::Pending } else { Poll::Ready(()) }
        });
        let mut polling = Polling { window: Duration::from_secs(60), starts_at: Some(Instant::now()) };
        assert!(timeout(hour, polling.wait(wakes_nobody)).await.is_ok());
        let start = Instant::now();
        let mut polling = Polling { window: POLL_WINDOW, starts_at: Some(start) };
        polling.wait(tokio::time::sleep(hour)).await;
        assert!(!polling.is_polling_at(start + POLL_WINDOW * BACKOFF_FACTOR), "the poll was in vain");
    }
}
