//! Resolves one DNS name periodically, and reports its addresses.

use std::{collections::BTreeSet, time::Duration};

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use quorate_agent_host::problems::{Problems, Subject};
use quorate_core::types::Address;
use tokio::{
    sync::mpsc::Sender,
    time::{sleep, timeout},
};

/// Timeout of a look-up.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// First pause after a failure.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(200);
/// Maximum number of addresses for one name. The rest are left out.
const MAX_ADDRESSES: usize = 256;

/// Channel for discovery results: the source's name, and all its current addresses.
pub type Sink = Sender<(String, Vec<Address>)>;

/// Settings that all watched names share.
#[derive(Clone)]
pub(super) struct NameWatcher {
    pub(super) interval: Duration,
    pub(super) sink: Sink,
    pub(super) problems: Problems,
}

impl NameWatcher {
    /// Repeats the look-up until the receiver is dropped. An empty result counts as a failure, so the known addresses
    /// stay when a name vanishes for a while, as names of services do.
    pub(super) async fn run<F, L>(self, source: String, lookup: F)
    where
        F: Fn() -> L + Send,
        L: Future<Output = Result<Vec<Address>, String>> + Send,
    {
        let mut previous = Vec::new();
        register_source(&self.sink, &source).await;
        let mut retry = RetryState::new(self.problems.clone());
        loop {
            let current = timeout(LOOKUP_TIMEOUT, lookup()).await.unwrap_or_else(|_| Err("no answer in time".into()));
            let pause = match current.and_then(normalize) {
                Ok(current) => {
                    retry.on_success(&source);
                    if current != previous {
                        tracing::info!(source, addresses = %format_addresses(&current), "discovery found addresses");
                        previous.clone_from(&current);
                        if self.sink.send((source.clone(), current)).await.is_err() {
                            return;
                        }
                    }
                    jittered(self.interval)
                }
                Err(error) => retry.on_failure(&source, &error, self.interval),
            };
            sleep(pause).await;
        }
    }
}

/// Tells the core that a source exists and has found nothing yet. A new node then waits for it before it is ready.
pub(super) async fn register_source(sink: &Sink, source: &str) {
    // If the receiver is gone, the source ends at its next result.
    let _ = sink.send((source.to_owned(), Vec::new())).await;
}

/// A lasting failure of a source. It is reported as a problem of the agent, and retried with growing pauses.
pub(super) struct RetryState {
    problems: Problems,
    backoff: Option<ExponentialBackoff>,
}

impl RetryState {
    /// Creates the state of a source that has not failed.
    pub(super) fn new(problems: Problems) -> Self {
        Self { problems, backoff: None }
    }

    /// Records a failure. Returns how long to wait.
    pub(super) fn on_failure(&mut self, source: &str, reason: &str, interval: Duration) -> Duration {
        let text = format!(
            "discovery by {source} fails: {reason}; the agent keeps trying, and still uses the addresses found earlier"
        );
        self.problems.begin(Subject::Discovery, source, text);
        let backoff = self.backoff.get_or_insert_with(|| {
            let backoff =
                ExponentialBuilder::new().with_min_delay(FIRST_RETRY_DELAY.min(interval)).with_max_delay(interval);
            backoff.without_max_times().with_jitter().build()
        });
        backoff.next().unwrap_or(interval)
    }

    /// Records a success, and ends the problem.
    pub(super) fn on_success(&mut self, source: &str) {
        self.problems.end(Subject::Discovery, source);
        self.backoff = None;
    }
}

/// Adds up to 10% of jitter to an interval, so that nodes that start together do not keep asking together.
pub(super) fn jittered(interval: Duration) -> Duration {
    interval.mul_f64(0.9 + 0.2 * fastrand::f64())
}

/// Formats addresses for the log.
pub(super) fn format_addresses(addresses: &[Address]) -> String {
    addresses.iter().map(Address::as_str).collect::<Vec<_>>().join(" ")
}

/// Sorts addresses, removes duplicates and limits their number. An empty list is a failure.
fn normalize(addresses: Vec<Address>) -> Result<Vec<Address>, String> {
    let addresses: BTreeSet<_> = addresses.into_iter().collect();
    if addresses.is_empty() {
        Err("no address".into())
    } else {
        Ok(addresses.into_iter().take(MAX_ADDRESSES).collect())
    }
}
