//! The key space of etcd's clients. It shares the file, the log, the chunks and the limits of accounts with the values, and has its
//! own keys, leases and revisions.
//!
//! ```text
//!   log entry --> Machine::apply_etcd --> Receipt --+
//!                                                   +--> Reader::respond --> results, from the history
//!   read-only transaction --------------------------+
//!   Reader::events --> Watchers::dispatch --> the events of each watcher
//! ```
//!
//! An entry only compares and writes. Its reads are answered afterwards and by one node, so a large read never delays the log.

mod access;
mod apply;
mod check;
mod events;
mod head;
mod history;
mod import;
mod leases;
mod plan;
mod range;
mod read;
mod request;
mod restore;
mod snapshot;
#[cfg(test)]
mod tests;
mod timers;
mod watchers;

pub use access::ACCESS_SPACE;
pub use check::{MAX_LEASE_SECONDS, MAX_OPERATIONS, MAX_REQUEST_BYTES, MIN_LEASE_SECONDS};
pub use events::{Event, EventQuery, Events};
pub use head::{Head, QUOTA_BYTES};
pub use import::Import;
pub use leases::{LeaseStatus, LeaseUser};
pub use range::KeyRange;
pub use read::{KeyValue, OperationResult, Reader, TxnResult};
pub use request::{
    Change, ChangeKind, Compare, CompareTarget, Error, Operation, Put, RangeQuery, Receipt, Relation, SortTarget, Txn,
};
pub use timers::Cleanup;
pub use watchers::{Watch, WatchRefusal, Watchers};

pub(super) use self::{
    head::HEAD_KEY,
    restore::{is_valid_key, is_valid_lease},
    timers::Timers,
};

/// A result that may fail in the storage, or be refused as etcd would refuse it.
pub type Verdict<T> = Result<Result<T, Error>, super::StorageError>;
