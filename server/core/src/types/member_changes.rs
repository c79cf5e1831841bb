//! The changes of members as one reader sees them (M1).
//!
//! The causes in a view are the differences from the previous view of its controller. A reader may come from another view: from
//! the other side of a partition, or from before a restart of all agents. So it gets the differences from the members that it has.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{Cause, CauseKind, History, Identity, Member, NodeName, ViewId, ViewRecord};

/// The members that a reader has. Its cursor carries them, since no agent may know that view any more.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownMembers {
    /// The view that the reader got last.
    pub view: ViewId,
    /// The names of its members.
    pub names: BTreeSet<NodeName>,
}

impl KnownMembers {
    /// Returns the members of a reader that has got this view.
    #[must_use]
    pub fn of(view: &ViewRecord) -> Self {
        Self { view: view.id.clone(), names: view.members.iter().map(|member| member.identity.name.clone()).collect() }
    }
}

/// Returns why a boot enters a view, given the `earlier` views, oldest first.
#[must_use]
pub fn join_kind(earlier: &[&ViewRecord], identity: &Identity) -> CauseKind {
    let Some(last) = earlier.iter().rfind(|view| view.member(&identity.name).is_some()) else {
        return CauseKind::Joined;
    };
    let successors = earlier.iter().filter(|view| view.parents.contains(&last.id));
    let mut causes = successors.flat_map(|view| &view.causes);
    if last.contains(identity) {
        CauseKind::Returned
    } else if causes.any(|cause| cause.kind == CauseKind::Left && cause.name == identity.name) {
        CauseKind::Joined
    } else {
        CauseKind::Restarted
    }
}

impl History {
    /// Returns the causes that lead from the members of a reader to those of `view`; none if they are the same boots.
    #[must_use]
    pub fn causes_since(&self, known: Option<&KnownMembers>, view: &ViewRecord) -> Vec<Cause> {
        let Some(known) = known else {
            return view.members.iter().map(|member| Cause::new(CauseKind::Joined, &member.identity.name)).collect();
        };
        let mut causes = self.departures(known, view);
        let (previous, ancestors) = (self.get(&known.view), self.ancestors(&known.view));
        let earlier: Vec<_> = ancestors.iter().filter_map(|id| self.get(id)).map(AsRef::as_ref).collect();
        for Member { identity, since, .. } in &view.members {
            if !known.names.contains(&identity.name) {
                causes.push(Cause::new(join_kind(&earlier, identity), &identity.name));
            } else if previous.map_or(*since > known.view.incarnation, |previous| !previous.contains(identity)) {
                causes.push(Cause::new(CauseKind::Restarted, &identity.name));
            }
        }
        causes
    }

    /// Returns a cause for each known member that `view` lacks: the latest one in the history, or else a loss.
    fn departures(&self, known: &KnownMembers, view: &ViewRecord) -> Vec<Cause> {
        let between = self.iter().filter(|other| other.id > known.view && other.id <= view.id);
        let stored = between.flat_map(|other| &other.causes).filter(|cause| cause.kind.is_departure());
        let latest: BTreeMap<_, _> = stored.map(|cause| (&cause.name, cause)).collect();
        let cause = |name| latest.get(name).map_or_else(|| Cause::new(CauseKind::Lost, name), |cause| (*cause).clone());
        known.names.iter().filter(|name| view.member(name).is_none()).map(cause).collect()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use alloc::{
        string::{String, ToString},
        sync::Arc,
        vec::Vec,
    };

    use super::*;
    use crate::types::{Boot, Incarnation, NodeId};

    /// Returns a view whose members are each a name, and the incarnation in which their boot has joined.
    fn view(incarnation: u64, members: &[(&str, u64)], parents: &[&ViewRecord]) -> ViewRecord {
        let member = |(name, since): &(&str, u64)| {
            let boot = Boot { count: *since, id: [*since as u8; 16] };
            Member::new(Identity { name: NodeName::new(name).unwrap(), id: NodeId([1; 16]), boot }, Incarnation(*since))
        };
        let id = ViewId { incarnation: Incarnation(incarnation), controller: NodeName::new(members[0].0).unwrap() };
        let parents = parents.iter().map(|parent| parent.id.clone()).collect();
        ViewRecord::plain(id, members.iter().map(member).collect(), parents)
    }

    fn causes(views: &[&ViewRecord], from: &ViewRecord, to: &ViewRecord) -> Vec<String> {
        let mut history = History::new(16);
        for view in views {
            history.insert(Arc::new((*view).clone()));
        }
        history.causes_since(Some(&KnownMembers::of(from)), to).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn m1_each_side_of_a_partition_sees_the_other_one_return() {
        let whole = view(1, &[("a", 1), ("b", 1)], &[]);
        let (left, right) = (view(2, &[("a", 1), ("c", 2)], &[&whole]), view(2, &[("b", 1)], &[&whole]));
        let merged = view(3, &[("a", 1), ("b", 1), ("c", 2)], &[&left, &right]);
        let all = [&whole, &left, &right, &merged];
        assert_eq!(causes(&all, &left, &merged), ["b came back"]);
        assert_eq!(causes(&all, &right, &merged), ["a came back", "c joined"]);
    }

    #[test]
    fn m1_reader_from_before_a_restart_of_all_agents_gets_the_difference() {
        let (before, after) = (view(4, &[("a", 1), ("b", 1)], &[]), view(5, &[("a", 5), ("c", 5)], &[]));
        assert_eq!(causes(&[&after], &before, &after), ["b was lost", "a restarted", "c joined"]);
    }

    #[test]
    fn m1_node_that_has_left_joins_and_a_lost_one_restarts() {
        let whole = view(1, &[("a", 1), ("b", 1), ("c", 1)], &[]);
        let mut alone = view(2, &[("a", 1)], &[&whole]);
        alone.causes.push(Cause::new(CauseKind::Left, &NodeName::new("b").unwrap()));
        let again = view(3, &[("a", 1), ("b", 3), ("c", 3)], &[&alone]);
        let all = [&whole, &alone, &again];
        assert_eq!(causes(&all, &whole, &alone), ["b left", "c was lost"]);
        assert_eq!(causes(&all, &alone, &again), ["b joined", "c restarted"]);
    }
}
