//! The position of a reader in the event stream (E1).
//!
//! Views form a graph, so a position is not a number. Normally one view is enough: the reader has seen all its
//! ancestors. Between views that the node learned late and the view that merges them, a position needs several views:
//! the last installed view, and the tips of the other branches.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_core::types::{CauseKind, History, Incarnation, KnownMembers, NodeName, ViewId, ViewRecord, WallTime};

/// A position in the history of views: the reader has seen these views and all their ancestors.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ViewCursor {
    /// The last installed view, as far as the reader knows. `None` if the reader has seen no view.
    pub base: Option<ViewId>,
    /// Views on other branches, which are not ancestors of `base`.
    pub others: BTreeSet<ViewId>,
    /// Whether `base` was seen to be stable.
    pub stable: bool,
    /// The members that the reader has (M1). If unset, those of `base`.
    pub members: Option<Arc<KnownMembers>>,
}

impl ViewCursor {
    /// Returns a position that no history has, for a reader with these members.
    #[must_use]
    pub fn unknown(members: Option<Arc<KnownMembers>>) -> Self {
        let controller = NodeName::new("elsewhere").expect("a name");
        let unknown_view = ViewId { incarnation: Incarnation(u64::MAX), controller };
        Self { base: Some(unknown_view), members, ..Self::default() }
    }

    /// Records that the reader has the members of a view. Returns the view with the causes that lead the reader there.
    pub fn enter(&mut self, view: &Arc<ViewRecord>, history: &History) -> Arc<ViewRecord> {
        let known = self.members.replace(Arc::new(KnownMembers::of(view)));
        let mut causes = history.causes_since(known.as_deref(), view);
        if causes.is_empty() {
            causes.extend(view.causes.iter().filter(|cause| cause.kind == CauseKind::Interrupted).cloned());
        }
        if causes == view.causes {
            Arc::clone(view)
        } else {
            Arc::new(ViewRecord { causes, ..ViewRecord::clone(view) })
        }
    }

    /// Records that the reader has seen a view, after its parents.
    pub fn advance(&mut self, view: &ViewRecord, installed: bool) {
        for parent in &view.parents {
            self.others.remove(parent);
        }
        match self.base.take() {
            Some(base) if !view.parents.contains(&base) => {
                if installed {
                    self.others.insert(base);
                    self.set_base(view);
                } else {
                    self.base = Some(base);
                    self.others.insert(view.id.clone());
                }
            }
            _ => self.set_base(view),
        }
    }

    fn set_base(&mut self, view: &ViewRecord) {
        self.base = Some(view.id.clone());
        self.stable = false;
    }

    /// Records that the reader has seen a view become stable.
    pub fn stabilise(&mut self, id: &ViewId) {
        if self.base.as_ref() == Some(id) {
            self.stable = true;
        }
    }

    /// Removes the views that the history no longer has, and the ancestors of the base.
    pub fn prune(&mut self, history: &History) {
        if self.others.is_empty() {
            return;
        }
        let covered = self.base.as_ref().map(|base| history.ancestors(base)).unwrap_or_default();
        self.others.retain(|id| history.get(id).is_some() && !covered.contains(id));
    }

    /// Returns the views that the reader has missed, in order. Returns `None` if the history cannot determine them.
    #[must_use]
    pub fn missing(&self, history: &History) -> Option<Vec<Arc<ViewRecord>>> {
        if self.base.is_none() && history.has_dropped() {
            return None;
        }
        let mut stack = Vec::new();
        for id in self.base.iter().chain(&self.others) {
            stack.push(history.get(id)?);
        }
        let mut visited = BTreeSet::new();
        while let Some(view) = stack.pop() {
            if visited.insert(&view.id) {
                stack.extend(view.parents.iter().filter_map(|parent| history.get(parent)));
            }
        }
        Some(history.iter().filter(|view| !visited.contains(&view.id)).cloned().collect())
    }
}

/// Records how this node learned of each view. Bounded like the history.
#[derive(Debug, Default)]
pub(super) struct Observations {
    views: BTreeMap<ViewId, Observation>,
}

/// The time and manner in which this node learned of a view.
#[derive(Clone, Copy, Debug)]
pub(super) struct Observation {
    /// Time when the node learned of the view.
    pub(super) at: WallTime,
    /// Whether the node installed the view, rather than only learning of it.
    pub(super) installed: bool,
}

impl Observations {
    pub(super) fn record(&mut self, id: &ViewId, observation: Observation, history: &History) {
        self.views.entry(id.clone()).or_insert(observation);
        if self.views.len() > history.len() + 64 {
            self.views.retain(|id, _| history.get(id).is_some());
        }
    }

    pub(super) fn get(&self, view: &ViewRecord) -> Observation {
        self.views.get(&view.id).copied().unwrap_or(Observation { at: view.committed, installed: false })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use quorate_core::types::{History, Incarnation, NodeName, ViewId, ViewRecord};

    use super::ViewCursor;
    use crate::driver::fake;

    fn id(incarnation: u64, controller: &str) -> ViewId {
        ViewId { incarnation: Incarnation(incarnation), controller: NodeName::new(controller).unwrap() }
    }

    fn view(id: ViewId, parents: &[ViewId]) -> Arc<ViewRecord> {
        Arc::new(ViewRecord { id, parents: parents.to_vec(), ..Arc::unwrap_or_clone(fake::view(0, &[], &[])) })
    }

    /// A partition: `a` goes on with 2 and 3, `d` and `e` alone; 5 joins them all.
    fn history() -> History {
        let mut history = History::new(16);
        history.insert(view(id(1, "a"), &[]));
        history.insert(view(id(2, "a"), &[id(1, "a")]));
        history.insert(view(id(2, "d"), &[id(1, "a")]));
        history.insert(view(id(2, "e"), &[id(1, "a")]));
        history.insert(view(id(3, "a"), &[id(2, "a")]));
        history.insert(view(id(4, "d"), &[id(2, "d")]));
        history.insert(view(id(5, "a"), &[id(2, "e"), id(3, "a"), id(4, "d")]));
        history
    }

    fn ids(views: &[Arc<ViewRecord>]) -> Vec<ViewId> {
        views.iter().map(|view| view.id.clone()).collect()
    }

    /// A reader that stops between any two events gets exactly the remaining ones, on either side of the partition.
    #[test]
    fn e1_cursor_resumes_exactly_after_any_event() {
        let history = history();
        for start in [id(3, "a"), id(4, "d"), id(2, "e"), id(1, "a")] {
            let mut cursor = ViewCursor { base: Some(start), ..ViewCursor::default() };
            let mut rest = cursor.missing(&history).unwrap();
            while !rest.is_empty() {
                let next = rest.remove(0);
                cursor.advance(&next, false);
                assert_eq!(ids(&cursor.missing(&history).unwrap()), ids(&rest), "{cursor:?}");
            }
            assert_eq!(cursor, ViewCursor { base: Some(id(5, "a")), ..ViewCursor::default() });
        }
    }

    #[test]
    fn e1_empty_cursor_gets_all_views_unless_some_were_dropped() {
        let mut history = history();
        assert_eq!(ViewCursor::default().missing(&history).unwrap().len(), 7);
        for n in 6..30 {
            history.insert(view(id(n, "a"), &[id(n - 1, "a")]));
        }
        assert_eq!(ViewCursor::default().missing(&history), None);
        assert_eq!(ViewCursor { base: Some(id(1, "a")), ..ViewCursor::default() }.missing(&history), None);
        assert_eq!(ViewCursor { base: Some(id(99, "x")), ..ViewCursor::default() }.missing(&history), None);
    }

    #[test]
    fn a_view_installed_beside_the_last_one_becomes_the_base() {
        let mut cursor =
            ViewCursor { base: Some(id(3, "a")), others: [id(2, "d")].into(), stable: true, members: None };
        cursor.advance(&view(id(6, "x"), &[]), true);
        assert_eq!(cursor.base, Some(id(6, "x")));
        assert!(!cursor.stable && cursor.others.len() == 2);
        cursor.prune(&history());
        assert_eq!(cursor.others, [id(3, "a"), id(2, "d")].into());
        cursor.stabilise(&id(3, "a"));
        assert!(!cursor.stable);
        cursor.stabilise(&id(6, "x"));
        assert!(cursor.stable);
    }
}
