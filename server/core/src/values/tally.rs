//! Counts the values of a large range before its deletion enters the log, so that other changes do not wait for that (L4).

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    INTERNAL_PREFIX, Machine, PathRange,
    codec::{key, split_key},
    history::{self, MAX_HISTORY_GROWTH},
    record::Record,
    tables::{Cursor, Result, Table, Tables},
    tombstones::Tombstones,
};

/// The amount of values in a range, at one revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Tally {
    /// The revision.
    pub revision: u64,
    /// The number of values and their bytes, by the name of the account that wrote them. The name may be empty.
    pub accounts: BTreeMap<Vec<u8>, [u64; 2]>,
}

impl Tally {
    /// Counts a range at the current `revision`, and returns whether its deletion is too large for the history.
    pub(super) fn count(
        tables: &dyn Tables,
        tombstones: &Tombstones,
        range: &PathRange,
        revision: u64,
    ) -> Result<(Self, bool)> {
        let (mut tally, mut growth) = (Self { revision, ..Self::default() }, 0);
        let mut cursor = Cursor::new(Table::Values, range.first());
        while let Some((path, record)) = tombstones.next_value(tables, &mut cursor)?
            && range.contains(&path)
        {
            if !path.starts_with(INTERNAL_PREFIX.as_bytes()) {
                growth += history::new_bytes(&path, Some(&record));
                tally.adjust(&path, record, u64::saturating_add);
            }
        }
        Ok((tally, growth > MAX_HISTORY_GROWTH))
    }

    /// Returns the tally at the current revision. Only if the history has ended since does that need another count.
    pub(super) fn updated(&self, tables: &dyn Tables, machine: &Machine, range: &PathRange) -> Result<Self> {
        let Machine { head, tombstones, .. } = machine;
        if !(head.oldest..=head.revision).contains(&self.revision) {
            return Ok(Self::count(tables, tombstones, range, head.revision)?.0);
        }
        let mut tally = Self { revision: head.revision, ..self.clone() };
        let mut cursor = Cursor::new(Table::Changes, &key(self.revision + 1, &[]));
        while let Some((key, row)) = cursor.next(tables)? {
            let (revision, path) = split_key(&key)?;
            if !range.contains(path) {
                continue;
            }
            if let Some(counted) = history::decode(path, &row)?.filter(|old| old.meta.modified <= self.revision) {
                tally.adjust(path, counted, u64::saturating_sub);
            }
            if let Some(new) = tombstones.current(tables, path)?.filter(|new| new.meta.modified == revision) {
                tally.adjust(path, new, u64::saturating_add);
            }
        }
        Ok(tally)
    }

    fn adjust(&mut self, path: &[u8], record: Record, by: fn(u64, u64) -> u64) {
        let size = record.size(path);
        let [count, bytes] = self.accounts.entry(record.writer).or_default();
        (*count, *bytes) = (by(*count, 1), by(*bytes, size));
    }
}
