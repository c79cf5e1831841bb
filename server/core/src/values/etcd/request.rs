//! Transactions and other changes of the key space, and their errors.

use alloc::{sync::Arc, vec::Vec};

use super::{Import, KeyRange};
use crate::access::AccountLimits;

/// A transaction. A single operation is a transaction without comparisons.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Txn {
    /// The comparisons. Those of nested transactions, too, see the state before the first operation.
    pub compare: Vec<Compare>,
    /// The operations if all comparisons hold.
    pub success: Vec<Operation>,
    /// The operations otherwise.
    pub failure: Vec<Operation>,
}

/// A comparison that must hold for each key of a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Compare {
    /// The keys. Without any key, all numbers count as 0, and a comparison of the value fails.
    pub range: KeyRange,
    /// The field, and its operand.
    pub target: CompareTarget,
    /// The relation of the field to the operand.
    pub relation: Relation,
}

/// A field of a key, with the operand of a comparison.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CompareTarget {
    /// The number of writes since the creation.
    Version(i64),
    /// The revision of the creation.
    Created(i64),
    /// The revision of the last write.
    Modified(i64),
    /// The value.
    Value(Vec<u8>),
    /// The id of the lease.
    Lease(i64),
}

/// The relation that a comparison requires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Relation {
    /// `=`
    Equal,
    /// `>`
    Greater,
    /// `<`
    Less,
    /// `!=`
    NotEqual,
}

/// An operation of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Reads keys.
    Range(RangeQuery),
    /// Sets a key.
    Put(Put),
    /// Deletes keys.
    Delete {
        /// The keys.
        range: KeyRange,
        /// Whether the result has the deleted keys.
        with_previous: bool,
    },
    /// Runs a nested transaction.
    Txn(Txn),
}

/// A read of keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RangeQuery {
    /// The keys.
    pub range: KeyRange,
    /// Maximum number of keys in the result; 0 for no limit.
    pub limit: u64,
    /// Bytes after which a result in the order of the keys gets no further key; 0 for no limit.
    pub page_bytes: u64,
    /// The revision; 0 for the current state.
    pub revision: u64,
    /// The order. Ties are in the order of the keys.
    pub sort_by: SortTarget,
    /// Whether the order is descending.
    pub is_descending: bool,
    /// Whether values are left out.
    pub keys_only: bool,
    /// Whether the result has only the count.
    pub count_only: bool,
    /// The lowest and the highest revision of the last write; 0 for no bound.
    pub modified: [i64; 2],
    /// The same for the revision of the creation.
    pub created: [i64; 2],
}

/// The field by which a result is sorted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SortTarget {
    /// The key.
    #[default]
    Key,
    /// The number of writes since the creation.
    Version,
    /// The revision of the creation.
    Created,
    /// The revision of the last write.
    Modified,
    /// The value.
    Value,
}

/// A write of one key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Put {
    /// The key.
    pub key: Vec<u8>,
    /// The value; none keeps the value of the existing key.
    pub value: Option<Vec<u8>>,
    /// The id of the lease, or 0; none keeps the lease of the existing key.
    pub lease: Option<i64>,
    /// Whether the result has the replaced version.
    pub with_previous: bool,
}

/// A log entry that changes the key space.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The change.
    pub kind: ChangeKind,
    /// The account to which the keys count, and its limits; none while the cluster has no access rules.
    pub writer: Option<(Arc<str>, AccountLimits)>,
    /// Whether the writer may use only its own leases.
    pub is_restricted: bool,
    /// Whether a large deletion must end the history, so that it needs no disk space (D5).
    pub is_disk_full: bool,
}

/// The kinds of changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChangeKind {
    /// Runs a transaction.
    Txn(Txn),
    /// Grants a lease.
    Grant {
        /// Its id, which is not 0.
        id: i64,
        /// Its time to live in seconds.
        seconds: u64,
    },
    /// Ends a lease, and deletes its keys.
    Revoke {
        /// Its id.
        id: i64,
        /// The revision at which the writer was allowed to delete all its keys; none if it may delete any key.
        checked: Option<u64>,
    },
    /// Ends the access to revisions before this one.
    Compact(u64),
    /// Stores keys of another cluster.
    Import(Import),
}

/// The result of a change that was made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Receipt {
    /// The revision before the change.
    pub before: u64,
    /// The revision after the change.
    pub revision: u64,
    /// Number of keys that were set or deleted.
    pub changed: u64,
}

/// Reason why a request fails. Nothing was changed, unless the variant says otherwise. The numbers are sent to peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Error {
    /// A key is empty.
    EmptyKey = 1,
    /// A write keeps the value or the lease of a key that does not exist, or an operation is empty.
    KeyNotFound = 2,
    /// A write has a value, and also keeps the existing one.
    ValueProvided = 3,
    /// A write has a lease, and also keeps the existing one.
    LeaseProvided = 4,
    /// A transaction has more than [`MAX_OPERATIONS`](super::MAX_OPERATIONS) comparisons or operations.
    TooManyOperations = 5,
    /// A transaction may write a key twice.
    DuplicateKey = 6,
    /// The order of a read is unknown.
    InvalidSort = 7,
    /// The revision is compacted.
    Compacted = 8,
    /// The revision is in the future.
    FutureRevision = 9,
    /// The quota, the limit of leases or the space of the disks is used up.
    NoSpace = 10,
    /// The caller has no such lease.
    LeaseNotFound = 11,
    /// A lease with this id exists.
    LeaseExists = 12,
    /// The account would exceed its limits.
    AccountLimit = 13,
    /// The response would take too much memory. A write of the request was made.
    ResponseTooLarge = 14,
    /// The keys are not in the state that an import expects.
    ImportConflict = 15,
    /// The response is no longer known. A write of the request may have been made.
    Unknown = 16,
    /// The field or the relation of a comparison is unknown. etcd would let it hold.
    InvalidCompare = 17,
    /// An import lacks its last batch.
    Incomplete = 18,
    /// Another account has written a key of the lease since the writer's access was checked.
    LeaseChanged = 19,
}

impl Error {
    /// Returns the error with this number. An error of a later release is [`Self::Unknown`].
    #[must_use]
    pub fn from_number(number: u32) -> Self {
        use Error::*;
        let invalid =
            [EmptyKey, KeyNotFound, ValueProvided, LeaseProvided, TooManyOperations, DuplicateKey, InvalidSort];
        let refused = [Compacted, FutureRevision, NoSpace, LeaseNotFound, LeaseExists, AccountLimit, ImportConflict];
        let mut all =
            invalid.into_iter().chain(refused).chain([ResponseTooLarge, InvalidCompare, Incomplete, LeaseChanged]);
        all.find(|error| *error as u32 == number).unwrap_or(Unknown)
    }
}

impl From<Operation> for Txn {
    fn from(operation: Operation) -> Self {
        Self { success: [operation].into(), ..Self::default() }
    }
}

impl Txn {
    /// Returns the operations of a branch.
    #[must_use]
    pub fn branch(&self, is_success: bool) -> &[Operation] {
        if is_success { &self.success } else { &self.failure }
    }

    /// Returns whether any operation of any branch, at any depth, passes a test.
    pub fn any(&self, test: &impl Fn(&Operation) -> bool) -> bool {
        let passes = |operation| test(operation) || matches!(operation, Operation::Txn(nested) if nested.any(test));
        self.success.iter().chain(&self.failure).any(passes)
    }

    /// Returns whether any branch writes.
    #[must_use]
    pub fn may_write(&self) -> bool {
        self.any(&|operation| matches!(operation, Operation::Put(_) | Operation::Delete { .. }))
    }
}

impl ChangeKind {
    /// Returns whether the change may store anything new.
    #[must_use]
    pub fn adds_data(&self) -> bool {
        match self {
            Self::Txn(txn) => txn.any(&|operation| matches!(operation, Operation::Put(_))),
            Self::Grant { .. } => true,
            Self::Import(import) => !import.keys.is_empty() || !import.leases.is_empty(),
            Self::Revoke { .. } | Self::Compact(_) => false,
        }
    }

    /// Returns whether the change touches so few keys that it takes no noticeable time.
    #[must_use]
    pub fn is_short(&self) -> bool {
        let is_wide = |range: &KeyRange| range.single_key().is_none();
        let is_long = |operation: &Operation| match operation {
            Operation::Delete { range, .. } => is_wide(range),
            Operation::Txn(_) => true,
            Operation::Range(_) | Operation::Put(_) => false,
        };
        match self {
            Self::Txn(txn) => !txn.compare.iter().any(|compare| is_wide(&compare.range)) && !txn.any(&is_long),
            Self::Grant { .. } | Self::Compact(_) => true,
            Self::Revoke { .. } | Self::Import(_) => false,
        }
    }
}
