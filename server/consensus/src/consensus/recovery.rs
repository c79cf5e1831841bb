//! Recovery from a failure: stops consensus, reopens the file, and restarts as soon as the disk allows it.

use std::{io, sync::Weak, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{Consensus, Inner};
use crate::{
    bulk,
    error::{Error, OpenError},
    event::State,
    history::History,
    machine::Machine,
    opaque::Opaque,
    raft::SnapshotMeta,
    store::Disk,
};

/// Pause before the first try. It doubles up to [`MAX_RETRY_DELAY`].
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Longest pause between two tries. After more than twice this time since the last try, the pause is reset.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

impl<M: Machine> Consensus<M> {
    /// Waits until consensus has recovered from any failure.
    pub async fn recovered(&self) {
        let mut failures = self.0.notifier.failures();
        // The sender lives as long as `self`.
        let _ = failures.wait_for(Option::is_none).await;
    }
}

impl<M: Machine> Inner<M> {
    /// Recovers from each failure, until the consensus is dropped or closed.
    pub(super) async fn recovery_loop(consensus: Weak<Opaque<Self>>, mut failures: watch::Receiver<Option<String>>) {
        let (mut delay, mut last_attempt) = (MIN_RETRY_DELAY, Instant::now());
        while failures.wait_for(Option::is_some).await.is_ok() {
            if last_attempt.elapsed() > MAX_RETRY_DELAY * 2 {
                delay = MIN_RETRY_DELAY;
            }
            if let Some(inner) = consensus.upgrade() {
                inner.notifier.clear_leader();
            }
            sleep(delay).await;
            delay = (delay * 2).min(MAX_RETRY_DELAY);
            last_attempt = Instant::now();
            let Some(inner) = consensus.upgrade() else { return };
            match inner.recover().await {
                Ok(()) => {}
                Err(Error::Stopped) => return,
                Err(why) => tracing::debug!(%why, again_in = ?delay, "the cluster database cannot be opened yet"),
            }
        }
    }

    /// Restarts consensus from the stored state.
    async fn recover(&self) -> Result<(), Error> {
        let closed = self.lifecycle.lock().await;
        if *closed {
            return Err(Error::Stopped);
        }
        self.stop().await;
        self.notifier.clear_leader();
        let to_error = |error: io::Error| {
            if error.kind() == io::ErrorKind::InvalidData {
                self.notifier.report_damage(error.to_string());
            }
            Error::Failed(error.to_string())
        };
        let reopen = |disk: &Disk| match disk.reopen() {
            Err(error @ OpenError::Damaged { .. }) => Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            result => result.map_err(io::Error::other),
        };
        self.disk.run(reopen).await.map_err(to_error)?;
        bulk::with(&self.bulk, self.options.blocking, |bulk| bulk.reopen()).await.map_err(to_error)?;
        // Any error from here on is a new failure.
        self.notifier.clear_failure();
        let restarted = match self.disk.cluster().map_err(|error| self.report_failure(error))? {
            Some(cluster) => {
                self.replica.begin_replay();
                let started = self.start(cluster).await;
                // Each file may be intact, and yet one may be older than the others (D2).
                if let Err(reason) = &started
                    && let error @ OpenError::Damaged { .. } = self.start_error(cluster, reason.clone()).await
                {
                    self.notifier.report_damage(error.to_string());
                }
                started
            }
            None => self.reset_machine(),
        };
        restarted.map_err(|error| self.report_failure(error))
    }

    /// Resets the machine to its state under an empty log.
    pub(super) fn reset_machine(&self) -> Result<(), String> {
        let era = self.replica.new_era();
        self.replica.restore(era, &SnapshotMeta::default(), History::default(), &self.initial_snapshot)?;
        self.replica.end_replay();
        self.notifier.publish_state(State::default());
        Ok(())
    }
}
