//! The checker of M1: a client that applies the causes of each view has the members of that view.

use std::collections::BTreeSet;

use quorate_core::types::{CauseKind, KnownMembers, NodeName, ViewRecord};

use crate::host::Host;

/// A client that knows its members only from causes.
#[derive(Clone, Debug, Default)]
pub(super) struct MemberReader {
    members: BTreeSet<NodeName>,
    /// The part of its cursor that it does not look into.
    cursor: Option<KnownMembers>,
}

impl MemberReader {
    /// Applies the causes that a host gives this client for a view. Returns what is wrong with them.
    pub(super) fn follow(&mut self, host: &Host, view: &ViewRecord) -> Option<String> {
        let known = self.cursor.replace(KnownMembers::of(view));
        for cause in host.node.as_ref()?.history().causes_since(known.as_ref(), view) {
            let is_change = match cause.kind {
                kind if kind.is_departure() => self.members.remove(&cause.name),
                kind => self.members.insert(cause.name.clone()) || kind == CauseKind::Restarted,
            };
            if !is_change {
                return Some(format!("a reader at n{} is told that {cause}, which changes nothing", host.number));
            }
        }
        let is_right =
            self.members.len() == view.members.len() && self.members.iter().all(|name| view.member(name).is_some());
        (!is_right).then(|| format!("a reader at n{} has {:?} in {}", host.number, self.members, view.id))
    }
}
