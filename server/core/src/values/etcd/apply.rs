//! Applies log entries to the key space.

use alloc::vec::Vec;

use super::{
    Change, ChangeKind, Cleanup, Error, Head, KeyRange, LeaseUser, Operation, Put, QUOTA_BYTES, Receipt, Txn, Verdict,
    head::KEY_OVERHEAD_BYTES,
    history::{self, Position},
    leases::{self, Lease, LeaseKeys},
    snapshot::Snapshot,
};
use crate::values::{
    Entry, MAX_LEASES, Machine, ValueMeta,
    history::{MAX_HISTORY_GROWTH, new_bytes},
    record::Record,
    tables::{Cursor, Result, Table, TablesMut},
};

impl Machine {
    /// Returns the counters of the key space, also before its first change.
    pub(in crate::values) fn etcd_head(&self) -> Head {
        self.etcd.unwrap_or_else(|| Head::unused(self.head.revision))
    }

    /// Applies an entry. An entry that was already applied changes nothing, and its result is [`Error::Unknown`].
    ///
    /// # Errors
    /// Storage errors of the tables.
    pub fn apply_etcd(&mut self, tables: &mut dyn TablesMut, entry: Entry, change: &Change) -> Verdict<Receipt> {
        if !self.begin_entry(entry) {
            return Ok(Err(Error::Unknown));
        }
        let mut writer = Writer::new(self, tables, change.is_disk_full);
        let before = writer.head.revision;
        let refusal = match &change.kind {
            ChangeKind::Import(import) => writer.import(import, entry)?,
            _ if writer.head.is_incomplete => Some(Error::Incomplete),
            ChangeKind::Txn(txn) => writer.run(txn, change, entry)?,
            ChangeKind::Grant { id, seconds } => writer.grant(*id, *seconds, change, entry)?,
            ChangeKind::Revoke { id, checked } => match Lease::get(writer.tables, *id, change.lease_user())? {
                Some(_) if writer.has_unchecked_key(*id, *checked, change.account())? => Some(Error::LeaseChanged),
                Some(lease) => writer.revoke(*id, &lease).map(|()| None)?,
                None => Some(Error::LeaseNotFound),
            },
            ChangeKind::Compact(revision) => writer.compact(*revision),
        };
        let changed = writer.changed;
        writer.head.was_written |= changed > 0;
        let revision = writer.finish();
        Ok(refusal.map_or(Ok(Receipt { before, revision, changed }), Err))
    }

    pub(in crate::values) fn clean_up_etcd(&mut self, tables: &mut dyn TablesMut, cleanup: &Cleanup) -> Result<()> {
        history::compact(tables, self.etcd.insert(self.etcd_head()), cleanup)?;
        for id in &cleanup.leases {
            if let Some(lease) = Lease::get(tables, *id, LeaseUser::Any)?.filter(|lease| lease.index <= cleanup.index) {
                let mut writer = Writer::new(self, tables, cleanup.history_bytes == 0);
                writer.revoke(*id, &lease)?;
                writer.finish();
            }
        }
        Ok(())
    }
}

impl Change {
    fn account(&self) -> &str {
        self.writer.as_ref().map_or("", |(account, _)| account)
    }

    fn lease_user(&self) -> LeaseUser<'_> {
        if self.is_restricted { LeaseUser::Account(self.account()) } else { LeaseUser::Any }
    }
}

/// The writes of one revision.
pub(super) struct Writer<'a> {
    pub machine: &'a mut Machine,
    pub tables: &'a mut dyn TablesMut,
    pub head: Head,
    /// Number of changes in the revision.
    changed: u64,
    /// The bytes that the revision may still add to the history; none once it has ended the history.
    pub history_budget: Option<u64>,
}

impl<'a> Writer<'a> {
    fn new(machine: &'a mut Machine, tables: &'a mut dyn TablesMut, is_disk_full: bool) -> Self {
        let history_budget = Some(if is_disk_full { MAX_HISTORY_GROWTH } else { u64::MAX });
        Self { head: machine.etcd_head(), machine, tables, changed: 0, history_budget }
    }

    /// Makes the changes so far count as no revision.
    pub fn discard_changes(&mut self) {
        self.changed = 0;
    }

    /// Ends the revision, and returns its number.
    fn finish(mut self) -> u64 {
        if self.changed > 0 {
            self.head.advance();
            if self.history_budget.is_none() {
                (self.head.compacted, self.head.history_from) = (self.head.revision, self.head.revision + 1);
            }
        }
        self.machine.etcd = Some(self.head);
        self.head.revision
    }

    fn run(&mut self, txn: &Txn, change: &Change, entry: Entry) -> Result<Option<Error>> {
        let plan = Snapshot { tables: self.tables, position: Position::after(self.head.revision) }.plan(txn)?;
        let mut writes = Vec::new();
        for operation in &plan {
            match operation {
                Operation::Range(query) if let refusal @ Some(_) = self.head.refusal_of(query.revision) => {
                    return Ok(refusal);
                }
                Operation::Put(put) => match self.resolve(put, change)? {
                    Ok(write) => writes.push(write),
                    Err(refusal) => return Ok(Some(refusal)),
                },
                _ => {}
            }
        }
        if let refusal @ Some(_) = self.exceeded_limit(&writes, change) {
            return Ok(refusal);
        }
        let mut writes = writes.into_iter();
        for operation in plan {
            match operation {
                Operation::Put(_) => writes.next().map_or(Ok(()), |write| self.put(&write, change.account(), entry))?,
                Operation::Delete { range, .. } => self.delete_range(range)?,
                Operation::Range(_) | Operation::Txn(_) => {}
            }
        }
        Ok(None)
    }

    /// Completes a write with the parts that it keeps of the existing key.
    fn resolve<'p>(&self, put: &'p Put, change: &Change) -> Verdict<Write<'p>> {
        if let Some(id) = put.lease.filter(|id| *id != 0)
            && Lease::get(self.tables, id, change.lease_user())?.is_none()
        {
            return Ok(Err(Error::LeaseNotFound));
        }
        let previous = Record::get(self.tables, Table::Keys, &put.key)?;
        let value = match (&put.value, &previous) {
            (Some(value), _) => Some(value.as_slice().into()),
            (None, previous) => {
                previous.as_ref().map(|record| record.content(self.tables)).transpose()?.map(Into::into)
            }
        };
        let lease = put.lease.map(i64::cast_unsigned).or(previous.as_ref().map(|record| record.meta.lease));
        let write = value.zip(lease).map(|(value, lease)| Write { key: &put.key, value, lease, previous });
        Ok(write.ok_or(Error::KeyNotFound))
    }

    /// Returns the limit that these writes would exceed. Writes that add nothing are allowed at any size.
    fn exceeded_limit(&self, writes: &[Write<'_>], change: &Change) -> Option<Error> {
        let growth = |is_counted: &dyn Fn(&Record) -> bool| {
            writes.iter().fold([0_i64; 2], |[count, bytes], write| {
                let replaced = write.previous.as_ref().filter(|record| is_counted(record));
                let freed = replaced.map_or(0, |record| record.size(write.key)).cast_signed();
                [count + i64::from(replaced.is_none()), bytes + (write.key.len() + write.value.len()) as i64 - freed]
            })
        };
        let [count, bytes] = growth(&|_| true);
        if exceeds(self.head.quota_bytes(), bytes + count * KEY_OVERHEAD_BYTES.cast_signed(), QUOTA_BYTES) {
            return Some(Error::NoSpace);
        }
        self.exceeded_account_limit(change, growth(&|record| record.writer == change.account().as_bytes()))
    }

    fn exceeded_account_limit(&self, change: &Change, [count, bytes]: [i64; 2]) -> Option<Error> {
        let (account, limits) = change.writer.as_ref()?;
        let [used_count, used_bytes] = self.machine.accounts.get(account.as_bytes());
        let is_exceeded = limits.values > 0 && exceeds(used_count, count, limits.values.into())
            || limits.value_bytes > 0 && exceeds(used_bytes, bytes, limits.value_bytes);
        is_exceeded.then_some(Error::AccountLimit)
    }

    fn put(&mut self, write: &Write<'_>, account: &str, entry: Entry) -> Result<()> {
        // An earlier operation of the revision may have deleted the key.
        let previous =
            if self.changed == 0 { write.previous.clone() } else { Record::get(self.tables, Table::Keys, write.key)? };
        let modified = self.head.revision + 1;
        let (created, version) = previous.as_ref().map_or((modified, 1), |old| (old.meta.created, old.version + 1));
        self.record_change(write.key, previous.as_ref())?;
        let meta = ValueMeta { created, modified, time: entry.time, lease: write.lease };
        self.insert(write.key, Record { meta, version, writer: account.into(), ..Record::default() }, &write.value)
    }

    /// Stores a key that is in no count and no lease.
    pub fn insert(&mut self, key: &[u8], mut record: Record, value: &[u8]) -> Result<()> {
        record.set_content(self.tables, Table::Chunks, &mut self.machine.head, value)?;
        if record.meta.lease != 0 {
            self.tables.insert(Table::KeyLeases, &leases::row_key(record.meta.lease.cast_signed(), key), &[])?;
        }
        (self.head.count, self.head.bytes) = (self.head.count + 1, self.head.bytes + record.size(key));
        self.machine.accounts.add(&record.writer, record.size(key));
        self.tables.insert(Table::Keys, key, &record.encode(key))
    }

    pub fn delete_range(&mut self, range: &KeyRange) -> Result<()> {
        let mut cursor = Cursor::new(Table::Keys, &range.start);
        while let Some((key, row)) = cursor.next(self.tables)?.filter(|(key, _)| range.contains(key)) {
            self.record_change(&key, Some(&Record::decode(&key, &row)?))?;
            self.tables.remove(Table::Keys, &key)?;
        }
        Ok(())
    }

    /// Moves the current version into the history, and out of the counts and its lease.
    fn record_change(&mut self, key: &[u8], previous: Option<&Record>) -> Result<()> {
        let position = Position { revision: self.head.revision + 1, index: self.changed };
        self.changed += 1;
        self.history_budget = self.history_budget.and_then(|budget| budget.checked_sub(new_bytes(key, previous)));
        if self.history_budget.is_some() {
            history::push(self.tables, &mut self.head, position, key, previous)?;
        } else {
            previous.iter().try_for_each(|record| record.remove_chunks(self.tables))?;
        }
        let Some(previous) = previous else { return Ok(()) };
        (self.head.count, self.head.bytes) = (self.head.count - 1, self.head.bytes - previous.size(key));
        self.machine.accounts.remove(&previous.writer, [1, previous.size(key)]);
        match previous.meta.lease.cast_signed() {
            0 => Ok(()),
            id => self.tables.remove(Table::KeyLeases, &leases::row_key(id, key)),
        }
    }

    fn grant(&mut self, id: i64, seconds: u64, change: &Change, entry: Entry) -> Result<Option<Error>> {
        if Lease::get(self.tables, id, LeaseUser::Any)?.is_some() {
            return Ok(Some(Error::LeaseExists));
        }
        let is_full = (self.head.leases >= MAX_LEASES).then_some(Error::NoSpace);
        if let refusal @ Some(_) = is_full.or(self.exceeded_account_limit(change, [1, 0])) {
            return Ok(refusal);
        }
        self.add_lease(id, &Lease::new(seconds, entry.index, change.account())).map(|()| None)
    }

    pub fn add_lease(&mut self, id: i64, lease: &Lease) -> Result<()> {
        self.head.leases += 1;
        self.machine.accounts.add(&lease.owner, 0);
        self.machine.schedule.iter_mut().for_each(|schedule| schedule.etcd.leases.add(id.cast_unsigned(), lease.ttl()));
        self.tables.insert(Table::KeyLeases, &leases::row_key(id, &[]), &lease.encode())
    }

    /// Returns whether another account has written a key of a lease after the revision `checked` (A2).
    fn has_unchecked_key(&self, id: i64, checked: Option<u64>, account: &str) -> Result<bool> {
        let Some(checked) = checked else { return Ok(false) };
        let mut keys = LeaseKeys::new(id);
        while let Some(key) = keys.next(self.tables)? {
            let record = Record::get(self.tables, Table::Keys, &key)?;
            if record.is_some_and(|record| record.meta.modified > checked && record.writer != account.as_bytes()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn revoke(&mut self, id: i64, lease: &Lease) -> Result<()> {
        let mut keys = LeaseKeys::new(id);
        while let Some(key) = keys.next(self.tables)? {
            self.delete_range(&KeyRange::key(&key))?;
        }
        self.head.leases -= 1;
        self.machine.accounts.remove(&lease.owner, [1, 0]);
        self.machine.schedule.iter_mut().for_each(|schedule| schedule.etcd.leases.remove(id.cast_unsigned()));
        self.tables.remove(Table::KeyLeases, &leases::row_key(id, &[]))
    }

    fn compact(&mut self, revision: u64) -> Option<Error> {
        let refusal = (revision <= self.head.compacted).then_some(Error::Compacted).or(self.head.refusal_of(revision));
        if refusal.is_none() {
            self.head.compacted = revision;
        }
        refusal
    }
}

/// A write with all its parts.
struct Write<'a> {
    key: &'a [u8],
    value: alloc::borrow::Cow<'a, [u8]>,
    lease: u64,
    /// The version before the transaction.
    previous: Option<Record>,
}

fn exceeds(used: u64, growth: i64, limit: u64) -> bool {
    growth > 0 && used + growth.unsigned_abs() > limit
}
