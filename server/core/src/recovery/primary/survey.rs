//! The survey of a site: which tickets its processes use, and whether the services of each ticket work (H10). A
//! *ticket* is the right, given by the cluster above, to run a set of services in this site.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
};

use super::{Primary, forecast::obstacles_text};
use crate::{
    database::fencing::DutyKind,
    recovery::{
        SiteSurvey, TicketSurvey,
        placement::{Eligibility, Obstacle, PlacementFacts, of_service, place},
    },
    types::{
        Instant, NodeName, ServiceName, Slot,
        service::{LossTimes, Service},
    },
    wire::{Stage, UnitState},
};

/// Services, each with a reason.
type Reasons<'a> = BTreeMap<&'a ServiceName, String>;

impl Primary {
    /// Returns the survey; none until all members have reported, and the tickets of the site are known.
    pub(in crate::recovery) fn survey(
        &self,
        now: Instant,
        has_name: impl Fn(&ServiceName) -> bool,
    ) -> Option<SiteSurvey> {
        let held = &self.tickets.as_ref().filter(|_| self.stage != Stage::Prepare)?.held;
        let mut survey = SiteSurvey { in_use: held.clone(), shuts_down: self.shuts_down, ..SiteSurvey::default() };
        self.find_processes(now, has_name, &mut survey);
        let ready =
            self.reported_units().filter(|(unit, _)| unit.state == UnitState::Ready).map(|(unit, _)| &unit.slot);
        let finished = self.placement.units.iter().filter(|(slot, node)| self.catalog.is_finished(slot, node));
        survey.ready = ready.chain(finished.map(|(slot, _)| slot)).map(|slot| slot.service.clone()).collect();
        let tickets: BTreeSet<_> = self.order.iter().filter_map(|service| service.ticket.clone()).collect();
        if tickets.is_empty() {
            return Some(survey);
        }
        let (mut failures, mut obstacles) = (self.service_failures(&survey.ready), self.service_obstacles(tickets));
        let (unfenced, fenced) = (self.unfenced_slots(), self.catalog.fenced_tickets());
        let mut idle = BTreeSet::new();
        for service in self.order.iter() {
            let (name, Some(ticket)) = (&service.name, &service.ticket) else { continue };
            let slowest = (name.clone(), service.loss_timeout);
            let new = TicketSurvey {
                slowest: slowest.clone(),
                is_ready: true,
                is_disabled: true,
                requires_fencing: fenced.contains(ticket),
                failure: None,
                obstacle: None,
                wait_reason: None,
                generation: 0,
            };
            let services = survey.tickets.entry(ticket.clone()).or_insert(new);
            if slowest.1 > services.slowest.1 {
                services.slowest = slowest;
            }
            services.is_ready &= self.is_ready_or_stopped(name);
            if !self.catalog.is_wanted(name) || service.requires.iter().any(|required| idle.contains(required)) {
                idle.insert(name);
            }
            services.is_disabled &= idle.contains(name);
            services.failure = services.failure.take().or(failures.remove(name));
            services.obstacle = services.obstacle.take().or(obstacles.remove(name));
            if let Some(node) = unfenced.get(&Slot { service: name.clone(), index: 0 }) {
                services.wait_reason = Some(format!("{name} waits in its site until {node} is fenced"));
            } else if self.lacks_candidate(service) {
                services.wait_reason = Some(format!("no instance of {} can be promoted", name.without_role()));
            }
            services.generation += service.revision + self.generations.get(name).copied().unwrap_or_default();
        }
        Some(survey)
    }

    /// Returns whether a service is a role that none of its running replicas may have.
    fn lacks_candidate(&self, service: &Service) -> bool {
        service.as_role().is_some_and(|(replicas, _)| !self.active_nodes(replicas).is_empty())
            && self.stage == Stage::Recovered
            && of_service(&self.placement.units, &service.name).next().is_none()
    }

    /// Notes the tickets under which a process may run.
    fn find_processes(&self, now: Instant, has_name: impl Fn(&ServiceName) -> bool, survey: &mut SiteSurvey) {
        // A node lost before this primary began may have run any service, so no ticket is free for the first moments.
        let is_recent = |time: Instant| now.since(time) < LossTimes::LOCAL.ttl;
        survey.has_unknown_process = is_recent(self.started_at);
        let starts = self.unconfirmed_starts.iter().filter(|(_, time)| is_recent(**time));
        survey.in_use.extend(starts.map(|(ticket, _)| ticket.clone()));
        for member in self.members.values() {
            for unit in member.units.values().filter(|unit| unit.state != UnitState::Failed) {
                // The current definitions may give the instance another ticket, or that of its group, so both count.
                let defined = self.defined_ticket(&unit.slot);
                for ticket in unit.ticket.iter().chain(defined.filter(|_| unit.state.is_live())) {
                    survey.in_use.insert(ticket.clone());
                    if unit.safety.is_stuck {
                        survey.failed_stops.insert(ticket.clone(), unit.slot.service.clone());
                    }
                }
            }
        }
        for (slot, duty) in &self.catalog.fencing.duties {
            match self.service_of(slot) {
                Some(service) => survey.in_use.extend(self.catalog.ticket_of(service).cloned()),
                None => survey.has_unknown_process |= self.unit(slot, &duty.holder.name).is_none(),
            }
        }
        for (slot, _) in self.lost_duties().filter(|(_, duty)| duty.kind == DutyKind::FailedStop) {
            survey.failed_stops.extend(self.defined_ticket(slot).map(|ticket| (ticket.clone(), slot.service.clone())));
        }
        let with_name = self.order.iter().filter(|service| service.ticket.is_some() && has_name(&service.name));
        survey.in_use.extend(with_name.filter_map(|service| service.ticket.clone()));
    }

    fn defined_ticket(&self, slot: &Slot) -> Option<&ServiceName> {
        self.catalog.ticket_of(self.service_of(slot)?)
    }

    fn is_ready_or_stopped(&self, name: &ServiceName) -> bool {
        let is_ready = |(slot, node): &(Slot, NodeName)| {
            self.catalog.is_finished(slot, node)
                || self.unit(slot, node).is_some_and(|unit| unit.state == UnitState::Ready)
        };
        let mut units = of_service(&self.placement.units, name).peekable();
        !self.catalog.is_wanted(name) || units.peek().is_some() && units.all(is_ready)
    }

    /// Returns the services that keep failing, or require a service that does. Placement tries all other nodes first.
    fn service_failures(&self, ready: &BTreeSet<ServiceName>) -> Reasons<'_> {
        let mut failures = Reasons::new();
        for service in self
            .order
            .iter()
            .filter(|definition| !ready.contains(&definition.name) && self.catalog.is_wanted(&definition.name))
        {
            let failure = |at @ (slot, node): &(Slot, NodeName)| {
                let unit = self.unit(slot, node).filter(|unit| self.is_current(unit) && !self.restarts.contains(at))?;
                (unit.late && unit.tries > service.restart.tries).then_some(&unit.reason)
            };
            let mut units = of_service(&self.placement.units, &service.name).map(failure);
            let own_failure = units.next().flatten().filter(|_| units.all(|reason| reason.is_some()));
            let own_failure = own_failure.map(|reason| format!("{} keeps failing: {reason}", service.name));
            let reason = own_failure.or_else(|| {
                self.catalog.requirements(service).find_map(|dependency| failures.get(dependency).cloned())
            });
            failures.extend(reason.map(|reason| (&service.name, reason)));
        }
        failures
    }

    /// Returns the services that would have no node if the site had these tickets. Services that wait for an operator
    /// or for fencing are left out: another site must not take over because of them.
    fn service_obstacles(&self, tickets: BTreeSet<ServiceName>) -> Reasons<'_> {
        let mut facts = PlacementFacts { tickets: Some(tickets), ..self.facts() };
        // Replicas start only with their ticket. And a role that waits for data must not give the ticket away.
        for (role, replicas, rules) in self.all_roles().filter(|(role, ..)| role.ticket.is_some()) {
            let usable: BTreeSet<_> = self.members.keys().filter(|node| !self.is_excluded(replicas, node)).collect();
            let ready = usable.len();
            let fitness = match self.awaited_node(&role.name, replicas) {
                _ if self.is_live(replicas) => Eligibility::Score(0),
                Some(node) if self.is_excluded(replicas, &node) => Eligibility::Barred(Obstacle::Lag(node)),
                _ if ready < rules.min_ready as usize => {
                    Eligibility::Barred(Obstacle::TooFewReplicas { ready, needed: rules.min_ready })
                }
                _ if let Some(node) = self.missing_in_sync_node(replicas, &usable) => {
                    Eligibility::Barred(Obstacle::Lag(node))
                }
                _ if let Some(obstacle) = self.missing_first_scores(replicas, rules, &usable, &usable) => {
                    Eligibility::Barred(obstacle)
                }
                _ => Eligibility::Score(0),
            };
            let nodes = self.members.keys().map(|node| (role.name.clone(), node.clone()));
            facts.eligibility.extend(nodes.map(|key| (key, fitness.clone())));
            // The node with the data lacks none.
            if let Eligibility::Barred(Obstacle::Lag(node)) = fitness
                && self.catalog.drained.contains_key(&node)
            {
                facts.eligibility.insert((role.name.clone(), node), Eligibility::Barred(Obstacle::Drained));
            }
        }
        let placement = place(&self.catalog, &self.levels, &facts);
        let (mut reasons, mut waiting) = (Reasons::new(), BTreeSet::new());
        let is_unplaced = |service: &&Service| of_service(&placement.units, &service.name).next().is_none();
        for service in self.order.iter().map(AsRef::as_ref).filter(is_unplaced) {
            let awaits_operator_or_fencing = |(_, reason): &(NodeName, Obstacle)| {
                matches!(
                    reason,
                    Obstacle::Unfenced | Obstacle::After(_) | Obstacle::Unconfirmed | Obstacle::Maintenance
                )
            };
            let mut required = service.requires.iter().chain(&service.placement.with);
            match placement.unplaced.get(&Slot { service: service.name.clone(), index: 0 }) {
                Some(obstacles)
                    if !obstacles.iter().any(awaits_operator_or_fencing)
                        && !required.any(|dependency| waiting.contains(dependency)) =>
                {
                    let reason = format!("{} can run on no node ({})", service.name, obstacles_text(obstacles));
                    reasons.insert(&service.name, reason);
                }
                _ => waiting.extend([&service.name]),
            }
        }
        reasons
    }
}
