//! Promises of quorum to clients (M3).

use std::time::{Duration, SystemTime};

use quorate_agent_host::clock::Clock;
use quorate_agent_runtime::driver::{Handle, QuorumState};
use quorate_core::{
    quorum::{NoQuorumReason, QuorumStatus},
    types::Instant,
};
use tokio::{sync::Mutex, time::timeout};

use super::error::ApiError;

/// Maximum time that a response waits while quorum passes from one epoch to the next.
const RENEWAL_TIMEOUT: Duration = Duration::from_millis(900);
/// Time for which streams share one promise. So their number does not matter to the driver.
const SHARING_TIME: Duration = Duration::from_millis(10);

/// Returns the status of quorum, as a promise. Between two epochs, waits for the next one.
pub(crate) async fn promise(handle: &Handle) -> Result<QuorumStatus, ApiError> {
    let mut updates = handle.watch_quorum();
    updates.mark_unchanged();
    let status = handle.promise_quorum().await?;
    if status.lack != Some(NoQuorumReason::Renewing) {
        return Ok(status);
    }
    let _ = timeout(RENEWAL_TIMEOUT, updates.changed()).await;
    Ok(handle.promise_quorum().await?)
}

/// The promises for all streams of an agent.
#[derive(Debug)]
pub(crate) struct Promises {
    clock: Clock,
    last: Mutex<Option<Promise>>,
}

#[derive(Debug)]
struct Promise {
    status: QuorumStatus,
    /// The published state, and the time, before the driver was asked.
    asked: (QuorumState, Instant),
}

impl Default for Promises {
    fn default() -> Self {
        Self { clock: Clock::start(), last: Mutex::default() }
    }
}

impl Promises {
    /// Returns a recent status of quorum, and the time from which its remaining time counts.
    pub(crate) async fn get(&self, handle: &Handle) -> Result<(QuorumStatus, SystemTime), ApiError> {
        let mut last = self.last.lock().await;
        let (state, now) = (handle.watch_quorum().borrow().clone(), self.clock.now().at);
        let recent = last.take().filter(|last| last.asked.0 == state && now.since(last.asked.1) < SHARING_TIME);
        let promise = last.insert(match recent {
            Some(recent) => recent,
            None => Promise { status: promise(handle).await?, asked: (state, now) },
        });
        let (mut status, wall) = (promise.status.clone(), SystemTime::now());
        if let Some((.., remaining)) = &mut status.granted {
            *remaining = remaining.saturating_sub(self.clock.now().at.since(promise.asked.1));
        }
        Ok((status, wall))
    }
}
