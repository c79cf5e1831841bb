//! Monitors the disk of the data folder, and reports failed and slow writes.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use quorate_consensus::DiskUse;
use quorate_core::Durable;

use crate::{
    driver::Writer,
    lock,
    metrics::Metrics,
    problems::{Problems, Subject},
    store::Store,
};

/// Duration from which a write counts as slow, since it delays other work.
const SLOW: Duration = Duration::from_secs(2);

/// Status of the disk, for the rest of the agent. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    metrics: Metrics,
    problems: Problems,
    /// Start time of the write in progress.
    since: Arc<Mutex<Option<Instant>>>,
}

impl Disk {
    pub(super) fn new(metrics: Metrics, problems: Problems) -> Self {
        Self { metrics, problems, since: Arc::default() }
    }

    /// Starts the writer for the data folder. Failed writes are reported as problems.
    pub(super) fn writer(&self, store: Arc<Store>) -> Writer {
        let (disk, metrics) = (self.clone(), self.metrics.clone());
        let write = move |durable: &Durable| {
            *lock(&disk.since) = Some(Instant::now());
            let written = store.write(durable);
            *lock(&disk.since) = None;
            match &written {
                Ok(()) => disk.problems.end(Subject::DataFolder, "refused"),
                Err(why) => {
                    disk.metrics.persist_failed();
                    let text = format!("{why}; until the disk works, this node joins no new view");
                    disk.problems.begin(Subject::DataFolder, "refused", text);
                }
            }
            written
        };
        Writer::start(write, move |took| metrics.persisted(took))
    }

    /// Reports writes that take too long.
    pub(super) fn look(&self, database: DiskUse) {
        let folder = *lock(&self.since);
        let slow = [
            (folder, Subject::DataFolder, "the data folder: until this write ends, the node joins no new view"),
            (
                database.since,
                Subject::Database,
                "the cluster database: until this write ends, the node does not vote on changes",
            ),
        ];
        for (since, subject, what) in slow {
            if since.is_some_and(|since| since.elapsed() >= SLOW) {
                let text = format!("the disk has taken more than {} s for a write to {what}", SLOW.as_secs());
                self.problems.begin(subject, "slow", text);
            } else {
                self.problems.end(subject, "slow");
            }
        }
    }
}
