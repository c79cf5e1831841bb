//! Scenario for failure containment. In a quiet cluster one service keeps failing, and an unrelated instance is killed.
//! That instance must restart at once (U2), and no other service may be affected (U1).

use std::collections::BTreeSet;

use quorate_core::{
    database::catalog::Catalog,
    recovery::RecoveryStatus,
    types::{Duration, ServiceName, Slot, service::Count},
};

use crate::{dice::Dice, world::World};

/// How long the first service fails before the other instance is killed.
const BEFORE: Duration = Duration::from_secs(3);
/// Time limit for the killed instance to be ready again: some restart pauses, and its start time.
const AGAIN: Duration = Duration::from_secs(10);

/// Runs the scenario.
pub fn pass(world: &mut World, dice: &mut Dice) {
    let before = world.instances();
    let Some((host, slot, _)) = before.get(dice.below(before.len().max(1))).cloned() else { return };
    let Some(stuck) = world.define_stuck() else { return };
    let catalog = world.catalog().unwrap_or_default();
    // Two colocated services can land on a node where one of them always fails. The other is healthy there, and is not
    // moved again before those failures are forgotten.
    let may_be_stranded = catalog.services.get(&slot.service).is_some_and(|service| {
        let partner = service.placement.with.as_ref().and_then(|name| catalog.services.get(name));
        partner.is_some_and(|partner| world.fails_somewhere(service) || world.fails_somewhere(partner))
    });
    if may_be_stranded || is_worn_out(world, &catalog, &slot) {
        return world.forget_service(&stuck);
    }
    world.run_for(BEFORE);
    // The instance may have left the node meanwhile, with its colocated service. Then nothing is killed, and it counts
    // wherever it is ready.
    let is_there = world.instances().iter().any(|(at, other, _)| *at == host && *other == slot);
    world.say(|| format!("n{host}: {slot} is killed"));
    world.kill_service(host, &slot);
    // For a service on every node, the instances that are already ready on other nodes do not count. Instances that
    // start there later do, also under another number.
    let others = if is_there { world.instances() } else { Vec::new() };
    let again =
        |world: &World| world.instances().iter().any(|one| one.1.service == slot.service && !others.contains(one));
    if !world.run_while(AGAIN, again) {
        let service = catalog.services.get(&slot.service);
        let why = unplaced(world, &slot);
        let what =
            format!("{slot} is not ready {AGAIN:?} after it was killed, while {stuck} fails: {why}; {service:?}");
        return world.fail("U2", what);
    }
    let (now, may_end) = (world.instances(), concerned(world, &catalog, &slot.service));
    let lost = before.iter().find(|one| !may_end.contains(&one.1.service) && !now.contains(one));
    if let Some((host, other, _)) = lost {
        let what = format!(
            "n{host} has ended {other}, which needs neither {slot}, which was killed, nor {stuck}, which fails"
        );
        world.fail("U1", what);
    }
    world.forget_service(&stuck);
}

/// Whether an instance has failed so often that it is not started again soon, and no other node can take it.
fn is_worn_out(world: &World, catalog: &Catalog, slot: &Slot) -> bool {
    let service = catalog.services.get(&slot.service).filter(|one| matches!(one.placement.count, Count::Every));
    let Some((service, status)) = service.zip(status(world)) else { return false };
    let reports = status.units.iter().filter(|unit| unit.slot == *slot).filter_map(|unit| unit.report.as_ref());
    reports.map(|report| report.tries).any(|tries| tries >= service.restart.tries)
}

/// Returns the recovery status of the primary.
fn status(world: &World) -> Option<RecoveryStatus> {
    world.hosts.iter().find_map(|host| host.node.as_ref()?.recovers().status(host.now(world.time).at))
}

/// Returns the primary's reason why an instance runs nowhere.
fn unplaced(world: &World, slot: &Slot) -> String {
    let whys = status(world).and_then(|status| {
        let found = status.unplaced.iter().find(|(other, _)| other == slot)?;
        Some(format!("{:?}", found.1))
    });
    whys.unwrap_or_else(|| "it is placed".to_owned())
}

/// Returns the services that may be affected: `name` and those that fail on some host; and, transitively, their
/// dependents, the services that they must run with, and those that must be apart from them, whichever side says so.
fn concerned(world: &World, catalog: &Catalog, name: &ServiceName) -> BTreeSet<ServiceName> {
    let fails = catalog.services.values().filter(|service| world.fails_somewhere(service));
    let mut all: BTreeSet<_> = fails.map(|service| service.name.clone()).chain([name.clone()]).collect();
    loop {
        let mut new = BTreeSet::new();
        for service in catalog.services.values() {
            if all.contains(&service.name) {
                new.extend(service.placement.with.clone());
                new.extend(service.placement.apart.iter().cloned());
            } else if service.needs().chain(&service.placement.apart).any(|on| all.contains(on)) {
                new.insert(service.name.clone());
            }
        }
        let before = all.len();
        all.append(&mut new);
        if all.len() == before {
            return all;
        }
    }
}
