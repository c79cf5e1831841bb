//! Forecasts of a failure, a drain or a change of definitions. They use the same decisions as recovery itself (U9).

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{Lead, conflicts::Conflict, duties::stop_delays, fencing::with_margin, in_order};
use crate::{
    database::{
        catalog::{Catalog, Intent},
        fencing::{Duty, DutyKind},
    },
    recovery::{
        placement::{Facts, Goal, Obstacle, of_service, place},
        status::{Question, Shift},
    },
    types::{
        Duration, NodeName, ServiceName, Slot,
        service::{Failover, InTransition, LossTimes, WithoutQuorum},
    },
};

/// Maximum number of nodes that an explanation names when it says why an instance does not run on them.
const NAMED: usize = 16;

/// Returns the longest time from the first grant without a lost node to the start of each single instance elsewhere, if
/// only a timeout decides that start.
#[must_use]
pub fn failover_times(catalog: &Catalog) -> BTreeMap<ServiceName, Duration> {
    let order = in_order(catalog, &catalog.levels());
    let delays = stop_delays(order.iter().rev().map(AsRef::as_ref));
    let mut unbounded = BTreeSet::new();
    let mut times = BTreeMap::new();
    for service in order.iter().filter(|service| service.is_exclusive()) {
        if service.failover == Failover::Manual
            || catalog.requires_fencing(service)
            || service.needs().any(|on| unbounded.contains(on))
        {
            unbounded.insert(&service.name);
            continue;
        }
        let own = match delays.get(&service.name) {
            None if service.loss_time() <= LossTimes::LOCAL.most => service.loss_time() + LossTimes::LOCAL.margin,
            delay => with_margin(service.loss_time() + delay.copied().unwrap_or_default()),
        };
        let time = service.needs().filter_map(|on| times.get(on).copied()).fold(own, Duration::max);
        times.insert(service.name.clone(), time);
    }
    times
}

/// Returns the longest time that each service with fencing and its dependents have to stop on a lost node. No device acts before that.
#[must_use]
pub fn fence_waits(catalog: &Catalog) -> BTreeMap<ServiceName, Duration> {
    let order = in_order(catalog, &catalog.levels());
    let delays = stop_delays(order.iter().rev().map(AsRef::as_ref));
    let fenced = order.iter().filter(|service| catalog.requires_fencing(service));
    fenced.map(|one| (one.name.clone(), one.loss_time() + delays.get(&one.name).copied().unwrap_or_default())).collect()
}

impl Lead {
    /// Returns the instances that would move or restart, if the cluster keeps quorum.
    pub(in crate::recovery) fn what_if(&self, question: &Question) -> Vec<Shift> {
        let mut catalog = question.catalog.clone().unwrap_or_else(|| Catalog::clone(&self.catalog));
        catalog.drained.extend(question.drained.iter().map(|node| (node.clone(), String::new())));
        catalog.fencing.duties.retain(|_, duty| !question.gone.contains(&duty.holder.name));
        let mut then = Self { rollouts: <_>::default(), ..self.clone() };
        then.set_catalog(Arc::new(catalog));
        then.posts.retain(|node, _| !question.gone.contains(node));
        then.goal.units.retain(|(_, node)| !question.gone.contains(node));
        then.decide();
        let now = place(&self.catalog, &self.levels, &Facts { immobile: BTreeMap::new(), ..self.facts() });
        let mut shifts =
            shifts(&self.before_moves(now, &(&question.gone | &question.drained)), &then.final_goal(), &then.catalog);
        for shift in shifts.iter_mut().filter(|shift| shift.to.is_some()) {
            if shift.to.as_ref().is_some_and(|node| then.catalog.is_finished(&shift.slot, node)) {
                shift.why = String::from("it has finished, and does not run again");
            } else if let Some(node) = shift.from.as_ref().filter(|node| question.gone.contains(*node)) {
                shift.why = self.failover_condition(&shift.slot, node);
            } else if let Some(why) = shift.to.as_ref().and_then(|node| then.start_condition(&shift.slot, node)) {
                shift.why = why;
            }
        }
        for shift in shifts.iter_mut().filter(|shift| shift.to.is_some()) {
            let name = &shift.slot.service;
            let present_obstacle = || self.group_obstacle(name).filter(|_| question.catalog.is_none());
            if let Some(why) = then.group_obstacle(name).or_else(present_obstacle) {
                let stays =
                    shift.from.clone().is_some_and(|node| then.goal.units.contains(&(shift.slot.clone(), node)));
                shift.why = format!("it starts nowhere while {why}{}", if stays { ", so its group stays" } else { "" });
                shift.to.take_if(|_| question.catalog.is_none());
            } else if let Some(node) = shift.to.as_ref().filter(|node| self.lacks_programs(name, node)) {
                let separator = if shift.why.is_empty() { "" } else { "; " };
                shift.why += &format!("{separator}it may fail: its probe misses a program on {node}");
            }
        }
        if question.catalog.is_none() {
            self.drop_troubled_sites(&mut shifts);
        }
        for shift in shifts.iter_mut().filter(|shift| shift.to.is_none()) {
            // A move may be under way.
            let is_live = |node: &&NodeName| self.is_live_in(&shift.slot, node);
            if !self.rolls(&shift.slot.service) && shift.from.as_ref().is_some_and(|node| !is_live(&node)) {
                shift.from = self.posts.keys().find(is_live).or(shift.from.as_ref()).cloned();
            }
            if let Some(duty) = self.catalog.fencing.duties.get(&shift.slot).filter(|duty| self.heir(duty).is_none()) {
                shift.from = None;
                shift.why += &format!("; but it may still run on {}, which is lost", duty.holder.name);
            }
        }
        let rollouts = if question.catalog.is_some() { then.find_rollouts() } else { self.rollouts.clone() };
        // A version that fails soon after each start halts its rolling change only between its starts.
        let is_halted = |name: &ServiceName| rollouts.halted.contains_key(name) || rollouts.failures.contains_key(name);
        for shift in shifts.iter_mut().filter(|one| is_halted(&one.slot.service)) {
            let stays = |node: &NodeName| {
                !question.gone.contains(node) && rollouts.queued.contains(&(shift.slot.clone(), node.clone()))
            };
            let Some(node) = shift.from.clone().filter(stays) else { continue };
            if question.catalog.is_none() {
                shift.why = format!("not while its change is halted: it runs on unchanged on {node}");
            } else if shift.to.is_none() {
                shift.from = None;
                shift.why += &format!("; so the change halts, and it runs on unchanged on {node}");
            }
        }
        shifts.extend(then.restarts(!question.gone.is_empty()));
        shifts
    }

    /// Returns the goal after the stops of the instances that lose their places. Their groups may move only then.
    fn final_goal(&self) -> Goal {
        let mut facts = Facts { immobile: BTreeMap::new(), ..self.facts() };
        loop {
            let (goal, before) = (place(&self.catalog, &self.levels, &facts), facts.running.len());
            facts.running.retain(|(slot, _)| !goal.unplaced.contains_key(slot) || self.rolls(&slot.service));
            if facts.running.len() == before {
                return goal;
            }
        }
    }

    /// Returns whether the instances of a service stop one at a time, and so keep running while they are unplaced.
    fn rolls(&self, name: &ServiceName) -> bool {
        self.catalog.services.get(name).is_some_and(|service| service.rolls())
    }

    /// Returns a text that names the instance whose end a start would wait for, unless an orderly stop ends that
    /// instance.
    fn start_condition(&self, slot: &Slot, node: &NodeName) -> Option<String> {
        let service = self.service_of(slot)?;
        let is_in_group = |other: &Slot| {
            other == slot || self.service_of(other).is_some_and(|member| self.catalog.share_a_node(service, member))
        };
        let stuck = self.reported_units().find(|(unit, _)| unit.safety.is_stuck && is_in_group(&unit.slot));
        let failed_stop =
            stuck.map(|(unit, at)| format!("only after {} has ended on {at}, where it fails to stop", unit.slot));
        failed_stop.or_else(|| {
            self.conflicts(service, slot, node).find_map(|Conflict { slot, duty }| {
                let at = &duty.holder.name;
                if !self.catalog.services.contains_key(&slot.service) {
                    return Some(format!("only after the removed service {slot} is known to have ended"));
                }
                let stays = self.unit(slot, at).is_none_or(|unit| unit.safety.is_stuck || unit.kept);
                stays.then(|| format!("only after {slot} has ended on {at}, since it may use the same storage"))
            })
        })
    }

    /// Returns a goal in which the instances that have yet to leave these nodes, or to reach them, have not moved.
    fn before_moves(&self, mut goal: Goal, nodes: &BTreeSet<NodeName>) -> Goal {
        for (unit, node) in self.reported_units().filter(|(unit, _)| unit.state.is_live()) {
            let is_awaited = |(slot, at): &(Slot, NodeName)| {
                *slot == unit.slot && (nodes.contains(node) || nodes.contains(at)) && !self.is_live_in(slot, at)
            };
            let target = of_service(&goal.units, &unit.slot.service).find(|target| is_awaited(target)).cloned();
            if let Some(target) = target {
                goal.units.remove(&target);
                goal.units.insert((unit.slot.clone(), node.clone()));
            }
        }
        goal
    }

    /// Returns the proof that an instance needs after the loss of its node; empty if it needs none.
    fn failover_condition(&self, slot: &Slot, node: &NodeName) -> String {
        let mut group = self.service_of(slot).into_iter().flat_map(|one| self.catalog.group_chain(one));
        let level = self.service_of(slot).map_or(0, |service| service.level);
        let is_below = |(other, duty): (&Slot, &Duty)| {
            duty.kind == DutyKind::Manual && duty.holder.name == *node && self.level_of(&other.service) < level
        };
        let is_manual =
            group.any(|one| one.failover == Failover::Manual) || self.catalog.fencing.duties.iter().any(is_below);
        let is_awaited = |(other, duty): &(&Slot, &Duty)| {
            let pair = self.service_of(slot).zip(self.service_of(other));
            let is_in_group = pair.is_some_and(|(own, other)| {
                self.catalog.share_a_node(own, other) && self.catalog.requires_fencing(own)
            });
            duty.kind != DutyKind::Timed && (*other == slot || duty.holder.name == *node && is_in_group)
        };
        let duties = &self.catalog.fencing.duties;
        let awaited = duties.iter().filter(is_awaited);
        match awaited.max_by_key(|(other, duty)| (duty.kind != DutyKind::Fencing, *other == slot)) {
            Some((slot, duty))
                if duty.kind == DutyKind::Fencing && (self.would_fence(node) || self.expiry(slot, duty).is_some()) =>
            {
                format!("after {node} is fenced")
            }
            None if !is_manual => {
                let waits = |on: &&ServiceName| {
                    let duty = duties.get(&Slot { service: (*on).clone(), index: 0 });
                    duty.is_some_and(|duty| duty.kind != DutyKind::Timed && duty.holder.name == *node)
                };
                let on = self.service_of(slot).and_then(|service| service.needs().find(waits));
                on.map(|on| format!("only after {on} has its proof")).unwrap_or_default()
            }
            _ => String::from("only after an operator has confirmed that it has ended"),
        }
    }

    /// Returns the instances that restart on their nodes although their definitions stay, or whose restart must wait or cannot succeed.
    fn restarts(mut self, has_transition: bool) -> Vec<Shift> {
        let services =
            self.catalog.services.values().filter(|one| has_transition && one.in_transition == InTransition::Restart);
        let by_transition: BTreeSet<_> = services.map(|service| service.name.clone()).collect();
        for name in &by_transition {
            *self.generations.entry(name.clone()).or_default() += 1;
        }
        let ending = self.ending_units();
        let restart = |(slot, node): &(Slot, NodeName)| {
            let obstacle = self.obstacle_after_stops(&slot.service, &ending);
            let why = if let Some(obstacle) = &obstacle {
                format!("it stops, and starts nowhere while {obstacle}")
            } else if by_transition.contains(&slot.service) {
                String::from("it restarts at each change of members")
            } else if !self.is_current(self.unit(slot, node)?) {
                format!("it stops, and starts {}", self.start_condition(slot, node)?)
            } else {
                let mut required = self.catalog.requirements(self.service_of(slot)?);
                format!("it restarts, since it requires {}", required.find(|on| !self.serves(on, node, &ending))?)
            };
            let to = obstacle.is_none().then(|| node.clone());
            Some(Shift { slot: slot.clone(), from: Some(node.clone()), to, why })
        };
        let units = ending.intersection(&self.goal.units);
        units.filter(|(slot, node)| !self.catalog.is_finished(slot, node)).filter_map(restart).collect()
    }

    /// Returns the instances that would stop if the loss of these nodes ended quorum.
    pub(in crate::recovery) fn without_quorum(&self, gone: &BTreeSet<NodeName>, why: &str) -> Vec<Shift> {
        let stops = |unit @ (slot, node): &&(Slot, NodeName)| {
            let carries_on =
                self.service_of(slot).is_some_and(|service| service.without_quorum == WithoutQuorum::CarryOn);
            let survives = !gone.contains(node)
                && (carries_on || self.catalog.kept.contains(*unit) && !self.is_ticket_record(unit));
            !survives && !self.catalog.is_finished(slot, node)
        };
        let units = self.goal.units.iter().filter(stops).cloned();
        units.map(|(slot, node)| Shift { slot, from: Some(node), to: None, why: why.into() }).collect()
    }
}

/// Returns the differences between two goals.
fn shifts(now: &Goal, then: &Goal, catalog: &Catalog) -> Vec<Shift> {
    let mut shifts = Vec::new();
    let mut came: BTreeSet<&(Slot, NodeName)> = then.units.difference(&now.units).collect();
    for (slot, from) in now.units.difference(&then.units) {
        let to = came.iter().find(|(other, _)| other == slot).copied();
        if let Some(to) = to {
            came.remove(to);
        }
        let why = match (to, then.unplaced.get(slot)) {
            (Some(_), _) => String::new(),
            (None, Some(obstacles)) => obstacles_text(obstacles),
            (None, None) => String::from(match catalog.intents.get(&slot.service) {
                _ if !catalog.services.contains_key(&slot.service) => "the service was removed",
                Some(Intent::Stopped) => "the service is stopped",
                Some(Intent::Disabled(_)) => "the service is disabled",
                None => "fewer instances are needed",
            }),
        };
        shifts.push(Shift { slot: slot.clone(), from: Some(from.clone()), to: to.map(|(_, node)| node.clone()), why });
    }
    for (slot, to) in came {
        shifts.push(Shift { slot: slot.clone(), from: None, to: Some(to.clone()), why: String::new() });
    }
    for (slot, obstacles) in then.unplaced.iter().filter(|(slot, _)| !now.unplaced.contains_key(*slot)) {
        if !shifts.iter().any(|shift| shift.slot == *slot) {
            let why = obstacles_text(obstacles);
            shifts.push(Shift { slot: slot.clone(), from: None, to: None, why });
        }
    }
    shifts.sort_by(|a, b| a.slot.cmp(&b.slot));
    shifts
}

pub(super) fn obstacles_text(obstacles: &[(NodeName, Obstacle)]) -> String {
    // A missing ticket is the same obstacle on every node.
    if let [(_, ticket @ Obstacle::Ticket(_)), others @ ..] = obstacles
        && others.iter().all(|(_, other)| other == ticket)
    {
        return ticket.to_string();
    }
    let named = obstacles.iter().take(NAMED).map(|(node, obstacle)| format!("{node}: {obstacle}"));
    let more = obstacles.len().checked_sub(NAMED).filter(|more| *more > 0);
    let texts: Vec<String> = named.chain(more.map(|more| format!("and {more} more"))).collect();
    if texts.is_empty() { String::from("there is no node") } else { texts.join("; ") }
}
