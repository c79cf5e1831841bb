//! The launch request to a runner, and its response.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{moment::RightToRun, process::ProcessId, program::Program, refusal::Refusal};

/// The environment variable that every process of an instance inherits: the [`RunId`] of its run.
pub const RUN_VARIABLE: &str = "QUORATE_RUN";

/// The id of one run of a service.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct RunId(pub Uuid);

impl RunId {
    /// Returns a new, unique id.
    #[must_use]
    pub fn new() -> Self {
        Self(Uuid::new_v4())
    }
}

impl Default for RunId {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Display for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The launch request to a runner.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Launch {
    /// The id of this run.
    pub run: RunId,
    /// The program to run.
    pub program: Program,
    /// The initial right to run.
    pub right: RightToRun,
    /// The command that the runner starts when the instance has ended and no agent is connected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hook: Option<Hook>,
}

/// A command with its standard input. The input must fit into a pipe: less than 4 KB.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hook {
    /// The program and its arguments.
    pub argv: Vec<String>,
    /// The standard input.
    pub input: String,
}

/// The runner's one-line response to the process that launched it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum LaunchResponse {
    /// The runner is up, and has started the program.
    Running { runner: ProcessId },
    /// The runner refused the launch, and has left no process running.
    Refused(Refusal),
}
