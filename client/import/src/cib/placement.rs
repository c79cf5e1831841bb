//! Turns the location scores of each service into its list of nodes.

use std::collections::{BTreeMap, BTreeSet};

use super::Converter;
use super::constraints::Link;
use super::values::add_scores;
use crate::model::{Count, MAX_LIST_LEN, Target, ranking};

type Nodes = BTreeSet<usize>;

impl Converter<'_> {
    pub(super) fn place_services(&mut self) {
        let (services, nodes) = (self.cluster.services.len(), self.cluster.nodes.len());
        if !self.spend(20 * services * nodes) {
            return;
        }
        let own: Vec<_> = (0..services).map(|index| self.own_nodes(index)).collect();
        let usable = self.usable_nodes(&own);
        self.check_joints(&usable);
        let (totals, stickiness) = self.group_scores();
        for (index, mut allowed) in own.into_iter().enumerate() {
            // `with` already keeps a service from the nodes that its earlier members cannot use.
            for &partner in self.cluster.services[index].partners.iter().filter(|other| !self.runs_with(index, **other))
            {
                allowed = &allowed & &usable[partner];
            }
            self.place(index, &allowed, &totals[index], stickiness[index]);
        }
    }

    /// Returns the nodes that the location constraints of a service allow.
    fn own_nodes(&self, service: usize) -> Nodes {
        let scores = &self.cluster.services[service].scores;
        let is_allowed = |node: &usize| scores.get(node).map_or(!self.properties.is_opt_in, |score| *score >= 0);
        (0..self.cluster.nodes.len()).filter(is_allowed).collect()
    }

    /// Returns for each service the nodes that it and all its partners may use.
    fn usable_nodes(&self, own: &[Nodes]) -> Vec<Nodes> {
        let (mut usable, mut has_changed) = (own.to_vec(), true);
        while std::mem::take(&mut has_changed) {
            for (index, service) in self.cluster.services.iter().enumerate() {
                for &partner in &service.partners {
                    if self.spend(1 + usable[index].len()) && !usable[index].is_subset(&usable[partner]) {
                        usable[index] = &usable[index] & &usable[partner];
                        has_changed = true;
                    }
                }
            }
        }
        usable
    }

    /// Refuses each colocation whose `with` takes nodes from a service that Pacemaker would run there alone.
    fn check_joints(&self, usable: &[Nodes]) {
        for &Link { service, target, constraint } in &self.joints {
            let other = target.service;
            let is_mutual = self.follows(other, service) && self.requires(service, other);
            if !is_mutual && !usable[service].is_subset(&usable[other]) {
                constraint
                    .refuse("a service runs with only one other, and that would keep one from nodes that it may use");
            }
        }
    }

    /// Returns the scores and the stickiness of each service. The first one of a group chooses the node, so it gets those
    /// of all. The ban of a later one only cancels a preference: placement avoids that node, but uses it if no other is left.
    fn group_scores(&self) -> (Vec<BTreeMap<usize, i64>>, Vec<i64>) {
        let mut totals = vec![BTreeMap::<usize, i64>::new(); self.cluster.services.len()];
        let mut stickiness = vec![0; totals.len()];
        for (index, service) in self.cluster.services.iter().enumerate() {
            // A clone that follows a single instance has no choice either.
            let chain = self.chain(index).into_iter().skip_while(|link| !self.is_on_one_node(*link));
            let root = chain.take_while(|link| self.is_on_one_node(*link)).last().unwrap_or(Target::service(index));
            if root.is_role {
                continue;
            }
            stickiness[root.service] = add_scores(stickiness[root.service], service.stickiness.unwrap_or(0));
            for (node, score) in &service.scores {
                let total = totals[root.service].entry(*node).or_default();
                *total = add_scores(*total, *score);
            }
        }
        (totals, stickiness)
    }

    fn place(&mut self, index: usize, allowed: &Nodes, totals: &BTreeMap<usize, i64>, stickiness: i64) {
        let chooses = self.root(index) == Target::service(index);
        let only_preferred = self.properties.is_opt_in || allowed.len() < self.cluster.nodes.len();
        let service = &mut self.cluster.services[index];
        let mut preferred: Vec<_> = ranking(totals).into_iter().filter(|node| allowed.contains(node)).collect();
        let [best, second] = [0, 1].map(|rank| preferred.get(rank).map_or(0, |node| totals[node]));
        service.failback = chooses && service.count == Count::Single && best > add_scores(second, stickiness);
        if only_preferred {
            preferred.extend(allowed.iter().filter(|node| totals.get(node).is_none_or(|score| *score <= 0)));
        } else if service.count == Count::EveryMember {
            preferred.clear();
        }
        if let Count::Instances(count) = &mut service.count {
            *count = allowed.len().clamp(1, *count);
            service.promoted = service.promoted.map(|promoted| promoted.min(*count));
        }
        preferred.truncate(MAX_LIST_LEN);
        (service.preferred, service.only_preferred) = (preferred, only_preferred);
        if only_preferred && allowed.is_empty() {
            self.refuse_service(index, "its location constraints allow no node");
        } else if only_preferred && allowed.len() > MAX_LIST_LEN {
            self.refuse_service(index, "its location constraints need a list of more than 64 nodes");
        }
    }
}
