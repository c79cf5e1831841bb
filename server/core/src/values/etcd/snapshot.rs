//! The keys at one position of the history.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    KeyRange,
    history::{self, Position},
};
use crate::values::{
    record::Record,
    tables::{Cursor, Result, Table, Tables},
};

/// Number of later changes up to which a scan reads them all. Beyond it, the index finds those of the range.
const MAX_SCANNED_CHANGES: usize = 2048;

/// Callback that receives keys, and returns whether it wants more.
type Visitor<'a> = &'a mut dyn FnMut(&[u8], Record) -> Result<bool>;

/// Reader of the keys at a position. The history must reach back to it.
#[derive(Clone, Copy)]
pub struct Snapshot<'a> {
    pub tables: &'a dyn Tables,
    pub position: Position,
}

impl Snapshot<'_> {
    pub fn get(&self, key: &[u8]) -> Result<Option<Record>> {
        let current = Record::get(self.tables, Table::Keys, key)?;
        if current.as_ref().is_some_and(|record| record.meta.modified < self.position.revision) {
            return Ok(current);
        }
        match history::seek(self.tables, key, self.position)? {
            Some((found, position)) if found == key => history::replaced_at(self.tables, position),
            _ => Ok(current),
        }
    }

    /// Visits the keys of a range in order.
    pub fn scan(&self, range: &KeyRange, visit: Visitor<'_>) -> Result<()> {
        if let Some(key) = range.single_key() {
            return self.get(key)?.map_or(Ok(()), |record| visit(key, record).map(drop));
        }
        let (mut changed, mut cursor) = (self.later_changes(range)?, Cursor::new(Table::Keys, &range.start));
        let mut next_row = || Ok(cursor.next(self.tables)?.filter(|(key, _)| range.contains(key)));
        let mut current = next_row()?;
        loop {
            let is_next = |key: &Vec<u8>| current.as_ref().is_none_or(|(current_key, _)| key <= current_key);
            let (key, record) = match changed.first_entry().filter(|entry| is_next(entry.key())) {
                Some(entry) => {
                    let (key, position) = entry.remove_entry();
                    if current.as_ref().is_some_and(|(current_key, _)| *current_key == key) {
                        current = next_row()?;
                    }
                    (key, history::replaced_at(self.tables, position)?)
                }
                None => {
                    let Some((key, row)) = core::mem::replace(&mut current, next_row()?) else { return Ok(()) };
                    let record = Record::decode(&key, &row)?;
                    (key, Some(record))
                }
            };
            if !record.map_or(Ok(true), |record| visit(&key, record))? {
                return Ok(());
            }
        }
    }

    /// Returns the first later change of each key of a range.
    fn later_changes(&self, range: &KeyRange) -> Result<BTreeMap<Vec<u8>, Position>> {
        let (mut changed, mut cursor) = (BTreeMap::new(), Cursor::new(Table::KeyChanges, &self.position.encode()));
        for _ in 0..MAX_SCANNED_CHANGES {
            let Some((position, row)) = cursor.next(self.tables)? else { return Ok(changed) };
            let key = history::changed_key(&row)?;
            if range.contains(key) {
                changed.entry(key.to_vec()).or_insert(Position::decode(&position)?);
            }
        }
        let mut from = range.start.clone();
        while let Some((key, position)) = history::seek(self.tables, &from, self.position)?
            && range.contains(&key)
        {
            from.clone_from(&key);
            if position >= self.position {
                from.push(0);
                changed.insert(key, position);
            }
        }
        Ok(changed)
    }
}
