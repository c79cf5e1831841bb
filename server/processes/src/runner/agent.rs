//! The runner's handling of agents that connect and disconnect.

use std::{os::unix::net::UnixStream, thread::sleep, time::Duration};

use super::{
    connection::Connection,
    error_log::log_error,
    input::Input,
    machine::Machine,
    state::{AgentState, Phase},
    thread::thread,
};
use crate::{end::StopReason, folder::Folder, moment::Moment, program::OrphanPolicy, wire::Report};

/// Interval between two checks of the dependents.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Machine {
    /// Handles a new connection, which replaces the old one. So a restarted agent need not wait until the loss of the
    /// old connection is noticed.
    pub(super) fn on_connected(&mut self, stream: UnixStream) {
        let number = self.agent.number + 1;
        let connection = match Connection::open(number, stream, self.sender.clone()) {
            Ok(connection) => connection,
            Err(error) => return log_error(format_args!("a connection cannot be taken: {error}")),
        };
        connection.send(&Report::Hello(Box::new(self.snapshot())));
        if let Some(old) = self.agent.connection.take() {
            old.close();
        }
        self.agent =
            AgentState { connection: Some(connection), number, awaits_first: false, deadline: None, released: false };
        self.reset_kill_error();
        self.report_failure();
    }

    pub(super) fn on_disconnected(&mut self, number: u64) {
        if !self.agent.is_current(number) {
            return;
        }
        if let Some(connection) = self.agent.connection.take() {
            connection.close();
        }
        self.on_agent_lost();
    }

    /// Handles the timeout for an agent that was away for too long, or never connected.
    pub(super) fn on_agent_timeout(&mut self) {
        self.agent.deadline = None;
        if std::mem::take(&mut self.agent.awaits_first) {
            self.on_agent_lost();
        } else {
            self.begin_stop(StopReason::Orphaned, self.launch.program.loss_timeout);
        }
    }

    /// Ends the instance when its dependents have ended, or its right is over (U7). Another thread reads their folders.
    fn end_after_dependents(&mut self) {
        let (folders, sender) = (self.dependents.clone(), self.sender.clone());
        let deadline = self.right.expiry().unwrap_or_else(|| Moment::now().after(self.launch.program.stop_timeout));
        let wait = move || {
            while Moment::now() < deadline && folders.iter().any(Folder::is_in_use) {
                sleep(POLL_INTERVAL);
            }
            let _ = sender.send(Input::DependentsEnded);
        };
        self.awaits_dependents =
            !self.dependents.is_empty() && matches!(self.phase, Phase::Up) && thread("dependents", wait).is_ok();
        if !self.awaits_dependents {
            self.begin_stop(StopReason::Orphaned, self.launch.program.loss_timeout);
        }
    }

    fn on_agent_lost(&mut self) {
        if self.in_maintenance || matches!(self.phase, Phase::Gone(..) | Phase::Done) {
            return;
        }
        let program = &self.launch.program;
        match program.orphan {
            OrphanPolicy::Stop => self.end_after_dependents(),
            OrphanPolicy::CarryOn if self.right.expiry().is_none() => {
                self.agent.deadline = Some(Moment::now().after(program.orphan_timeout));
            }
            // The right to run will expire.
            OrphanPolicy::CarryOn => {}
        }
    }
}
