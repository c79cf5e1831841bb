//! Background work for the values. It sleeps while nothing changes and no timer runs.

use std::{sync::Arc, time::Duration};

use quorate_agent_wire as wire;
use quorate_consensus::Machine;
use quorate_core::{types::Instant, values::Poll};
use quorate_proto::store::v1::{StagedValues, change::Kind};
use tokio::{
    sync::watch,
    time::{sleep, sleep_until, timeout},
};

use super::{LocalValues, read_blocking};
use crate::requests::RequestError;

/// Time for which a change may be only in the log.
const WRITE_BACK_DELAY: Duration = Duration::from_secs(1);
/// Minimum time between two polls that find nothing to do.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time without a new piece after which a restore counts as abandoned. An agent waits 60 s for its caller.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(90);

impl<M: Machine> LocalValues<M> {
    /// Runs the background work. `role` changes with the role of this node in the log.
    pub async fn maintain(self: Arc<Self>, role: watch::Receiver<()>) {
        tokio::join!(
            self.write_back(),
            self.report_failures(),
            self.discard_abandoned_restores(),
            self.run_timers(role)
        );
    }

    /// Writes changes to the disk, so that a restart takes little from the log, and returns unused space.
    async fn write_back(&self) {
        let mut usage = self.store().watch();
        loop {
            sleep(WRITE_BACK_DELAY).await;
            usage.mark_unchanged();
            let is_done = read_blocking(self.store(), |store| store.sync().and_then(|()| store.reclaim_space())).await;
            if is_done.unwrap_or(true) && usage.changed().await.is_err() {
                return;
            }
        }
    }

    /// Makes consensus reopen the files after a failure, also after a failed read.
    async fn report_failures(&self) {
        loop {
            let error = self.store().failure().await;
            self.consensus().iter().for_each(|consensus| consensus.fail(&error.to_string()));
            sleep(WRITE_BACK_DELAY).await;
        }
    }

    /// Frees the staged values of a restore whose agent could not discard them (D5).
    async fn discard_abandoned_restores(&self) {
        let mut usage = self.store().watch();
        loop {
            let staged = usage.borrow().staged_bytes;
            if staged == 0 {
                // The store keeps the sender alive.
                let _ = usage.changed().await;
                sleep(WRITE_BACK_DELAY).await;
            } else if timeout(RESTORE_TIMEOUT, usage.wait_for(|usage| usage.staged_bytes != staged)).await.is_err() {
                // An empty restore replaces the abandoned one. This fails at all nodes but the leader, and each tries
                // again later.
                let _ = self.propose(Kind::StagedValues(StagedValues::default())).await;
            }
        }
    }

    /// Proposes expiries and compactions while this node leads.
    async fn run_timers(&self, mut role: watch::Receiver<()>) {
        let mut usage = self.store().watch();
        loop {
            usage.mark_unchanged();
            let next = self.clean_up().await.unwrap_or_else(|_| self.is_leader().then_some(Instant::ZERO));
            sleep(MIN_POLL_INTERVAL).await;
            tokio::select! {
                Ok(()) = role.changed() => {}
                Ok(()) = usage.changed(), if self.is_leader() => {}
                () = sleep_until(self.start + next.unwrap_or_default().since(Instant::ZERO)), if next.is_some() => {}
                else => return,
            }
        }
    }

    /// Proposes all that is due, and returns the time of the next task.
    async fn clean_up(&self) -> Result<Option<Instant>, RequestError> {
        loop {
            let (leadership, is_full) = (self.leadership()?, !self.take_space(0).await);
            if self.store().usage().total_leases() > 0 {
                self.confirm_leadership(None).await?;
            }
            match self.with_machine(move |machine, tables| machine.poll(tables, leadership(), is_full)).await? {
                Poll::Due(cleanup) => self.propose(Kind::ValuesCleanup(wire::values::cleanup_to_pb(cleanup))).await?,
                Poll::Wait(next) => return Ok(next),
            };
        }
    }
}
