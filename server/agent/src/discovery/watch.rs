//! One name, looked up again and again.

use std::{collections::BTreeSet, future::Future, time::Duration};

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use quorate_core::types::Address;
use tokio::{
    sync::mpsc::Sender,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::problems::{Problems, Subject};

/// A look-up that takes longer has failed.
const PATIENCE: Duration = Duration::from_secs(10);
/// First pause after a failure.
const FIRST_RETRY: Duration = Duration::from_millis(200);
/// More addresses behind one name are left out.
const MAX_ADDRESSES: usize = 256;

/// Where findings go: the source's name, and all that it knows now.
pub type Sink = Sender<(String, Vec<Address>)>;

/// What every watched name shares.
#[derive(Clone)]
pub(super) struct Watch {
    pub(super) interval: Duration,
    pub(super) sink: Sink,
    pub(super) cancel: CancellationToken,
    pub(super) problems: Problems,
}

impl Watch {
    /// Looks up until it is cancelled or nobody listens. No address at all counts as a failure: a name that vanishes for
    /// a while, as names of services do, does not take away what is known.
    pub(super) async fn run<F, L>(self, source: String, lookup: F)
    where
        F: Fn() -> L + Send,
        L: Future<Output = Result<Vec<Address>, String>> + Send,
    {
        let cancel = self.cancel.clone();
        // Cancelled or not, there is nothing left to do.
        let _ = cancel.run_until_cancelled(self.watch(source, lookup)).await;
    }

    async fn watch<F, L>(self, source: String, lookup: F)
    where
        F: Fn() -> L + Send,
        L: Future<Output = Result<Vec<Address>, String>> + Send,
    {
        let mut known = Vec::new();
        announce(&self.sink, &source).await;
        let mut failing = Failing::new(self.problems.clone());
        loop {
            let found = timeout(PATIENCE, lookup()).await.unwrap_or_else(|_| Err("no answer in time".into()));
            let pause = match found.and_then(tidy) {
                Ok(found) => {
                    failing.ended(&source);
                    if found != known {
                        tracing::info!(source, addresses = %listed(&found), "discovery found addresses");
                        known.clone_from(&found);
                        if self.sink.send((source.clone(), found)).await.is_err() {
                            return;
                        }
                    }
                    jittered(self.interval)
                }
                Err(why) => failing.again(&source, &why, self.interval),
            };
            sleep(pause).await;
        }
    }
}

/// Tells the core that a source exists and has found nothing yet. A new node then waits for it before it is ready.
pub(super) async fn announce(sink: &Sink, source: &str) {
    // The source ends at its next finding if nobody listens.
    let _ = sink.send((source.to_owned(), Vec::new())).await;
}

/// A failure that lasts: one of the agent's problems meanwhile, retried with growing pauses.
pub(super) struct Failing {
    problems: Problems,
    pauses: Option<ExponentialBackoff>,
}

impl Failing {
    /// Nothing has failed yet.
    pub(super) fn new(problems: Problems) -> Self {
        Self { problems, pauses: None }
    }

    /// It failed (again). Returns how long to wait.
    pub(super) fn again(&mut self, source: &str, why: &str, interval: Duration) -> Duration {
        let text = format!(
            "discovery by {source} fails: {why}; the agent keeps trying, and still uses the addresses found earlier"
        );
        self.problems.begin(Subject::Discovery, source, text);
        let pauses = self.pauses.get_or_insert_with(|| {
            let pauses = ExponentialBuilder::new().with_min_delay(FIRST_RETRY.min(interval)).with_max_delay(interval);
            pauses.without_max_times().with_jitter().build()
        });
        pauses.next().unwrap_or(interval)
    }

    /// It works (again).
    pub(super) fn ended(&mut self, source: &str) {
        self.problems.end(Subject::Discovery, source);
        self.pauses = None;
    }
}

/// An interval with a tenth more or less, so that nodes started together do not ask together for ever.
pub(super) fn jittered(interval: Duration) -> Duration {
    interval.mul_f64(0.9 + 0.2 * fastrand::f64())
}

/// Addresses for the log.
pub(super) fn listed(addresses: &[Address]) -> String {
    addresses.iter().map(Address::as_str).collect::<Vec<_>>().join(" ")
}

/// Sorted, each once, not too many; no address is a failure.
fn tidy(found: Vec<Address>) -> Result<Vec<Address>, String> {
    let found: BTreeSet<_> = found.into_iter().collect();
    if found.is_empty() { Err("no address".into()) } else { Ok(found.into_iter().take(MAX_ADDRESSES).collect()) }
}
