//! The runner's handling of agents that connect and disconnect.

use std::{os::unix::net::UnixStream, thread::sleep, time::Duration};

use super::{
    complain::complain,
    connection::Connection,
    input::Input,
    machine::Machine,
    state::{Agent, Phase},
    thread::thread,
};
use crate::{end::Why, folder::Folder, moment::Moment, program::Orphan, wire::Report};

/// Interval between two checks of the dependents.
const POLL: Duration = Duration::from_millis(10);

impl Machine {
    /// Handles a new connection, which replaces the old one. So a restarted agent need not wait until the loss of the
    /// old connection is noticed.
    pub(super) fn on_connected(&mut self, stream: UnixStream) {
        let number = self.agent.number + 1;
        let connection = match Connection::open(number, stream, self.sender.clone()) {
            Ok(connection) => connection,
            Err(why) => return complain(format_args!("a connection cannot be taken: {why}")),
        };
        connection.say(&Report::Hello(Box::new(self.snapshot())));
        if let Some(old) = self.agent.connection.take() {
            old.close();
        }
        self.agent = Agent { connection: Some(connection), number, awaited: false, missed_at: None, bye: false };
        self.say_again();
        self.tell_failure();
    }

    pub(super) fn on_disconnected(&mut self, number: u64) {
        if !self.agent.is(number) {
            return;
        }
        if let Some(connection) = self.agent.connection.take() {
            connection.close();
        }
        self.on_alone();
    }

    /// Handles the timeout for an agent that was away for too long, or never connected.
    pub(super) fn on_missed(&mut self) {
        self.agent.missed_at = None;
        if std::mem::take(&mut self.agent.awaited) {
            self.on_alone();
        } else {
            self.end(Why::Orphaned, self.launch.program.loss_timeout);
        }
    }

    /// Ends the instance when its dependents have ended, or its right is over (U7). Another thread reads their folders.
    fn end_after_dependents(&mut self) {
        let (folders, sender) = (self.dependents.clone(), self.sender.clone());
        let limit = self.right.end().unwrap_or_else(|| Moment::now().after(self.launch.program.stop_timeout));
        let wait = move || {
            while Moment::now() < limit && folders.iter().any(Folder::is_in_use) {
                sleep(POLL);
            }
            let _ = sender.send(Input::DependentsEnded);
        };
        self.awaits_dependents =
            !self.dependents.is_empty() && matches!(self.phase, Phase::Up) && thread("dependents", wait).is_ok();
        if !self.awaits_dependents {
            self.end(Why::Orphaned, self.launch.program.loss_timeout);
        }
    }

    fn on_alone(&mut self) {
        if self.kept || matches!(self.phase, Phase::Gone(..) | Phase::Left) {
            return;
        }
        let program = &self.launch.program;
        match program.orphan {
            Orphan::Stop => self.end_after_dependents(),
            Orphan::CarryOn if self.right.end().is_none() => {
                self.agent.missed_at = Some(Moment::now().after(program.orphan_timeout));
            }
            // The right to run will expire.
            Orphan::CarryOn => {}
        }
    }
}
