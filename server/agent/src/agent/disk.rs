//! Monitors the disk of the data folder, and reports failed and slow writes.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use quorate_agent_host::{
    lock,
    problems::{Problems, Subject},
    store::Store,
};
use quorate_agent_runtime::{driver::Writer, metrics::Metrics};
use quorate_consensus::DiskStats;
use quorate_core::DurableState;

/// Duration from which a write counts as slow, since it delays other work.
const SLOW_WRITE: Duration = Duration::from_secs(2);

/// Status of the disk, for the rest of the agent. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct DiskMonitor {
    metrics: Metrics,
    problems: Problems,
    /// Start time of the write in progress.
    write_start: Arc<Mutex<Option<Instant>>>,
}

impl DiskMonitor {
    pub(super) fn new(metrics: Metrics, problems: Problems) -> Self {
        Self { metrics, problems, write_start: Arc::default() }
    }

    /// Starts the writer for the data folder. Failed writes are reported as problems.
    pub(super) fn writer(&self, store: Arc<Store>) -> Writer {
        let (disk, metrics) = (self.clone(), self.metrics.clone());
        let write = move |durable: &DurableState| {
            *lock(&disk.write_start) = Some(Instant::now());
            let result = store.write(durable);
            *lock(&disk.write_start) = None;
            let error = result.as_ref().err().inspect(|_| disk.metrics.persist_failed());
            let text = error.map(|error| format!("{error}; until the disk works, this node joins no new view"));
            disk.problems.set(Subject::DataFolder, "refused", text);
            result
        };
        Writer::start(write, move |elapsed| metrics.record_persist(elapsed))
    }

    /// Reports writes that take too long.
    pub(super) fn check_slow_writes(&self, database: DiskStats) {
        let folder = *lock(&self.write_start);
        let slow = [
            (folder, Subject::DataFolder, "the data folder: until this write ends, the node joins no new view"),
            (
                database.pending_since,
                Subject::Database,
                "the cluster database: until this write ends, the node does not vote on changes",
            ),
        ];
        for (since, subject, description) in slow {
            let text =
                || format!("the disk has taken more than {} s for a write to {description}", SLOW_WRITE.as_secs());
            self.problems.set(subject, "slow", since.is_some_and(|since| since.elapsed() >= SLOW_WRITE).then(text));
        }
    }
}
