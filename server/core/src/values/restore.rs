//! Restores: a backup is staged beside the values, and then replaces them in one step (D3, D4).
//! The backup arrives in numbered *pieces*, each a batch of rows.

use super::{
    INTERNAL_PREFIX, Machine,
    accounts::Accounts,
    codec::{encode, key, split_key, take_numbers},
    export::{self, ETCD_HEAD_TAG, HEAD_TAG, KEY_LEASE_TAG, KEY_TAG, LEASE_TAG, VALUE_TAG},
    head::{self, STAGE_KEY},
    leases,
    record::Record,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
};
use crate::{database::skip_numbers, types::WallTime};

/// Upper bound on the revisions that a cluster issues in a second.
pub(super) const REVISIONS_PER_SECOND: u64 = 1_000_000;
/// Each staged table, and the table that it replaces.
const STAGED_TABLES: [(Table, Table); 3] =
    [(Table::StagedValues, Table::Values), (Table::StagedChunks, Table::Chunks), (Table::StagedLeases, Table::Leases)];

/// The counters of the staged rows. They are kept up to date, so that the activation need not read the rows (L4).
#[derive(Clone, Debug, Default)]
pub struct Staged {
    /// The number of values, and their bytes.
    values: [u64; 2],
    /// The same for the keys of etcd's clients.
    pub keys: [u64; 2],
    /// The highest revision of a value.
    revision: u64,
    accounts: Accounts,
}

impl Staged {
    pub fn count(tables: &dyn Tables) -> Result<Self> {
        let mut staged = Self::default();
        Record::for_each(tables, Table::StagedValues, |path, record| staged.add_value(path, record))?;
        Record::for_each(tables, Table::StagedKeys, |key, record| staged.add_key(key, record))?;
        Ok(staged)
    }

    pub fn bytes(&self) -> u64 {
        self.values[1] + self.keys[1]
    }

    fn add_value(&mut self, path: &[u8], record: &Record) {
        self.values = [self.values[0] + 1, self.values[1] + record.size(path)];
        self.revision = self.revision.max(record.meta.modified);
        self.accounts.add(&record.writer, record.size(path));
    }

    pub fn add_key(&mut self, key: &[u8], record: &Record) {
        self.keys = [self.keys[0] + 1, self.keys[1] + record.size(key)];
        self.accounts.add(&record.writer, record.size(key));
    }
}

impl Machine {
    pub(super) fn stage(&mut self, tables: &mut dyn TablesMut, id: u64, number: u64, piece: &[u8]) -> Result<()> {
        if number == 0 {
            self.discard_staged_keys(tables)?;
            STAGED_TABLES.into_iter().try_for_each(|(staged, _)| tables.clear(staged))?;
            self.staged = Staged::default();
        } else if head::read(tables, STAGE_KEY)? != Some([id, number]) {
            return Err(damaged("a piece of a restore is missing"));
        }
        for row in export::rows(piece) {
            match row? {
                (VALUE_TAG, path, row) if tables.get(Table::StagedValues, path)?.is_none() => {
                    self.stage_value(tables, path, Record::decode(path, row)?)?;
                }
                (LEASE_TAG, id, lease) if self.head.has_history => tables.insert(Table::StagedLeases, id, lease)?,
                (HEAD_TAG, _, mut row) if self.head.has_history => {
                    [_, self.head.staged_revision] = take_numbers(&mut row)?
                }
                (KEY_TAG, key, row) if tables.get(Table::StagedKeys, key)?.is_none() => {
                    self.stage_key(tables, key, row)?;
                }
                (KEY_LEASE_TAG, id, lease) => Self::stage_key_lease(tables, id, lease)?,
                (ETCD_HEAD_TAG, _, row) => self.stage_etcd_head(row)?,
                _ => {}
            }
        }
        tables.insert(Table::Meta, STAGE_KEY, &encode([id, number + 1, self.staged.values[0], self.staged.bytes()]))
    }

    fn stage_value(&mut self, tables: &mut dyn TablesMut, path: &[u8], mut record: Record) -> Result<()> {
        if self.head.has_history {
            let content = core::mem::take(&mut record.tail);
            record.set_content(tables, Table::StagedChunks, &mut self.head, &content)?;
        }
        if record.meta.lease != 0 {
            tables.insert(Table::StagedLeases, &key(record.meta.lease, path), &[])?;
        }
        self.staged.add_value(path, &record);
        tables.insert(Table::StagedValues, path, &record.encode(path))
    }

    pub(super) fn activate(
        &mut self,
        tables: &mut dyn TablesMut,
        id: u64,
        is_same_cluster: bool,
        time: WallTime,
    ) -> Result<()> {
        if head::read(tables, STAGE_KEY)? != Some([id]) {
            return Err(damaged("the values of a restore are missing"));
        }
        let mut cursor = Cursor::new(Table::Values, INTERNAL_PREFIX.as_bytes());
        while let Some((path, row)) =
            cursor.next(tables)?.filter(|(path, _)| path.starts_with(INTERNAL_PREFIX.as_bytes()))
        {
            tables.insert(Table::StagedValues, &path, &row)?;
            self.staged.add_value(&path, &Record::decode(&path, &row)?);
        }

        let (old, head) = (self.head, &mut self.head);
        ([head.count, head.bytes], head.leases, head.history_bytes) = (self.staged.values, 0, 0);
        let revision = old.revision.max(self.staged.revision).max(core::mem::take(&mut head.staged_revision)) + 1;
        self.continue_at(revision);
        self.activate_keys(tables, !is_same_cluster, time)?;
        if self.head.has_history && !is_same_cluster {
            self.skip_value_revisions(time);
            // Only paths that both sides know can be ambiguous, so the smaller side is read.
            let is_smaller = self.head.count < old.count;
            for side in if is_smaller { &[Table::StagedValues][..] } else { &[Table::Values, Table::Changes] } {
                replace_ambiguous_revisions(tables, *side, self.head.revision)?;
            }
        }
        STAGED_TABLES.into_iter().try_for_each(|(staged, table)| tables.rename(staged, table))?;
        [Table::Changes, Table::Versions].into_iter().try_for_each(|table| tables.clear(table))?;
        self.tombstones.clear(tables)?;
        tables.remove(Table::Meta, STAGE_KEY)?;

        leases::for_each(tables, |_, _| self.head.leases += 1)?;
        (self.accounts, self.schedule) = (core::mem::take(&mut self.staged).accounts, None);
        self.accounts.add_leases(tables)
    }

    /// Skips all revisions that another copy of these values may have issued (D4).
    pub fn skip_revisions(&mut self, time: WallTime) {
        self.skip_value_revisions(time);
        self.etcd.iter_mut().for_each(|head| head.skip_revisions(time));
    }

    fn skip_value_revisions(&mut self, time: WallTime) {
        self.continue_at(skip_numbers(self.head.revision, time, REVISIONS_PER_SECOND));
    }

    /// Sets the revision, so that all watches begin again with a snapshot.
    fn continue_at(&mut self, revision: u64) {
        (self.head.revision, self.head.oldest) = (revision, revision);
        self.recent.reset(revision);
    }
}

/// Assigns `revision` to each staged value whose own revision may stand for another content here. Both clusters have
/// counted from 1 (D4). Examines the paths of the table `side`.
fn replace_ambiguous_revisions(tables: &mut dyn TablesMut, side: Table, revision: u64) -> Result<()> {
    let mut cursor = Cursor::new(side, &[]);
    while let Some((row_key, _)) = cursor.next(tables)? {
        let path = if side == Table::Changes { split_key(&row_key)?.1 } else { &row_key };
        let Some(mut staged) = Record::get(tables, Table::StagedValues, path)? else { continue };
        let current = Record::get(tables, Table::Values, path)?.map(|record| record.meta);
        let was_issued = current.is_some_and(|meta| (meta.created..=meta.modified).contains(&staged.meta.modified))
            || tables.get(Table::Changes, &key(staged.meta.modified, path))?.is_some();
        if was_issued && current != Some(staged.meta) {
            staged.meta.modified = revision;
            tables.insert(Table::StagedValues, path, &staged.encode(path))?;
        }
    }
    Ok(())
}
