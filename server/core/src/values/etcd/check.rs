//! etcd's default limits, and its rule that a transaction writes each key once.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{Error, KeyRange, Operation, Txn};

/// Maximum size of a request that writes, in bytes.
pub const MAX_REQUEST_BYTES: usize = 1536 * 1024;
/// Maximum number of comparisons, and of operations in each branch. A nested transaction gets what its parent leaves.
pub const MAX_OPERATIONS: usize = 128;
/// A shorter time to live is raised to this one, in seconds.
pub const MIN_LEASE_SECONDS: u64 = 2;
/// Maximum time to live in seconds.
pub const MAX_LEASE_SECONDS: u64 = 9_000_000_000;

/// The keys that a branch may write.
#[derive(Default)]
struct WriteSet<'a> {
    puts: BTreeSet<&'a [u8]>,
    deletions: Vec<&'a KeyRange>,
}

impl Txn {
    /// Checks that no branch sets a key twice, or sets a key that it deletes.
    ///
    /// # Errors
    /// [`Error::DuplicateKey`].
    pub fn check_duplicates(&self) -> Result<(), Error> {
        WriteSet::of(&self.success).and(WriteSet::of(&self.failure)).map(drop)
    }
}

impl<'a> WriteSet<'a> {
    /// Finds the same conflicts as etcd, which misses two: with a range without an end, and with a deletion in a later nested
    /// transaction. So one revision can change a key twice.
    fn of(operations: &'a [Operation]) -> Result<Self, Error> {
        let mut set = Self::default();
        for operation in operations {
            if let Operation::Delete { range, .. } = operation {
                set.deletions.extend(range.end.is_some().then_some(range));
            }
        }
        for operation in operations {
            if let Operation::Txn(nested) = operation {
                let (mut either, mut other) = (Self::of(&nested.success)?, Self::of(&nested.failure)?);
                either.puts.append(&mut other.puts);
                set.add_puts(either.puts)?;
                set.deletions.extend(either.deletions.into_iter().chain(other.deletions));
            }
        }
        for operation in operations {
            if let Operation::Put(put) = operation {
                set.add_puts([put.key.as_slice()].into())?;
            }
        }
        Ok(set)
    }

    fn add_puts(&mut self, keys: BTreeSet<&'a [u8]>) -> Result<(), Error> {
        let deletes =
            |range: &&KeyRange| keys.range(range.start.as_slice()..).next().is_some_and(|key| range.contains(key));
        if self.deletions.iter().any(deletes) || !self.puts.is_disjoint(&keys) {
            return Err(Error::DuplicateKey);
        }
        self.puts.extend(keys);
        Ok(())
    }
}
