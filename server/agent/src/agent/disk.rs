//! How the disk does under the data folder: what it refuses, and what it takes too long for.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use quorate_consensus::DiskUse;
use quorate_core::Durable;

use crate::{
    driver::Writer,
    metrics::Metrics,
    problems::{Problems, Subject},
    store::Store,
};

/// A write that takes longer keeps others waiting.
const SLOW: Duration = Duration::from_secs(2);

/// The disk, as the rest of the agent sees it; clones share it.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    metrics: Metrics,
    problems: Problems,
    /// Since when a write has been under way.
    since: Arc<Mutex<Option<Instant>>>,
}

impl Disk {
    pub(super) fn new(metrics: Metrics, problems: Problems) -> Self {
        Self { metrics, problems, since: Arc::default() }
    }

    /// The way to the data folder.
    pub(super) fn writer(&self, store: Arc<Store>) -> Writer {
        let (disk, metrics) = (self.clone(), self.metrics.clone());
        let write = move |durable: &Durable| {
            disk.begun(Some(Instant::now()));
            let written = store.write(durable);
            disk.begun(None);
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

    /// Notices writes that take too long.
    pub(super) fn look(&self, database: DiskUse) {
        let folder = *self.since.lock().unwrap_or_else(PoisonError::into_inner);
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

    fn begun(&self, at: Option<Instant>) {
        *self.since.lock().unwrap_or_else(PoisonError::into_inner) = at;
    }
}
