//! Random sequences of operators' changes, under writes and beside replicas that lag or fail. No promotion may lose a
//! confirmed write (P4). With asynchronous replication, the replica with the last write fails only together with all
//! others. A failed sequence is printed without its needless steps.

use alloc::format;

use super::*;

const HOSTS: [&str; 4] = ["n1", "n2", "n3", "n4"];
/// Number of ticks of 100 ms between two runs of the score command.
const SCORE_TICKS: usize = 20;

/// A change. Most take the index of a host, and undo themselves when repeated.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// From now on a write needs two replicas, and any replica may fail.
    Synchronize,
    Wait(usize),
    Lag(usize),
    SlowStart(usize),
    Crash(usize),
    Power(usize),
    Transition,
    Drain(usize),
    Exclude(usize),
    Maintain(usize),
    MaintainAll,
    Stop,
    StopDisk,
    Restart,
    RestartDisk,
    RestartInstance(usize),
    Redefine,
    Scale(u32),
    Move(usize, usize),
    SwitchOver(usize),
    ShutDown,
    PowerFailure,
    SlowPromotion,
    FailPromotion(usize),
    Colocate,
    Everywhere,
}

fn draw(seed: u32) -> Vec<Step> {
    let mut state = u64::from(seed);
    let mut below = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % limit
    };
    let mut steps = vec![Step::Lag(3), Step::Lag(2), Step::Lag(1)];
    steps.truncate(below(8));
    let is_synchronous = seed % 2 == 1;
    steps.extend(is_synchronous.then_some(Step::Synchronize));
    for _ in 0..8 {
        let host = below(6) % 5 % 4;
        let all = [
            Step::Lag(host),
            Step::SlowStart(host),
            Step::Crash(host),
            Step::Power(host),
            Step::Transition,
            Step::Drain(host),
            Step::Drain(host),
            Step::Drain(host),
            Step::Exclude(host),
            Step::Maintain(host),
            Step::MaintainAll,
            Step::Stop,
            Step::StopDisk,
            Step::Restart,
            Step::RestartDisk,
            Step::RestartInstance(host),
            Step::Redefine,
            Step::Scale([1, 2, 3, 4][below(4)]),
            Step::Move(host, below(4)),
            Step::SwitchOver(below(4)),
            Step::ShutDown,
            Step::PowerFailure,
            Step::SlowPromotion,
            Step::FailPromotion(host),
            Step::FailPromotion(below(3)),
            Step::Colocate,
            Step::Everywhere,
        ];
        steps.extend([Step::Wait([0, 1, 5, 30, 80, 200][below(6)]), all[below(all.len())]]);
        if is_synchronous && below(2) == 0 {
            steps.extend([
                Step::Wait([0, 5, 80][below(3)]),
                [Step::Power, Step::Power, Step::Crash][below(3)](below(4)),
            ]);
        }
    }
    steps
}

/// A cluster, and the data of its replicas.
struct Run {
    cluster: Cluster,
    database: Service,
    positions: [i64; 4],
    /// With synchronous replication: the last position that a second replica has.
    confirmed: Option<i64>,
    is_lagging: [bool; 4],
    /// The host that was promoted last.
    source: usize,
    ticks: usize,
    history: Vec<String>,
}

impl Run {
    fn new() -> Self {
        let (mut disk, database) = (service("disk", &[]), Service { requires: vec![name("disk")], ..database(3) });
        disk.placement.count = Count::Every;
        let mut cluster = Cluster::new(&NODES, vec![disk, database.clone(), address()]);
        cluster.start_in_sync([9, 5, 5]);
        cluster.add_spare();
        cluster.take_log();
        Self {
            cluster,
            database,
            positions: [9, 9, 9, 0],
            confirmed: None,
            is_lagging: [false; 4],
            source: 0,
            ticks: 0,
            history: vec![],
        }
    }

    fn ready_replica(&self, host: usize) -> Option<Slot> {
        self.cluster.replica_on(HOSTS[host]).filter(|slot| self.cluster.running[&(node(HOSTS[host]), slot.clone())].1)
    }

    fn may_fail(&self, host: usize) -> bool {
        (self.confirmed.is_some() || host != self.source) && self.cluster.up.iter().any(|up| up.as_str() != HOSTS[host])
    }

    fn check_promotions(&mut self) -> Result<(), String> {
        for line in self.cluster.take_log() {
            self.history.push(format!("{} {line}", self.ticks));
            if let Some(host) = HOSTS.iter().position(|host| line.strip_suffix(": start db:promoted") == Some(host))
                && !self.cluster.fails.contains(&(node(HOSTS[host]), "db:promoted".into()))
            {
                if self.positions[host] < self.confirmed.unwrap_or(self.positions[self.source]) {
                    return Err(format!("writes are lost: {:?}", self.positions));
                }
                if self.confirmed.is_some() {
                    // A new timeline ranks above all earlier ones.
                    self.positions[host] = self.positions.iter().max().unwrap() + 1000;
                }
                self.source = host;
            }
        }
        Ok(())
    }

    fn tick(&mut self) -> Result<(), String> {
        self.ticks += 1;
        let is_writing = self.cluster.running.keys().any(|(_, slot)| slot.service.is_role());
        for host in 0..HOSTS.len() {
            if !self.is_lagging[host] && self.ready_replica(host).and(self.ready_replica(self.source)).is_some() {
                self.positions[host] = self.positions[self.source];
                if let Some(confirmed) = self.confirmed.as_mut().filter(|_| is_writing && host != self.source) {
                    *confirmed = self.positions[host];
                }
            }
        }
        self.positions[self.source] += i64::from(is_writing);
        let notified = core::mem::take(&mut self.cluster.notifications);
        for (host, at) in HOSTS.map(node).into_iter().enumerate() {
            let is_notified = notified.iter().any(|(other, _)| *other == at);
            let is_due = is_notified || self.ticks % SCORE_TICKS == host * 5;
            let score = is_due.then_some(ProcessEventKind::Score(Some(self.positions[host])));
            for kind in score.into_iter().chain(is_notified.then_some(ProcessEventKind::Notified)) {
                if let Some(slot) = self.ready_replica(host) {
                    self.cluster.report_fact(&at, &slot, kind);
                }
            }
            // A slow start takes up to 8 s.
            if let Some(slot) = self.cluster.replica_on(HOSTS[host]).filter(|_| self.ticks.is_multiple_of(80))
                && self.ready_replica(host).is_none()
            {
                self.cluster.mark_ready(&at, &slot);
            }
        }
        let promotion =
            self.cluster.running.iter().find(|((_, slot), (_, is_ready))| slot.service.is_role() && !is_ready);
        if let Some((at, slot)) = promotion.map(|(unit, _)| unit.clone()).filter(|_| self.ticks.is_multiple_of(23)) {
            self.cluster.mark_ready(&at, &slot);
        }
        self.cluster.write_record();
        self.cluster.advance(100);
        self.check_promotions()
    }

    fn edit_for(&mut self, step: Step) -> Option<Edit> {
        let (catalog, placement) = (&self.cluster.catalog, &mut self.database.placement);
        let maintain = |scope| {
            let reason = (!catalog.in_maintenance.contains_key(&scope)).then(String::new);
            Edit::Maintain(scope, reason)
        };
        let stop = |text| Edit::SetIntent(name(text), catalog.is_wanted(&name(text)).then_some(Intent::Stopped));
        Some(match step {
            // No fixed `min_ready` suits these counts.
            Step::Scale(1) | Step::Everywhere if self.confirmed.is_some() => return None,
            Step::Synchronize => {
                self.confirmed = Some(0);
                return self.edit_for(Step::Scale(3));
            }
            Step::Drain(host) => {
                Edit::Drain(node(HOSTS[host]), (!catalog.drained.contains_key(&node(HOSTS[host]))).then(String::new))
            }
            Step::Maintain(host) => maintain(Scope::Node(node(HOSTS[host]))),
            Step::MaintainAll => maintain(Scope::Cluster),
            Step::Stop => stop("db"),
            Step::StopDisk => stop("disk"),
            Step::Redefine => Edit::Put(self.database.clone().into()),
            Step::Scale(count) => {
                let edit = if placement.count == Count::Every { Edit::Put } else { Edit::UpdateInPlace };
                placement.count = Count::Exactly(count);
                if let (Some(_), Promotion::Replicas(role)) = (self.confirmed, &mut self.database.promotion) {
                    let rules = RoleRules::new(count.max(3) - 1, true);
                    Arc::make_mut(role).promotion = Promotion::Role(rules);
                }
                edit(self.database.clone().into())
            }
            Step::Everywhere => {
                placement.count = Count::Every;
                Edit::Put(self.database.clone().into())
            }
            Step::Colocate => {
                placement.with = placement.with.is_none().then(|| name("disk"));
                Edit::Put(self.database.clone().into())
            }
            Step::Exclude(host) => {
                placement.preferred = HOSTS.into_iter().filter(|other| *other != HOSTS[host]).map(node).collect();
                placement.only_preferred ^= true;
                Edit::UpdateInPlace(self.database.clone().into())
            }
            _ => return None,
        })
    }

    fn directive_for(&self, step: Step) -> Option<Directive> {
        Some(match step {
            Step::Restart => Directive::Restart(name("db")),
            Step::RestartDisk => Directive::Restart(name("disk")),
            Step::RestartInstance(host) => Directive::RestartInstance(self.ready_replica(host)?, None),
            Step::Move(from, to) => Directive::Move(self.ready_replica(from)?, node(HOSTS[to])),
            Step::SwitchOver(to) => {
                let to = Some(node(HOSTS[to]));
                Directive::SwitchOver(Switchover { service: name("db"), from: None, to, is_forced: false })
            }
            _ => return None,
        })
    }

    fn play(&mut self, step: Step) -> Result<(), String> {
        match step {
            _ if let Some(edit) = self.edit_for(step) => self.cluster.edit(vec![edit]),
            _ if let Some(directive) = self.directive_for(step) => drop(self.cluster.direct(directive)),
            Step::Wait(ticks) => (0..ticks).try_for_each(|_| self.tick())?,
            Step::Lag(host) => self.is_lagging[host] ^= true,
            Step::SlowStart(host) => drop(self.cluster.hangs.insert((node(HOSTS[host]), "db".into()))),
            Step::Crash(host) if let Some(slot) = self.ready_replica(host).filter(|_| self.may_fail(host)) => {
                self.cluster.end_process(&node(HOSTS[host]), &slot, "killed");
            }
            Step::Power(host) if self.may_fail(host) => {
                if self.cluster.up.insert(node(HOSTS[host])) {
                    self.cluster.nodes.insert(node(HOSTS[host]), new_recovery(&node(HOSTS[host])));
                } else {
                    self.cluster.kill_node(HOSTS[host]);
                }
                self.cluster.run_transition();
            }
            Step::PowerFailure => power_failure(&mut self.cluster),
            Step::SlowPromotion => self.cluster.hangs.extend(HOSTS.map(|host| (node(host), "db:promoted".into()))),
            Step::FailPromotion(host) => drop(self.cluster.fails.insert((node(HOSTS[host]), "db:promoted".into()))),
            Step::Transition => self.cluster.run_transition(),
            Step::ShutDown if self.cluster.direct(Directive::ShutDown).is_ok() => {
                self.play(Step::Wait(20))?;
                power_failure(&mut self.cluster);
            }
            _ => {}
        }
        self.check_promotions()
    }

    /// Undoes all changes, first beside the lagging replicas. Expects a primary in the end, and a failover.
    fn finish(&mut self) -> Result<(), String> {
        self.play(Step::Wait(150))?;
        let starts = ["db", "disk"].map(|text| Edit::SetIntent(name(text), None));
        let ends = self.cluster.catalog.in_maintenance.keys().map(|scope| Edit::Maintain(scope.clone(), None));
        self.cluster.edit(ends.chain(starts).collect());
        self.check_promotions()?;
        self.play(Step::Wait(200))?;
        for host in (0..HOSTS.len()).rev() {
            if !self.cluster.up.contains(&node(HOSTS[host])) {
                self.play(Step::Power(host))?;
            }
            self.cluster.edit(vec![Edit::Drain(node(HOSTS[host]), None)]);
        }
        self.check_promotions()?;
        self.cluster.fails.clear();
        (self.is_lagging, self.database.placement.only_preferred) = ([false; 4], false);
        self.play(Step::Scale(3))?;
        self.await_address()?;
        if self.confirmed.is_some() {
            self.play(Step::Wait(300))?;
            self.play(Step::Power(self.source))?;
            self.await_address().map_err(|error| format!("after a failover {error}"))?;
        }
        Ok(())
    }

    fn await_address(&mut self) -> Result<(), String> {
        for _ in 0..10 {
            self.play(Step::Wait(100))?;
            if self.cluster.host("vip").is_some() {
                return Ok(());
            }
        }
        Err("no address runs".into())
    }
}

/// Returns the violation in a sequence, with the history.
fn violation(steps: &[Step]) -> Option<(String, Vec<String>)> {
    let mut run = Run::new();
    let error = steps.iter().try_for_each(|step| run.play(*step)).and_then(|()| run.finish()).err()?;
    run.history.retain(|line| line.contains(" st") && !line.contains("vip"));
    Some((error, run.history))
}

fn shrink(mut steps: Vec<Step>) -> Vec<Step> {
    for index in (0..steps.len()).rev() {
        let step = steps.remove(index);
        if violation(&steps).is_none() {
            steps.insert(index, step);
        }
    }
    steps
}

fn check(steps: Vec<Step>) {
    if violation(&steps).is_some() {
        let steps = shrink(steps);
        panic!("{steps:?}: {:#?}", violation(&steps));
    }
}

#[test]
fn p4_random_changes_lose_no_write() {
    (0..150).map(draw).for_each(check);
}

#[test]
fn p4_known_sequences_lose_no_write() {
    use Step::*;
    let sequences = [
        vec![Wait(1), Stop, Scale(1)],
        vec![Wait(5), Drain(0), Transition],
        vec![
            Lag(1),
            Synchronize,
            Wait(200),
            Power(3),
            Colocate,
            Crash(0),
            Wait(30),
            Drain(2),
            Drain(0),
            Wait(5),
            Power(1),
            Exclude(0),
            Power(2),
        ],
        vec![Wait(1), StopDisk, Exclude(0)],
        vec![Wait(30), Redefine, Scale(1)],
        vec![Wait(15), MaintainAll, Drain(0)],
        vec![MaintainAll, Scale(2)],
        vec![Synchronize, Move(2, 3), Wait(5), Move(1, 2), Wait(11), SwitchOver(3), Wait(5), PowerFailure],
        vec![Wait(200), Maintain(1), Stop, Transition, Drain(0)],
        vec![
            Lag(3),
            Synchronize,
            Exclude(2),
            Redefine,
            Crash(0),
            Wait(30),
            Exclude(0),
            Exclude(0),
            Crash(0),
            Wait(30),
            Power(1),
            Redefine,
        ],
        vec![Synchronize, Move(2, 3), Wait(5), Power(1), Wait(5), Stop],
        vec![SlowPromotion, SwitchOver(1), Wait(5), Stop, Drain(1)],
        vec![Lag(1), Lag(2), Synchronize, Scale(4), Wait(80), Exclude(3), Scale(3), Wait(80), Power(0)],
        vec![Lag(2), Synchronize, Wait(200), Power(1), Power(0)],
        vec![Lag(3), Lag(1), Synchronize, Move(1, 3), Wait(200), Crash(0), Wait(5), Power(2), Exclude(0)],
        vec![MaintainAll, Scale(2), Restart, RestartInstance(0), Drain(1)],
        vec![Lag(2), Wait(80), Exclude(0), Drain(1)],
        vec![Lag(2), Wait(1), Scale(1), MaintainAll],
        vec![Lag(2), Wait(80), Scale(1), Transition],
        vec![Lag(2), Wait(80), StopDisk, SlowStart(0), StopDisk, Drain(0), Wait(80), Restart],
        vec![Lag(2), Drain(1), Wait(5), PowerFailure, Redefine, Wait(5), Drain(0), Wait(5), Everywhere],
        vec![Lag(2), Lag(1), Crash(1), Wait(1), Drain(0), Drain(0)],
        vec![Lag(2), Lag(1), Wait(5), Drain(0), Wait(200), Maintain(0), Stop],
        vec![Lag(2), Lag(1), Wait(80), SwitchOver(2), Maintain(0)],
        vec![Lag(3), Lag(2), Maintain(0), Drain(0), Drain(1), Exclude(0)],
        vec![
            RestartInstance(0),
            Wait(1),
            Redefine,
            Wait(1),
            SwitchOver(0),
            Wait(30),
            Crash(1),
            Exclude(0),
            Wait(80),
            Crash(0),
        ],
    ];
    sequences.into_iter().for_each(check);
}

#[test]
fn p4_changes_lose_no_write_while_the_best_replica_fails_to_promote() {
    use Step::*;
    let former_holder =
        vec![Lag(1), Lag(2), Wait(30), FailPromotion(0), Crash(1), SwitchOver(2), Wait(200), SlowStart(0)];
    let after_power_failure = vec![Lag(1), Lag(2), Wait(30), FailPromotion(0), PowerFailure, Wait(200), SlowStart(0)];
    let successor = vec![Lag(2), Synchronize, Wait(80), FailPromotion(1), Power(0), Wait(200), SlowStart(1)];
    for start in [former_holder, after_power_failure, successor] {
        for change in [Restart, RestartDisk, Redefine, Drain(0), Drain(1), Drain(2), Scale(2)] {
            check([start.clone(), vec![change]].concat());
        }
    }
}
