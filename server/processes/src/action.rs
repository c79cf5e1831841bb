//! Actions: commands that a runner executes beside its instance on request, such as a promotion.
//!
//! The runner executes one action at a time, and never beside the monitor command. An action is a child of the runner, so
//! a daemon that it restarts stays a process of the instance. The runner kills an action whose client disconnects.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The purpose of an action. One without a command succeeds at once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// Promotes the instance. From then on, the runner expects it to be promoted.
    Promote,
    /// Demotes the instance. It also succeeds when the instance has ended.
    Demote,
    /// Confirms that nothing of the promoted role is left, after the processes of the instance were killed.
    Release,
    /// Runs the command of `Demote`, unless the instance was promoted meanwhile.
    Correct,
    /// Tells the instance of a promotion.
    Notify,
    /// Prints the score of the instance.
    Score,
    /// Exits with 0 if the instance is promoted, and with 1 if it is not. A wrong role becomes an event.
    CheckRole,
}

/// The variable with the names of the promoted nodes, separated by spaces. Actions do not inherit its value from the start.
pub const PROMOTED_VARIABLE: &str = "QUORATE_PROMOTED_NODES";
/// The variable that commands get after a daemon has ended in maintenance. An operator may have started it again, out of
/// the runner's reach.
pub const FOREIGN_PROCESSES_VARIABLE: &str = "QUORATE_FOREIGN_PROCESSES";

/// The command of an action.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ActionCommand {
    /// Program and arguments.
    pub argv: Vec<String>,
    /// Time after which the command is killed.
    pub timeout: Duration,
}

/// The role that a check has found an instance in.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FoundRole {
    /// The instance is promoted.
    Promoted,
    /// The instance is not promoted.
    Unpromoted,
    /// The instance was promoted, and has failed.
    Failed,
}
