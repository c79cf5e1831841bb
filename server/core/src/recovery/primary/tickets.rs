//! Tickets at the primary. A *ticket* is the right to run a set of services in one site. The site's primary acts on the
//! tickets that it holds. The cluster above, in which a *seat* represents each site, places them like services.

use alloc::{collections::BTreeSet, format};

use super::{Outbox, Primary};
use crate::{
    recovery::{PlannedChange, placement::PlacementFacts},
    types::{Instant, NodeName, ServiceName, Slot, service::Failover},
    wire::{SiteProblem, UnitState},
};

/// The tickets of a cluster in the cluster above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Tickets {
    /// Tickets that the cluster holds.
    pub held: BTreeSet<ServiceName>,
    /// Tickets that the cluster returns once all services that need them have stopped.
    pub ending: BTreeSet<ServiceName>,
}

impl Primary {
    /// Handles an update of the cluster's tickets.
    pub fn on_tickets(&mut self, now: Instant, tickets: &Tickets) -> Outbox {
        let has_changed = self.update_ticket_handover(now, *tickets != Tickets::default());
        if self.tickets.as_ref() == Some(tickets) && !has_changed {
            return Outbox::new();
        }
        if let Some(previous) = self.tickets.replace(tickets.clone()) {
            tickets.held.difference(&previous.held).for_each(|ticket| self.reset_failures(ticket));
            for ticket in previous.held.difference(&tickets.held) {
                if self.has_unconfirmed_start(ticket) {
                    self.unconfirmed_starts.insert(ticket.clone(), now);
                }
            }
        }
        self.reconcile(now)
    }

    /// Resets the failed attempts of the services of a ticket.
    fn reset_failures(&mut self, ticket: &ServiceName) {
        let units = self.reported_units();
        let failed = units.filter(|(unit, _)| unit.state == UnitState::Failed && unit.ticket.as_ref() == Some(ticket));
        let failed: BTreeSet<_> = failed.map(|(unit, node)| (unit.slot.clone(), node.clone())).collect();
        self.restarts.extend(failed);
    }

    /// Returns whether a member may be starting an instance that neither a report nor a name shows yet.
    fn has_unconfirmed_start(&self, ticket: &ServiceName) -> bool {
        self.members.values().any(|member| {
            let mut orders = member.sent_orders.iter().flat_map(|orders| &orders.units).filter(|order| order.start);
            orders.any(|order| {
                let service = self.service_of(&order.slot);
                service.is_some_and(|service| service.ticket.as_ref() == Some(ticket) && !service.is_exclusive())
                    && member.units.get(&order.slot).is_none_or(|unit| unit.state == UnitState::Failed)
            })
        })
    }

    /// Whether the cluster has a ticket.
    pub(in crate::recovery) fn has_ticket(&self, ticket: &ServiceName) -> bool {
        self.tickets.as_ref().is_some_and(|tickets| tickets.held.contains(ticket))
    }

    /// Whether the cluster has lost a ticket, with no time for an orderly stop.
    pub(super) fn has_lost_ticket(&self, ticket: &ServiceName) -> bool {
        let has = |tickets: &Tickets| tickets.held.contains(ticket) || tickets.ending.contains(ticket);
        self.tickets.as_ref().is_some_and(|tickets| !has(tickets))
    }

    /// Adds the seats' reports about their sites. A site keeps its ticket regardless of the ticket's `needs`.
    pub(super) fn add_site_facts(&self, facts: &mut PlacementFacts) {
        for (node, member) in &self.members {
            let Some(site) = self.site_state(node) else { continue };
            for (name, ticket) in &self.catalog.services {
                let key = (name.clone(), node.clone());
                let unit =
                    member.units.get(&Slot { service: name.clone(), index: 0 }).filter(|unit| unit.state.is_live());
                // Only a ticket that keeps running ignores obstacles: one that has to restart is placed anew.
                let (is_live, runs_on) = (unit.is_some(), unit.is_some_and(|unit| self.is_current(unit)));
                facts
                    .site_obstacles
                    .extend(site.obstacle(ticket).filter(|_| !runs_on).map(|reason| (key.clone(), reason)));
                let problem = site.tickets.get(name).and_then(|services| services.problem.clone());
                let is_pinned = is_live && ticket.failover == Failover::Manual;
                facts.site_problems.extend(problem.filter(|_| !is_pinned).map(|problem| (key, problem)));
            }
        }
    }

    /// Turns each forecast move of a ticket into a stop, if its services would not work in the target site.
    pub(super) fn mark_failing_ticket_moves(&self, changes: &mut [PlannedChange]) {
        for change in changes {
            let problem = |site: &NodeName| {
                let (kind, reason) = self.site_state(site)?.tickets.get(&change.slot.service)?.problem.as_ref()?;
                (*kind != SiteProblem::EarlierFailure).then(|| format!("{site}: {reason}"))
            };
            if let Some(reason) = change.to.as_ref().and_then(problem) {
                (change.to, change.reason) = (None, reason);
            }
        }
    }
}
