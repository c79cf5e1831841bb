//! Signal handling: the signals that stop an agent, and those that must not.

use std::io::{IsTerminal, stderr};

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::error::AgentError;

/// SIGTERM, SIGINT and SIGHUP.
pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hang_up: Signal,
    /// Whether the agent has started on a terminal, whose end sends SIGHUP. Otherwise that signal asks for a reload.
    is_on_terminal: bool,
}

impl Signals {
    /// Installs the handlers. From then on, the signals do not end the process by themselves.
    pub(super) fn new() -> Result<Self, AgentError> {
        let terminate = signal(SignalKind::terminate()).map_err(AgentError::runtime)?;
        let interrupt = signal(SignalKind::interrupt()).map_err(AgentError::runtime)?;
        let hang_up = signal(SignalKind::hangup()).map_err(AgentError::runtime)?;
        // Tools that rotate logs send these. A handler stays after its stream is dropped.
        for kind in [SignalKind::user_defined1(), SignalKind::user_defined2()] {
            drop(signal(kind).map_err(AgentError::runtime)?);
        }
        Ok(Self { terminate, interrupt, hang_up, is_on_terminal: stderr().is_terminal() })
    }

    /// Returns the name of the next signal that ends the agent.
    pub(super) async fn next(&mut self) -> &'static str {
        loop {
            tokio::select! {
                _ = self.terminate.recv() => return "SIGTERM",
                _ = self.interrupt.recv() => return "SIGINT",
                _ = self.hang_up.recv() => match self.is_on_terminal {
                    true => return "SIGHUP",
                    false => tracing::warn!("SIGHUP has no effect: the agent reads its configuration when it starts"),
                },
            }
        }
    }
}
