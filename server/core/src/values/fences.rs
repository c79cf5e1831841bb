//! Orders *fenced* writes, which require that a name (a lock) is held, and later requests for the same values (S1).
//!
//! The leader checks the name before the write enters the log. If the name gets a new holder in between, that holder
//! must see the write, or the write must fail. So a later request for the same values waits for its outcome.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{Query, ValuesChange};
use crate::types::Path;

/// The values that a request reads or writes.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    paths: Vec<Path>,
    prefix: Option<String>,
}

impl Scope {
    /// Returns the scope of a change. Revoking a lease may delete any value, so its scope is the empty prefix.
    #[must_use]
    pub fn of_change(change: &ValuesChange) -> Self {
        let paths =
            change.edits.iter().map(|edit| &edit.path).chain(change.conditions.iter().map(super::Condition::path));
        let range = change.delete_range.as_ref().map(|range| range.prefix.clone());
        Self { paths: paths.cloned().collect(), prefix: change.revoke.map(|_| String::new()).or(range) }
    }

    /// Returns the scope of a read.
    #[must_use]
    pub fn of_query(query: &Query) -> Self {
        Self {
            paths: query.path.iter().cloned().collect(),
            prefix: query.path.is_none().then(|| query.range.prefix.clone()),
        }
    }

    fn has_prefix_of(&self, other: &Self) -> bool {
        let mut texts = other.paths.iter().map(Path::as_str).chain(other.prefix.as_deref());
        self.prefix.as_ref().is_some_and(|prefix| texts.any(|text| text.starts_with(prefix)))
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.paths.iter().any(|path| other.paths.contains(path))
            || self.has_prefix_of(other)
            || other.has_prefix_of(self)
    }
}

/// The fenced writes under way.
#[derive(Clone, Debug, Default)]
pub struct FencedWrites {
    next: u64,
    pending: BTreeMap<u64, Scope>,
}

/// The position of a request among the fenced writes.
#[derive(Clone, Debug, Default)]
pub struct QueuePosition {
    number: u64,
    earlier: Vec<u64>,
}

impl FencedWrites {
    /// Adds a request. The caller checks the names of a fenced write in the same step.
    pub fn enter(&mut self, scope: Scope, is_fenced: bool) -> QueuePosition {
        let earlier =
            self.pending.iter().filter(|(_, pending)| pending.overlaps(&scope)).map(|(number, _)| *number).collect();
        self.next += 1;
        if is_fenced {
            self.pending.insert(self.next, scope);
        }
        QueuePosition { number: self.next, earlier }
    }

    /// Returns whether a request may proceed.
    #[must_use]
    pub fn can_proceed(&self, position: &QueuePosition) -> bool {
        !position.earlier.iter().rev().any(|number| self.pending.contains_key(number))
    }

    /// Removes a request whose outcome is decided. Returns whether it was a fenced write.
    pub fn leave(&mut self, position: &QueuePosition) -> bool {
        self.pending.remove(&position.number).is_some()
    }
}
