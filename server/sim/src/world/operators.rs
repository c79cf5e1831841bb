//! Simulated operators, who define and change services, and simulated participants of recovery.

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    Command, Event,
    database::catalog::{Catalog, Edit, Intent, Scope},
    recovery::{About, Call, Directive},
    types::{
        Duration, Epoch, Features, NodeName, ServiceName, Slot,
        service::{Count, Failover, InTransition, Placement, Restart, Service, WithoutQuorum},
    },
    wire::Phase,
};

use super::{SimEvent, World};
use crate::{dice::Dice, host};

/// Maximum number of services in a run.
const SERVICES: usize = 12;

/// The operators and participants of a run.
#[derive(Clone, Debug)]
pub struct Operators {
    dice: Dice,
    /// Whether there are services at all.
    pub(super) active: bool,
    /// Whether the operators have stopped making changes.
    resting: bool,
    /// All catalogs that were in force, by revision.
    pub(super) catalogs: BTreeMap<u64, Arc<Catalog>>,
    programs: Vec<Program>,
    tickets: u64,
}

/// A participant of recovery.
#[derive(Clone, Debug)]
pub struct Program {
    /// The host that it runs on.
    pub host: usize,
    about: About,
    /// The maximum time that it takes for each phase.
    slowness: Duration,
    /// Whether it never acknowledges anything.
    deaf: bool,
    joined: bool,
}

/// An action of a participant.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    Join,
    Acknowledge(Epoch, Phase),
    Leave,
}

impl Operators {
    /// Returns inactive operators, without participants.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            dice: Dice::new(seed ^ 0x0_9e7a_7025),
            active: false,
            resting: false,
            catalogs: BTreeMap::new(),
            programs: Vec::new(),
            tickets: 0,
        }
    }

    /// Records a new catalog.
    pub(super) fn know(&mut self, catalog: Arc<Catalog>) {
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
    pub fn serve(&mut self) {
        self.operators.active = true;
        let ms = Duration::from_millis;
        let hosts = self.hosts.len();
        let is_above = self.has_sites();
        let dice = &mut self.operators.dice;
        // Participants belong to sites, not to the level above.
        let programs = if is_above { 0 } else { dice.below(hosts + 1).min(6) };
        for program in 0..programs {
            let slowness = *dice.pick(&[ms(20), ms(300), ms(1500)]);
            let isolate = dice.chance(0.7);
            let about = About {
                name: format!("program{program}").into(),
                level: dice.below(4) as u32,
                requires: if dice.chance(0.4) { vec![name(dice.below(4))] } else { vec![] },
                deadline: dice.span(ms(200), ms(2500)),
                isolate,
            };
            let deaf = isolate && dice.chance(0.3);
            let host = dice.below(hosts);
            self.operators.programs.push(Program { host, about, slowness, deaf, joined: false });
        }
        self.schedule(self.time + ms(500), SimEvent::Operator);
    }

    /// Whether there are services.
    #[must_use]
    pub fn serves(&self) -> bool {
        self.operators.active
    }

    /// Stops all changes by operators, and all failures of services that can be healthy.
    pub fn settle(&mut self) {
        self.operators.resting = true;
        self.runners.tame = true;
    }

    /// Gives an operator the chance to make a change.
    pub(super) fn operator(&mut self) {
        if self.operators.resting {
            return;
        }
        let pause = self.operators.dice.span(Duration::from_millis(200), Duration::from_secs(5));
        self.schedule(self.time + pause, SimEvent::Operator);
        let Some(catalog) = self.catalog() else { return };
        let is_above = self.has_sites();
        let dice = &mut self.operators.dice;
        if catalog.services.is_empty() && catalog.revision == 0 {
            let count = dice.between(3, SERVICES);
            let (mut known, mut edits) = (Vec::new(), Vec::new());
            for number in 0..count {
                let service = draw(dice, number, &known, self.hosts.len());
                let service = if is_above { ticket(dice, &service) } else { service };
                known.push(name(number));
                edits.push(Edit::Put(service));
            }
            if !is_above && count.is_multiple_of(2) {
                self.use_features(Features::FENCING);
            }
            self.amend(edits);
            return;
        }
        match dice.below(100) {
            0..45 => {
                let edits: Vec<Edit> = (0..dice.between(1, 2)).map(|_| self.draw_edit(&catalog)).collect();
                self.amend(edits);
            }
            45..65 => self.direct(&catalog),
            65..72 if !self.operators.programs.is_empty() => {
                let program = dice.below(self.operators.programs.len());
                let part = if self.operators.programs[program].joined { Part::Leave } else { Part::Join };
                self.take_part(program, part);
            }
            _ => {}
        }
    }

    /// Defines a service that fails on every host, which the cluster does not know yet. Returns its name, or `None` if
    /// there is no leader.
    pub fn define_stuck(&mut self) -> Option<ServiceName> {
        let (catalog, hosts) = (self.catalog()?, self.hosts.len());
        let service = (SERVICES..SERVICES + 10_000).find_map(|number| {
            let service = draw(&mut self.operators.dice, number, &[], hosts);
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
            (0..hosts).all(|host| self.runners.is_bad(&defined, host)).then(|| Arc::new(defined))
        })?;
        let name = service.name.clone();
        self.amend(vec![Edit::Put(service)]);
        Some(name)
    }

    /// Defines a chain of services that prefers host 0, where only its last member fails. Operators do nothing else.
    /// Returns whether a leader has recorded it.
    pub fn define_group(&mut self, length: usize) -> bool {
        self.operators.active = true;
        self.settle();
        let (Some(catalog), hosts) = (self.catalog(), self.hosts.len()) else { return false };
        let mut group: Vec<Arc<Service>> = Vec::new();
        for number in 0.. {
            let drawn = Service::clone(&draw(&mut self.operators.dice, number, &[], hosts));
            let with = group.last().map(|last| last.name.clone());
            let (requires, preferred) = (with.iter().cloned().collect(), vec![host::name(0)]);
            let placement =
                Placement { count: Count::Exactly(1), selector: vec![], with, preferred, ..drawn.placement.clone() };
            let (version, without_quorum) = (catalog.revision + 1, WithoutQuorum::Stop);
            let service = Service { version, task: false, level: 0, requires, placement, without_quorum, ..drawn };
            let is_last = group.len() + 1 == length;
            if (0..hosts).all(|host| self.runners.is_bad(&service, host) == (is_last && host == 0)) {
                group.push(Arc::new(service));
                if is_last {
                    break;
                }
            }
        }
        self.amend(group.into_iter().map(Edit::Put).collect())
    }

    /// Returns a single instance with default times that prefers host 0, and follows another service if one is named. From now on
    /// operators do nothing by themselves, and only a service with the body `broken` fails.
    pub fn script_service(&mut self, number: usize, follows: Option<usize>) -> Service {
        self.operators.active = true;
        self.settle();
        self.runners.is_scripted = true;
        let drawn = Service::clone(&draw(&mut self.operators.dice, number, &[], self.hosts.len()));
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
    pub fn forget_service(&mut self, name: &ServiceName) {
        self.amend(vec![Edit::Remove(name.clone())]);
    }

    /// Begins or ends maintenance of the whole cluster. Returns whether a leader has recorded that.
    pub fn maintain(&mut self, begins: bool) -> bool {
        self.amend(vec![Edit::Maintain(Scope::Cluster, begins.then(|| "agents are upgraded".to_owned()))])
    }

    /// Changes the catalog. Returns whether a leader has recorded that.
    pub fn amend(&mut self, edits: Vec<Edit>) -> bool {
        let shown: Vec<String> = edits.iter().map(Edit::summary).collect();
        let Some(catalog) = self.commit_catalog(edits) else { return false };
        self.say(|| format!("CATALOG {}: {}", catalog.revision, shown.join(", ")));
        self.operators.know(catalog);
        true
    }

    fn draw_edit(&mut self, catalog: &Catalog) -> Edit {
        let (hosts, is_above) = (self.hosts.len(), self.has_sites());
        let dice = &mut self.operators.dice;
        let names: Vec<&ServiceName> = catalog.services.keys().collect();
        let some = if names.is_empty() { name(0) } else { (*dice.pick(&names)).clone() };
        match dice.below(100) {
            0..35 => {
                let which = if dice.chance(0.7) { number(&some) } else { dice.below(SERVICES) };
                let lower: Vec<ServiceName> =
                    names.iter().filter(|name| number(name) < which).map(|name| (*name).clone()).collect();
                let new = draw(dice, which, &lower, hosts);
                let new = if is_above { ticket(dice, &new) } else { new };
                let goes_on = catalog.services.get(&new.name).is_some_and(|known| known.may_become(&new));
                if goes_on && dice.chance(0.7) { Edit::Refine(new) } else { Edit::Put(new) }
            }
            35..60 => {
                let intent = match catalog.intents.get(&some) {
                    Some(_) => None,
                    None if dice.chance(0.5) => Some(Intent::Stopped),
                    None => Some(Intent::Disabled("not now".to_owned())),
                };
                Edit::Intend(some, intent)
            }
            60..85 => {
                let drained = catalog.drained.keys().next().cloned();
                match drained {
                    Some(node) if dice.chance(0.6) => Edit::Drain(node, None),
                    _ => Edit::Drain(host::name(dice.below(hosts)), Some("new disk".to_owned())),
                }
            }
            _ => Edit::Remove(some),
        }
    }

    fn direct(&mut self, catalog: &Catalog) {
        let leads =
            |host: &usize| self.hosts[*host].node.as_ref().is_some_and(|node| node.recovers().revision().is_some());
        let Some(host) = (0..self.hosts.len()).find(leads) else { return };
        let hosts = self.hosts.len();
        let dice = &mut self.operators.dice;
        let names: Vec<&ServiceName> = catalog.services.keys().collect();
        if names.is_empty() {
            return;
        }
        let service = (*dice.pick(&names)).clone();
        let directive = if dice.chance(0.5) {
            Directive::Restart(service)
        } else {
            let slot = Slot { service, index: dice.below(2) as u32 };
            Directive::Move(slot, host::name(dice.below(hosts)))
        };
        self.operators.tickets += 1;
        let ticket = self.operators.tickets;
        self.say(|| format!("n{host} is asked: {directive:?}"));
        self.handle(host, Event::Command(Command::Direct { ticket, directive }));
    }

    /// Connects the participants on a host to its newly started agent.
    pub(super) fn programs_join(&mut self, host: usize) {
        for program in 0..self.operators.programs.len() {
            if self.operators.programs[program].host == host {
                self.operators.programs[program].joined = false;
                let after = self.operators.dice.span(Duration::from_millis(1), Duration::from_secs(2));
                self.schedule(self.time + after, SimEvent::Program(program, Part::Join));
            }
        }
    }

    pub(super) fn take_part(&mut self, number: usize, part: Part) {
        let program = &mut self.operators.programs[number];
        let (host, id) = (program.host, number as u64);
        if self.hosts[host].node.is_none() {
            return;
        }
        let command = match part {
            Part::Join if program.joined => return,
            Part::Join => {
                program.joined = true;
                let about = program.about.clone();
                self.check.recovered.joined(number, host);
                Command::Join { id, about }
            }
            Part::Acknowledge(epoch, phase) => {
                self.check.recovered.acknowledged(number, epoch, phase);
                Command::Acknowledge { id, epoch, phase }
            }
            Part::Leave => {
                program.joined = false;
                self.check.recovered.parted(number);
                Command::Part { id }
            }
        };
        self.say(|| format!("program {number} at n{host}: {part:?}"));
        self.handle(host, Event::Command(command));
    }

    /// Delivers an agent's call to a participant.
    pub(super) fn call(&mut self, host: usize, id: u64, call: &Call) {
        self.say(|| format!("n{host} tells program {id}: {call:?}"));
        let number = usize::try_from(id).unwrap_or_default();
        let program = &self.operators.programs[number];
        let About { level, requires, .. } = &program.about;
        self.check.recovered.called(number, host, *level, requires, call);
        if let Call::Phase { epoch, phase } = call
            && !program.deaf
        {
            let after = self.operators.dice.span(Duration::from_micros(100), program.slowness);
            self.schedule(self.time + after, SimEvent::Program(number, Part::Acknowledge(*epoch, *phase)));
        }
    }
}

/// Generates a random service that may depend on those with lower numbers.
fn draw(dice: &mut Dice, number: usize, lower: &[ServiceName], hosts: usize) -> Arc<Service> {
    let ms = Duration::from_millis;
    let some = |dice: &mut Dice, p: f64| -> Vec<ServiceName> {
        if lower.is_empty() || !dice.chance(p) {
            return Vec::new();
        }
        let many = if dice.chance(0.2) { 2 } else { 1 };
        dice.some(many.min(lower.len()), lower.len()).into_iter().map(|at| lower[at].clone()).collect()
    };
    let count = match dice.below(10) {
        0..5 => Count::Exactly(1),
        5..8 => Count::Exactly(dice.between(1, 3) as u32),
        _ => Count::Every,
    };
    let without_quorum = match (count, dice.below(10)) {
        (Count::Every, 0..4) => WithoutQuorum::CarryOn,
        (_, 0..7) => WithoutQuorum::Stop,
        _ => WithoutQuorum::Freeze,
    };
    let in_transition = match dice.below(10) {
        0..6 => InTransition::Keep,
        6..8 => InTransition::Signal,
        _ => InTransition::Restart,
    };
    let requires = some(dice, 0.5);
    let after = some(dice, 0.2);
    let with = some(dice, 0.2).first().cloned();
    let apart = some(dice, 0.15).into_iter().filter(|other| with.as_ref() != Some(other)).collect();
    let preferred: Vec<NodeName> =
        if dice.chance(0.3) { dice.some(2, hosts).into_iter().map(host::name).collect() } else { vec![] };
    let placement = Placement {
        count,
        selector: if dice.chance(0.08) { vec![("zone".to_owned(), "z0".to_owned())] } else { vec![] },
        preferred,
        only_preferred: false,
        network: None,
        spread: dice.chance(0.2).then(|| "zone".to_owned()),
        keep: dice.chance(0.7),
        with,
        apart,
    };
    let restart = Restart {
        tries: dice.below(3) as u32,
        window: Duration::from_secs(60),
        pause: ms(100),
        pause_max: Duration::from_secs(1),
    };
    Arc::new(Service {
        name: name(number),
        version: 0,
        revision: 0,
        task: dice.chance(0.1),
        after,
        requires,
        level: if dice.chance(0.1) { SERVICES as u32 } else { 0 },
        ticket: None,
        site_needs: Vec::new(),
        placement,
        without_quorum,
        failover: Failover::Auto,
        safeguards: <_>::default(),
        resource: <_>::default(),
        grace: if dice.chance(0.3) { Duration::ZERO } else { dice.span(ms(1), ms(800)) },
        loss_timeout: dice.span(ms(50), ms(600)),
        in_transition,
        start_timeout: dice.span(ms(500), ms(1500)),
        stop_timeout: dice.span(ms(100), ms(2500)),
        restart,
        body: Arc::default(),
    })
}

/// The ticket of a group of services: it runs in one site, which needs a while to stop it.
fn ticket(dice: &mut Dice, service: &Service) -> Arc<Service> {
    let ms = Duration::from_millis;
    Arc::new(Service {
        task: false,
        placement: Placement { count: Count::Exactly(1), ..service.placement.clone() },
        without_quorum: WithoutQuorum::Stop,
        in_transition: InTransition::Keep,
        grace: dice.span(ms(0), ms(2000)),
        loss_timeout: dice.span(ms(200), ms(8000)),
        ..service.clone()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_core::recovery::{Facts, Site, place};

    use super::*;

    /// A placement that is in effect must survive the next decision. Otherwise instances would change places for ever.
    #[test]
    fn what_runs_where_it_is_to_run_stays_there() {
        let mut moved = Vec::new();
        for seed in 0..5000 {
            let dice = &mut Dice::new(seed);
            let hosts = dice.between(2, 9);
            let (mut known, mut catalog) = (Vec::new(), Catalog::default());
            for number in 0..dice.between(3, SERVICES) {
                catalog.apply([Edit::Put(draw(dice, number, &known, hosts))]);
                known.push(name(number));
            }
            if !catalog.faults().is_empty() {
                continue;
            }
            let site = |number: usize| Site {
                name: host::name(number),
                labels: vec![("zone".to_owned(), format!("z{}", number % 2))],
                runs: true,
                leaving: false,
                networks: BTreeMap::new(),
            };
            let failed = (0..dice.below(4)).map(|last| {
                let at = (name(dice.below(known.len())), host::name(dice.below(hosts)));
                (at, (dice.chance(0.5), last as u64 + 1))
            });
            let failed = failed.collect();
            let down = (0..dice.below(4)).map(|_| {
                let slot = Slot { service: name(dice.below(known.len())), index: 0 };
                (slot, host::name(dice.below(hosts)))
            });
            let down = down.collect();
            let mut facts = Facts {
                sites: (0..hosts).map(site).collect(),
                running: BTreeSet::new(),
                failed,
                down,
                ..Facts::default()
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
