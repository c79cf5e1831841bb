//! Holds back the messages of a snapshot or a transaction until the last one has arrived (invariant C4).

use std::collections::VecDeque;

use super::message::{Message, Part};

/// Messages of one stream that the program has not received yet. They are dropped with the stream.
pub(super) struct Backlog<M> {
    messages: VecDeque<M>,
    is_complete: bool,
}

impl<M: Message> Backlog<M> {
    pub(super) fn new() -> Self {
        Self { messages: VecDeque::new(), is_complete: false }
    }

    /// Adds a message, after [`pop`](Self::pop) has returned none. Returns the message if it is complete by itself.
    pub(super) fn push(&mut self, message: M, has_cursor: bool) -> Option<M> {
        self.is_complete = match message.part() {
            Part::Snapshot { first } => {
                if first {
                    self.messages.clear();
                }
                has_cursor
            }
            Part::Change => has_cursor,
            Part::Other => has_cursor || self.messages.is_empty(),
        };
        if self.is_complete && self.messages.is_empty() {
            return Some(message);
        }
        self.messages.push_back(message);
        None
    }

    /// Returns the next message of a complete snapshot or transaction.
    pub(super) fn pop(&mut self) -> Option<M> {
        let message = self.is_complete.then(|| self.messages.pop_front())??;
        if self.messages.is_empty() {
            self.messages.shrink_to_fit();
        }
        Some(message)
    }
}
