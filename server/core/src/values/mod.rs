//! Durable values: a state machine over ordered tables, which the caller stores.
//!
//! ```text
//!   log entry --> Machine::apply --> TablesMut       Tables --> Reader: pages and changes, at any revision of the history
//!   leader's clock --> Machine::poll --> Cleanup     Tables --> Export: batches of rows for a peer or a backup
//! ```
//!
//! Log entries from before the feature `value-history` are stored data: they replay under their own rules, and leave
//! tables of *format 1*. The first entry after that raises the format to 2. No row is rewritten: earlier rows stay valid.
//! While a large deletion is being purged, the format is 3.
//! The module [`etcd`] keeps a second key space in the same tables.

mod accounts;
mod change;
mod codec;
mod delayed_counter;
pub mod etcd;
mod export;
mod feed;
mod fences;
mod head;
mod history;
mod lease_timers;
mod leases;
mod machine;
mod read;
mod recent;
mod record;
mod requests;
mod restore;
mod schedule;
mod tables;
mod tally;
#[cfg(test)]
mod tests;
mod tombstones;
mod transaction;

pub use change::{
    Condition, Edit, LeaseGrant, Limit, MAX_CHANGE_BYTES, MAX_EDITS, MAX_LEASES, MAX_REQUESTS, MAX_TOTAL_BYTES,
    MAX_VALUE_BYTES, MAX_VALUES, Outcome, PathRange, ValueMeta, ValuesChange,
};
pub use export::{Export, check_piece, import};
pub use feed::{Feed, FeedMessage};
pub use fences::{FencedWrites, QueuePosition, Scope};
pub use lease_timers::LeaseTimes;
pub use machine::{Command, Entry, Machine, Usage};
pub use read::{Page, Query, Reader, RevisionUnavailable, Value};
pub use recent::{ChangeEvent, ChangesSince};
pub use requests::RETRY_WINDOW;
pub use schedule::{Cleanup, Leadership, Poll};
pub use tables::{MemoryTables, Row, StorageError, Table, Tables, TablesMut};
pub use tally::Tally;

/// Prefix of the cluster's own values. They have no history, and only reads of exactly this prefix show them. No backup has them.
pub const INTERNAL_PREFIX: &str = "_quorate/";
/// The first path after the cluster's own values.
const INTERNAL_PREFIX_END: &str = "_quorate0";
