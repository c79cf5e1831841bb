//! Executes the fencing work that the core requests: calls fence agents, and updates the watchdog.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    time::Duration,
};

use quorate_agent_definition::device;
use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_core::{
    recovery::{FenceEvent, FenceWork},
    types::{Instant, fencing::WatchdogTerm},
    wire::{FenceAction, FenceJob, FenceResult, Watchdog},
};
use quorate_processes::{
    Moment,
    watchdog::{Feeder, Properties, Request},
};
use tokio::{
    sync::{mpsc, watch},
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{fence_agent, record::folder_name};

/// The subcommand that feeds a watchdog.
pub const FEEDER_COMMAND: &str = "watchdog";
/// Timeout for a response of the feeder.
const FEEDER_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after the watchdog could not be armed.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The reason why a node that runs nothing as root takes no part in fencing.
const NOT_ROOT: &str = "this node runs nothing as root (access.service_users)";

/// The fencing work of the core, with one moment read from both the core's clock and the clock of processes.
#[derive(Clone, Debug, Default)]
pub struct TimedWork {
    /// The work.
    pub work: FenceWork,
    /// The moment. The clock of processes is read first, so that a pause shortens all times.
    pub clocks: Option<(Moment, Instant)>,
}

impl TimedWork {
    fn moment(&self, at: Instant) -> Moment {
        self.clocks.map_or(Moment(0), |(moment, now)| moment.after(at.since(now)))
    }
}

/// The executor of fencing work.
#[derive(Clone, Debug)]
pub(super) struct FenceExecutor {
    pub work: watch::Receiver<TimedWork>,
    pub events: mpsc::Sender<FenceEvent>,
    /// The folder that has the folders of the instances.
    pub root: PathBuf,
    /// Whether the cluster may run programs as root on this node.
    pub allows_root: bool,
}

impl FenceExecutor {
    /// Starts each new job, and kills those that the core no longer lists.
    pub async fn run_jobs(mut self) {
        let mut running = BTreeMap::new();
        while self.work.changed().await.is_ok() {
            let FenceWork { epoch, jobs, .. } = self.work.borrow_and_update().work.clone();
            running.retain(|key, _| jobs.iter().any(|job| (epoch, job.id) == *key));
            for job in jobs {
                running.entry((epoch, job.id)).or_insert_with(|| {
                    let this = self.clone();
                    AbortOnDropHandle::new(tokio::spawn(async move {
                        this.events.send(FenceEvent::Job(epoch, job.id, this.run_job(&job).await)).await
                    }))
                });
            }
        }
    }

    async fn run_job(&self, job: &FenceJob) -> FenceResult {
        let right = || {
            let timed = self.work.borrow();
            timed.moment(timed.work.right_end)
        };
        let result = if self.allows_root { fence_agent::run(job, right).await } else { Err(NOT_ROOT.into()) };
        if job.action != FenceAction::Status || result.is_err() {
            tracing::warn!(device = %job.device.name, node = %job.target, action = ?job.action, ?result, "fence agent");
        }
        result.unwrap_or_else(FenceResult::Failed)
    }

    /// Passes the deadlines to the feeder, and reports to the core which of them the feeder has.
    pub async fn run_watchdog(mut self) {
        let (mut feeder, mut last) = (None, None);
        while self.work.changed().await.is_ok() {
            let timed = self.work.borrow_and_update().clone();
            let Some(device) = &timed.work.watchdog else {
                // The feeder must forget its deadlines before the connection ends.
                if feeder.is_some() && self.update(&mut feeder, &Request::default()).await.is_ok() {
                    (feeder, last) = (None, None);
                }
                continue;
            };
            let deadlines = timed.work.deadlines.iter().map(|(slot, _, at)| (folder_name(slot), timed.moment(*at)));
            let request = Request { device: device::message(device).watchdog.into(), deadlines: deadlines.collect() };
            let state = self
                .update(&mut feeder, &request)
                .await
                .unwrap_or_else(|error| Err(format!("its feeder does not answer: {error}")));
            let state = state.map(|Properties { timeout, is_weak }| Watchdog {
                term: WatchdogTerm { revision: device.revision, timeout },
                is_weak,
            });
            let serials: BTreeSet<u64> = timed.work.deadlines.iter().map(|(_, serial, _)| *serial).collect();
            let (has_failed, event) = (state.is_err(), FenceEvent::Watchdog(state, serials));
            if last.replace((device.revision, event.clone())) != last && self.events.send(event).await.is_err() {
                return;
            }
            if has_failed {
                sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// Sends a request. A connection that fails is dropped.
    async fn update(&self, feeder: &mut Option<Feeder>, request: &Request) -> io::Result<Result<Properties, String>> {
        if !self.allows_root {
            return Ok(Err(NOT_ROOT.into()));
        }
        let mut connection = match feeder.take() {
            Some(connection) => connection,
            None => timeout(FEEDER_TIMEOUT, Feeder::connect(&self.root, OWN_PROGRAM, FEEDER_COMMAND)).await??,
        };
        let response = timeout(FEEDER_TIMEOUT, connection.update(request)).await??;
        *feeder = Some(connection);
        Ok(response)
    }
}
