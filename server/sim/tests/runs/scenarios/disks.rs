//! Disks that pass between services and groups, while stops fail and nodes are lost (F8).

use quorate_core::{
    database::catalog::{Edit, Intent, Scope},
    types::{
        resource::{Fingerprint, Resource, Storage},
        service::{Fencing, Service},
    },
};
use quorate_sim::{
    host,
    rng::Rng,
    world::{DISK, World},
};

use super::fencing::{inject, repair};
use crate::common::{S, assert_no_violation, expect, run_services, with_quorum};

const SERVICES: usize = 5;

/// Gives a service a disk. Its definition contains the name of that disk only if `is_named`.
fn with_disk(service: &Service, disk: u8, is_named: bool) -> Service {
    let name = format!("the disk {disk}");
    let fingerprint = Fingerprint::of([service.name.as_str(), &name]);
    let storage = Vec::from_iter(is_named.then_some(Storage { name, is_part: false }));
    Service {
        body: [DISK, &[disk]].concat().into(),
        resource: Resource { fingerprint, storage, probe_target: None },
        ..service.clone()
    }
}

/// Returns a random variation of the present services. Each has a disk of its own, and each group a member that requires fencing.
fn vary(present: &[Service], templates: &[Service], rng: &mut Rng) -> Vec<Service> {
    let (mut services, mut roots) = (Vec::<Service>::new(), Vec::<usize>::new());
    for template in templates {
        let known = present.iter().find(|other| other.name == template.name);
        if rng.chance(if known.is_some() { 0.15 } else { 0.4 }) {
            continue;
        }
        let mut service = known.unwrap_or(template).clone();
        while !service.body.starts_with(DISK)
            || services.iter().any(|other| other.body == service.body)
            || rng.chance(0.15)
        {
            service = with_disk(&service, rng.below(SERVICES + 1) as u8, rng.chance(0.3));
        }
        let mut earlier = services.iter().position(|other| service.placement.with.as_ref() == Some(&other.name));
        if known.is_none() || rng.chance(0.2) {
            earlier = (!services.is_empty() && rng.chance(0.6)).then(|| rng.below(services.len()));
            service.placement.preferred = vec![host::name(rng.below(3))];
        }
        service.placement.with = earlier.map(|at| services[at].name.clone());
        service.requires = service.placement.with.iter().cloned().collect();
        service.safeguards.fencing = Fencing::None;
        roots.push(earlier.map_or(services.len(), |at| roots[at]));
        services.push(service);
    }
    for root in (0..roots.len()).filter(|at| roots[*at] == *at) {
        let members: Vec<_> = (0..roots.len()).filter(|at| roots[*at] == root).collect();
        services[*rng.pick(&members)].safeguards.fencing = Fencing::Required;
    }
    services
}

fn redefine(world: &mut World, templates: &[Service], rng: &mut Rng) {
    let Some(catalog) = world.catalog() else { return };
    let present: Vec<_> = catalog.services.values().map(|service| Service::clone(service)).collect();
    let next = vary(&present, templates, rng);
    let removed = catalog.services.keys().filter(|name| next.iter().all(|other| other.name != **name));
    let edit = |new: &Service| match catalog.services.get(&new.name) {
        Some(old) if old.resource == new.resource && old.requires == new.requires => {
            Edit::UpdateInPlace(new.clone().into())
        }
        _ => Edit::Put(new.clone().into()),
    };
    world.edit_catalog(removed.cloned().map(Edit::Remove).chain(next.iter().map(edit)).collect());
}

/// Returns the edits that end all drains, stops and maintenance.
fn resume_edits(world: &World) -> Vec<Edit> {
    let catalog = world.catalog().unwrap_or_default();
    let drains = catalog.drained.keys().map(|node| Edit::Drain(node.clone(), None));
    let stops = catalog.stop_intents.keys().map(|name| Edit::SetIntent(name.clone(), None));
    drains.chain(stops).chain(catalog.in_maintenance.keys().map(|scope| Edit::Maintain(scope.clone(), None))).collect()
}

fn random_operation(world: &mut World, service: &Service, rng: &mut Rng) {
    let (name, node) = (service.name.clone(), host::name(rng.below(3)));
    let edits = match rng.below(7) {
        0 => vec![Edit::Drain(node, Some(String::new()))],
        1 => vec![Edit::SetIntent(name, Some(Intent::Stopped))],
        2 => vec![Edit::Maintain(Scope::Service(name), Some(String::new()))],
        3 => vec![Edit::Maintain(Scope::Node(node), Some(String::new()))],
        _ => resume_edits(world),
    };
    world.edit_catalog(edits);
}

fn run(seed: u64, trace: Option<Vec<String>>) -> World {
    let (mut rng, mut world) = (Rng::new(seed), with_quorum(seed, 3));
    let templates: Vec<_> = (0..SERVICES).map(|number| world.script_service(number, None)).collect();
    assert!(world.install_fencing(seed.is_multiple_of(2), seed % 4 < 2));
    world.trace = trace;
    // The checker of R1 must see all members once.
    world.run_for(S);
    for _ in 0..50 {
        match rng.below(7) {
            0 | 1 => redefine(&mut world, &templates, &mut rng),
            2 => {
                world.fencing.stuck.clear();
                world.fencing.stuck_services = (0..3).map(|host| (host, rng.pick(&templates).name.clone())).collect();
            }
            3 => random_operation(&mut world, rng.pick(&templates), &mut rng),
            _ => inject(&mut world, &mut rng),
        }
        let longest = *rng.pick(&[S / 5, S * 3, S * 12]);
        world.run_for(rng.duration(S / 1000, longest));
    }
    repair(&mut world);
    world.edit_catalog(resume_edits(&world));
    let is_whole = |world: &World| world.catalog().is_some_and(|all| all.services.len() == world.instances().len());
    if !world.wait_for(S * 120, is_whole) {
        world.fail("recovery", format!("{:?}", world.recovery_problem()));
    }
    world
}

#[test]
fn f8_random_changes_and_faults_never_open_a_disk_twice() {
    let seeds = std::env::var("QUORATE_FENCING_SEEDS").map_or(40, |seeds| seeds.parse().unwrap());
    let mut launches = 0;
    for seed in 0..seeds {
        let world = run(seed, None);
        if world.check.violation().is_some() {
            println!("{}\nseed {seed}", run(seed, Some(Vec::new())).trace.unwrap().join("\n"));
        }
        assert_no_violation(&world);
        launches += world.runners.launched;
    }
    assert!(launches > seeds * 5, "{launches}");
}

#[test]
fn f8_two_groups_with_one_disk_take_turns() {
    for seed in 0..8 {
        let mut world = with_quorum(seed, 3);
        let services = [0, 1].map(|number| {
            let mut service = with_disk(&world.script_service(number, None), 0, true);
            (service.safeguards.fencing, service.placement.preferred) = (Fencing::Required, vec![host::name(number)]);
            service
        });
        assert!(world.install_fencing(false, false));
        run_services(&mut world, services.into(), 1);
        assert_no_violation(&world);
        let (first, slot, _) = world.instances().remove(0);
        assert!(world.edit_catalog(vec![Edit::Remove(slot.service)]));
        expect(&mut world, "recovery", S * 30, |world| world.instances().iter().any(|(host, ..)| *host != first));
    }
}
