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
const WINDOW: Duration = Duration::from_micros(300);
/// Polling begins after this many windows without a longer wait. A burst of heartbeats is over sooner.
const WARM: u32 = 8;
/// After a poll that has missed its window, polling pauses for this multiple of the poll's duration. The processor may
/// have gone to another program, which a thread that wakes up would have interrupted.
const REST: u32 = 16;
/// Longest time without polling after such a poll.
const REST_MAX: Duration = Duration::from_secs(1);

/// Decides when the driver polls.
#[derive(Clone, Copy, Debug)]
pub(super) struct Polling {
    window: Duration,
    /// Time when polling begins, unless a wait is too long before then. `None` if polling is off.
    from: Option<Instant>,
}

impl Polling {
    pub(super) fn new(is_enabled: bool) -> Self {
        Self { window: WINDOW, from: is_enabled.then(|| Instant::now() + WINDOW * WARM) }
    }

    /// Waits for an event. The other tasks of the thread run meanwhile, with or without polling.
    pub(super) async fn wait<T>(&mut self, event: impl Future<Output = T>) -> T {
        let (began, mut event) = (Instant::now(), pin!(event));
        let early = if self.polls_at(began) {
            tokio::select! {
                biased;
                happened = &mut event => Some(happened),
                () = stay_awake(began + self.window) => None,
            }
        } else {
            None
        };
        let polled = began.elapsed();
        let happened = match early {
            Some(happened) => happened,
            None => event.await,
        };
        self.note(began, polled, Instant::now());
        happened
    }

    fn polls_at(&self, now: Instant) -> bool {
        self.from.is_some_and(|from| from <= now)
    }

    /// Records a finished wait, of which the time `polled` was spent polling.
    fn note(&mut self, began: Instant, polled: Duration, ended: Instant) {
        if ended.duration_since(began) > self.window {
            let pause = (polled * REST).min(REST_MAX).max(self.window * WARM);
            self.from = self.from.map(|from| from.max(ended + pause));
        }
    }
}

/// Keeps the runtime from sleeping. The runtime checks its sockets and timers at each turn.
async fn stay_awake(until: Instant) {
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
        let (mut polling, begun) = (Polling::new(is_enabled), Instant::now());
        let (mut now, mut spent, all) = (begun, Duration::ZERO, Duration::from_secs(10));
        for &gap in gaps.iter().cycle() {
            let polled = if polling.polls_at(now) { slice.unwrap_or(gap.min(WINDOW)) } else { Duration::ZERO };
            let ended = now + gap.max(polled);
            polling.note(now, polled, ended);
            (now, spent) = (ended, spent + polled);
            if now - begun >= all {
                break;
            }
        }
        spent.div_duration_f64(all)
    }

    #[test]
    fn only_a_steady_stream_of_events_is_polled_for() {
        assert!(polled_share(true, &[MICRO * 100], None) > 0.99);
        assert!(polled_share(false, &[MICRO * 100], None) < 0.001, "switched off");
        assert!(polled_share(true, &[MICRO * 100, MICRO * 900], None) < 0.001, "a thousand commits a second");
        let heartbeats = [&[MICRO * 100_000], &[MICRO * 50; 16][..]].concat();
        assert!(polled_share(true, &heartbeats, None) < 0.001, "bursts of an idle cluster");
    }

    #[test]
    fn polls_that_lose_the_processor_take_a_small_part_of_the_time() {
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
        let mut polling = Polling { window: Duration::from_secs(60), from: Some(Instant::now()) };
        assert!(timeout(hour, polling.wait(wakes_nobody)).await.is_ok());
        let began = Instant::now();
        let mut polling = Polling { window: WINDOW, from: Some(began) };
        polling.wait(tokio::time::sleep(hour)).await;
        assert!(!polling.polls_at(began + WINDOW * REST), "the poll was in vain");
    }
}
