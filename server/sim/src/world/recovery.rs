//! Checks that, after all faults have ended, every service runs that can run.

use std::collections::BTreeSet;

use quorate_core::{
    Node,
    database::catalog::Catalog,
    recovery::{Obstacle, RecoveryStatus},
    types::{
        Candidacy, Duration, ServiceName, Slot,
        service::{Count, Service},
    },
    wire::Stage,
};

use super::{Runners, World};
use crate::host::{Host, Time, number};

/// Time limit for the recovery of services. Some are tried on several nodes before they reach one where they can run.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(240);

/// Checks that all services run that can run. Call it when all faults have ended.
pub fn expect_recovery(world: &mut World) {
    if !world.wait_for(RECOVERY_TIMEOUT, |world| world.recovery_problem().is_none()) {
        let message = world.recovery_problem().unwrap_or_default();
        world.fail("recovery", format!("after {RECOVERY_TIMEOUT:?}: {message}"));
    }
}

impl World {
    /// Describes why the services of a healthy cluster have not recovered, if they have not.
    #[must_use]
    pub fn recovery_problem(&self) -> Option<String> {
        let catalog = self.catalog().unwrap_or_default();
        recovery_problem(self.time, &self.hosts, &self.runners, &catalog)
    }
}

/// Describes the first unmet condition of a complete recovery: all nodes know that they have recovered, each placed
/// instance is ready on its node, nothing else runs, and each instance that does not run has a reason.
fn recovery_problem(time: Time, hosts: &[Host], runners: &Runners, catalog: &Catalog) -> Option<String> {
    let nodes = || hosts.iter().filter_map(|host| Some((host, host.node.as_ref()?)));
    let mut statuses = nodes().filter_map(|(host, node)| node.recovery_layer().status(host.now(time).at));
    let (Some(status), None) = (statuses.next(), statuses.next()) else {
        return Some("not exactly one leads".to_owned());
    };
    let is_recovered = |node: &Node| node.recovery_layer().stage() == Some((status.epoch, Stage::Recovered));
    if status.stage != Stage::Recovered || !nodes().all(|(_, node)| is_recovered(node)) {
        return Some(format!("stage {:?}, waits for {:?}", status.stage, status.waits));
    }
    if status.catalog != catalog.revision {
        return Some(format!("catalog {} is in force, not {}", status.catalog, catalog.revision));
    }
    // Recovery is complete, so these wait behind an instance that fails (U8).
    let is_queued = |slot: &Slot| status.queued.iter().any(|(other, _)| other == slot);
    let wanted: BTreeSet<(Slot, usize)> = status
        .units
        .iter()
        .filter(|unit| unit.wanted)
        .filter_map(|unit| Some((unit.slot.clone(), hosts.iter().position(|host| host.identity.name == unit.node)?)))
        .collect();
    for (host, slot) in
        hosts.iter().flat_map(|host| runners.of(host.number).iter().map(move |entry| (host.number, &entry.slot)))
    {
        if !wanted.contains(&(slot.clone(), host)) && !is_queued(slot) {
            return Some(format!("{slot} runs on n{host}, where it is not to"));
        }
    }
    for (slot, host) in &wanted {
        let version = catalog.services.get(&slot.service).map(|service| service.version);
        let runs = runners.of(*host).iter().any(|process| {
            process.slot == *slot && process.ready && !process.frozen && Some(process.service.version) == version
        });
        let is_over = catalog.is_finished(slot, &hosts[*host].identity.name);
        if !runs
            && !is_over
            && !is_queued(slot)
            && !cannot_become_ready((slot, *host), &wanted, hosts, runners, catalog)
        {
            let unit = status.units.iter().find(|unit| unit.slot == *slot && number(&unit.node) == *host);
            let service = catalog.services.get(&slot.service);
            return Some(format!("{slot} is not ready on n{host}, or of another version: {unit:?}, {service:?}"));
        }
    }
    unexplained_absence(&status, catalog, &wanted)
}

/// Whether an instance cannot become ready, and its placement is nevertheless correct (U3): it would fail on any other
/// node too, or one of its requirements is not ready.
fn cannot_become_ready(
    (slot, host): (&Slot, usize),
    wanted: &BTreeSet<(Slot, usize)>,
    hosts: &[Host],
    runners: &Runners,
    catalog: &Catalog,
) -> bool {
    let Some(service) = catalog.services.get(&slot.service) else { return false };
    let is_ready = |dependency: &ServiceName, host: usize| {
        runners.of(host).iter().any(|process| process.slot.service == *dependency && process.ready)
    };
    let is_there = |dependency: &ServiceName, host: usize| {
        wanted.iter().any(|(slot, at)| slot.service == *dependency && *at == host)
    };
    let is_met = |dependency: &ServiceName, host: usize| match is_there(dependency, host) {
        true => is_ready(dependency, host),
        false => hosts.iter().any(|host| is_ready(dependency, host.number)),
    };
    let lacks_any = |host: usize| service.requires.iter().any(|dependency| !is_met(dependency, host));
    let placement = &service.placement;
    let is_bound = placement.with.is_some()
        || !placement.selector.is_empty()
        || catalog.services.values().any(|other| keeps_apart(service, other))
        || placement.count != Count::Exactly(1);
    let drained = |host: &Host| catalog.drained.contains_key(&host.identity.name);
    let runs = |host: &&Host| host.profile.candidacy != Candidacy::Witness && !drained(host);
    let mut others = hosts.iter().filter(|other| other.node.is_some()).filter(runs);
    let is_bad = |host: usize| runners.always_fails(service, host) || lacks_any(host);
    lacks_any(host) || runners.always_fails(service, host) && (is_bound || others.all(|other| is_bad(other.number)))
}

/// Whether two services must not run on the same node.
fn keeps_apart(first: &Service, other: &Service) -> bool {
    first.placement.apart.contains(&other.name) || other.placement.apart.contains(&first.name)
}

/// Describes a wanted instance that does not run, and for which the status gives no reason.
fn unexplained_absence(status: &RecoveryStatus, catalog: &Catalog, wanted: &BTreeSet<(Slot, usize)>) -> Option<String> {
    let is_blocked = |name: &ServiceName| status.blocked.iter().any(|(blocked, _)| blocked == name);
    for service in catalog.services.values().filter(|service| catalog.is_wanted(&service.name)) {
        let count = match service.placement.count {
            Count::Every => 1,
            Count::Exactly(count) => count,
        };
        for index in 0..count {
            let slot = Slot { service: service.name.clone(), index };
            let placed = wanted.iter().filter(|(other, _)| *other == slot).count();
            if placed > 1 && service.is_exclusive() {
                return Some(format!("{slot} is to run {placed} times"));
            }
            let unplaced = status.unplaced.iter().any(|(other, _)| *other == slot);
            if placed == 0 && !unplaced && !is_blocked(&service.name) {
                return Some(format!("{slot} runs nowhere, and nothing tells why"));
            }
        }
    }
    for (slot, node, obstacle) in status
        .unplaced
        .iter()
        .flat_map(|(slot, reasons)| reasons.iter().map(move |(node, reason)| (slot, node, reason)))
    {
        let holds = match obstacle {
            Obstacle::Leaving => false,
            Obstacle::Drained => catalog.drained.contains_key(node),
            _ => true,
        };
        if !holds {
            return Some(format!("{slot} is said not to run on {node} for {obstacle:?}"));
        }
    }
    let runs = |name: &ServiceName| wanted.iter().any(|(slot, _)| slot.service == *name);
    let wrong = status.blocked.iter().find(|(_, dependency)| runs(dependency));
    wrong.map(|(blocked, dependency)| format!("{blocked} is said to lack {dependency}, which runs"))
}
