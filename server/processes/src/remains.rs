//! Finds and kills the remaining processes of an instance whose runner was killed.
//!
//! These processes have no common parent any more, so the search uses every known clue: the service's process and its
//! descendants, the runner's session and its record of daemons, and the marks that all the processes inherit.

use std::{
    collections::BTreeSet,
    io,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, WaitOptions, waitpid};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

use crate::{
    end::{EndRecord, StopOutcome, StopReason, time_now},
    folder::Folder,
    launch::Launch,
    mark,
    process::{ProcessId, ProcessTable, Stat},
    program::Kind,
    run_record::RunRecord,
    spawn::Spawner,
};

/// Pause between two rounds of killing.
const KILL_INTERVAL: Duration = Duration::from_millis(50);

/// The remains of an instance whose runner was killed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remains {
    folder: Folder,
    record: RunRecord,
}

/// The reason why a clean-up is incomplete.
#[derive(Debug, thiserror::Error)]
pub enum RemainsError {
    /// These processes still exist although they were killed.
    #[error("processes remain although they were killed: {0:?}")]
    Stuck(Vec<ProcessId>),
    /// The kill command failed.
    #[error("the kill command failed, so processes of the service may still run: {0}")]
    KillFailed(String),
    /// The clean-up was interrupted, and must be repeated.
    #[error("its clean-up takes long")]
    Timeout,
    /// The remaining processes cannot be determined.
    #[error("the remaining processes cannot be listed: {0}")]
    System(#[from] io::Error),
}

impl Remains {
    pub(crate) fn new(folder: Folder, record: RunRecord) -> Self {
        Self { folder, record }
    }

    /// Returns the remaining processes, if any.
    ///
    /// # Errors
    /// When `/proc` cannot be read.
    pub fn processes(&self) -> io::Result<Vec<ProcessId>> {
        if !self.record.is_of_this_boot() {
            return Ok(Vec::new());
        }
        let table = ProcessTable::read()?;
        let own = rustix::process::getpid().as_raw_pid();
        let is_pid_reused =
            table.all().iter().any(|stat| stat.pid == self.record.runner.pid && stat.id() != self.record.runner);
        let known = BTreeSet::from_iter(self.folder.daemons(self.record.run).into_iter().chain(self.record.service));
        let is_ours = |stat: &&Stat| {
            let in_session = !is_pid_reused && stat.session == self.record.runner.pid;
            known.contains(&stat.id()) || in_session || mark::is_marked(stat.pid, self.record.run)
        };
        let mut found = BTreeSet::new();
        for stat in table.all().iter().filter(is_ours) {
            found.insert(stat.id());
            found.extend(table.descendants(stat.pid).iter().map(Stat::id));
        }
        let is_remaining =
            |process: &ProcessId| process.pid != own && *process != self.record.runner && process.is_alive();
        Ok(found.into_iter().filter(is_remaining).collect())
    }

    /// Kills the processes repeatedly until none is left, and records how the instance ended. A graceful stop would be
    /// too slow, because the service may be starting elsewhere. The processes may take `limit` to exit. For commands,
    /// the kill command or else the stop command then undoes everything that is not a process, within its usual
    /// timeout.
    ///
    /// # Errors
    /// [`RemainsError`]: parts of the instance may still run.
    pub async fn clean(self, limit: Duration) -> Result<EndRecord, RemainsError> {
        // The commands below have the marks of the run, so nobody else may kill by those meanwhile.
        let _lock = loop {
            match self.folder.lock_remains() {
                Ok(None) => sleep(KILL_INTERVAL).await,
                lock => break lock.ok(),
            }
        };
        self.kill_all(limit).await?;
        let stop = self.run_stop_command().await?;
        if stop.is_some() {
            self.kill_all(limit).await?;
        }
        self.folder.remove_sockets();
        let run = self.record.run;
        let end = EndRecord { run, why: StopReason::RunnerDied, exit: None, stop, time: time_now(), lines_dropped: 0 };
        self.folder.write_end_record(&end)?;
        Ok(end)
    }

    async fn kill_all(&self, limit: Duration) -> Result<(), RemainsError> {
        let start = Instant::now();
        loop {
            let remains = self.clone();
            let remaining = spawn_blocking(move || remains.kill()).await.map_err(io::Error::other)??;
            if remaining.is_empty() {
                return Ok(());
            }
            if start.elapsed() > limit {
                return Err(RemainsError::Stuck(remaining));
            }
            sleep(KILL_INTERVAL).await;
        }
    }

    async fn run_stop_command(&self) -> Result<Option<StopOutcome>, RemainsError> {
        let launch = self.record.launch.as_deref().filter(|_| self.record.is_of_this_boot());
        let Some(launch) = launch else { return Ok(None) };
        let Kind::Commands { stop, kill, timeout: limit, .. } = &launch.program.kind else { return Ok(None) };
        let was_confirmed = self.folder.has_confirmation();
        let outcome = match self.execute(launch, kill.as_ref().unwrap_or(stop), *limit).await {
            Ok(()) => StopOutcome::Done,
            Err(_) if was_confirmed && self.folder.take_confirmation() => StopOutcome::Confirmed,
            Err(reason) if kill.is_some() => return Err(RemainsError::KillFailed(reason)),
            Err(reason) => StopOutcome::Failed(reason),
        };
        Ok(Some(outcome))
    }

    async fn execute(&self, launch: &Launch, argv: &[String], limit: Duration) -> Result<(), String> {
        let spawner = Spawner::new(self.folder.clone(), &launch.program).map_err(|error| error.to_string())?;
        let command = spawner.command(launch, argv).map_err(|error| error.to_string())?;
        let mut command = tokio::process::Command::from(command);
        match timeout(limit, command.kill_on_drop(true).status()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(status.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("it took too long".to_owned()),
        }
    }

    /// Does one round of killing, and returns the processes that it found.
    fn kill(&self) -> io::Result<Vec<ProcessId>> {
        let remaining = self.processes()?;
        for process in &remaining {
            // A process that cannot be killed is found again, and is reported in the end.
            let _ = process.signal(Signal::KILL);
            // If the agent is a subreaper, it is the parent and must reap. Otherwise, or if already reaped, this call
            // does nothing.
            if let Some(pid) = Pid::from_raw(process.pid) {
                let _ = waitpid(Some(pid), WaitOptions::NOHANG);
            }
        }
        Ok(remaining)
    }
}
