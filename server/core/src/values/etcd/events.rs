//! Reads the history as events.

use alloc::vec::Vec;

use super::{
    KeyRange, KeyValue, Reader,
    history::{self, Position},
};
use crate::values::{
    StorageError,
    tables::{Cursor, Table},
};

/// Number of changes after which a batch gets no further revision, even if none is in its range.
const MAX_SCANNED_CHANGES: usize = 10_000;
/// Bytes after which a batch gets no further revision.
const BATCH_BYTES: usize = 512 * 1024;

/// Selection of events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventQuery {
    /// The first revision.
    pub from: u64,
    /// The keys.
    pub range: KeyRange,
    /// Whether the events have the replaced versions.
    pub with_previous: bool,
}

/// A key was set or deleted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// The new version. A deletion has only the key and `modified`.
    pub current: KeyValue,
    /// The replaced version, if there is one and it was requested.
    pub previous: Option<KeyValue>,
}

/// The response to an [`EventQuery`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Events {
    /// All events of the query before a revision. No revision is split.
    Batch {
        /// The events in order.
        events: Vec<Event>,
        /// The first revision that the batch does not cover.
        next: u64,
    },
    /// The events are available only from this revision on: earlier ones are compacted, or take too much memory.
    Unavailable(u64),
}

impl Reader<'_> {
    /// Reads the next batch of events.
    ///
    /// # Errors
    /// Storage errors of the tables.
    pub fn events(&mut self, query: &EventQuery) -> Result<Events, StorageError> {
        if query.from < self.head.history_from {
            return Ok(Events::Unavailable(self.head.oldest_watch()));
        }
        let mut cursor = Cursor::new(Table::KeyChanges, &Position { revision: query.from, index: 0 }.encode());
        let (mut events, mut bytes, mut scanned) = (Vec::<Event>::new(), 0, 0);
        while let Some((position, row)) = cursor.next(self.tables)? {
            let position = Position::decode(&position)?;
            if position.index == 0 && (bytes > BATCH_BYTES || scanned > MAX_SCANNED_CHANGES) {
                return Ok(Events::Batch { events, next: position.revision });
            }
            scanned += 1;
            let key = history::changed_key(&row)?;
            if !query.range.contains(key) {
                continue;
            }
            let mut current = self.at(Position { index: position.index + 1, ..position }).get(key)?.unwrap_or_default();
            current.meta.modified = position.revision;
            let previous = if query.with_previous { history::replaced(&row)? } else { None };
            let event = Event {
                current: self.load(key, &current)?,
                previous: previous.map(|record| self.load(key, &record)).transpose()?,
            };
            if self.budget.is_none() {
                events.retain(|event| event.current.modified < position.revision);
                let is_first = position.revision == query.from;
                let next = position.revision;
                return Ok(if is_first { Events::Unavailable(next + 1) } else { Events::Batch { events, next } });
            }
            bytes += event.current.size() + event.previous.as_ref().map_or(0, KeyValue::size);
            events.push(event);
        }
        Ok(Events::Batch { events, next: query.from.max(self.head.revision + 1) })
    }
}
