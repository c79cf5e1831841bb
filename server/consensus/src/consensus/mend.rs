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
    machine::Machine,
    opaque::Opaque,
    raft::SnapshotMeta,
    store::Disk,
};

/// Pause before the first try. It doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// Longest pause between two tries. After more than twice this time since the last try, the pause is reset.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

impl<M: Machine> Consensus<M> {
    /// Waits until consensus has recovered from any failure.
    pub async fn mended(&self) {
        let mut failures = self.0.news.failures();
        // The sender lives as long as `self`.
        let _ = failures.wait_for(Option::is_none).await;
    }
}

impl<M: Machine> Inner<M> {
    /// Recovers from each failure, until the consensus is dropped or closed.
    pub(super) async fn mend_failures(consensus: Weak<Opaque<Self>>, mut failures: watch::Receiver<Option<String>>) {
        let (mut pause, mut tried) = (FIRST_PAUSE, Instant::now());
        while failures.wait_for(Option::is_some).await.is_ok() {
            if tried.elapsed() > LONGEST_PAUSE * 2 {
                pause = FIRST_PAUSE;
            }
            if let Some(inner) = consensus.upgrade() {
                inner.news.silence();
            }
            sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
            tried = Instant::now();
            let Some(inner) = consensus.upgrade() else { return };
            match inner.mend().await {
                Ok(()) => {}
                Err(Error::Stopped) => return,
                Err(why) => tracing::debug!(%why, again_in = ?pause, "the cluster database cannot be opened yet"),
            }
        }
    }

    /// Restarts consensus from the stored state.
    async fn mend(&self) -> Result<(), Error> {
        let closed = self.life.lock().await;
        if *closed {
            return Err(Error::Stopped);
        }
        self.stop().await;
        self.news.silence();
        let failed = |why: io::Error| {
            if why.kind() == io::ErrorKind::InvalidData {
                self.news.damaged(why.to_string());
            }
            Error::Failed(why.to_string())
        };
        let mend = |disk: &Disk| match disk.mend() {
            Err(why @ OpenError::Damaged { .. }) => Err(io::Error::new(io::ErrorKind::InvalidData, why)),
            mended => mended.map_err(io::Error::other),
        };
        self.disk.run(mend).await.map_err(failed)?;
        bulk::with(&self.bulk, self.options.blocking, |bulk| bulk.mend()).await.map_err(failed)?;
        // Any error from here on is a new failure.
        self.news.mended();
        let gone_on = match self.disk.cluster().map_err(|why| self.failed(why))? {
            Some(cluster) => {
                self.replica.begin_replay();
                let started = self.start(cluster).await;
                // Each file may be intact, and yet one may be older than the others (D2).
                if let Err(what) = &started
                    && let why @ OpenError::Damaged { .. } = self.start_error(cluster, what.clone()).await
                {
                    self.news.damaged(why.to_string());
                }
                started
            }
            None => self.take_part_in_nothing(),
        };
        gone_on.map_err(|why| self.failed(why))
    }

    /// Resets the machine to its state under an empty log.
    pub(super) fn take_part_in_nothing(&self) -> Result<(), String> {
        let era = self.replica.new_era();
        self.replica.restore(era, &SnapshotMeta::default(), &self.pristine)?;
        self.replica.end_replay();
        self.news.state(State::default());
        Ok(())
    }
}
