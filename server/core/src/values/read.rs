//! Reads of values and of their changes.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::{
    ChangeEvent, ChangesSince, INTERNAL_PREFIX, INTERNAL_PREFIX_END, PathRange, StorageError, Tally, ValueMeta,
    codec::{self, key, split_key},
    head::Head,
    history,
    recent::MAX_CHANGES,
    record::Record,
    tables::{Cursor, Table, Tables},
    tombstones::Tombstones,
};
use crate::types::Path;

/// Maximum size of a page in bytes, unless its only value is larger.
const PAGE_BYTES: u64 = 1024 * 1024;

/// A value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Value {
    /// Its metadata.
    pub meta: ValueMeta,
    /// Its content.
    pub value: Arc<[u8]>,
}

/// Selection of the values of a page.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Query {
    /// A single path, in place of the range.
    pub path: Option<Path>,
    /// The range.
    pub range: PathRange,
    /// The last path of the previous page, or empty.
    pub after: String,
    /// Maximum number of values.
    pub count: u32,
    /// Whether contents are left out.
    pub paths_only: bool,
    /// The revision, or 0 for the current one. A store without history ignores it.
    pub revision: u64,
    /// Whether the page has the versions that `revision` replaced.
    pub replaced: bool,
}

/// Values in the order of their paths.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Page {
    /// The revision that the page shows.
    pub revision: u64,
    /// The values.
    pub values: Vec<(Path, Value)>,
    /// Whether more follow.
    pub more: bool,
}

/// Error for a revision that is compacted, or in the future.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RevisionUnavailable {
    /// The oldest revision that can be read.
    pub oldest: u64,
    /// The current revision.
    pub newest: u64,
}

/// Callback that receives versions, and returns whether it wants more.
type Visitor<'a> = &'a mut dyn FnMut(&[u8], Record) -> Result<bool, StorageError>;

/// Reader of tables that do not change meanwhile. All its errors are storage errors of the tables.
pub struct Reader<'a> {
    tables: &'a dyn Tables,
    head: Head,
    tombstones: Tombstones,
}

#[allow(clippy::missing_errors_doc)]
impl<'a> Reader<'a> {
    /// Opens tables to which the machine was [flushed](super::Machine::flush).
    pub fn new(tables: &'a dyn Tables) -> Result<Self, StorageError> {
        Ok(Self { tables, head: Head::load(tables)?, tombstones: Tombstones::load(tables)? })
    }

    /// Returns the current revision.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.head.revision
    }

    /// Reads a page.
    pub fn page(&self, query: &Query) -> Result<Result<Page, RevisionUnavailable>, StorageError> {
        let Head { oldest, revision: newest, .. } = self.head;
        let revision = if query.revision == 0 { newest } else { query.revision };
        if revision < oldest + u64::from(query.replaced) || query.revision > newest {
            return Ok(Err(RevisionUnavailable { oldest, newest }));
        }
        let (mut page, mut bytes) = (Page { revision, ..Page::default() }, 0);
        let mut add = |path: &[u8], record: Record| {
            bytes += if query.paths_only { path.len() as u64 } else { record.size(path) };
            page.more = !page.values.is_empty() && (page.values.len() >= query.count as usize || bytes > PAGE_BYTES);
            if !page.more {
                let record = if query.paths_only { Record { meta: record.meta, ..Record::default() } } else { record };
                page.values.push((codec::decode_path(path)?, record.value(self.tables)?));
            }
            Ok(!page.more)
        };
        // No path has a zero byte, so this key follows all keys of `after`, also in the history.
        let after = [query.after.as_bytes(), &[1]].concat();
        let from = query.range.first().max(&after);
        match query.path.as_ref().map(|path| path.as_str().as_bytes()) {
            Some(path) => drop(self.version_at(path, revision)?.map(|record| add(path, record)).transpose()?),
            None if query.replaced => self.scan_replaced(&query.range, from, revision, &mut add)?,
            None => self.scan(&query.range, from, revision, &mut add)?,
        }
        Ok(Ok(page))
    }

    /// Counts a range before its deletion; none if it is small enough to be deleted at once.
    pub fn tally(&self, range: &PathRange) -> Result<Option<Tally>, StorageError> {
        let (tally, is_large) = Tally::count(self.tables, &self.tombstones, range, self.head.revision)?;
        Ok(is_large.then_some(tally))
    }

    fn version_at(&self, path: &[u8], revision: u64) -> Result<Option<Record>, StorageError> {
        if revision == self.head.revision {
            return self.tombstones.current(self.tables, path);
        }
        history::version_at(self.tables, &self.tombstones, path, revision)
    }

    /// Visits the paths that exist now, merged with the paths that exist only in the history.
    fn scan(&self, range: &PathRange, from: &[u8], revision: u64, visit: Visitor<'_>) -> Result<(), StorageError> {
        let mut cursor = Cursor::new(Table::Values, from);
        let mut current = self.tombstones.next_value(self.tables, &mut cursor)?;
        let mut history_path =
            if revision < self.head.revision { history::first_path(self.tables, from)? } else { None };
        while let Some(path) = current.iter().map(|(path, _)| path).chain(&history_path).min().cloned()
            && range.contains(&path)
        {
            if path.starts_with(INTERNAL_PREFIX.as_bytes()) && !range.prefix.starts_with(INTERNAL_PREFIX) {
                return self.scan(range, INTERNAL_PREFIX_END.as_bytes(), revision, visit);
            }
            let mut record = None;
            if let Some((_, found)) = current.take_if(|(row_path, _)| *row_path == path) {
                (record, current) = (Some(found), self.tombstones.next_value(self.tables, &mut cursor)?);
            }
            if history_path.as_ref() == Some(&path) {
                record = self.version_at(&path, revision)?;
                history_path = history::first_path(self.tables, &[path.as_slice(), &[1]].concat())?;
            }
            if !record.map_or(Ok(true), |record| visit(&path, record))? {
                break;
            }
        }
        Ok(())
    }

    fn scan_replaced(
        &self,
        range: &PathRange,
        from: &[u8],
        revision: u64,
        visit: Visitor<'_>,
    ) -> Result<(), StorageError> {
        let mut cursor = Cursor::new(Table::Changes, &key(revision, from));
        while let Some((key, row)) = cursor.next(self.tables)? {
            let (row_revision, path) = split_key(&key)?;
            let is_selected = row_revision == revision && range.contains(path);
            if !is_selected || !history::decode(path, &row)?.map_or(Ok(true), |record| visit(path, record))? {
                break;
            }
        }
        Ok(())
    }

    /// Returns whole revisions after `revision`: at least one if there is any, and no more once `bytes` is reached.
    pub fn changes_since(&self, revision: u64, bytes: usize) -> Result<ChangesSince, StorageError> {
        if revision < self.head.oldest {
            return Ok(ChangesSince::Compacted);
        }
        let mut cursor = Cursor::new(Table::Changes, &key(revision.saturating_add(1), &[]));
        let (mut changes, mut size, mut complete_len) = (Vec::<Arc<ChangeEvent>>::new(), 0, 0);
        while let Some((key, _)) = cursor.next(self.tables)? {
            let (revision, path) = split_key(&key)?;
            if changes.last().is_some_and(|last| last.revision != revision) {
                complete_len = changes.len();
                if size > bytes {
                    break;
                }
            }
            if changes.len() - complete_len == MAX_CHANGES {
                changes.truncate(complete_len);
                return Ok(if complete_len == 0 {
                    ChangesSince::BulkDeletion(revision)
                } else {
                    ChangesSince::Changes(changes)
                });
            }
            let value = self.version_at(path, revision)?.map(|record| record.value(self.tables)).transpose()?;
            let change = ChangeEvent { revision, path: codec::decode_path(path)?, value };
            size += change.size();
            changes.push(Arc::new(change));
        }
        Ok(ChangesSince::Changes(changes))
    }
}
