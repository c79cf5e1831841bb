//! The view that a controller proposes: in full, or as the difference from an earlier view.

use alloc::vec::Vec;

use crate::types::{Member, Members, ViewId, ViewRecord};

/// A proposed view.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Proposal {
    /// Its identity.
    pub id: ViewId,
    /// Its members in rank order.
    pub members: Members,
}

/// A proposed view, as the difference from an earlier view.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ProposalDiff {
    /// The identity of the proposed view.
    pub id: ViewId,
    /// The earlier view.
    pub base: ViewId,
    /// The members that the earlier view lacks.
    pub added: Vec<Member>,
    /// All members in rank order, as positions among those of the earlier view, followed by the added ones.
    pub positions: Vec<u32>,
}

impl ProposalDiff {
    /// Returns the difference between a proposal and `base`.
    #[must_use]
    pub fn between(base: &ViewRecord, proposal: &Proposal) -> Self {
        let mut added = Vec::new();
        let position = |member: &Member| {
            let kept = base.members.position(&member.identity.name).filter(|&at| base.members[at] == *member);
            kept.unwrap_or_else(|| {
                added.push(member.clone());
                base.members.len() + added.len() - 1
            }) as u32
        };
        let positions = proposal.members.iter().map(position).collect();
        Self { id: proposal.id.clone(), base: base.id.clone(), added, positions }
    }

    /// Returns the proposal; none if a position is out of range.
    #[must_use]
    pub fn apply(&self, base: &ViewRecord) -> Option<Proposal> {
        let member = |&at: &u32| {
            base.members[..].get(at as usize).or_else(|| self.added.get(at as usize - base.members.len())).cloned()
        };
        Some(Proposal { id: self.id.clone(), members: self.positions.iter().map(member).collect::<Option<_>>()? })
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec, vec::Vec};

    use super::{Member, Proposal, ProposalDiff, ViewId, ViewRecord};
    use crate::types::{Boot, Identity, Incarnation, NodeId, NodeName};

    fn member((number, boot): (u32, u64)) -> Member {
        let name = NodeName::new(&format!("n{number}")).unwrap();
        let identity = Identity { name, id: NodeId::default(), boot: Boot { count: boot, id: [0; 16] } };
        Member::new(identity, Incarnation(1))
    }

    #[test]
    fn v1_difference_has_only_new_boots_and_restores_the_proposal() {
        let id = |number| ViewId { incarnation: Incarnation(number), controller: member((0, 1)).identity.name };
        let base = ViewRecord::plain(id(1), (0..5).map(|number| member((number, 1))).collect(), vec![]);
        let members = [(3, 1), (0, 1), (1, 2), (7, 1)].into_iter().map(member).collect();
        let proposal = Proposal { id: id(2), members };
        let diff = ProposalDiff::between(&base, &proposal);
        assert_eq!(diff.added, Vec::from([(1, 2), (7, 1)].map(member)));
        assert_eq!(diff.apply(&base), Some(proposal));
        assert_eq!(ProposalDiff { positions: vec![7], ..diff }.apply(&base), None);
    }
}
