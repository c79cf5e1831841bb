//! Imports the keys of another cluster with their revisions, in batches.

use alloc::vec::Vec;

use super::{
    Error, KeyRange, KeyValue, LeaseUser, QUOTA_BYTES,
    apply::Writer,
    leases::{self, Lease},
};
use crate::values::{
    Entry, MAX_LEASES, ValueMeta,
    record::Record,
    tables::{Result, Table},
};

/// A batch of keys of another cluster. Watches do not get it as events: they end as compacted.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Import {
    /// The revision after the previous batch, so that no other write comes between two batches; 0 for the first batch.
    pub expected_revision: u64,
    /// Whether the first batch deletes all keys and leases. Otherwise it requires that there are none.
    pub replaces: bool,
    /// Whether another batch follows. Until the last one, clients are refused and no lease expires.
    pub has_more: bool,
    /// The revision of the other cluster. Later changes get higher ones (D4).
    pub source_revision: u64,
    /// The id and the time to live in seconds of each new lease.
    pub leases: Vec<(i64, u64)>,
    /// The keys. Their leases are in this batch or in an earlier one.
    pub keys: Vec<KeyValue>,
}

impl Writer<'_> {
    pub fn import(&mut self, import: &Import, entry: Entry) -> Result<Option<Error>> {
        let clears = import.expected_revision == 0;
        if let refusal @ Some(_) = self.refusal_of_import(import, clears)? {
            return Ok(refusal);
        }
        self.history_budget = None;
        if clears {
            self.delete_range(&KeyRange::default())?;
            let mut all = Vec::new();
            leases::for_each(self.tables, |id, lease| all.push((id, lease)))?;
            all.iter().try_for_each(|(id, lease)| self.revoke(*id, lease))?;
        }
        // A client may have taken a lock here with a lease of the same id, and must notice that an import has removed it (S1).
        let is_renewable = !self.head.was_written;
        for (id, seconds) in &import.leases {
            if Lease::get(self.tables, *id, LeaseUser::Any)?.is_none() {
                self.add_lease(*id, &Lease { is_renewable, ..Lease::new(*seconds, entry.index, "") })?;
            }
        }
        for KeyValue { key, value, created, modified, version, lease } in &import.keys {
            self.delete_range(&KeyRange::key(key))?;
            // A client may know another value under such a revision, and must fail to compare it (D4).
            let modified = if self.head.has_used(*modified) { self.head.revision + 1 } else { *modified };
            let meta = ValueMeta { created: *created, modified, time: entry.time, lease: lease.cast_unsigned() };
            self.insert(key, Record { meta, version: *version, ..Record::default() }, value)?;
        }
        self.discard_changes();
        self.head.is_incomplete = import.has_more;
        self.head.continue_after(import.source_revision);
        if !import.has_more {
            self.head.own_revisions = [1, self.head.revision];
        }
        Ok(None)
    }

    fn refusal_of_import(&self, import: &Import, clears: bool) -> Result<Option<Error>> {
        let is_empty = self.head.count == 0 && self.head.leases == 0;
        if if clears { !is_empty && !import.replaces } else { import.expected_revision != self.head.revision } {
            return Ok(Some(Error::ImportConflict));
        }
        let new_leases: alloc::collections::BTreeSet<i64> = import.leases.iter().map(|(id, _)| *id).collect();
        for KeyValue { key, modified, lease, .. } in &import.keys {
            if key.is_empty() || *modified > import.source_revision {
                return Ok(Some(if key.is_empty() { Error::EmptyKey } else { Error::FutureRevision }));
            }
            let is_stored = !clears && self.tables.get(Table::KeyLeases, &leases::row_key(*lease, &[]))?.is_some();
            if *lease != 0 && !new_leases.contains(lease) && !is_stored {
                return Ok(Some(Error::LeaseNotFound));
            }
        }
        let [bytes, leases] = if clears { [0; 2] } else { [self.head.quota_bytes(), self.head.leases] };
        let is_full = bytes + import.keys.iter().map(|key| key.size() as u64).sum::<u64>() > QUOTA_BYTES
            || leases + new_leases.len() as u64 > MAX_LEASES;
        Ok(is_full.then_some(Error::NoSpace))
    }
}
