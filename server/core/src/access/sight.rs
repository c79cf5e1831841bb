//! Filter for the paths that a caller may see. Lists and watches pass each item through this filter (A2).

use alloc::{collections::BTreeMap, sync::Arc};
use core::{
    hash::{Hash, Hasher},
    ops::Bound,
};

use siphasher::sip::SipHasher13;

use super::rules::{longest_match, parent};
use crate::types::Path;

/// The paths that a caller may see; by default all. Two values are equal exactly when they show the same paths.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Sight {
    /// Whether a space is visible, where that differs from the paths around it.
    borders: Arc<BTreeMap<Path, bool>>,
}

impl Sight {
    /// Builds the filter from all spaces in the order of their paths, each with whether it is visible.
    pub(super) fn of<'a>(spaces: impl Iterator<Item = (&'a Path, bool)>) -> Self {
        let mut borders = BTreeMap::new();
        for (path, visible) in spaces {
            if visible != shows(&borders, path.as_str()) {
                borders.insert(path.clone(), visible);
            }
        }
        Self { borders: Arc::new(borders) }
    }

    /// Whether the caller may see this path.
    #[must_use]
    pub fn shows(&self, path: &str) -> bool {
        self.is_full() || shows(&self.borders, path)
    }

    /// Whether the caller may see all paths.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.borders.is_empty()
    }

    /// Whether a path that begins with this text can be hidden. The answer does not depend on what exists.
    #[must_use]
    pub fn hides_some(&self, prefix: &str) -> bool {
        self.has_border_in(prefix) || self.hides_around(prefix)
    }

    /// Whether all paths that begin with this text are hidden.
    #[must_use]
    pub fn hides_all(&self, prefix: &str) -> bool {
        !self.has_border_in(prefix) && self.hides_around(prefix)
    }

    /// Returns a hash for cursors. Equal filters have the same hash on all agents.
    #[must_use]
    pub fn fingerprint(&self) -> u32 {
        let mut hasher = SipHasher13::new();
        self.borders.iter().for_each(|border| border.hash(&mut hasher));
        hasher.finish() as u32
    }

    fn hides_around(&self, prefix: &str) -> bool {
        parent(prefix).is_some_and(|parent| !self.shows(parent))
    }

    fn has_border_in(&self, prefix: &str) -> bool {
        let mut later = self.borders.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        later.next().is_some_and(|(path, _)| path.as_str().starts_with(prefix))
    }
}

fn shows(borders: &BTreeMap<Path, bool>, path: &str) -> bool {
    longest_match(borders, path).is_none_or(|(_, visible)| *visible)
}
