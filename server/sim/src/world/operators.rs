//! Simulated operators, who define and change services, and simulated participants of recovery.

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    Command, Event,
    database::catalog::{Catalog, Edit, Intent, Scope},
    recovery::{Directive, ParticipantCall, ParticipantSpec},
    types::{
        Duration, Epoch, NodeName, ServiceName, Slot,
        service::{Count, Failover, InTransition, Placement, Restart, Service, WithoutQuorum},
    },
    wire::Phase,
};

use super::{SimEvent, World};
use crate::{host, rng::Rng};

/// Maximum number of services in a run.
const MAX_SERVICES: usize = 12;

/// The operators and participants of a run.
#[derive(Clone, Debug)]
pub struct Operators {
    rng: Rng,
    /// Whether there are services at all.
    pub(super) active: bool,
    /// Whether the operators have stopped making changes.
    is_stopped: bool,
    /// All catalogs that were in force, by revision.
    pub(super) catalogs: BTreeMap<u64, Arc<Catalog>>,
    participants: Vec<Participant>,
    tickets: u64,
}

/// A participant of recovery.
#[derive(Clone, Debug)]
pub struct Participant {
    /// The host that it runs on.
    pub host: usize,
    spec: ParticipantSpec,
    /// The maximum time that it takes for each phase.
    max_delay: Duration,
    /// Whether it never acknowledges anything.
    is_unresponsive: bool,
    joined: bool,
}

/// An action of a participant.
#[derive(Clone, Copy, Debug)]
pub(super) enum ParticipantAction {
    Join,
    Acknowledge(Epoch, Phase),
    Leave,
}

impl Operators {
    /// Returns inactive operators, without participants.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(seed ^ 0x0_9e7a_7025),
            active: false,
            is_stopped: false,
            catalogs: BTreeMap::new(),
            participants: Vec::new(),
            tickets: 0,
        }
    }

    /// Records a new catalog.
    pub(super) fn record(&mut self, catalog: Arc<Catalog>) {
        self.catalogs.insert(catalog.revision, catalog);
    }
}

fn name(number: usize) -> ServiceName {
    ServiceName::new(&format!("s{number}")).unwrap_or_else(|error| panic!("{error}"))
}

fn number(name: &ServiceName) -> usize {
    name.as_str()[1..].parse().unwrap_or_default()
}

impl World {
    /// Starts the operators, who define and change services, and the participants.
    pub fn start_operators(&mut self) {
        self.operators.active = true;
        let ms = Duration::from_millis;
        let hosts = self.hosts.len();
        let is_above = self.has_sites();
        let rng = &mut self.operators.rng;
        // Participants belong to sites, not to the level above.
        let count = if is_above { 0 } else { rng.below(hosts + 1).min(6) };
        for participant in 0..count {
            let max_delay = *rng.pick(&[ms(20), ms(300), ms(1500)]);
            let isolate = rng.chance(0.7);
            let spec = ParticipantSpec {
                name: format!("program{participant}").into(),
                level: rng.below(4) as u32,
                requires: if rng.chance(0.4) { vec![name(rng.below(4))] } else { vec![] },
                phase_timeout: rng.duration(ms(200), ms(2500)),
                isolate,
            };
            let is_unresponsive = isolate && rng.chance(0.3);
            let host = rng.below(hosts);
            self.operators.participants.push(Participant { host, spec, max_delay, is_unresponsive, joined: false });
        }
        self.schedule(self.time + ms(500), SimEvent::Operator);
    }

    /// Whether there are services.
    #[must_use]
    pub fn has_services(&self) -> bool {
        self.operators.active
    }

    /// Stops all changes by operators, and all failures of services that can be healthy.
    pub fn stop_operators(&mut self) {
        self.operators.is_stopped = true;
        self.runners.faults_ended = true;
    }

    /// Gives an operator the chance to make a change.
    pub(super) fn step_operator(&mut self) {
        if self.operators.is_stopped {
            return;
        }
        let pause = self.operators.rng.duration(Duration::from_millis(200), Duration::from_secs(5));
        self.schedule(self.time + pause, SimEvent::Operator);
        let Some(catalog) = self.catalog() else { return };
        let is_above = self.has_sites();
        let rng = &mut self.operators.rng;
        if catalog.services.is_empty() && catalog.revision == 0 {
            let count = rng.between(3, MAX_SERVICES);
            let (mut known, mut edits) = (Vec::new(), Vec::new());
            for number in 0..count {
                let service = draw_service(rng, number, &known, self.hosts.len());
                let service = if is_above { to_ticket(rng, &service) } else { service };
                known.push(name(number));
                edits.push(Edit::Put(service));
            }
            self.edit_catalog(edits);
            return;
        }
        match rng.below(100) {
            0..45 => {
                let edits: Vec<Edit> = (0..rng.between(1, 2)).map(|_| self.draw_edit(&catalog)).collect();
                self.edit_catalog(edits);
            }
            45..65 => self.send_directive(&catalog),
            65..72 if !self.operators.participants.is_empty() => {
                let participant = rng.below(self.operators.participants.len());
                let action = if self.operators.participants[participant].joined {
                    ParticipantAction::Leave
                } else {
                    ParticipantAction::Join
                };
                self.step_participant(participant, action);
            }
            _ => {}
        }
    }

    /// Defines a service that fails on every host, which the cluster does not know yet. Returns its name, or `None` if
    /// there is no leader.
    pub fn define_failing(&mut self) -> Option<ServiceName> {
        let (catalog, hosts) = (self.catalog()?, self.hosts.len());
        let service = (MAX_SERVICES..MAX_SERVICES + 10_000).find_map(|number| {
            let service = draw_service(&mut self.operators.rng, number, &[], hosts);
            // It is bound to no other service, nor kept apart from one.
            let (with, apart) = (None, Vec::new());
            let placement = Placement { count: Count::Exactly(1), with, apart, ..service.placement.clone() };
            let defined = Service {
                version: catalog.revision + 1,
                task: false,
                placement,
                // No single instance may carry on.
                without_quorum: WithoutQuorum::Stop,
                ..Service::clone(&service)
            };
            (0..hosts).all(|host| self.runners.always_fails(&defined, host)).then(|| Arc::new(defined))
        })?;
        let name = service.name.clone();
        self.edit_catalog(vec![Edit::Put(service)]);
        Some(name)
    }

    /// Defines a chain of services that prefers host 0, where only its last member fails. Operators do nothing else.
    /// Returns whether a leader has recorded it.
    pub fn define_group(&mut self, length: usize) -> bool {
        self.operators.active = true;
        self.stop_operators();
        let (Some(catalog), hosts) = (self.catalog(), self.hosts.len()) else { return false };
        let mut group: Vec<Arc<Service>> = Vec::new();
        for number in 0.. {
            let drawn = Service::clone(&draw_service(&mut self.operators.rng, number, &[], hosts));
            let with = group.last().map(|last| last.name.clone());
            let (requires, preferred) = (with.iter().cloned().collect(), vec![host::name(0)]);
            let placement =
                Placement { count: Count::Exactly(1), selector: vec![], with, preferred, ..drawn.placement.clone() };
            let (version, without_quorum) = (catalog.revision + 1, WithoutQuorum::Stop);
            let service = Service { version, task: false, level: 0, requires, placement, without_quorum, ..drawn };
            let is_last = group.len() + 1 == length;
            if (0..hosts).all(|host| self.runners.always_fails(&service, host) == (is_last && host == 0)) {
                group.push(Arc::new(service));
                if is_last {
                    break;
                }
            }
        }
        self.edit_catalog(group.into_iter().map(Edit::Put).collect())
    }

    /// Returns a single instance with default times that prefers host 0, and follows another service if one is named. From now on
    /// operators do nothing by themselves, and only a service with the body `broken` fails.
    pub fn script_service(&mut self, number: usize, follows: Option<usize>) -> Service {
        self.operators.active = true;
        self.stop_operators();
        self.runners.is_scripted = true;
        let drawn = Service::clone(&draw_service(&mut self.operators.rng, number, &[], self.hosts.len()));
        let (with, preferred, half) = (follows.map(name), vec![host::name(0)], Duration::from_millis(500));
        Service {
            task: false,
            level: 0,
            requires: with.iter().cloned().collect(),
            placement: Placement {
                count: Count::Exactly(1),
                selector: vec![],
                keep: true,
                with,
                preferred,
                ..drawn.placement.clone()
            },
            without_quorum: WithoutQuorum::Stop,
            in_transition: InTransition::Keep,
            grace: half,
            loss_timeout: half,
            stop_timeout: half * 10,
            ..drawn
        }
    }

    /// Removes a service.
    pub fn remove_service(&mut self, name: &ServiceName) {
        self.edit_catalog(vec![Edit::Remove(name.clone())]);
    }

    /// Begins or ends maintenance of the whole cluster. Returns whether a leader has recorded that.
    pub fn set_maintenance(&mut self, is_on: bool) -> bool {
        self.edit_catalog(vec![Edit::Maintain(Scope::Cluster, is_on.then(|| "agents are upgraded".to_owned()))])
    }

    /// Changes the catalog. Returns whether a leader has recorded that.
    pub fn edit_catalog(&mut self, edits: Vec<Edit>) -> bool {
        let summaries: Vec<String> = edits.iter().map(Edit::summary).collect();
        let Some(catalog) = self.commit_catalog(edits) else { return false };
        self.log(|| format!("CATALOG {}: {}", catalog.revision, summaries.join(", ")));
        self.operators.record(catalog);
        true
    }

    fn draw_edit(&mut self, catalog: &Catalog) -> Edit {
        let (hosts, is_above) = (self.hosts.len(), self.has_sites());
        let rng = &mut self.operators.rng;
        let names: Vec<&ServiceName> = catalog.services.keys().collect();
        let target = if names.is_empty() { name(0) } else { (*rng.pick(&names)).clone() };
        match rng.below(100) {
            0..35 => {
                let index = if rng.chance(0.7) { number(&target) } else { rng.below(MAX_SERVICES) };
                let lower: Vec<ServiceName> =
                    names.iter().filter(|name| number(name) < index).map(|name| (*name).clone()).collect();
                let new = draw_service(rng, index, &lower, hosts);
                let new = if is_above { to_ticket(rng, &new) } else { new };
                let can_update = catalog.services.get(&new.name).is_some_and(|known| known.can_update_in_place(&new));
                if can_update && rng.chance(0.7) { Edit::UpdateInPlace(new) } else { Edit::Put(new) }
            }
            35..60 => {
                let intent = match catalog.stop_intents.get(&target) {
                    Some(_) => None,
                    None if rng.chance(0.5) => Some(Intent::Stopped),
                    None => Some(Intent::Disabled("not now".to_owned())),
                };
                Edit::SetIntent(target, intent)
            }
            60..85 => {
                let drained = catalog.drained.keys().next().cloned();
                match drained {
                    Some(node) if rng.chance(0.6) => Edit::Drain(node, None),
                    _ => Edit::Drain(host::name(rng.below(hosts)), Some("new disk".to_owned())),
                }
            }
            _ => Edit::Remove(target),
        }
    }

    fn send_directive(&mut self, catalog: &Catalog) {
        let leads = |host: &usize| {
            self.hosts[*host].node.as_ref().is_some_and(|node| node.recovery_layer().revision().is_some())
        };
        let Some(host) = (0..self.hosts.len()).find(leads) else { return };
        let hosts = self.hosts.len();
        let rng = &mut self.operators.rng;
        let names: Vec<&ServiceName> = catalog.services.keys().collect();
        if names.is_empty() {
            return;
        }
        let service = (*rng.pick(&names)).clone();
        let directive = if rng.chance(0.5) {
            Directive::Restart(service)
        } else {
            let slot = Slot { service, index: rng.below(2) as u32 };
            Directive::Move(slot, host::name(rng.below(hosts)))
        };
        self.operators.tickets += 1;
        let ticket = self.operators.tickets;
        self.log(|| format!("n{host} is asked: {directive:?}"));
        self.handle(host, Event::Command(Command::Direct { caller_id: ticket, directive }));
    }

    /// Connects the participants on a host to its newly started agent.
    pub(super) fn join_participants(&mut self, host: usize) {
        for participant in 0..self.operators.participants.len() {
            if self.operators.participants[participant].host == host {
                self.operators.participants[participant].joined = false;
                let after = self.operators.rng.duration(Duration::from_millis(1), Duration::from_secs(2));
                self.schedule(self.time + after, SimEvent::Participant(participant, ParticipantAction::Join));
            }
        }
    }

    pub(super) fn step_participant(&mut self, number: usize, action: ParticipantAction) {
        let participant = &mut self.operators.participants[number];
        let (host, id) = (participant.host, number as u64);
        if self.hosts[host].node.is_none() {
            return;
        }
        let command = match action {
            ParticipantAction::Join if participant.joined => return,
            ParticipantAction::Join => {
                participant.joined = true;
                let spec = participant.spec.clone();
                self.check.recovery.on_join(number, host);
                Command::Register { id, spec }
            }
            ParticipantAction::Acknowledge(epoch, phase) => {
                self.check.recovery.on_ack(number, epoch, phase);
                Command::Acknowledge { id, epoch, phase }
            }
            ParticipantAction::Leave => {
                participant.joined = false;
                self.check.recovery.on_leave(number);
                Command::Unregister { id }
            }
        };
        self.log(|| format!("program {number} at n{host}: {action:?}"));
        self.handle(host, Event::Command(command));
    }

    /// Delivers an agent's call to a participant.
    pub(super) fn call_participant(&mut self, host: usize, id: u64, call: &ParticipantCall) {
        self.log(|| format!("n{host} tells program {id}: {call:?}"));
        let number = usize::try_from(id).unwrap_or_default();
        let participant = &self.operators.participants[number];
        let ParticipantSpec { level, requires, .. } = &participant.spec;
        self.check.recovery.on_call(number, host, *level, requires, call);
        if let ParticipantCall::Phase { epoch, phase } = call
            && !participant.is_unresponsive
        {
            let after = self.operators.rng.duration(Duration::from_micros(100), participant.max_delay);
            self.schedule(
                self.time + after,
                SimEvent::Participant(number, ParticipantAction::Acknowledge(*epoch, *phase)),
            );
        }
    }
}

/// Generates a random service that may depend on those with lower numbers.
fn draw_service(rng: &mut Rng, number: usize, lower: &[ServiceName], hosts: usize) -> Arc<Service> {
    let ms = Duration::from_millis;
    let draw_names = |rng: &mut Rng, p: f64| -> Vec<ServiceName> {
        if lower.is_empty() || !rng.chance(p) {
            return Vec::new();
        }
        let many = if rng.chance(0.2) { 2 } else { 1 };
        rng.sample(many.min(lower.len()), lower.len()).into_iter().map(|at| lower[at].clone()).collect()
    };
    let count = match rng.below(10) {
        0..5 => Count::Exactly(1),
        5..8 => Count::Exactly(rng.between(1, 3) as u32),
        _ => Count::Every,
    };
    let without_quorum = match (count, rng.below(10)) {
        (Count::Every, 0..4) => WithoutQuorum::CarryOn,
        (_, 0..7) => WithoutQuorum::Stop,
        _ => WithoutQuorum::Freeze,
    };
    let in_transition = match rng.below(10) {
        0..6 => InTransition::Keep,
        6..8 => InTransition::Signal,
        _ => InTransition::Restart,
    };
    let requires = draw_names(rng, 0.5);
    let after = draw_names(rng, 0.2);
    let with = draw_names(rng, 0.2).first().cloned();
    let apart = draw_names(rng, 0.15).into_iter().filter(|other| with.as_ref() != Some(other)).collect();
    let preferred: Vec<NodeName> =
        if rng.chance(0.3) { rng.sample(2, hosts).into_iter().map(host::name).collect() } else { vec![] };
    let placement = Placement {
        count,
        selector: if rng.chance(0.08) { vec![("zone".to_owned(), "z0".to_owned())] } else { vec![] },
        preferred,
        only_preferred: false,
        network: None,
        spread: rng.chance(0.2).then(|| "zone".to_owned()),
        keep: rng.chance(0.7),
        with,
        apart,
    };
    let restart = Restart {
        tries: rng.below(3) as u32,
        window: Duration::from_secs(60),
        pause: ms(100),
        pause_max: Duration::from_secs(1),
    };
    Arc::new(Service {
        name: name(number),
        version: 0,
        revision: 0,
        task: rng.chance(0.1),
        after,
        requires,
        level: if rng.chance(0.1) { MAX_SERVICES as u32 } else { 0 },
        ticket: None,
        site_needs: Vec::new(),
        placement,
        without_quorum,
        failover: Failover::Auto,
        safeguards: <_>::default(),
        resource: <_>::default(),
        grace: if rng.chance(0.3) { Duration::ZERO } else { rng.duration(ms(1), ms(800)) },
        loss_timeout: rng.duration(ms(50), ms(600)),
        in_transition,
        start_timeout: rng.duration(ms(500), ms(1500)),
        stop_timeout: rng.duration(ms(100), ms(2500)),
        restart,
        promotion: <_>::default(),
        body: Arc::default(),
    })
}

/// The ticket of a group of services: it runs in one site, which needs a while to stop it.
fn to_ticket(rng: &mut Rng, service: &Service) -> Arc<Service> {
    let ms = Duration::from_millis;
    Arc::new(Service {
        task: false,
        placement: Placement { count: Count::Exactly(1), ..service.placement.clone() },
        without_quorum: WithoutQuorum::Stop,
        in_transition: InTransition::Keep,
        grace: rng.duration(ms(0), ms(2000)),
        loss_timeout: rng.duration(ms(200), ms(8000)),
        ..service.clone()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_core::recovery::{PlacementFacts, PlacementHost, place};

    use super::*;

    /// A placement that is in effect must survive the next decision. Otherwise instances would change places for ever.
    #[test]
    fn placement_in_effect_survives_next_decision() {
        let mut moved = Vec::new();
        for seed in 0..5000 {
            let rng = &mut Rng::new(seed);
            let hosts = rng.between(2, 9);
            let (mut known, mut catalog) = (Vec::new(), Catalog::default());
            for number in 0..rng.between(3, MAX_SERVICES) {
                catalog.apply([Edit::Put(draw_service(rng, number, &known, hosts))]);
                known.push(name(number));
            }
            if !catalog.errors().is_empty() {
                continue;
            }
            let site = |number: usize| PlacementHost {
                name: host::name(number),
                labels: vec![("zone".to_owned(), format!("z{}", number % 2))],
                runs_services: true,
                leaving: false,
                networks: BTreeMap::new(),
            };
            let failed = (0..rng.below(4)).map(|last| {
                let at = (name(rng.below(known.len())), host::name(rng.below(hosts)));
                (at, (rng.chance(0.5), last as u64 + 1))
            });
            let failed = failed.collect();
            let down = (0..rng.below(4)).map(|_| {
                let slot = Slot { service: name(rng.below(known.len())), index: 0 };
                (slot, host::name(rng.below(hosts)))
            });
            let down = down.collect();
            let mut facts = PlacementFacts {
                hosts: (0..hosts).map(site).collect(),
                running: BTreeSet::new(),
                failed,
                down,
                ..PlacementFacts::default()
            };
            let mut next = || {
                facts.running = place(&catalog, &catalog.levels(), &facts).units;
                facts.running.clone()
            };
            // The first decisions may make room.
            let settled = (0..5).map(|_| next()).last();
            if settled != Some(next()) {
                moved.push(seed);
            }
        }
        assert!(moved.is_empty(), "{} catalogs never come to rest: {:?}", moved.len(), &moved[..moved.len().min(9)]);
    }
}
