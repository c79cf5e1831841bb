//! The results of transactions. A transaction that wrote is replayed on the history, without writing.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::{
    Error, Head, KeyRange, Operation, RangeQuery, Receipt, SortTarget, Txn, Verdict, head::KEY_OVERHEAD_BYTES,
    history::Position, snapshot::Snapshot,
};
use crate::values::{StorageError, head::Head as ValuesHead, record::Record, tables::Tables};

/// A version of a key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyValue {
    /// The key.
    pub key: Vec<u8>,
    /// The value.
    pub value: Vec<u8>,
    /// Revision of the creation.
    pub created: u64,
    /// Revision of this version.
    pub modified: u64,
    /// Number of writes since the creation; 0 for a deletion.
    pub version: u64,
    /// Id of the lease, or 0.
    pub lease: i64,
}

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TxnResult {
    /// Whether all comparisons held.
    pub is_success: bool,
    /// The result of each operation, with the revision after it.
    pub results: Vec<(u64, OperationResult)>,
}

/// The result of the operation of the same name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OperationResult {
    /// The keys that were read.
    Range {
        /// The keys.
        keys: Vec<KeyValue>,
        /// Whether the limit left out keys.
        has_more: bool,
        /// Number of keys in the range, whatever the limit and the bounds on revisions are.
        count: u64,
    },
    /// The replaced version, if it was requested.
    Put(Option<KeyValue>),
    /// The number of deleted keys, and those keys if they were requested.
    Delete(u64, Vec<KeyValue>),
    /// The result of a nested transaction.
    Txn(TxnResult),
}

/// Reader of tables that do not change meanwhile. All its errors are storage errors of the tables.
pub struct Reader<'a> {
    pub(super) tables: &'a dyn Tables,
    pub(super) head: Head,
    /// The bytes that results may still take; none once they have taken more.
    pub(super) budget: Option<u64>,
}

#[allow(clippy::missing_errors_doc)]
impl<'a> Reader<'a> {
    /// Opens tables to which the machine was [flushed](crate::values::Machine::flush). Results may take `max_bytes` in all.
    pub fn new(tables: &'a dyn Tables, max_bytes: u64) -> Result<Self, StorageError> {
        let head = match Head::load(tables)? {
            Some(head) => head,
            None => Head::unused(ValuesHead::load(tables)?.revision),
        };
        Ok(Self { tables, head, budget: Some(max_bytes) })
    }

    /// Lowers the bytes that results may take.
    pub fn limit_to(&mut self, max_bytes: u64) {
        self.budget = self.budget.min(Some(max_bytes));
    }

    /// Returns the counters.
    #[must_use]
    pub fn head(&self) -> Head {
        self.head
    }

    /// Runs a transaction that does not write.
    pub fn read(&mut self, txn: &Txn) -> Verdict<TxnResult> {
        if self.head.is_incomplete {
            return Ok(Err(Error::Incomplete));
        }
        let start = self.at(Position::after(self.head.revision));
        let refusal = |operation: &&Operation| match operation {
            Operation::Range(query) => self.head.refusal_of(query.revision),
            _ => None,
        };
        match start.plan(txn)?.iter().find_map(refusal) {
            Some(refusal) => Ok(Err(refusal)),
            None => self.replay_from(txn, start.position),
        }
    }

    /// Returns the result of a transaction that was applied.
    pub fn respond(&mut self, txn: &Txn, receipt: Receipt) -> Verdict<TxnResult> {
        self.replay_from(txn, Position::after(receipt.before))
    }

    fn replay_from(&mut self, txn: &Txn, start: Position) -> Verdict<TxnResult> {
        if start.revision < self.head.history_from {
            return Ok(Err(Error::Unknown));
        }
        let result = self.replay(txn, start, &mut start.clone())?;
        Ok(if self.budget.is_some() { result } else { Err(Error::ResponseTooLarge) })
    }

    fn replay(&mut self, txn: &Txn, start: Position, now: &mut Position) -> Verdict<TxnResult> {
        let (is_success, mut results) = (self.at(start).is_success(txn)?, Vec::new());
        for operation in txn.branch(is_success) {
            let result = match operation {
                Operation::Range(query) => {
                    let position = if query.revision == 0 { *now } else { Position::after(query.revision) };
                    if position.revision < self.head.history_from {
                        return Ok(Err(Error::Unknown));
                    }
                    self.range(query, position)?
                }
                Operation::Put(put) => {
                    let previous = if put.with_previous { self.at(*now).get(&put.key)? } else { None };
                    now.index += 1;
                    OperationResult::Put(previous.map(|record| self.load(&put.key, &record)).transpose()?)
                }
                Operation::Delete { range, with_previous } => {
                    let (count, keys) = self.deleted(range, *with_previous, *now)?;
                    now.index += count;
                    OperationResult::Delete(count, keys)
                }
                Operation::Txn(nested) => match self.replay(nested, start, now)? {
                    Ok(result) => OperationResult::Txn(result),
                    Err(error) => return Ok(Err(error)),
                },
            };
            results.push((now.revision - u64::from(now.index == 0), result));
        }
        Ok(Ok(TxnResult { is_success, results }))
    }

    fn deleted(
        &mut self,
        range: &KeyRange,
        with_keys: bool,
        at: Position,
    ) -> Result<(u64, Vec<KeyValue>), StorageError> {
        let (mut count, mut keys) = (0, Vec::new());
        self.at(at).scan(range, &mut |key, record| {
            count += 1;
            keys.extend(with_keys.then(|| self.load(key, &record)).transpose()?);
            Ok(self.budget.is_some())
        })?;
        Ok((count, keys))
    }

    fn range(&mut self, query: &RangeQuery, at: Position) -> Result<OperationResult, StorageError> {
        let mut limit = usize::try_from(query.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let is_in_order = query.sort_by == SortTarget::Key && !query.is_descending;
        let needs_value = !query.keys_only || query.sort_by == SortTarget::Value;
        let (mut keys, mut count, mut selected, mut bytes) = (Vec::new(), 0, 0, 0);
        self.at(at).scan(&query.range, &mut |key, mut record| {
            count += 1;
            if query.count_only || !query.selects(&record) {
                return Ok(true);
            }
            selected += 1;
            if is_in_order && selected > limit {
                return Ok(true);
            }
            if !needs_value {
                record = Record { meta: record.meta, version: record.version, ..Record::default() };
            }
            keys.push(self.load(key, &record)?);
            bytes += record.size(key);
            if is_in_order && (1..=bytes).contains(&query.page_bytes) {
                limit = selected;
            }
            if keys.len() / 2 > limit {
                self.keep_first(query, &mut keys, limit);
            }
            Ok(self.budget.is_some())
        })?;
        self.keep_first(query, &mut keys, limit);
        keys.iter_mut().filter(|_| query.keys_only).for_each(|version| version.value = Vec::new());
        Ok(OperationResult::Range { keys, has_more: selected > limit, count })
    }

    /// Sorts keys, and returns the bytes of those beyond the limit to the budget.
    fn keep_first(&mut self, query: &RangeQuery, keys: &mut Vec<KeyValue>, limit: usize) {
        keys.sort_by(|a, b| query.order(a, b));
        let freed: usize = keys.drain(limit.min(keys.len())..).map(|version| version.size()).sum();
        self.budget = self.budget.map(|budget| budget + freed as u64);
    }

    pub(super) fn at(&self, position: Position) -> Snapshot<'a> {
        Snapshot { tables: self.tables, position }
    }

    /// Reads the value of a record, and takes its bytes from the budget.
    pub(super) fn load(&mut self, key: &[u8], record: &Record) -> Result<KeyValue, StorageError> {
        self.budget = self.budget.and_then(|budget| budget.checked_sub(record.size(key) + KEY_OVERHEAD_BYTES));
        Ok(KeyValue {
            key: key.to_vec(),
            value: if self.budget.is_some() { record.content(self.tables)? } else { Vec::new() },
            created: record.meta.created,
            modified: record.meta.modified,
            version: record.version,
            lease: record.meta.lease.cast_signed(),
        })
    }
}

impl Txn {
    /// Returns the result of an applied transaction, if its receipt determines it.
    #[must_use]
    pub fn result_of(&self, receipt: Receipt) -> Option<TxnResult> {
        let is_write = |operation: &Operation| !matches!(operation, Operation::Range(_));
        let is_success = self.compare.is_empty() || receipt.changed > 0 && !self.failure.iter().any(is_write);
        let result = match self.success.as_slice() {
            [Operation::Put(put)] if !put.with_previous => OperationResult::Put(None),
            [Operation::Delete { with_previous: false, .. }] => OperationResult::Delete(receipt.changed, Vec::new()),
            _ => return None,
        };
        is_success.then(|| TxnResult { is_success, results: [(receipt.revision, result)].into() })
    }
}

impl KeyValue {
    /// Returns the bytes that this version counts towards limits.
    #[must_use]
    pub fn size(&self) -> usize {
        self.key.len() + self.value.len() + KEY_OVERHEAD_BYTES as usize
    }
}

impl RangeQuery {
    fn selects(&self, record: &Record) -> bool {
        let is_within = |[min, max]: [i64; 2], revision: i64| revision >= min && (max == 0 || revision <= max);
        is_within(self.modified, record.meta.modified.cast_signed())
            && is_within(self.created, record.meta.created.cast_signed())
    }

    fn order(&self, a: &KeyValue, b: &KeyValue) -> Ordering {
        let order = match self.sort_by {
            SortTarget::Key => a.key.cmp(&b.key),
            SortTarget::Version => a.version.cmp(&b.version),
            SortTarget::Created => a.created.cmp(&b.created),
            SortTarget::Modified => a.modified.cmp(&b.modified),
            SortTarget::Value => a.value.cmp(&b.value),
        };
        if self.is_descending { order.reverse() } else { order }
    }
}
