//! Record of how an instance ended. It outlasts the instance, for an agent that was not running then.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::{exit::Exit, launch::RunId};

/// Record of the end of an instance.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndRecord {
    /// The run that ended.
    pub run: RunId,
    /// The reason for the end.
    pub why: StopReason,
    /// Exit status of the process (for commands: of `start`), if known.
    pub exit: Option<Exit>,
    /// Outcome of the stop command, for commands.
    pub stop: Option<StopOutcome>,
    /// Time at which no process of the instance was left, as RFC 3339.
    pub time: String,
    /// Number of output lines that were dropped.
    pub lines_dropped: u64,
}

/// Reason why an instance ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopReason {
    /// The program exited by itself.
    Exited,
    /// The start command failed or timed out; the reason as text.
    StartFailed(String),
    /// The agent requested the stop.
    Stopped,
    /// The right to run expired.
    Lapsed,
    /// The agent was gone.
    Orphaned,
    /// A signal asked the runner to end.
    Terminated,
    /// The runner was killed, and the remaining processes were killed afterwards.
    RunnerDied,
}

/// Outcome of a stop command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopOutcome {
    /// The stop command reported success or a resource that never started, or the kill command removed what a failed
    /// stop left.
    Done,
    /// The command timed out, and the kill command ended what was left.
    Killed,
    /// The command failed after an operator had confirmed the end.
    Confirmed,
    /// The command failed, timed out or could not be started, so the resources that it should have released may remain.
    /// The reason as text.
    Failed(String),
}

/// Returns the current time as RFC 3339.
pub(crate) fn time_now() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string()
}
