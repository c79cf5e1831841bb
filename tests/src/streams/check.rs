//! Checks the messages of one event stream against the rules.

use std::collections::BTreeSet;

use quorate::v1::{self, CauseKind, SnapshotReason, ViewState};

use super::recording::{Content, Entry, Recording};
use crate::views::{History, ViewKey, id_of, members_of, names_of};

/// Returns the rule violations of a recording, given the history that all agents know at its end.
pub(super) fn check(recording: &Recording, history: &History, may_drop: bool) -> Vec<String> {
    let mut reader = Reader::new(history);
    for entry in &recording.entries {
        reader.apply(entry);
    }
    let mut problems = reader.problems;
    let unreported: Vec<_> = history.keys().filter(|id| !reader.seen.contains(id)).collect();
    if !unreported.is_empty() {
        problems.push(format!("E1/V4: never told of {unreported:?}"));
    }
    if reader.drops > 0 && !may_drop {
        problems.push(format!("E1: it says {} times that events were dropped", reader.drops));
    }
    problems
}

/// Returns the views `tips` and all their ancestors.
pub(super) fn with_ancestors<'a>(history: &History, tips: impl IntoIterator<Item = &'a ViewKey>) -> BTreeSet<ViewKey> {
    let mut open: Vec<ViewKey> = tips.into_iter().cloned().collect();
    let mut known = BTreeSet::new();
    while let Some(id) = open.pop() {
        let parents = history.get(&id).map(|view| view.parents.iter().map(ViewKey::from).collect::<Vec<_>>());
        if known.insert(id) {
            open.extend(parents.unwrap_or_default());
        }
    }
    known
}

/// Model of a stream's reader: applies each message, and records inconsistencies.
#[derive(Debug)]
struct Reader<'a> {
    history: &'a History,
    /// Views that the stream reported, or that precede the reader's first snapshot.
    seen: BTreeSet<ViewKey>,
    /// Current view of the responding agent; `None` when unknown.
    installed: Option<ViewKey>,
    /// Whether the agent has said that it left that view.
    left: bool,
    /// Whether the stream has replayed everything that the reader missed while disconnected.
    live: bool,
    /// The members by the first snapshot and all causes since; `None` before that snapshot.
    members: Option<BTreeSet<String>>,
    /// The view of a snapshot after a gap. An event may repeat it, with the causes for this reader.
    repeatable: Option<ViewKey>,
    drops: usize,
    problems: Vec<String>,
}

impl<'a> Reader<'a> {
    fn new(history: &'a History) -> Self {
        let (seen, problems) = (BTreeSet::new(), Vec::new());
        Self {
            history,
            seen,
            installed: None,
            left: false,
            live: false,
            members: None,
            repeatable: None,
            drops: 0,
            problems,
        }
    }

    fn apply(&mut self, entry: &Entry) {
        match &entry.content {
            Content::Snapshot { reason: SnapshotReason::Resumed, view, .. } => self.on_resume(view.as_ref()),
            Content::Snapshot { reason, view, state } => {
                self.drops += usize::from(*reason != SnapshotReason::Start);
                self.repeatable = view.as_ref().filter(|_| self.members.is_some()).map(id_of);
                self.members.get_or_insert_with(|| view.iter().flat_map(names_of).map(String::from).collect());
                self.on_snapshot(view.as_ref(), *state);
            }
            Content::View(view) if self.repeatable.take() == Some(id_of(view)) => self.apply_causes(view),
            Content::View(view) => self.on_view(&entry.from, view),
            Content::Started { left } => {
                if self.live && self.installed.is_some() && *left != self.installed {
                    self.problems.push(format!("V3: it left {left:?}, but was in {:?}", self.installed));
                }
                (self.live, self.left) = (true, true);
            }
            Content::Stable(id) => {
                if self.installed.as_ref().is_some_and(|installed| installed != id) {
                    self.problems.push(format!("{id:?} is told to be stable in {:?}", self.installed));
                }
                self.live = true;
            }
            Content::Bookmark => self.live = true,
            Content::Ended(_) => {}
        }
    }

    fn on_snapshot(&mut self, view: Option<&v1::View>, state: ViewState) {
        self.installed = view.map(id_of);
        self.seen = with_ancestors(self.history, &self.installed);
        self.live = true;
        self.left = matches!(state, ViewState::Transition | ViewState::Forming);
    }

    /// Handles the snapshot of a resumed stream, which must repeat a view that the reader has seen.
    fn on_resume(&mut self, view: Option<&v1::View>) {
        if let Some(id) = view.map(id_of).filter(|id| !self.seen.contains(id)) {
            self.problems.push(format!("E1: it resumes at {id:?}, of which it never told"));
        }
        (self.installed, self.live, self.left) = (None, false, false);
    }

    fn on_view(&mut self, from: &str, view: &v1::View) {
        let id = id_of(view);
        if self.history.get(&id).is_some_and(|stored| members_of(stored) != members_of(view)) {
            self.problems.push(format!("V1: {id:?} is told with other members than are kept"));
        }
        if !view.missed && !names_of(view).contains(&from) {
            self.problems.push(format!("V2: {from} installs {id:?}, which does not contain it"));
        }
        let parents = view.parents.iter().map(ViewKey::from);
        for parent in parents.filter(|parent| self.history.contains_key(parent) && !self.seen.contains(parent)) {
            self.problems.push(format!("V4: {id:?} is told before {parent:?}, from which it came"));
        }
        if !self.seen.insert(id.clone()) {
            self.problems.push(format!("E1: {id:?} is told twice"));
        }
        if !view.missed {
            self.install(id);
            self.apply_causes(view);
        }
    }

    fn apply_causes(&mut self, view: &v1::View) {
        let (Some(members), Some(transition)) = (&mut self.members, &view.transition) else { return };
        for cause in &transition.causes {
            match cause.kind() {
                CauseKind::Joined | CauseKind::Restarted | CauseKind::Returned => {
                    members.insert(cause.node_name.clone())
                }
                CauseKind::Interrupted => false,
                _ => members.remove(&cause.node_name),
            };
        }
        if !members.iter().eq(BTreeSet::from_iter(names_of(view))) {
            self.problems.push(format!("M1: the causes add up to {members:?} in {:?}", id_of(view)));
        }
    }

    fn install(&mut self, id: ViewKey) {
        if self.installed.as_ref().is_some_and(|previous| *previous >= id) {
            self.problems.push(format!("V2: {id:?} is installed after {:?}", self.installed));
        }
        if self.live && self.installed.is_some() && !self.left {
            self.problems.push(format!("V3: {id:?} is installed in {:?} before that was left", self.installed));
        }
        (self.installed, self.left) = (Some(id), false);
    }
}
