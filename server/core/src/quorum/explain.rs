//! A dry run that shows the effect on quorum if certain nodes failed or left.

use alloc::{collections::BTreeSet, string::String, vec::Vec};

use super::{
    Candidate, NoQuorumReason, QuorumStatus,
    electorate::{Absence, next_voters},
    tally::majority,
};
use crate::types::{NodeName, Voter, VoterPolicy};

/// The result of a dry run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Explanation {
    /// Whether the remaining nodes would have quorum.
    pub has_quorum: bool,
    /// The resulting voters, by name.
    pub voters: Vec<NodeName>,
    /// The remaining voters.
    pub remaining: Vec<NodeName>,
    /// Number of voters that must remain.
    pub needed: usize,
    /// Number of further voters that may fail.
    pub spare: usize,
    /// Advice for the operator.
    pub advice: Vec<Advice>,
}

/// Advice for the operator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Advice {
    /// There are no voters: the cluster was never formed.
    NotFormed,
    /// These voters are missing already: bring one of them back.
    Absent(Vec<NodeName>),
    /// These voters are missing, and too many of them have lost their data: only a new cluster helps.
    ForceNewCluster(Vec<NodeName>),
    /// Two machines: a witness would let one of them fail.
    AddWitness,
    /// No voter may fail: these nodes could vote, too.
    AddVoters(Vec<NodeName>),
    /// No voter may fail, and no other node may vote: more machines would help.
    AddNodes,
    /// An even number of voters tolerates no more failures than one voter less.
    Even(usize),
    /// This zone has so many voters that its loss would end quorum.
    Zone(String),
}

/// Returns the effect on quorum when the `failing` nodes fail and the `leaving` nodes leave. `candidates` are all nodes
/// of the view that may vote.
#[must_use]
pub fn explain(
    status: &QuorumStatus,
    candidates: &[Candidate],
    failing: &BTreeSet<NodeName>,
    leaving: &BTreeSet<NodeName>,
) -> Explanation {
    let voters = voters_after_leaving(status, candidates, leaving);
    let is_present = |voter: &&Voter| candidates.iter().any(|candidate| candidate.voter == **voter);
    let is_gone = |voter: &&Voter| failing.contains(&voter.name) || leaving.contains(&voter.name);
    let remaining: Vec<&Voter> = voters.iter().filter(is_present).filter(|voter| !is_gone(voter)).collect();
    let needed = majority(voters.len());
    let has_quorum = !voters.is_empty() && remaining.len() >= needed;
    let mut advice = Vec::new();
    if voters.is_empty() {
        advice.push(Advice::NotFormed);
    } else if let Some(NoQuorumReason::Minority { missing, for_good: true }) = &status.lack {
        advice.push(Advice::ForceNewCluster(missing.clone()));
    } else {
        advise(&voters, candidates, &remaining, needed, &mut advice);
    }
    let spare = remaining.len().saturating_sub(needed);
    Explanation { has_quorum, remaining: sorted_names(remaining), voters: sorted_names(&voters), needed, spare, advice }
}

/// Returns the names of voters, in order and without duplicates.
fn sorted_names<'a>(voters: impl IntoIterator<Item = &'a Voter>) -> Vec<NodeName> {
    voters.into_iter().map(|voter| voter.name.clone()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the voters after the departures. A leaving voter first hands over its vote, if another node may vote.
fn voters_after_leaving(status: &QuorumStatus, candidates: &[Candidate], leaving: &BTreeSet<NodeName>) -> Vec<Voter> {
    let leaves = status.voters.iter().any(|voter| leaving.contains(&voter.name));
    let VoterPolicy::Auto { most: max_voters } = status.policy else { return status.voters.clone() };
    if !leaves {
        return status.voters.clone();
    }
    let staying =
        candidates.iter().filter(|candidate| !leaving.contains(&candidate.voter.name)).cloned().collect::<Vec<_>>();
    let absence = |voter: &Voter| if leaving.contains(&voter.name) { Absence::Left } else { Absence::Failed };
    next_voters(&status.voters, &staying, max_voters as usize, absence)
}

fn advise(voters: &[Voter], candidates: &[Candidate], remaining: &[&Voter], needed: usize, out: &mut Vec<Advice>) {
    let absent =
        sorted_names(voters.iter().filter(|voter| !candidates.iter().any(|candidate| candidate.voter == **voter)));
    if !absent.is_empty() {
        out.push(Advice::Absent(absent));
    }
    if remaining.len() <= needed {
        let others = candidates.iter().filter(|candidate| !voters.contains(&candidate.voter));
        let others: Vec<NodeName> = others.map(|candidate| candidate.voter.name.clone()).collect();
        match (candidates.len(), others.is_empty()) {
            (0..=2, _) => out.push(Advice::AddWitness),
            (_, false) => out.push(Advice::AddVoters(others)),
            (_, true) => out.push(Advice::AddNodes),
        }
    }
    if voters.len().is_multiple_of(2) {
        out.push(Advice::Even(voters.len()));
    }
    let zones: BTreeSet<&String> = candidates.iter().filter_map(|candidate| candidate.zone.as_ref()).collect();
    for zone in zones {
        let outside = |voter: &&&Voter| {
            let candidate = candidates.iter().find(|candidate| candidate.voter == ***voter);
            candidate.and_then(|candidate| candidate.zone.as_ref()) != Some(zone)
        };
        if remaining.iter().filter(outside).count() < needed && remaining.len() >= needed {
            out.push(Advice::Zone(zone.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, string::ToString, vec, vec::Vec};

    use super::{Advice, Candidate, Explanation, QuorumStatus, VoterPolicy, explain};
    use crate::types::{NodeId, NodeName, Voter};

    fn voter(number: u8) -> Voter {
        Voter { id: NodeId([number; 16]), name: NodeName::new(&alloc::format!("n{number}")).unwrap() }
    }

    fn candidate(number: u8, zone: &str) -> Candidate {
        let zone = (!zone.is_empty()).then(|| zone.to_string());
        Candidate { voter: voter(number), witness: false, zone }
    }

    fn names(numbers: &[u8]) -> BTreeSet<NodeName> {
        numbers.iter().map(|number| voter(*number).name).collect()
    }

    fn dry_run(voters: &[u8], known: &[Candidate], failing: &[u8], leaving: &[u8]) -> Explanation {
        let status = QuorumStatus {
            granted: None,
            lack: None,
            grant: None,
            cluster: None,
            leader: None,
            voters: voters.iter().map(|number| voter(*number)).collect(),
            policy: VoterPolicy::default(),
            copies: Vec::new(),
        };
        explain(&status, known, &names(failing), &names(leaving))
    }

    fn candidates(numbers: core::ops::RangeInclusive<u8>) -> Vec<Candidate> {
        numbers.map(|number| candidate(number, "")).collect()
    }

    #[test]
    fn quorum_needs_a_majority_of_the_voters() {
        let explanation = dry_run(&[1, 2, 3], &candidates(1..=3), &[3], &[]);
        assert_eq!((explanation.has_quorum, explanation.needed, explanation.spare), (true, 2, 0));
        assert_eq!(explanation.advice, [Advice::AddNodes], "after that no voter may fail");
        assert!(!dry_run(&[1, 2, 3], &candidates(1..=3), &[2, 3], &[]).has_quorum);
        assert!(
            dry_run(&[1, 2, 3], &candidates(1..=9), &[4, 5, 6, 7, 8, 9], &[]).has_quorum,
            "non-voters do not matter"
        );
        assert_eq!(dry_run(&[], &candidates(1..=3), &[], &[]).advice, [Advice::NotFormed]);
    }

    #[test]
    fn leaving_voter_is_replaced_and_failing_voter_is_not() {
        let five = candidates(1..=5);
        assert!(!dry_run(&[1, 2, 3], &five, &[2, 3], &[]).has_quorum);
        let explanation = dry_run(&[1, 2, 3], &five, &[], &[2, 3]);
        assert!(explanation.has_quorum && explanation.voters.len() == 3, "{explanation:?}");
        assert!(!dry_run(&[1, 2, 3], &candidates(1..=3), &[], &[2, 3]).has_quorum, "nobody can take their places");
    }

    #[test]
    fn advice_names_witness_absent_voters_and_zones() {
        assert_eq!(dry_run(&[1, 2], &candidates(1..=2), &[], &[]).advice, [Advice::AddWitness, Advice::Even(2)]);
        assert_eq!(
            dry_run(&[1, 2, 3], &candidates(1..=2), &[], &[]).advice,
            [Advice::Absent(vec![voter(3).name]), Advice::AddWitness,]
        );
        let zoned = [candidate(1, "a"), candidate(2, "a"), candidate(3, "b")];
        assert_eq!(dry_run(&[1, 2, 3], &zoned, &[], &[]).advice, [Advice::Zone("a".to_string())]);
    }
}
