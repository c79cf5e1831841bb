//! The state of the runner's event loop: phase, current job, agent, and progress of a stop or freeze.

use std::{collections::BTreeSet, time::Duration};

use super::connection::Connection;
use crate::{
    end::{EndRecord, StopOutcome, StopReason},
    moment::Moment,
    process::ProcessId,
};

/// Timeout for the launcher's first connection to the runner.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The lifecycle phase of an instance.
///
/// ```text
///   Starting --exit 0 of a task--> Cleanup --no children--> Up
///      |  \--exit 0 of a start command--------------------> Up      (a daemon is up at once)
///      +------- any of them: stop, lapse, orphaned, exit -------> Stopping --no children--> Gone --Bye, 10 s--> Done
/// ```
pub(super) enum Phase {
    /// A task or a start command runs.
    Starting,
    /// A task is done, and its remaining processes are being killed. The next round is at this moment.
    Cleanup(Moment),
    /// A daemon runs, a task is done, or the resource that commands manage is active.
    Up,
    Stopping(StopState),
    /// No process is left. The runner stays until this moment.
    Gone(Box<EndRecord>, Moment),
    /// The runner's work is done.
    Done,
}

/// A running program of the service, whose exit the runner waits for.
pub(super) struct Job {
    pub pid: i32,
    /// The process group that it was started in.
    pub group: i32,
    pub role: Role,
    /// The moment at which the job times out.
    pub deadline: Option<Moment>,
    /// The last status text that the job sent.
    pub status: Option<String>,
}

/// The purpose of a job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Daemon,
    Task,
    Start,
    Monitor,
    Stop,
    Kill,
}

/// The state of the connection to the agent.
pub(super) struct AgentState {
    pub connection: Option<Connection>,
    /// Number of connections so far.
    pub number: u64,
    /// Whether the runner still waits for the first connection.
    pub awaits_first: bool,
    /// The deadline for an agent to connect.
    pub deadline: Option<Moment>,
    /// Whether the agent has sent `Bye`.
    pub released: bool,
}

impl AgentState {
    pub(super) fn awaiting_first() -> Self {
        Self {
            connection: None,
            number: 0,
            awaits_first: true,
            deadline: Some(Moment::now().after(CONNECT_TIMEOUT)),
            released: false,
        }
    }

    pub(super) fn is_current(&self, number: u64) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.number == number)
    }
}

/// The progress of a stop.
pub(super) struct StopState {
    pub reason: StopReason,
    /// The start of the stop.
    pub since: Moment,
    /// The deadline of the graceful stop, after which the processes are killed.
    pub kill_at: Moment,
    /// Whether the instance was frozen with an expired right. A graceful stop would then run beside the replacement on
    /// another node.
    pub must_not_resume: bool,
    pub stage: Stage,
    pub stop: Option<StopOutcome>,
    /// The reason of the last failure of the kill command.
    pub kill_error: String,
    /// Whether an operator had confirmed the end when the kill command began.
    pub was_confirmed: bool,
    /// The processes of the last command that took too long. They were killed.
    pub timed_out: Vec<ProcessId>,
}

/// The stage of a stop: the stop or kill command runs, the kill command has failed, all processes got the stop signal,
/// or all were killed.
pub(super) enum Stage {
    CommandRunning,
    RetryKill { at: Moment },
    Signaled,
    Killed { since: Moment, wait: Duration, retry_at: Moment, reported: BTreeSet<i32> },
}

impl StopState {
    /// Returns the next deadline of the stop.
    pub(super) fn next_deadline(&self) -> Option<Moment> {
        match &self.stage {
            // The deadline is that of the job.
            Stage::CommandRunning => None,
            Stage::RetryKill { at } => Some(*at),
            Stage::Signaled => Some(self.kill_at),
            Stage::Killed { retry_at, .. } => Some(*retry_at),
        }
    }
}

/// An instance that is frozen, or about to be.
pub(super) struct FreezeState {
    pub by_agent: bool,
    pub by_lapse: bool,
    /// Whether no process ran at the last check, and the agent was notified.
    pub reported: bool,
    /// The time of the next check: another program may have resumed a process.
    pub recheck_at: Moment,
}
