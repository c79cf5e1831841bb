//! Random runs with a promoted role: a replicated database, an address beside its role, and a client that requires it.
//!
//! A run first mixes the usual faults with those of the database and with operators' changes. Then it heals everything,
//! and plays single events whose results are known: failovers, switchovers, wrong roles, and a quiet time.

use std::sync::Arc;

use quorate_core::{
    Command, Event,
    database::catalog::{Edit, Intent},
    recovery::{Directive, Switchover},
    types::{
        Candidacy, Duration,
        service::{Count, Placement, Promotion, Restart, RoleRules, Safeguards, Service},
    },
};

use crate::{
    config::{MERGE_TIMEOUT, RunConfig, tune},
    fault::Fault,
    host::name,
    network::Network,
    repair::end_faults,
    rng::Rng,
    world::{World, expect_recovery},
};

const SECOND: Duration = Duration::from_secs(1);
/// Time limit for a healthy cluster to promote. It covers the longest pause after failed promotions.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(90);
/// Time for which an operator's change may make a replica with less data win.
const CHANGE_TIME: Duration = Duration::from_secs(60);

/// A run, and the definitions that its operator wants.
struct Run {
    world: World,
    rng: Rng,
    /// The database, without its role.
    database: Service,
    rules: RoleRules,
    count: u32,
    dependents: Vec<Service>,
}

/// Plays the run of a seed, and returns its world.
pub(crate) fn random(seed: u64, config: RunConfig, trace: bool) -> World {
    let mut run = Run::new(seed, config, trace);
    run.world.start_all();
    run.world.wait_for(MERGE_TIMEOUT, |world| world.all_have_quorum() && world.catalog().is_some());
    run.world.run_for(SECOND * 2);
    run.define(Edit::Put);
    run.world.roles.has_faults = true;
    for _ in 0..run.rng.between(1, config.max_faults) {
        let pause = if run.rng.chance(0.4) { SECOND / 4 } else { SECOND * 4 };
        run.world.run_for(run.rng.duration(Duration::ZERO, pause));
        match run.rng.below(10) {
            0..4 => Fault::draw(&mut run.world).apply(&mut run.world),
            4..7 => run.disturb_database(),
            7 => run.operate(),
            8 => run.switch_at_random(),
            _ => {
                run.world.heal();
                run.world.start_all();
            }
        }
    }
    run.heal();
    for _ in 0..2 {
        if run.world.check.violation().is_none() {
            run.play_event();
        }
    }
    if run.rules.has_score_command && run.count == 1 && run.world.check.violation().is_none() && run.rng.chance(0.4) {
        run.lose_only_copy();
    }
    run.world
}

impl Run {
    fn new(seed: u64, config: RunConfig, trace: bool) -> Self {
        let mut rng = Rng::new(seed ^ 0x401e_5eed);
        let hosts = rng.between(config.min_hosts.max(3), config.max_hosts.max(3));
        let jitter = Duration::from_millis(rng.between(0, 5) as u64);
        let mut world = World::new(seed, hosts, Network::new(1, Duration::from_micros(50), jitter), tune);
        world.trace = trace.then(Vec::new);
        // Other runs check quorum at each step.
        world.checks_all_hosts = false;
        world.enable_voters();
        world.roles.replicas.resize(hosts, <_>::default());
        let mut database = world.script_service(0, None);
        // The first promotion needs all instances.
        let instances = world.hosts.iter().filter(|host| host.profile.candidacy != Candidacy::Witness).take(3).count();
        database.placement.count = if rng.chance(0.3) { Count::Every } else { Count::Exactly(instances as u32) };
        database.restart = Restart { tries: rng.below(4) as u32, ..database.restart };
        let (role, mut dependents) = (database.name.role(), [1, 2].map(|number| world.script_service(number, None)));
        dependents[0].placement.with = Some(role.clone());
        for dependent in &mut dependents {
            (dependent.requires, dependent.stop_timeout) = (vec![role.clone()], SECOND);
        }
        let rules = RoleRules::new(rng.between(1, 2) as u32, rng.chance(0.6));
        database.safeguards.is_resource = !rules.has_score_command;
        let count = if rng.chance(0.25) { 2 } else { 1 };
        Self { world, rng, database, rules, count, dependents: dependents.into() }
    }

    /// Defines all services, the database with this kind of edit. Returns whether a leader has recorded that.
    fn define(&mut self, edit: fn(Arc<Service>) -> Edit) -> bool {
        let Service { name: replicas, placement, .. } = self.database.clone();
        let role = Service {
            name: replicas.role(),
            requires: vec![replicas.clone()],
            placement: Placement { count: Count::Exactly(self.count), with: Some(replicas), ..placement },
            start_timeout: SECOND * 3,
            stop_timeout: SECOND * 3,
            promotion: Promotion::Role(self.rules),
            safeguards: Safeguards { is_resource: false, ..self.database.safeguards },
            ..self.database.clone()
        };
        let database = Service { promotion: Promotion::Replicas(role.into()), ..self.database.clone() };
        let dependents = self.dependents.iter().map(|service| Edit::UpdateInPlace(service.clone().into()));
        self.world.roles.max_count = self.world.roles.max_count.max(self.count);
        self.world.edit_catalog([edit(database.into())].into_iter().chain(dependents).collect())
    }

    /// Returns a host, most often a promoted one.
    fn pick_host(&mut self) -> usize {
        let promoted = self.world.promoted_hosts();
        if promoted.is_empty() || self.rng.chance(0.4) {
            self.rng.below(self.world.hosts.len())
        } else {
            *self.rng.pick(&promoted)
        }
    }

    fn disturb_database(&mut self) {
        let (host, any) = (self.pick_host(), self.rng.below(self.world.hosts.len()));
        match self.rng.below(8) {
            0 => self.world.flip_role(host),
            1 => self.world.roles.replicas[host].is_barred ^= true,
            2 | 3 => self.world.roles.replicas[any].is_lagging ^= true,
            4 | 5 => self.kill(host, &self.database.clone()),
            6 => self.kill(host, &self.dependents[0].clone()),
            _ => self.draw_loss(host).apply(&mut self.world),
        }
    }

    fn draw_loss(&mut self, host: usize) -> Fault {
        let (span, kind) = (SECOND * 8, self.rng.below(5));
        match kind {
            0 => Fault::Crash(host),
            1 => Fault::PowerOff(host),
            2 => Fault::Pause(host, span),
            3 => Fault::Suspend(host, span),
            _ => Fault::Split(vec![host]),
        }
    }

    fn kill(&mut self, host: usize, service: &Service) {
        let process = self.world.runners.of(host).iter().find(|process| process.slot.service == service.name);
        if let Some(slot) = process.map(|process| process.slot.clone()) {
            self.world.kill_service(host, &slot);
        }
    }

    /// Changes, restarts, stops or removes the database, or drains a host.
    fn operate(&mut self) {
        let (database, host) = (self.database.name.clone(), name(self.pick_host()));
        self.world.roles.excused_until = self.world.time + CHANGE_TIME;
        match self.rng.below(8) {
            0 | 1 => drop(self.define(Edit::Put)),
            2 => {
                self.count = 3 - self.count;
                self.define(Edit::UpdateInPlace);
            }
            3 => self.direct(Directive::Restart(database)),
            4 => drop(self.world.edit_catalog(vec![Edit::Drain(host, Some(String::new()))])),
            5 => drop(self.world.edit_catalog(vec![Edit::SetIntent(database, Some(Intent::Stopped))])),
            6 => {
                let all = self.dependents.iter().map(|service| service.name.clone()).chain([database]);
                self.world.edit_catalog(all.map(Edit::Remove).collect());
            }
            _ => drop(self.restore_definitions()),
        }
    }

    fn restore_definitions(&mut self) -> bool {
        let undrain = (0..self.world.hosts.len()).map(|host| Edit::Drain(name(host), None));
        let edits = undrain.chain([Edit::SetIntent(self.database.name.clone(), None)]).collect();
        self.define(Edit::UpdateInPlace) && self.world.edit_catalog(edits)
    }

    fn switch_at_random(&mut self) {
        let from = self.world.promoted_hosts().first().copied();
        let to = self.rng.chance(0.7).then(|| self.rng.below(self.world.hosts.len()));
        let is_forced = self.rng.chance(0.2);
        self.switch_over(from, to, is_forced);
    }

    fn switch_over(&mut self, from: Option<usize>, to: Option<usize>, is_forced: bool) {
        if is_forced || !self.rules.has_score_command {
            self.world.roles.excused_until = self.world.time + CHANGE_TIME;
        }
        let (service, from, to) = (self.database.name.clone(), from.map(name), to.map(name));
        self.direct(Directive::SwitchOver(Switchover { service, from, to, is_forced }));
    }

    fn direct(&mut self, directive: Directive) {
        let leads = |host: &usize| {
            self.world.hosts[*host].node.as_ref().is_some_and(|node| node.recovery_layer().revision().is_some())
        };
        if let Some(host) = (0..self.world.hosts.len()).find(leads) {
            self.world.log(|| format!("n{host} is asked: {directive:?}"));
            if let Directive::SwitchOver(Switchover { service, is_forced: true, .. }) = &directive
                && let Some((epoch, _)) =
                    self.world.hosts[host].node.as_ref().and_then(|node| node.recovery_layer().revision())
            {
                self.world.check.on_forced_switchover(epoch, service.role());
            }
            self.world.handle(host, Event::Command(Command::Direct { caller_id: 1, directive }));
        }
    }

    /// Ends all faults, and expects the database and its dependents.
    fn heal(&mut self) {
        self.world.roles.has_faults = false;
        self.repair_replicas();
        end_faults(&mut self.world);
        self.world.wait_for(MERGE_TIMEOUT, |world| world.all_agree() && world.all_have_quorum());
        let deadline = self.world.time + MERGE_TIMEOUT;
        while !self.restore_definitions() && self.world.time < deadline {
            self.world.run_for(SECOND);
        }
        self.settle();
    }

    fn repair_replicas(&mut self) {
        for replica in &mut self.world.roles.replicas {
            (replica.is_lagging, replica.is_barred) = (false, false);
        }
    }

    fn settle(&mut self) {
        for _ in 0..2 {
            self.world.run_for(SECOND);
            expect_recovery(&mut self.world);
            self.expect("promotion", |_| true);
        }
    }

    /// Waits for a working database whose promoted hosts meet a condition.
    fn expect(&mut self, invariant: &'static str, holds: impl Fn(&[usize]) -> bool) {
        let problem = |world: &World| {
            let promoted = world.promoted_hosts();
            let unexpected = || (!holds(&promoted)).then(|| format!("the wrong hosts are promoted: {promoted:?}"));
            world.role_problem(self.count as usize, &self.dependents).or_else(unexpected)
        };
        if !self.world.wait_for(PROMOTION_TIMEOUT, |world| problem(world).is_none()) {
            let message = problem(&self.world).unwrap_or_default();
            self.world.fail(invariant, message);
        }
    }

    /// Plays one event in a healthy cluster, and checks its result.
    fn play_event(&mut self) {
        let promoted = self.world.promoted_hosts();
        let others: Vec<_> = self.world.replica_hosts().into_iter().filter(|host| !promoted.contains(host)).collect();
        if promoted.is_empty() || others.is_empty() {
            // Beside a witness, both replicas may be promoted.
            return;
        }
        let (holder, other, event) = (*self.rng.pick(&promoted), *self.rng.pick(&others), self.rng.below(6));
        self.world.log(|| format!("EVENT {event} with n{holder} and n{other}"));
        // A role that has failed waits only for the dependents on its own host.
        (self.world.roles.excused_until, self.world.roles.is_calm) = (self.world.time, !matches!(event, 0 | 4));
        match event {
            0 => self.fail_over(holder, other),
            1 => {
                self.switch_over(Some(holder), Some(other), false);
                self.expect("switchover", |promoted| promoted.contains(&other) && !promoted.contains(&holder));
            }
            2 => {
                // The checker of P4 notices if the target wins without the data.
                self.world.roles.replicas[other].is_lagging = true;
                self.world.run_for(SECOND * 2);
                self.switch_over(Some(holder), Some(other), false);
                self.world.run_for(SECOND * 10);
            }
            // A replica with a negative score does not count for `min_ready`.
            3 if promoted.len() + others.len() > self.rules.min_ready as usize => {
                // Replicas that have just started need some scores to get in sync.
                self.world.run_for(SECOND * 5);
                self.world.roles.replicas[holder].is_barred = true;
                self.expect("P4", |promoted| !promoted.contains(&holder));
            }
            4 => {
                self.world.flip_role(holder);
                self.expect("P6", |_| true);
            }
            _ => self.stay_quiet(other),
        }
        self.repair_replicas();
        self.settle();
    }

    /// Loses a promoted host while another replica lags.
    fn fail_over(&mut self, holder: usize, lagging: usize) {
        self.world.run_for(self.rng.duration(SECOND, SECOND * 2));
        self.world.roles.replicas[lagging].is_lagging = true;
        self.world.run_for(self.rng.duration(Duration::ZERO, SECOND));
        self.draw_loss(holder).apply(&mut self.world);
        self.world.run_for(SECOND * 8);
        self.world.heal();
        self.world.start_all();
        self.world.wait_for(MERGE_TIMEOUT, |world| world.all_agree() && world.all_have_quorum());
    }

    /// Lets the primary write alone, and brings the other replicas back in its absence. None may accept writes (P4).
    fn lose_only_copy(&mut self) {
        let [holder] = self.world.promoted_hosts()[..] else { return };
        let others = Vec::from_iter((0..self.world.hosts.len()).filter(|host| *host != holder).map(name));
        let drain =
            |is_on: bool| others.iter().map(|node| Edit::Drain(node.clone(), is_on.then(String::new))).collect();
        self.world.roles.is_calm = false;
        self.world.edit_catalog(drain(true));
        if self.world.wait_for(SECOND * 20, |world| world.replica_hosts() == [holder]) {
            self.world.run_for(SECOND * 5);
            Fault::PowerOff(holder).apply(&mut self.world);
            self.world.run_for(SECOND * 8);
            self.world.edit_catalog(drain(false));
            if self.world.wait_for(SECOND * 15, |world| !world.promoted_hosts().is_empty()) {
                return self.world.fail("P4", format!("a replica is promoted without the writes of n{holder}"));
            }
        }
        self.heal();
    }

    /// Checks that no role changes while scores vary, and while an unpromoted replica promotes itself and restarts (P5).
    fn stay_quiet(&mut self, other: usize) {
        // The restart below would let a halted change go on, which moves the role.
        if self.world.has_outdated_replica() {
            return;
        }
        let changes = self.world.roles.changes;
        self.world.flip_role(other);
        self.world.run_for(SECOND * 7);
        self.kill(other, &self.database.clone());
        self.world.run_for(SECOND * 5);
        if self.world.roles.changes != changes {
            self.world.fail("P5", "a role has changed in a quiet cluster".to_owned());
        } else if !self.world.wait_for(SECOND * 5, World::shows_scores) {
            self.world.fail("P4", "the status lacks a score".to_owned());
        }
    }
}
