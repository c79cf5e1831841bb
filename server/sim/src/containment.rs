//! Scenario for failure containment. In a quiet cluster one service keeps failing, and an unrelated instance is killed.
//! That instance must restart at once (U2), and no other service may be affected (U1).

use std::collections::BTreeSet;

use quorate_core::{
    database::catalog::Catalog,
    recovery::RecoveryStatus,
    types::{Duration, ServiceName, Slot, service::Count},
};

use crate::{rng::Rng, world::World};

/// How long the first service fails before the other instance is killed.
const KILL_DELAY: Duration = Duration::from_secs(3);
/// Time limit for the killed instance to be ready again: some restart pauses, and its start time.
const RESTART_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the scenario.
pub fn run(world: &mut World, rng: &mut Rng) {
    let before = world.instances();
    let Some((host, slot, _)) = before.get(rng.below(before.len().max(1))).cloned() else { return };
    let Some(failing) = world.define_failing() else { return };
    let catalog = world.catalog().unwrap_or_default();
    // Two colocated services can land on a node where one of them always fails. The other is healthy there, and is not
    // moved again before those failures are forgotten.
    let may_be_stranded = catalog.services.get(&slot.service).is_some_and(|service| {
        let partner = service.placement.with.as_ref().and_then(|name| catalog.services.get(name));
        partner.is_some_and(|partner| world.fails_somewhere(service) || world.fails_somewhere(partner))
    });
    if may_be_stranded || has_no_tries_left(world, &catalog, &slot) {
        return world.remove_service(&failing);
    }
    world.run_for(KILL_DELAY);
    // The instance may have left the node meanwhile, with its colocated service. Then nothing is killed, and it counts
    // wherever it is ready.
    let is_there = world.instances().iter().any(|(at, other, _)| *at == host && *other == slot);
    world.log(|| format!("n{host}: {slot} is killed"));
    world.kill_service(host, &slot);
    // For a service on every node, the instances that are already ready on other nodes do not count. Instances that
    // start there later do, also under another number.
    let others = if is_there { world.instances() } else { Vec::new() };
    let is_ready_again = |world: &World| {
        world.instances().iter().any(|instance| instance.1.service == slot.service && !others.contains(instance))
    };
    if !world.wait_for(RESTART_TIMEOUT, is_ready_again) {
        let service = catalog.services.get(&slot.service);
        let reason = unplaced_reason(world, &slot);
        let message = format!(
            "{slot} is not ready {RESTART_TIMEOUT:?} after it was killed, while {failing} fails: {reason}; {service:?}"
        );
        return world.fail("U2", message);
    }
    let (now, may_end) = (world.instances(), affected_services(world, &catalog, &slot.service));
    let lost = before.iter().find(|instance| !may_end.contains(&instance.1.service) && !now.contains(instance));
    if let Some((host, other, _)) = lost {
        let message = format!(
            "n{host} has ended {other}, which needs neither {slot}, which was killed, nor {failing}, which fails"
        );
        world.fail("U1", message);
    }
    world.remove_service(&failing);
}

/// Whether an instance has failed so often that it is not started again soon, and no other node can take it.
fn has_no_tries_left(world: &World, catalog: &Catalog, slot: &Slot) -> bool {
    let service =
        catalog.services.get(&slot.service).filter(|definition| matches!(definition.placement.count, Count::Every));
    let Some((service, status)) = service.zip(status(world)) else { return false };
    let reports = status.units.iter().filter(|unit| unit.slot == *slot).filter_map(|unit| unit.report.as_ref());
    reports.map(|report| report.tries).any(|tries| tries >= service.restart.tries)
}

/// Returns the recovery status of the primary.
fn status(world: &World) -> Option<RecoveryStatus> {
    world.hosts.iter().find_map(|host| host.node.as_ref()?.recovery_layer().status(host.now(world.time).at))
}

/// Returns the primary's reason why an instance runs nowhere.
fn unplaced_reason(world: &World, slot: &Slot) -> String {
    let reasons = status(world).and_then(|status| {
        let entry = status.unplaced.iter().find(|(other, _)| other == slot)?;
        Some(format!("{:?}", entry.1))
    });
    reasons.unwrap_or_else(|| "it is placed".to_owned())
}

/// Returns the services that may be affected: `name` and those that fail on some host; and, transitively, their
/// dependents, the services that they must run with, and those that must be apart from them, whichever side says so.
fn affected_services(world: &World, catalog: &Catalog, name: &ServiceName) -> BTreeSet<ServiceName> {
    let fails = catalog.services.values().filter(|service| world.fails_somewhere(service));
    let mut all: BTreeSet<_> = fails.map(|service| service.name.clone()).chain([name.clone()]).collect();
    loop {
        let mut new = BTreeSet::new();
        for service in catalog.services.values() {
            if all.contains(&service.name) {
                new.extend(service.placement.with.clone());
                new.extend(service.placement.apart.iter().cloned());
            } else if service.dependencies().chain(&service.placement.apart).any(|dependency| all.contains(dependency))
            {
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
