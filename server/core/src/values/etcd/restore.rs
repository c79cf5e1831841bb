//! The keys in a restore: they are staged beside the existing ones, and replace them together with the values (D3, D4).

use super::{
    Head, LeaseUser, MAX_LEASE_SECONDS, MAX_REQUEST_BYTES,
    leases::{self, Lease, LeaseKeys},
};
use crate::types::WallTime;
use crate::values::{
    Machine,
    codec::take_numbers,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut},
};

/// Returns whether a key of a backup can be stored.
pub fn is_valid_key(key: &[u8], row: &[u8]) -> Result<bool> {
    let record = Record::decode(key, row)?;
    Ok(!key.is_empty() && record.chunk_bytes == 0 && record.tail.len() <= MAX_REQUEST_BYTES)
}

/// Returns whether a lease of a backup can be stored.
pub fn is_valid_lease(id: &[u8], row: &[u8]) -> bool {
    id.len() == 8 && Lease::decode(row).is_ok_and(|lease| lease.seconds <= MAX_LEASE_SECONDS)
}

impl Machine {
    pub(in crate::values) fn stage_key(&mut self, tables: &mut dyn TablesMut, key: &[u8], row: &[u8]) -> Result<()> {
        let mut record = Record::decode(key, row)?;
        let content = core::mem::take(&mut record.tail);
        record.set_content(tables, Table::StagedChunks, &mut self.head, &content)?;
        if record.meta.lease != 0 {
            tables.insert(Table::StagedKeyLeases, &leases::row_key(record.meta.lease.cast_signed(), key), &[])?;
        }
        self.staged.add_key(key, &record);
        tables.insert(Table::StagedKeys, key, &record.encode(key))
    }

    pub(in crate::values) fn stage_key_lease(tables: &mut dyn TablesMut, id: &[u8], row: &[u8]) -> Result<()> {
        tables.insert(Table::StagedKeyLeases, id, &Lease { index: 0, ..Lease::decode(row)? }.encode())
    }

    pub(in crate::values) fn stage_etcd_head(&mut self, mut row: &[u8]) -> Result<()> {
        let (staged, head) = (Head::from(take_numbers(&mut row)?), self.etcd.insert(self.etcd_head()));
        (head.staged_revision, head.is_staged_incomplete) = (staged.revision, staged.is_incomplete);
        Ok(())
    }

    pub(in crate::values) fn discard_staged_keys(&mut self, tables: &mut dyn TablesMut) -> Result<()> {
        self.etcd.iter_mut().for_each(|head| (head.staged_revision, head.is_staged_incomplete) = (0, false));
        [Table::StagedKeys, Table::StagedKeyLeases].into_iter().try_for_each(|staged| tables.clear(staged))
    }

    /// Replaces the keys by the staged ones, whose chunks the caller activates. `is_foreign` marks the backup of another cluster.
    pub(in crate::values) fn activate_keys(
        &mut self,
        tables: &mut dyn TablesMut,
        is_foreign: bool,
        time: WallTime,
    ) -> Result<()> {
        let Some(old) = self.etcd else { return Ok(()) };
        let mut head = Head { revision: old.revision, is_incomplete: old.is_staged_incomplete, ..Head::default() };
        head.continue_after(old.staged_revision);
        if is_foreign {
            head.skip_revisions(time);
        }
        (head.own_revisions, head.was_written) = ([1, head.revision], true);
        [head.count, head.bytes] = self.staged.keys;
        if is_foreign && old.own_revisions != [0; 2] {
            replace_used_revisions(tables, &old, head.revision)?;
        }
        end_changed_leases(tables)?;
        tables.rename(Table::StagedKeys, Table::Keys)?;
        tables.rename(Table::StagedKeyLeases, Table::KeyLeases)?;
        [Table::KeyChanges, Table::KeyVersions].into_iter().try_for_each(|table| tables.clear(table))?;
        leases::for_each(tables, |_, _| head.leases += 1)?;
        self.etcd = Some(head);
        Ok(())
    }

    /// Lets no lease be renewed, since this copy may lack changes of its keys (S1). The keys stay for one time to live.
    ///
    /// # Errors
    /// Storage errors of the tables.
    pub fn end_etcd_renewals(tables: &mut dyn TablesMut) -> Result<()> {
        let mut all = alloc::vec::Vec::new();
        leases::for_each(tables, |id, lease| all.push((id, Lease { is_renewable: false, ..lease })))?;
        all.iter()
            .try_for_each(|(id, lease)| tables.insert(Table::KeyLeases, &leases::row_key(*id, &[]), &lease.encode()))
    }

    /// Visits the owner of each lease.
    pub(in crate::values) fn for_each_key_lease_owner(tables: &dyn Tables, mut visit: impl FnMut(&[u8])) -> Result<()> {
        leases::for_each(tables, |_, lease| visit(&lease.owner))
    }
}

/// Assigns `revision` to each staged key whose own revision a client may know with another value. Both clusters have counted from 1.
fn replace_used_revisions(tables: &mut dyn TablesMut, old: &Head, revision: u64) -> Result<()> {
    let mut cursor = Cursor::new(Table::StagedKeys, &[]);
    while let Some((key, row)) = cursor.next(tables)? {
        let mut record = Record::decode(&key, &row)?;
        if old.has_used(record.meta.modified) {
            record.meta.modified = revision;
            tables.insert(Table::StagedKeys, &key, &record.encode(&key))?;
        }
    }
    Ok(())
}

/// Lets a client renew a staged lease only if that lease still exists with the same keys. The client would otherwise go on, while it has
/// lost a lock or holds one that it has released (S1).
fn end_changed_leases(tables: &mut dyn TablesMut) -> Result<()> {
    let mut staged = alloc::vec::Vec::new();
    leases::for_each_in(tables, Table::StagedKeyLeases, |id, lease| staged.push((id, lease)))?;
    for (id, lease) in staged {
        let lease = match Lease::get(tables, id, LeaseUser::Any)? {
            Some(current) if has_same_keys(tables, id)? => Lease { index: 0, ..current },
            // The client may still rely on the keys, so they stay for one time to live.
            _ => Lease { is_renewable: false, ..lease },
        };
        tables.insert(Table::StagedKeyLeases, &leases::row_key(id, &[]), &lease.encode())?;
    }
    Ok(())
}

fn has_same_keys(tables: &dyn Tables, id: i64) -> Result<bool> {
    let (mut current, mut staged) = (LeaseKeys::new(id), LeaseKeys::in_table(Table::StagedKeyLeases, id));
    let created = |table, key: &[u8]| Ok(Record::get(tables, table, key)?.map(|record| record.meta.created));
    loop {
        match (current.next(tables)?, staged.next(tables)?) {
            (Some(a), Some(b)) if a == b && created(Table::Keys, &a)? == created(Table::StagedKeys, &b)? => {}
            (a, b) => return Ok(a.is_none() && b.is_none()),
        }
    }
}
