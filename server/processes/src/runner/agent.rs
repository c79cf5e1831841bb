//! Who is connected, and what happens when nobody is.

use std::os::unix::net::UnixStream;

use super::{
    complain::complain,
    connection::Connection,
    machine::Machine,
    state::{Agent, Phase},
};
use crate::{end::Why, moment::Moment, program::Orphan, wire::Report};

impl Machine {
    /// The newest takes over: an agent that has started anew need not wait until the old connection is noticed to be gone.
    pub(super) fn on_connected(&mut self, stream: UnixStream) {
        let number = self.agent.number + 1;
        let connection = match Connection::open(number, stream, self.sender.clone()) {
            Ok(connection) => connection,
            Err(why) => return complain(format_args!("a connection cannot be taken: {why}")),
        };
        connection.say(&Report::Hello(Box::new(self.snapshot())));
        if let Some(old) = self.agent.take() {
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
        if let Some(connection) = self.agent.take() {
            connection.close();
        }
        self.on_alone();
    }

    /// The agent was away for too long, or did not come at all.
    pub(super) fn on_missed(&mut self) {
        self.agent.missed_at = None;
        if std::mem::take(&mut self.agent.awaited) {
            self.on_alone();
        } else {
            self.end(Why::Orphaned, self.launch.program.loss_timeout);
        }
    }

    fn on_alone(&mut self) {
        if self.kept || matches!(self.phase, Phase::Gone(..) | Phase::Left) {
            return;
        }
        let program = &self.launch.program;
        match program.orphan {
            Orphan::Stop => self.end(Why::Orphaned, program.loss_timeout),
            Orphan::CarryOn if self.right.end().is_none() => {
                self.agent.missed_at = Some(Moment::now().after(program.orphan_timeout));
            }
            // The right to run will be over.
            Orphan::CarryOn => {}
        }
    }
}
