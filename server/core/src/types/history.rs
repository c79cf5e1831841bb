//! History of the views that a node knows, as a graph in which each view points to its parents (V4, E1).
//!
//! The two sides of a partition go through different views. When they merge, the next view has both as parents, and
//! from then on each side knows all views of the other. So the position of a reader is not a number but a view, which
//! stands for all views that lead to it. A cursor is therefore a view, and it means the same on every agent.

use alloc::{collections::BTreeMap, collections::BTreeSet, sync::Arc, vec::Vec};

use super::{ViewId, ViewRecord};

/// Bounded history of the views that a node knows.
#[derive(Clone, Hash, Debug)]
pub struct History {
    views: BTreeMap<ViewId, Arc<ViewRecord>>,
    limit: usize,
    member_limit: usize,
    member_count: usize,
    last_dropped: Option<ViewId>,
}

/// The views that a reader must still see after a certain view.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Resume {
    /// These views, in this order.
    Views(Vec<Arc<ViewRecord>>),
    /// The view is not known here, or no longer: start again from a snapshot.
    Dropped,
}

impl History {
    /// Returns an empty history of at most `limit` views. It keeps fewer if they are large: together they list at most
    /// 64 times `limit` members.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        assert!(limit > 0, "a history keeps at least one view");
        Self { views: BTreeMap::new(), limit, member_limit: limit * 64, member_count: 0, last_dropped: None }
    }

    /// Adds a view, and drops the oldest views beyond the limits. Returns whether the view was new.
    pub fn insert(&mut self, view: Arc<ViewRecord>) -> bool {
        if self.is_known_or_dropped(&view.id) {
            return false;
        }
        self.member_count += view.members.len();
        self.views.insert(view.id.clone(), view);
        while self.views.len() > 1 && (self.views.len() > self.limit || self.member_count > self.member_limit) {
            if let Some((id, old)) = self.views.pop_first() {
                self.member_count -= old.members.len();
                self.last_dropped = Some(id);
            }
        }
        true
    }

    /// Whether a view need not be fetched: it is stored, was dropped, or is too old to be kept.
    #[must_use]
    pub fn is_known_or_dropped(&self, id: &ViewId) -> bool {
        self.views.contains_key(id) || self.last_dropped.as_ref().is_some_and(|dropped| id <= dropped)
    }

    /// Returns a view, if it is stored.
    #[must_use]
    pub fn get(&self, id: &ViewId) -> Option<&Arc<ViewRecord>> {
        self.views.get(id)
    }

    /// All views kept, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<ViewRecord>> {
        self.views.values()
    }

    /// How many views are kept.
    #[must_use]
    pub fn len(&self) -> usize {
        self.views.len()
    }

    /// Whether no view is kept.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.views.is_empty()
    }

    /// Whether older views were dropped.
    #[must_use]
    pub fn has_dropped(&self) -> bool {
        self.last_dropped.is_some()
    }

    /// Returns all stored views that lead to `head`, including `head`.
    #[must_use]
    pub fn ancestors(&self, head: &ViewId) -> BTreeSet<ViewId> {
        let mut seen = BTreeSet::new();
        let mut unvisited = Vec::from([head]);
        while let Some(id) = unvisited.pop() {
            if let Some(view) = self.views.get(id)
                && seen.insert(id.clone())
            {
                unvisited.extend(view.parents.iter());
            }
        }
        seen
    }

    /// The kept views that do not precede `head`: a node whose last view is `head` lacks them.
    #[must_use]
    pub fn missing_from(&self, head: Option<&ViewId>) -> Vec<Arc<ViewRecord>> {
        let known = head.map(|head| self.ancestors(head)).unwrap_or_default();
        self.views.values().filter(|view| !known.contains(&view.id)).cloned().collect()
    }

    /// The views that a reader must still see after `seen`.
    #[must_use]
    pub fn resume(&self, seen: &ViewId) -> Resume {
        if self.views.contains_key(seen) { Resume::Views(self.missing_from(Some(seen))) } else { Resume::Dropped }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{sync::Arc, vec, vec::Vec};

    use super::{History, Resume};
    use crate::types::{Incarnation, Members, NodeName, ViewId, ViewRecord};

    fn id(incarnation: u64, controller: &str) -> ViewId {
        ViewId { incarnation: Incarnation(incarnation), controller: NodeName::new(controller).unwrap() }
    }

    fn view(id: ViewId, parents: Vec<ViewId>) -> Arc<ViewRecord> {
        Arc::new(ViewRecord::plain(id, Members::default(), parents))
    }

    fn ids(resume: Resume) -> Vec<ViewId> {
        match resume {
            Resume::Views(views) => views.iter().map(|view| view.id.clone()).collect(),
            Resume::Dropped => panic!("dropped"),
        }
    }

    /// After a partition both sides know all views. A reader of one side receives the views of the other side, and none
    /// of its own again.
    #[test]
    fn e1_a_cursor_of_one_side_resumes_on_the_other() {
        let mut history = History::new(16);
        history.insert(view(id(1, "a"), vec![]));
        history.insert(view(id(2, "a"), vec![id(1, "a")]));
        history.insert(view(id(2, "d"), vec![id(1, "a")]));
        history.insert(view(id(3, "a"), vec![id(2, "a")]));
        history.insert(view(id(4, "a"), vec![id(3, "a"), id(2, "d")]));
        assert_eq!(ids(history.resume(&id(3, "a"))), [id(2, "d"), id(4, "a")]);
        assert_eq!(ids(history.resume(&id(2, "d"))), [id(2, "a"), id(3, "a"), id(4, "a")]);
        assert_eq!(ids(history.resume(&id(4, "a"))), []);
    }

    #[test]
    fn l1_oldest_views_are_dropped_and_resume_reports_it() {
        let mut history = History::new(2);
        for n in 1..=3 {
            history.insert(view(id(n, "a"), if n > 1 { vec![id(n - 1, "a")] } else { vec![] }));
        }
        assert_eq!(history.resume(&id(1, "a")), Resume::Dropped);
        assert_eq!(ids(history.resume(&id(2, "a"))), [id(3, "a")]);
        assert!(history.has_dropped());
        assert!(!history.insert(view(id(1, "a"), vec![])), "a dropped view does not come back");
    }
}
