//! Checker of the quorum invariants. As in the simulator, it uses the nodes' answers and publications, not their
//! internal state.

use std::collections::BTreeMap;

use quorate_core::types::{Epoch, ViewId};

use crate::{lease::world::NODES, shared::Violation};

/// The publications so far, as far as the invariants need them.
#[derive(Clone, Debug, Default, Hash)]
pub struct Invariants {
    /// The last quorum status that each node published.
    pub published: [Option<(Epoch, ViewId)>; NODES],
    /// The view of each epoch under which any node had quorum.
    pub epochs: BTreeMap<Epoch, ViewId>,
    pub violation: Option<Violation>,
}

impl Invariants {
    /// Records a violation, unless an earlier one exists.
    pub fn fail(&mut self, invariant: &'static str, message: String) {
        self.violation.get_or_insert(Violation { invariant, what: message });
    }

    /// Checks a node's report that it has gained or lost quorum. Epochs rise (Q2). Each node that had quorum for
    /// another view has already reported its loss (Q3), unless it is `excused`: suspended, or stopped in favour of the
    /// next grant.
    pub fn on_quorum(&mut self, number: usize, granted: Option<(Epoch, ViewId)>, excused: impl Fn(usize) -> bool) {
        self.published[number] = granted.clone();
        let Some((epoch, view)) = granted else { return };
        let highest = self.epochs.last_key_value().map(|(highest, _)| *highest);
        let known = self.epochs.entry(epoch).or_insert_with(|| view.clone()).clone();
        if known != view {
            return self.fail("Q2", format!("n{number} has epoch {epoch} for {view}, others for {known}"));
        }
        let is_shared = self
            .published
            .iter()
            .filter(|published| published.as_ref().is_some_and(|(published, _)| *published == epoch))
            .count()
            > 1;
        if highest.is_some_and(|highest| highest > epoch) && !is_shared {
            return self.fail("Q2", format!("n{number} is granted epoch {epoch} after {highest:?}"));
        }
        let differs = |other: &usize| self.published[*other].as_ref().is_some_and(|(_, published)| *published != view);
        if let Some(loser) = (0..NODES).filter(differs).find(|other| !excused(*other)) {
            self.fail(
                "Q3",
                format!("n{number} is granted {view} while n{loser} was told of {:?}", self.published[loser]),
            );
        }
    }

    /// Checks that all nodes that would report quorum have it for the same view (Q1).
    pub fn check_exclusive(&mut self, grants: &[(usize, Epoch, ViewId)]) {
        let mut pairs = grants.windows(2);
        if let Some([(first_node, _, first), (other, epoch, second)]) = pairs.find(|pair| pair[0].2 != pair[1].2) {
            self.fail("Q1", format!("n{other} has quorum for {second}, epoch {epoch}, and n{first_node} for {first}"));
        }
    }
}
