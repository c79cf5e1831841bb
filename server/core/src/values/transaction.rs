//! Applies the writes of one revision, after its conditions were checked.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    ChangeEvent, INTERNAL_PREFIX, LeaseGrant, Machine, Outcome, PathRange, Tally, Value, ValueMeta, ValuesChange,
    codec::{self, key},
    history::{self, MAX_HISTORY_GROWTH},
    leases::{self, Lease},
    recent::MAX_CHANGES,
    record::Record,
    tables::{Cursor, Result, Table, TablesMut},
};
use crate::types::WallTime;

pub struct Transaction<'a> {
    machine: &'a mut Machine,
    tables: &'a mut dyn TablesMut,
    /// The first changes, for watches.
    changes: Vec<ChangeEvent>,
    count: u32,
    history_bytes: u64,
    /// Leases that have lost a value.
    reduced_leases: BTreeSet<u64>,
}

impl<'a> Transaction<'a> {
    pub fn new(machine: &'a mut Machine, tables: &'a mut dyn TablesMut) -> Self {
        Self { machine, tables, changes: Vec::new(), count: 0, history_bytes: 0, reduced_leases: BTreeSet::new() }
    }

    pub fn run(mut self, change: &ValuesChange, time: WallTime) -> Result<Outcome> {
        let granted = change.grant.map(|grant| self.grant(grant, change)).transpose()?;
        let revision = self.machine.head.revision + 1;
        for edit in &change.edits {
            let path = edit.path.as_str().as_bytes();
            let meta = ValueMeta { created: revision, modified: revision, time, lease: granted.unwrap_or(edit.lease) };
            match edit.value.clone() {
                Some(value) => self.put(path, Value { meta, value }, change.account())?,
                None => self.delete(path)?,
            }
        }
        match (&change.delete_range, &change.tally) {
            (Some(range), Some(tally)) => self.hide_range(range, tally)?,
            (Some(range), None) => self.delete_range(range)?,
            (None, _) => {}
        }
        change.revoke.iter().try_for_each(|id| self.revoke(*id))?;
        self.end_empty_leases()?;
        let Machine { head, recent, .. } = self.machine;
        head.revision += u64::from(self.count > 0);
        if self.count as usize > MAX_CHANGES || self.count > 0 && head.oldest == revision {
            recent.reset(revision);
        } else {
            self.changes.into_iter().for_each(|event| recent.push(event));
        }
        Ok(Outcome::Done { revision: head.revision, changed: self.count, lease: granted.unwrap_or(0) })
    }

    /// Removes some dead rows. That makes no revision.
    pub fn purge(mut self) -> Result<()> {
        for (path, record) in self.machine.tombstones.take_dead_rows(self.tables)? {
            self.remove_dead_row(&path, &record)?;
        }
        self.end_empty_leases()
    }

    /// Ends the leases that were granted with a value, and have lost their last one.
    fn end_empty_leases(&mut self) -> Result<()> {
        while let Some(id) = self.reduced_leases.pop_first() {
            if Lease::get(self.tables, id)?.is_some_and(|lease| lease.is_implicit)
                && leases::first_path(self.tables, id)?.is_none()
            {
                self.revoke(id)?;
            }
        }
        Ok(())
    }

    /// Returns the current version of a path that is about to change. A dead row is removed.
    fn current(&mut self, path: &[u8]) -> Result<Option<Record>> {
        match Record::get(self.tables, Table::Values, path)? {
            Some(dead) if self.machine.tombstones.is_dead(path, &dead) => {
                self.remove_dead_row(path, &dead).map(|()| None)
            }
            current => Ok(current),
        }
    }

    fn remove_dead_row(&mut self, path: &[u8], record: &Record) -> Result<()> {
        record.remove_chunks(self.tables)?;
        self.leave_lease(path, record)?;
        self.tables.remove(Table::Values, path)
    }

    fn leave_lease(&mut self, path: &[u8], record: &Record) -> Result<()> {
        if record.meta.lease == 0 {
            return Ok(());
        }
        self.reduced_leases.insert(record.meta.lease);
        self.tables.remove(Table::Leases, &key(record.meta.lease, path))
    }

    fn has_history(&self, path: &[u8]) -> bool {
        self.machine.head.has_history && !path.starts_with(INTERNAL_PREFIX.as_bytes())
    }

    fn put(&mut self, path: &[u8], mut value: Value, account: &[u8]) -> Result<()> {
        let previous = self.current(path)?;
        self.supersede(path, previous.as_ref())?;
        value.meta.created = previous.as_ref().map_or(value.meta.created, |previous| previous.meta.created);
        let mut record = Record { meta: value.meta, writer: account.to_vec(), ..Record::default() };
        if self.has_history(path) {
            record.version = previous.map_or(1, |previous| previous.version.max(1) + 1);
            record.set_content(self.tables, Table::Chunks, &mut self.machine.head, &value.value)?;
        } else {
            record.tail = value.value.to_vec();
        }
        self.tables.insert(Table::Values, path, &record.encode(path))?;
        self.machine.tombstones.record_write(self.tables, path)?;
        if value.meta.lease != 0 {
            self.tables.insert(Table::Leases, &key(value.meta.lease, path), &[])?;
        }
        self.machine.head.count += 1;
        self.machine.head.bytes += record.size(path);
        self.machine.accounts.add(account, record.size(path));
        self.record_change(path, Some(value))
    }

    fn delete(&mut self, path: &[u8]) -> Result<()> {
        let Some(previous) = self.current(path)? else { return Ok(()) };
        self.supersede(path, Some(&previous))?;
        self.tables.remove(Table::Values, path)?;
        self.record_change(path, None)
    }

    /// Moves the current version into the history, and out of the counts and its lease.
    fn supersede(&mut self, path: &[u8], previous: Option<&Record>) -> Result<()> {
        if self.has_history(path) {
            self.history_bytes += history::new_bytes(path, previous);
            if self.history_bytes <= MAX_HISTORY_GROWTH {
                history::push(self.tables, &mut self.machine.head, path, previous)?;
            } else {
                self.machine.head.oldest = self.machine.head.revision + 1;
                previous.iter().try_for_each(|record| record.remove_chunks(self.tables))?;
            }
        }
        let Some(previous) = previous else { return Ok(()) };
        self.machine.head.count -= 1;
        self.machine.head.bytes -= previous.size(path);
        self.machine.accounts.remove(&previous.writer, [1, previous.size(path)]);
        self.leave_lease(path, previous)
    }

    fn record_change(&mut self, path: &[u8], value: Option<Value>) -> Result<()> {
        self.count += 1;
        if self.changes.len() < MAX_CHANGES && !path.starts_with(INTERNAL_PREFIX.as_bytes()) {
            self.changes.push(ChangeEvent {
                revision: self.machine.head.revision + 1,
                path: codec::decode_path(path)?,
                value,
            });
        }
        Ok(())
    }

    fn delete_range(&mut self, range: &PathRange) -> Result<()> {
        let mut cursor = Cursor::new(Table::Values, range.first());
        while let Some((path, _)) = self.machine.tombstones.next_value(self.tables, &mut cursor)?
            && range.contains(&path)
        {
            if !path.starts_with(INTERNAL_PREFIX.as_bytes()) {
                self.delete(&path)?;
            }
        }
        Ok(())
    }

    /// Deletes a range by a tombstone, which ends the history.
    fn hide_range(&mut self, range: &PathRange, tally: &Tally) -> Result<()> {
        let tally = tally.updated(self.tables, self.machine, range)?;
        let Machine { head, accounts, tombstones, .. } = self.machine;
        for (account, [count, bytes]) in tally.accounts {
            (head.count, head.bytes) = (head.count - count, head.bytes - bytes);
            accounts.remove(&account, [count, bytes]);
            self.count += count as u32;
        }
        if self.count == 0 {
            return Ok(());
        }
        head.oldest = head.revision + 1;
        tombstones.add(self.tables, head.oldest, range.clone())
    }

    fn grant(&mut self, LeaseGrant { seed, ttl }: LeaseGrant, change: &ValuesChange) -> Result<u64> {
        let id = leases::unused_id(self.tables, seed)?;
        let lease = Lease { ttl, is_implicit: !change.edits.is_empty(), owner: change.account().to_vec() };
        self.tables.insert(Table::Leases, &key(id, &[]), &lease.encode())?;
        self.machine.head.leases += 1;
        self.machine.accounts.add(lease.charged_account(), 0);
        self.machine.schedule.iter_mut().for_each(|schedule| schedule.leases.add(id, ttl));
        Ok(id)
    }

    fn revoke(&mut self, id: u64) -> Result<()> {
        self.machine.schedule.iter_mut().for_each(|schedule| schedule.leases.remove(id));
        let Some(lease) = Lease::get(self.tables, id)? else { return Ok(()) };
        let mut cursor = Cursor::new(Table::Leases, &key(id, &[0]));
        while let Some((key, _)) = cursor.next(self.tables)?
            && let Some(path) = key.strip_prefix(&id.to_be_bytes())
        {
            self.delete(path)?;
        }
        self.machine.head.leases -= 1;
        self.machine.accounts.remove(lease.charged_account(), [1, 0]);
        self.tables.remove(Table::Leases, &key(id, &[]))
    }
}
