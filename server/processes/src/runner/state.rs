//! What the loop remembers of an instance.

use std::{collections::BTreeSet, time::Duration};

use super::connection::Connection;
use crate::{
    end::{End, StopOutcome, Why},
    moment::Moment,
    process::ProcessId,
};

/// How long whoever launched a runner may take to connect.
const FIRST: Duration = Duration::from_secs(30);

/// Where an instance stands.
///
/// ```text
///   Starting --exit 0 of a task--> Clearing --nothing left--> Up
///      |  \--exit 0 of a start command----------------------> Up      (a daemon is up at once)
///      +--------- any of them: stop, lapse, orphaned, exit ---------> Ending --nothing left--> Gone --Bye, 10 s--> Left
/// ```
pub(super) enum Phase {
    /// A task or a start command runs.
    Starting,
    /// A task is done; what it left behind is killed, next at this moment.
    Clearing(Moment),
    /// A daemon runs, a task is done, or what commands manage is there.
    Up,
    Ending(Ending),
    /// Nothing is left; the runner stays until then.
    Gone(Box<End>, Moment),
    /// The runner's work is done.
    Left,
}

/// A program of the service that runs and is waited for.
pub(super) struct Job {
    pub pid: i32,
    /// The process group that it was started in.
    pub group: i32,
    pub role: Role,
    /// When it has taken too long.
    pub deadline: Option<Moment>,
    /// What it said last of itself.
    pub said: Option<String>,
}

/// What it is there for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Daemon,
    Task,
    Start,
    Monitor,
    Stop,
    Kill,
}

/// The agent, or its absence.
pub(super) struct Agent {
    pub connection: Option<Connection>,
    /// Connections there have been.
    pub number: u64,
    /// It was never there.
    pub awaited: bool,
    /// When its absence will have been too long.
    pub missed_at: Option<Moment>,
    /// It has nothing more to say.
    pub bye: bool,
}

impl Agent {
    pub(super) fn expected() -> Self {
        Self { connection: None, number: 0, awaited: true, missed_at: Some(Moment::now().after(FIRST)), bye: false }
    }

    pub(super) fn connection(&self) -> Option<&Connection> {
        self.connection.as_ref()
    }

    pub(super) fn take(&mut self) -> Option<Connection> {
        self.connection.take()
    }

    pub(super) fn is(&self, number: u64) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.number == number)
    }
}

/// How far the end of an instance is.
pub(super) struct Ending {
    pub why: Why,
    /// The begin of the stop.
    pub since: Moment,
    /// When asking is over.
    pub kill_at: Moment,
    /// It was frozen and its right was over: whoever went on to end in order would work beside what was started elsewhere.
    pub doomed: bool,
    pub stage: Stage,
    pub stop: Option<StopOutcome>,
    /// Why the kill command failed last.
    pub not_killed: String,
    /// Whether an operator had confirmed the end when the kill command began.
    pub was_confirmed: bool,
    /// The processes of the last command that took too long. They were killed.
    pub late: Vec<ProcessId>,
}

/// The stop command or the kill command runs (for commands), the latter has failed, all are asked, all are killed.
pub(super) enum Stage {
    Commanded,
    Again { at: Moment },
    Asked,
    Killed { since: Moment, wait: Duration, again_at: Moment, told: BTreeSet<i32> },
}

impl Ending {
    /// When there is something to do.
    pub(super) fn next(&self) -> Option<Moment> {
        match &self.stage {
            // The deadline is that of the job.
            Stage::Commanded => None,
            Stage::Again { at } => Some(*at),
            Stage::Asked => Some(self.kill_at),
            Stage::Killed { again_at, .. } => Some(*again_at),
        }
    }
}

/// An instance that is frozen, or about to be.
pub(super) struct Frozen {
    pub by_agent: bool,
    pub by_lapse: bool,
    /// Nobody ran when it was looked at last, and the agent knows.
    pub told: bool,
    /// When to look again: somebody else may have let one go on.
    pub again_at: Moment,
}
