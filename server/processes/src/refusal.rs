//! The errors with which a runner refuses to start a program.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The reason why a program was not started.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Refusal {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The right to run expired before the start.
    #[error("the right to run is over already")]
    RightOver,
    /// There is another runner in the folder.
    #[error("the folder is in use by another runner")]
    Occupied,
    /// No such user.
    #[error("there is no user `{0}`")]
    UnknownUser(String),
    /// No such group.
    #[error("there is no group `{0}`")]
    UnknownGroup(String),
    /// The working folder does not exist, or is not a folder.
    #[error("the working folder {} is not there", .0.display())]
    NoFolder(PathBuf),
    /// The program does not exist.
    #[error("there is no program `{0}`, or what its first line names is not there")]
    NotFound(String),
    /// The program may not be run.
    #[error("`{0}` may not be run: it cannot be executed by its user, or its working folder cannot be entered")]
    NotAllowed(String),
    /// A system error prevented the start.
    #[error("{0}")]
    System(String),
}
