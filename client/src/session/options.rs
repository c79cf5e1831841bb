//! Options for opening a session.

use std::time::Duration;

use crate::error::OptionsError;
use crate::options::{HOUR, check_range};

/// Options of a session.
#[derive(Debug, Clone)]
pub struct SessionOptions {
    pub(super) ttl: Duration,
    pub(super) label: String,
    pub(super) group: String,
    pub(super) process: u32,
}

impl Default for SessionOptions {
    fn default() -> Self {
        Self { ttl: Duration::from_secs(10), label: String::new(), group: String::new(), process: 0 }
    }
}

impl SessionOptions {
    /// Returns options for a session with a TTL of 10 s, no label and no group.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the time for which the session lives without a keepalive: 1 s to 1 h, default 10 s.
    ///
    /// The TTL is also how long other sessions wait for this session's holdings if the program dies, and the longest
    /// pause of the program that the session survives.
    #[must_use]
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// A label that users see: at most 128 bytes.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    /// Sets the session's group, for barriers that wait for a group: at most 128 bytes.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.group = group.into();
        self
    }

    /// Makes the agent close the session as soon as this process dies. [`std::process::id`] returns the program's own
    /// id. Default: none.
    ///
    /// Works only with an agent on the same machine that is reached over loopback and sees the same processes, and only
    /// while that agent runs.
    #[must_use]
    pub fn tied_to_process(mut self, process: u32) -> Self {
        self.process = process;
        self
    }

    pub(super) fn check(&self) -> Result<(), OptionsError> {
        check_range("ttl", self.ttl, Duration::from_secs(1)..=HOUR)
    }
}
