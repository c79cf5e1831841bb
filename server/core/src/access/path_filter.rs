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
pub struct PathFilter {
    /// The path prefixes (*spaces*) whose visibility differs from that of the enclosing path. True means visible.
    boundaries: Arc<BTreeMap<Path, bool>>,
    /// Whether the paths outside all boundaries are hidden.
    hides_rest: bool,
}

impl PathFilter {
    /// Builds the filter from all spaces, each with whether it is visible. A space comes before those inside it.
    pub(super) fn from_spaces<'a>(spaces: impl Iterator<Item = (&'a Path, bool)>, hides_rest: bool) -> Self {
        let mut filter = Self { hides_rest, ..Self::default() };
        for (path, visible) in spaces {
            if visible != filter.is_visible(path.as_str()) {
                Arc::make_mut(&mut filter.boundaries).insert(path.clone(), visible);
            }
        }
        filter
    }

    /// Whether the caller may see this path.
    #[must_use]
    pub fn is_visible(&self, path: &str) -> bool {
        self.is_unrestricted()
            || longest_match(&self.boundaries, path).map_or(!self.hides_rest, |(_, visible)| *visible)
    }

    /// Whether the caller may see all paths.
    #[must_use]
    pub fn is_unrestricted(&self) -> bool {
        self.boundaries.is_empty() && !self.hides_rest
    }

    /// Whether a path that begins with this text can be hidden. The answer does not depend on what exists.
    #[must_use]
    pub fn hides_some(&self, prefix: &str) -> bool {
        self.has_boundary_in(prefix) || self.hides_parent(prefix)
    }

    /// Whether all paths that begin with this text are hidden.
    #[must_use]
    pub fn hides_all(&self, prefix: &str) -> bool {
        !self.has_boundary_in(prefix) && self.hides_parent(prefix)
    }

    /// Returns a hash for cursors. Equal filters have the same hash on all agents.
    #[must_use]
    pub fn fingerprint(&self) -> u32 {
        let mut hasher = SipHasher13::new();
        self.boundaries.iter().for_each(|boundary| boundary.hash(&mut hasher));
        hasher.finish() as u32 ^ u32::from(self.hides_rest)
    }

    fn hides_parent(&self, prefix: &str) -> bool {
        parent(prefix).map_or(self.hides_rest, |parent| !self.is_visible(parent))
    }

    fn has_boundary_in(&self, prefix: &str) -> bool {
        let mut following = self.boundaries.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        following.next().is_some_and(|(path, _)| path.as_str().starts_with(prefix))
    }
}
