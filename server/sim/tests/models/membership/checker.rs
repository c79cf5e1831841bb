//! Checker of the membership invariants. It uses the nodes' publications, not their internal state.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::types::{Identity, Incarnation, NodeName, ViewId, ViewRecord};

use crate::shared::Violation;

/// The views that one start of an agent has published.
#[derive(Clone, Debug, Default, Hash)]
struct ViewStream {
    seen: BTreeSet<ViewId>,
    installed: Vec<ViewId>,
    /// The current view of the node: installed and not left.
    current: Option<ViewId>,
    is_running: bool,
}

/// The publications so far, as far as the invariants need them.
#[derive(Clone, Debug, Default, Hash)]
pub struct Invariants {
    views: BTreeMap<ViewId, Vec<Identity>>,
    parents: BTreeMap<ViewId, usize>,
    streams: BTreeMap<Identity, ViewStream>,
    last: BTreeMap<NodeName, Incarnation>,
    stable: BTreeSet<ViewId>,
    violation: Option<Violation>,
}

impl Invariants {
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Records a violation, unless an earlier one exists.
    pub fn fail(&mut self, invariant: &'static str, message: String) {
        self.violation.get_or_insert(Violation { invariant, what: message });
    }

    pub fn on_start(&mut self, me: &Identity) {
        self.streams.insert(me.clone(), ViewStream { is_running: true, ..ViewStream::default() });
    }

    pub fn on_crash(&mut self, me: &Identity) {
        self.stream(me).is_running = false;
    }

    fn stream(&mut self, me: &Identity) -> &mut ViewStream {
        self.streams.entry(me.clone()).or_default()
    }

    /// V3: records that the node has left its view, and acts on none.
    pub fn on_left(&mut self, me: &Identity) {
        self.stream(me).current = None;
    }

    /// V1 and V4: all nodes publish the same view under one id, and only once.
    pub fn on_view(&mut self, me: &Identity, view: &ViewRecord) {
        let members: Vec<Identity> = view.members.iter().map(|member| member.identity.clone()).collect();
        self.parents.insert(view.id.clone(), view.parents.len());
        if *self.views.entry(view.id.clone()).or_insert_with(|| members.clone()) != members {
            self.fail("V1", format!("{me:?} is shown {members:?} in {}, and others are not", view.id));
        }
        if !self.stream(me).seen.insert(view.id.clone()) {
            self.fail("V4", format!("{me:?} is shown {} twice", view.id));
        }
    }

    /// Checks a node's installation of a view.
    pub fn on_install(&mut self, me: &Identity, view: &ViewRecord) {
        let last = self.last.insert(me.name.clone(), view.id.incarnation);
        if !view.contains(me) || last.is_some_and(|last| last >= view.id.incarnation) {
            self.fail("V2", format!("{me:?} installs {} of {:?} after incarnation {last:?}", view.id, view.members));
        }
        self.check_left(me, view);
        self.check_history(me, view);
        let stream = self.stream(me);
        stream.installed.push(view.id.clone());
        stream.current = Some(view.id.clone());
    }

    /// V3: no running member is still in an earlier view.
    fn check_left(&mut self, me: &Identity, view: &ViewRecord) {
        for (identity, stream) in self.members(view) {
            let earlier = stream.current.filter(|current| stream.is_running && *current < view.id);
            if let Some(current) = earlier {
                self.fail("V3", format!("{me:?} acts on {} while {identity:?} stands in {current}", view.id));
            }
        }
    }

    /// V4: this node has published each view that a member has installed before.
    fn check_history(&mut self, me: &Identity, view: &ViewRecord) {
        let seen = self.stream(me).seen.clone();
        for (identity, stream) in self.members(view) {
            let missing = stream.installed.into_iter().find(|id| *id < view.id && !seen.contains(id));
            if let Some(missing) = missing {
                self.fail("V4", format!("{me:?} installs {} without {missing}, which {identity:?} had", view.id));
            }
        }
    }

    /// V3: clients may build on a stable view, so all its running members must have it.
    pub fn on_stable(&mut self, me: &Identity, id: &ViewId) {
        self.stable.insert(id.clone());
        for identity in self.views.get(id).cloned().unwrap_or_default() {
            let stream = self.stream(&identity);
            if stream.is_running && !stream.installed.contains(id) {
                self.fail("V3", format!("{me:?} builds on {id}, which {identity:?} has not installed"));
            }
        }
    }

    fn members(&self, view: &ViewRecord) -> Vec<(Identity, ViewStream)> {
        let stream = |identity: &Identity| self.streams.get(identity).cloned().unwrap_or_default();
        view.members.iter().map(|member| (member.identity.clone(), stream(&member.identity))).collect()
    }

    /// Whether a view with these members and this number of parents has become stable.
    pub fn saw_stable(&self, names: &[NodeName], parents: usize) -> bool {
        self.stable.iter().any(|id| {
            let members = self.views.get(id).into_iter().flatten().map(|identity| &identity.name);
            members.collect::<BTreeSet<_>>() == names.iter().collect() && self.parents.get(id) == Some(&parents)
        })
    }
}
