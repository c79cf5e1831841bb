//! Promotions that have ended their replica. The role is withdrawn meanwhile, so its member does not count the failure.
//! Among equal scores, the node whose attempt is longest ago gets the next one.

use alloc::vec::Vec;

use super::Primary;
use crate::{recovery::placement::PlacementFacts, types::NodeName, wire::UnitState};

/// The attempts for one role since its last promotion.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Attempts {
    /// The winner of the last election, until its attempt has ended.
    winner: Option<NodeName>,
    /// The earlier winners, the latest last.
    failed: Vec<NodeName>,
}

impl Primary {
    /// Notes the winners of elections, and their outcomes. Runs before the elections end.
    pub(super) fn update_attempts(&mut self) {
        let mut all = core::mem::take(&mut self.roles.attempts);
        all.retain(|replicas, Attempts { winner, failed }| {
            let (role, node) = (replicas.role(), winner.take());
            let is_promoted = node.as_ref().is_some_and(|node| self.promoted_nodes(&role).contains(node));
            if let Some(node) = node {
                if !self.has_ready_unit(replicas, &node) {
                    failed.retain(|other| *other != node);
                    failed.push(node);
                } else if self.units_in(&role, &[UnitState::Starting, UnitState::Stopping]).any(|(_, at)| *at == node) {
                    *winner = Some(node);
                }
            }
            self.catalog.services.contains_key(&role) && !is_promoted
        });
        for (replicas, election) in self.roles.elections.iter().filter(|(_, election)| election.order.is_won) {
            all.entry(replicas.clone()).or_default().winner = Some(election.order.candidate.clone());
        }
        self.roles.attempts = all;
    }

    pub(super) fn add_attempt_facts(&self, facts: &mut PlacementFacts) {
        for (replicas, attempts) in &self.roles.attempts {
            facts.failed_promotions.extend(attempts.failed.iter().map(|node| (replicas.role(), node.clone())).zip(1..));
        }
    }
}
