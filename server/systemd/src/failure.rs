//! Errors of operations on systemd units. Their messages become the failure reasons that users read.

use std::{io, path::Path};

/// Returns whether the machine was booted with systemd, as sd_booted(3) does.
pub(crate) fn is_booted() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// The reason why an operation on a unit failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The arguments are invalid.
    #[error(
        "expected `start|stop|kill|probe|strict-probe|acquire|release|release-or-kill UNIT` or `watch UNIT DURATION`"
    )]
    Usage,
    /// The async runtime cannot be started.
    #[error("cannot start: {0}")]
    Runtime(io::Error),
    /// The system bus cannot be reached.
    #[error("the system bus at {address} cannot be reached: {reason}")]
    NoBus {
        /// The address of the bus.
        address: String,
        /// The cause.
        reason: String,
    },
    /// There is no systemd to start anything.
    #[error("{cause}{}", if *.booted { "" } else { " (this machine was not booted with systemd)" })]
    NoSystemd {
        /// The cause.
        cause: Box<Failure>,
        /// Whether systemd has started this machine.
        booted: bool,
    },
    /// The runner cannot be notified of the start, so the unit is not started.
    #[error("the unit was not started, because its runner cannot be notified: {0}")]
    NotifyFailed(io::Error),
    /// systemd refuses a request.
    #[error("systemd, asked for {method}: {error}")]
    Refused {
        /// The request.
        method: &'static str,
        /// The error from systemd or the bus.
        error: zbus::Error,
    },
    /// The connection broke or timed out.
    #[error("the system bus does not answer any more")]
    Disconnected,
    /// There is no such unit.
    #[error("there is no unit {0} on this node")]
    Missing(String),
    /// The unit is masked.
    #[error("{0} is masked on this node, so it cannot be started: systemctl unmask {0}")]
    Masked(String),
    /// The unit cannot be loaded.
    #[error("{unit} cannot be loaded: {reason}")]
    NotLoaded {
        /// The unit.
        unit: String,
        /// The error from systemd.
        reason: String,
    },
    /// The unit is enabled, so systemd would start it on its own.
    #[error("{0} is enabled on this node, so systemd would start it without asking Quorate: systemctl disable {0}")]
    Enabled(String),
    /// A requirement in the unit's file is not met on this node. The text describes it.
    #[error("{0}")]
    UnmetCondition(String),
    /// The unit is not in the expected state. The text describes its state.
    #[error("{0}")]
    UnexpectedState(String),
}

impl Failure {
    /// Whether the unit cannot be started on this node in its present configuration.
    #[must_use]
    pub fn is_unavailable(&self) -> bool {
        matches!(
            self,
            Self::NoSystemd { .. } | Self::Missing(_) | Self::Masked(_) | Self::Enabled(_) | Self::UnmetCondition(_)
        )
    }

    /// Returns whether systemd runs this machine, but cannot be queried.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        self.is_bus_error() && is_booted()
    }

    /// Whether the communication with systemd failed, so that the state of the unit is unknown.
    pub(crate) fn is_bus_error(&self) -> bool {
        matches!(self, Self::NoBus { .. } | Self::Refused { .. } | Self::Disconnected)
    }
}
