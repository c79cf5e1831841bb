//! Exit status of a process.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Exit status of a process: a code or a signal.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Exit {
    /// The process exited with this code.
    Code(i32),
    /// This signal ended the process.
    Signal(i32),
}

impl Exit {
    pub(crate) fn new(code: Option<i32>, signal: Option<i32>) -> Self {
        code.map_or(Self::Signal(signal.unwrap_or(0)), Self::Code)
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exited with {code}"),
            Self::Signal(signal) => write!(f, "ended by signal {signal}"),
        }
    }
}
