//! Background work for the values. It sleeps while nothing changes and no timer runs.

use std::{sync::Arc, time::Duration};

use quorate_consensus::Machine;
use quorate_core::{types::Instant, values::Poll};
use quorate_proto::store::v1::change::Kind;
use tokio::{
    sync::watch,
    time::{sleep, sleep_until},
};

use super::{Local, read_blocking};
use crate::{requests::RequestError, wire};

/// Time for which a change may be in the log alone.
const SETTLE: Duration = Duration::from_secs(1);
/// Least time between two polls that find nothing to do.
const PAUSE: Duration = Duration::from_millis(100);

impl<M: Machine> Local<M> {
    /// Runs the background work. `role` changes with the role of this node in the log.
    pub async fn maintain(self: Arc<Self>, role: watch::Receiver<()>) {
        tokio::join!(self.write_back(), self.report_failures(), self.run_timers(role));
    }

    /// Writes changes to the disk, so that a restart takes little from the log, and returns unused space.
    async fn write_back(&self) {
        let mut usage = self.store().watch();
        loop {
            sleep(SETTLE).await;
            usage.mark_unchanged();
            let is_done =
                read_blocking(self.store(), |store| store.settle().and_then(|()| store.reclaim_space())).await;
            if is_done.unwrap_or(true) && usage.changed().await.is_err() {
                return;
            }
        }
    }

    /// Has consensus reopen the files after a failure, also that of a read.
    async fn report_failures(&self) {
        loop {
            let why = self.store().failure().await;
            self.consensus().iter().for_each(|consensus| consensus.fail(&why.to_string()));
            sleep(SETTLE).await;
        }
    }

    /// Proposes expiries and compactions while this node leads.
    async fn run_timers(&self, mut role: watch::Receiver<()>) {
        let (mut usage, mut is_pending) = (self.store().watch(), false);
        loop {
            usage.mark_unchanged();
            let next = self.clean_up(&mut is_pending).await.unwrap_or_else(|_| self.leads().then_some(Instant::ZERO));
            sleep(PAUSE).await;
            tokio::select! {
                Ok(()) = role.changed() => {}
                Ok(()) = usage.changed(), if self.leads() => {}
                () = sleep_until(self.start + next.unwrap_or_default().since(Instant::ZERO)), if next.is_some() => {}
                else => return,
            }
        }
    }

    /// Proposes all that is due, and returns the time of the next task. `is_pending`: a proposal may still be applied.
    async fn clean_up(&self, is_pending: &mut bool) -> Result<Option<Instant>, RequestError> {
        loop {
            let (leadership, is_full) = (self.leadership()?, !self.take_space(0).await);
            let cleanup = match self.consult(move |machine, tables| machine.poll(tables, leadership(), is_full)).await?
            {
                Poll::Due(cleanup) => cleanup,
                Poll::Wait(next) => return Ok(next),
            };
            if !*is_pending && self.confirm().await.is_err() {
                // Without a majority nobody can renew a lease, so all periods start again when it is back.
                while self.leads() && self.confirm().await.is_err() {
                    self.reset_timers().await?;
                    sleep(PAUSE).await;
                }
                self.reset_timers().await?;
                continue;
            }
            *is_pending = true;
            self.propose(Kind::ValuesCleanup(wire::values::cleanup_out(cleanup)), None).await?;
            *is_pending = false;
        }
    }

    async fn reset_timers(&self) -> Result<(), RequestError> {
        self.consult(|machine, _| {
            machine.reset_timers();
            Ok(())
        })
        .await
    }
}
