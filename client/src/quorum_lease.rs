//! Follows the quorum of one node, so that a program stops before another side acts (M3).

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::client::Client;
use crate::clock::BootInstant;
use crate::error::Error;

/// Number of renewals within the time of one promise.
const RENEWALS_PER_PROMISE: u32 = 3;
/// Shortest pause between two renewals.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_millis(10);
/// Pause between two questions while the node has no quorum. Also the longest sleep, since timers do not count a suspension.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The right to act, for as long as one node has quorum. A task renews it until the last clone is dropped.
///
/// It ends before a view without that node gets quorum, and is then over for good. It is no lock: the programs of all nodes with
/// quorum have one.
#[derive(Debug, Clone)]
pub struct QuorumLease(watch::Receiver<Promise>);

#[derive(Debug, Clone, Copy)]
struct Promise {
    end: BootInstant,
    epoch: u64,
}

impl Client {
    /// Waits until the node of the first endpoint has quorum. No other endpoint is asked, since its answer would concern another node.
    ///
    /// Blocks without a limit, also while that agent is down. Fails only if the agent refuses the call.
    pub async fn await_quorum(&self) -> Result<QuorumLease, Error> {
        let client = self.each().next().unwrap_or_else(|| self.clone());
        loop {
            match client.ask_for_promise().await {
                Ok(Some(promise)) => {
                    let (sender, receiver) = watch::channel(promise);
                    tokio::spawn(async move {
                        tokio::select! {
                            () = sender.closed() => {}
                            () = client.keep_renewing(&sender) => {}
                        }
                    });
                    return Ok(QuorumLease(receiver));
                }
                Err(error @ Error::Refused(_)) => return Err(error),
                Ok(None) | Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn ask_for_promise(&self) -> Result<Option<Promise>, Error> {
        let sent = BootInstant::now();
        let quorum = self.quorum().await?.quorum.unwrap_or_default();
        let valid = quorum.valid_duration.and_then(|valid| valid.try_into().ok());
        let promise = valid.map(|valid| Promise { end: sent.plus(valid), epoch: quorum.epoch });
        Ok(promise.filter(|promise| !promise.end.remaining().is_zero()))
    }

    async fn keep_renewing(&self, lease: &watch::Sender<Promise>) {
        let left = || lease.borrow().end.remaining();
        while !left().is_zero() {
            sleep((left() / RENEWALS_PER_PROMISE).max(MIN_RENEWAL_INTERVAL)).await;
            if let Ok(Ok(Some(next))) = timeout(left(), self.ask_for_promise()).await {
                // The program may already have acted on the end.
                lease.send_if_modified(|last| {
                    let lasts = !last.end.remaining().is_zero();
                    if lasts {
                        *last = Promise { end: last.end.max(next.end), ..next };
                    }
                    lasts
                });
            }
        }
    }
}

impl QuorumLease {
    /// Whether the program may act now.
    pub fn is_valid(&self) -> bool {
        !self.left().is_zero()
    }

    /// Returns the time for which the node is certain to have quorum.
    pub fn left(&self) -> Duration {
        self.0.borrow().end.remaining()
    }

    /// Returns the latest epoch. It rises with each view.
    pub fn epoch(&self) -> u64 {
        self.0.borrow().epoch
    }

    /// Waits until the lease is over.
    pub async fn lost(&self) {
        while self.is_valid() {
            sleep(self.left().min(POLL_INTERVAL)).await;
        }
    }
}
