//! Selects the replica with which a new primary begins: the longest of those that certainly contain every answered
//! change (S2). A *grant* gives quorum to one view under one epoch, and names the primary.
//!
//! Each answered change was on a majority of the voters, all in the view of the grant that answered it. Take the
//! replicas of the latest grant that any member reports, and of these the longest. It is complete on two conditions:
//!
//! - The members of that grant that have not reported are a minority, so they committed nothing by themselves.
//! - The voters that may have supported a later grant without reporting it are a minority, so none answered anything.
//!
//! Viewstamped Replication and Raft ask for the replicas of a majority, which is one way to ensure both.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::{
    quorum::tally::{Configs, majority},
    types::{Identity, NodeId},
    wire::{LogState, Participant},
};

/// The choice of a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicaChoice {
    /// More members must answer first.
    Wait,
    /// Take the replica of this member.
    Take(Identity),
    /// No available replica is certain to be complete, and none ever will be.
    Lost,
}

/// Chooses a replica from the log states that members sent to the primary `me`. The `replaced` voters never return.
#[must_use]
pub fn decide(
    configs: &Configs,
    replaced: &BTreeSet<NodeId>,
    me: &Identity,
    members: &[Participant],
    log_states: &BTreeMap<Identity, LogState>,
) -> ReplicaChoice {
    let replicas = log_states.iter().filter_map(|(identity, log_state)| Some((identity, log_state.head.as_ref()?)));
    let best = replicas.max_by_key(|(identity, head)| (head.epoch, head.end, *identity == me));
    let begin = best.and_then(|(_, head)| head.begin.as_ref());
    // An informed member cannot have forgotten a later grant: it has a replica, or restarted before that grant's view.
    let is_informed = |log_state: &LogState| {
        log_state.head.is_some() || begin.is_some_and(|begin| log_state.promised_at_start < begin.view.incarnation)
    };
    let is_informed = |member: &&Participant| log_states.get(&member.identity).is_some_and(is_informed);
    let informed: BTreeSet<NodeId> = members.iter().filter(is_informed).map(|member| member.identity.id).collect();
    let missing = |member: &&Participant| !log_states.contains_key(&member.identity);
    let previous_members = begin.into_iter().flat_map(|begin| begin.members.iter());
    let missing: BTreeSet<NodeId> = previous_members.filter(missing).map(|member| member.identity.id).collect();
    if let Some((identity, _)) = best
        && is_minority(configs, |id| !informed.contains(id))
        && is_minority(configs, |id| missing.contains(id))
    {
        return ReplicaChoice::Take(identity.clone());
    }
    let all_answered = members.iter().all(|member| log_states.contains_key(&member.identity));
    let is_member = |id: &NodeId| members.iter().any(|member| member.identity.id == *id);
    let has_lost_state = |id: &NodeId| !informed.contains(id) && (is_member(id) || replaced.contains(id));
    if all_answered && !is_minority(configs, has_lost_state) { ReplicaChoice::Lost } else { ReplicaChoice::Wait }
}

/// Whether the selected nodes are a minority in every voter set.
fn is_minority(configs: &Configs, is_selected: impl Fn(&NodeId) -> bool) -> bool {
    let is_below_majority =
        |set: &BTreeSet<NodeId>| set.iter().filter(|id| is_selected(id)).count() < majority(set.len());
    !configs.is_empty() && configs.iter().all(is_below_majority)
}

#[cfg(test)]
mod tests {
    use alloc::{
        collections::{BTreeMap, BTreeSet},
        vec,
        vec::Vec,
    };

    use super::{ReplicaChoice, decide};
    use crate::{
        quorum::tally::Configs,
        types::{Boot, Duration, Epoch, Identity, Incarnation, NodeId, NodeName, Revision, ViewId},
        wire::{Begin, Head, LogState, Participant},
    };

    /// Returns a node whose earlier starts had promised this incarnation. The number also distinguishes its starts.
    fn node(number: u8, started: u64) -> Participant {
        let name = NodeName::new(&alloc::format!("n{number}")).unwrap();
        let identity = Identity { name, id: NodeId([number; 16]), boot: Boot { count: started, id: [0; 16] } };
        Participant { identity, labels: vec![] }
    }

    /// A replica that follows epoch `epoch`, of the view with this incarnation and these members.
    fn head(epoch: u64, end: u64, incarnation: u64, members: &[Participant]) -> Option<Head> {
        let view = ViewId { incarnation: Incarnation(incarnation), controller: NodeName::new("n1").unwrap() };
        let begin = Some(Begin { view, members: members.into(), over: Duration::ZERO });
        let (committed, applied) = (Revision(0), Revision(0));
        Some(Head { origin: Epoch(1), epoch: Epoch(epoch), end: Revision(end), committed, applied, begin })
    }

    fn voters(count: u8) -> Configs {
        vec![(1..=count).map(|number| NodeId([number; 16])).collect()]
    }

    /// The decision for these answers: `None` is no answer yet, and `Some(None)` an answer without a replica.
    fn choose(configs: &Configs, answers: &[(Participant, Option<Option<Head>>)]) -> ReplicaChoice {
        choose_without(&[], configs, answers)
    }

    /// Like `choose`, but other nodes have taken the names of the `replaced` voters.
    fn choose_without(
        replaced: &[u8],
        configs: &Configs,
        answers: &[(Participant, Option<Option<Head>>)],
    ) -> ReplicaChoice {
        let replaced: BTreeSet<NodeId> = replaced.iter().map(|number| NodeId([*number; 16])).collect();
        let members: Vec<Participant> = answers.iter().map(|(member, _)| member.clone()).collect();
        let log_state =
            |node: &Participant, head| LogState { promised_at_start: Incarnation(node.identity.boot.count), head };
        let log_states: BTreeMap<_, _> = answers
            .iter()
            .filter_map(|(node, head)| Some((node.identity.clone(), log_state(node, head.clone()?))))
            .collect();
        decide(configs, &replaced, &members[0].identity, &members, &log_states)
    }

    fn take(member: &Participant) -> ReplicaChoice {
        ReplicaChoice::Take(member.identity.clone())
    }

    #[test]
    fn s2_majority_with_replicas_picks_latest_then_longest() {
        let three = [node(1, 1), node(2, 1), node(3, 1)];
        let [a, b, c] = three.clone();
        let answer = |epoch, end| Some(head(epoch, end, 1, &three));
        let short = [(a.clone(), answer(3, 10)), (b.clone(), None), (c.clone(), None)];
        assert_eq!(choose(&voters(3), &short), ReplicaChoice::Wait);
        let two = [(a.clone(), answer(3, 10)), (b.clone(), answer(3, 12)), (c.clone(), None)];
        assert_eq!(choose(&voters(3), &two), take(&b), "the longest");
        let later = [(a.clone(), answer(4, 2)), (b.clone(), answer(3, 12)), (c, None)];
        assert_eq!(choose(&voters(3), &later), take(&a), "the latest before the longest");
        let equal = [(a.clone(), answer(3, 12)), (b, answer(3, 12))];
        assert_eq!(choose(&voters(3), &equal), take(&a), "its own, when that is as good");
    }

    #[test]
    fn s2_non_voters_do_not_make_up_for_voters() {
        let all = [node(1, 1), node(2, 1), node(3, 1), node(8, 1), node(9, 1)];
        let [a, b, _, s, t] = all.clone();
        let answer = |end| Some(head(3, end, 1, &all));
        let one_voter = [(a.clone(), answer(10)), (s, answer(11)), (t.clone(), answer(9))];
        assert_eq!(choose(&voters(3), &one_voter), ReplicaChoice::Wait);
        let two = [(a, answer(10)), (b, answer(10)), (t.clone(), answer(11))];
        assert_eq!(choose(&voters(3), &two), take(&t), "but may have the longest replica");
    }

    #[test]
    fn majority_without_replicas_loses_the_state() {
        let three = [node(1, 1), node(2, 1), node(3, 1)];
        let restarted = [(node(1, 5), Some(None)), (node(2, 5), Some(None))];
        assert_eq!(choose(&voters(3), &restarted), ReplicaChoice::Lost);
        let replica = Some(head(3, 10, 1, &three));
        let one_voter = [(node(1, 5), Some(None)), (node(2, 1), replica.clone())];
        assert_eq!(choose(&voters(3), &one_voter), ReplicaChoice::Wait, "the third may come with its replica");
        let all = [(node(1, 5), Some(None)), (node(3, 6), Some(None)), (node(2, 1), replica)];
        assert_eq!(choose(&voters(3), &all), ReplicaChoice::Lost, "those two may have done without it");
        assert_eq!(choose(&voters(1), &[(node(1, 5), Some(None))]), ReplicaChoice::Lost);
        let fresh = [(node(1, 1), Some(None)), (node(2, 1), Some(None)), (node(3, 1), None)];
        assert_eq!(choose(&voters(3), &fresh), ReplicaChoice::Wait, "all that are here are asked first");
    }

    #[test]
    fn replaced_voter_is_not_awaited() {
        let replica = Some(head(3, 10, 1, &[node(1, 1), node(2, 1), node(3, 1)]));
        let restarted = [(node(2, 1), replica.clone()), (node(1, 5), Some(None)), (node(4, 0), Some(None))];
        assert_eq!(choose(&voters(3), &restarted), ReplicaChoice::Wait, "the third may come with its replica");
        assert_eq!(choose_without(&[3], &voters(3), &restarted), ReplicaChoice::Lost);
        let two = [(node(2, 1), replica.clone()), (node(1, 1), replica), (node(4, 0), Some(None))];
        assert_eq!(choose_without(&[3], &voters(3), &two), take(&node(2, 1)), "the others have all");
    }

    #[test]
    fn s2_replica_of_one_of_two_remaining_voters_suffices() {
        let two = head(3, 10, 4, &[node(2, 1), node(3, 1)]);
        let answers = [(node(3, 1), Some(two.clone())), (node(2, 7), Some(None))];
        assert_eq!(choose(&voters(3), &answers), ReplicaChoice::Wait, "a grant of the others may have come later");
        let late = [(node(3, 1), Some(two)), (node(2, 7), Some(None)), (node(1, 2), Some(None))];
        assert_eq!(choose(&voters(3), &late), take(&node(3, 1)), "one of them has been there and knows of none");
    }

    #[test]
    fn both_sets_count_while_voters_change() {
        let mut configs = voters(3);
        configs.push([4, 5, 6].map(|number| NodeId([number; 16])).into());
        let all: Vec<Participant> = (1..=6).map(|number| node(number, 1)).collect();
        let answer = |end| Some(head(3, end, 1, &all));
        let mut answers = vec![(node(1, 1), answer(10)), (node(2, 1), answer(10))];
        assert_eq!(choose(&configs, &answers), ReplicaChoice::Wait);
        answers.extend([(node(4, 1), answer(8)), (node(5, 1), answer(8))]);
        assert_eq!(choose(&configs, &answers), take(&node(1, 1)));
    }
}
