//! How many values each account wrote last, for its limits.

use std::collections::BTreeMap;

use quorate_core::database::values::{Outcome, ValuesChange};
use redb::{ReadableTable, Table};

use crate::table::{self, Fault, WRITERS};

/// The number of values and their bytes, for each account that has any.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Writers(BTreeMap<Vec<u8>, (u64, u64)>);

impl Writers {
    /// Reads the counts. A file that is a copy from another node has none, so its values are counted.
    pub fn load(
        meta: &impl ReadableTable<&'static str, &'static [u8]>,
        values: &impl ReadableTable<&'static str, &'static [u8]>,
    ) -> Result<Self, Fault> {
        let Some(bytes) = table::meta(meta, WRITERS)? else { return Self::count(values) };
        let (mut writers, mut rest) = (Self::default(), bytes.as_slice());
        while !rest.is_empty() {
            let counts = (table::number(&mut rest)?, table::number(&mut rest)?);
            let length = table::number(&mut rest)?;
            writers.0.insert(table::take(&mut rest, length)?.to_vec(), counts);
        }
        Ok(writers)
    }

    /// Counts all values.
    pub fn count(values: &impl ReadableTable<&'static str, &'static [u8]>) -> Result<Self, Fault> {
        let mut writers = Self::default();
        for item in values.iter()? {
            let (path, entry) = item?;
            writers.add(path.value(), entry.value());
        }
        Ok(writers)
    }

    pub fn store(&self, meta: &mut Table<&str, &[u8]>) -> Result<(), Fault> {
        let mut bytes = Vec::new();
        for (name, (count, size)) in &self.0 {
            bytes.extend([*count, *size, name.len() as u64].into_iter().flat_map(u64::to_le_bytes));
            bytes.extend(name);
        }
        meta.insert(WRITERS, bytes.as_slice())?;
        Ok(())
    }

    /// Counts an entry of the table of values.
    pub fn add(&mut self, path: &str, entry: &[u8]) {
        let (writer, size) = table::share(path, entry);
        if !writer.is_empty() {
            let counts = self.0.entry(writer.to_vec()).or_default();
            *counts = (counts.0 + 1, counts.1 + size);
        }
    }

    /// Stops counting an entry.
    pub fn remove(&mut self, path: &str, entry: &[u8]) {
        let (writer, size) = table::share(path, entry);
        match self.0.get_mut(writer) {
            Some((0 | 1, _)) => drop(self.0.remove(writer)),
            Some(counts) => *counts = (counts.0 - 1, counts.1.saturating_sub(size)),
            None => {}
        }
    }

    /// The limit that a change would exceed. An account that is over a limit may still replace and delete values.
    pub fn exceeded(
        &self,
        values: &impl ReadableTable<&'static str, &'static [u8]>,
        change: &ValuesChange,
    ) -> Result<Option<Outcome>, Fault> {
        let limited = change.writer.as_ref().filter(|(_, limits)| limits.values > 0 || limits.value_bytes > 0);
        let Some((account, limits)) = limited else { return Ok(None) };
        let before = self.0.get(account.as_bytes()).copied().unwrap_or_default();
        let (mut count, mut bytes) = before;
        for edit in &change.edits {
            let path = edit.path.as_str();
            if let Some(entry) = values.get(path)? {
                let (writer, size) = table::share(path, entry.value());
                if writer == account.as_bytes() {
                    (count, bytes) = (count.saturating_sub(1), bytes.saturating_sub(size));
                }
            }
            if let Some(value) = &edit.value {
                (count, bytes) = (count + 1, bytes + (path.len() + value.len()) as u64);
            }
        }
        let over = |after: u64, before: u64, limit: u64| (limit > 0 && after > limit.max(before)).then_some(limit);
        let values = over(count, before.0, limits.values.into()).map(Outcome::AccountValues);
        Ok(values.or(over(bytes, before.1, limits.value_bytes).map(Outcome::AccountBytes)))
    }
}
