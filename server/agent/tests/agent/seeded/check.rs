//! Checks the quorum invariants at every moment. It uses only the responses and publications of agents, not their
//! internal state.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::{
    quorum::{NoQuorumReason, QuorumStatus},
    types::{Epoch, ViewId},
};

use crate::seeded::host::Host;

/// The observations so far.
#[derive(Debug, Default)]
pub struct Checker {
    /// The view of each epoch under which an agent reported quorum.
    pub epochs: BTreeMap<Epoch, ViewId>,
    /// The grant that each agent has published last.
    published: BTreeMap<usize, (Epoch, ViewId)>,
    pub responses: u64,
    pub quorate: u64,
}

impl Checker {
    /// Checks the responses of all awake agents. They were asked at the same moment, and have run on for a while since.
    pub fn responses(&mut self, hosts: &[Host], responses: &[Option<QuorumStatus>]) {
        self.responses += responses.iter().flatten().count() as u64;
        let newest = self.epochs.last_key_value().map(|(epoch, _)| *epoch);
        let mut views = BTreeSet::new();
        for (number, response) in responses.iter().enumerate() {
            let Some((epoch, view, _)) = response.as_ref().and_then(|response| response.granted.as_ref()) else {
                continue;
            };
            self.quorate += 1;
            assert!(Some(*epoch) >= newest, "Q2: n{number} says yes under epoch {epoch} after {newest:?}");
            let known = self.epochs.entry(*epoch).or_insert_with(|| view.clone());
            assert_eq!(known, view, "Q2: n{number} has epoch {epoch} for another view than others had");
            views.insert(view);
            assert!(views.len() == 1, "Q1: n{number} says yes for {view}, and others do for another view: {views:?}");
        }
        self.check_loss_before_grant(hosts, responses);
    }

    /// Checks that an agent publishes quorum only after all agents with quorum for another view have published its
    /// loss. Agents that have just stopped in favour of the next grant are exempt (Q3).
    fn check_loss_before_grant(&mut self, hosts: &[Host], responses: &[Option<QuorumStatus>]) {
        let mut granted = Vec::new();
        for host in hosts {
            let now = host.agent.as_ref().and_then(|agent| agent.handle.watch_quorum().borrow().granted.clone());
            let before = match &now {
                Some(now) => self.published.insert(host.number, now.clone()),
                None => self.published.remove(&host.number),
            };
            granted.extend(now.filter(|now| before.as_ref() != Some(now)).map(|now| (host.number, now)));
        }
        let renews = |number: usize| {
            responses[number].as_ref().is_some_and(|status| status.lack == Some(NoQuorumReason::Renewing))
        };
        for (winner, (epoch, view)) in granted {
            let loser = self.published.iter().find(|(other, grant)| {
                hosts[**other].is_awake() && grant.1 != view && grant.0 < epoch && !renews(**other)
            });
            assert!(loser.is_none(), "Q3: n{winner} is told of epoch {epoch} for {view}, but not yet {loser:?}");
        }
    }
}
