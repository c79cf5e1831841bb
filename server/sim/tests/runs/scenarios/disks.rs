//! Disks that pass between services and groups, while stops fail and nodes are lost (F8).

use quorate_core::{
    database::catalog::{Edit, Intent, Scope},
    types::{
        resource::{Fingerprint, Resource, Storage},
        service::{Fencing, Service},
    },
};
use quorate_sim::{
    dice::Dice,
    host,
    world::{DISK, World},
};

use super::fencing::{repair, strike};
use crate::common::{S, clean, expect, quorate, run_services};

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
fn vary(present: &[Service], templates: &[Service], dice: &mut Dice) -> Vec<Service> {
    let (mut services, mut roots) = (Vec::<Service>::new(), Vec::<usize>::new());
    for template in templates {
        let known = present.iter().find(|one| one.name == template.name);
        if dice.chance(if known.is_some() { 0.15 } else { 0.4 }) {
            continue;
        }
        let mut service = known.unwrap_or(template).clone();
        while !service.body.starts_with(DISK)
            || services.iter().any(|one| one.body == service.body)
            || dice.chance(0.15)
        {
            service = with_disk(&service, dice.below(SERVICES + 1) as u8, dice.chance(0.3));
        }
        let mut earlier = services.iter().position(|one| service.placement.with.as_ref() == Some(&one.name));
        if known.is_none() || dice.chance(0.2) {
            earlier = (!services.is_empty() && dice.chance(0.6)).then(|| dice.below(services.len()));
            service.placement.preferred = vec![host::name(dice.below(3))];
        }
        service.placement.with = earlier.map(|at| services[at].name.clone());
        service.requires = service.placement.with.iter().cloned().collect();
        service.safeguards.fencing = Fencing::None;
        roots.push(earlier.map_or(services.len(), |at| roots[at]));
        services.push(service);
    }
    for root in (0..roots.len()).filter(|at| roots[*at] == *at) {
        let members: Vec<_> = (0..roots.len()).filter(|at| roots[*at] == root).collect();
        services[*dice.pick(&members)].safeguards.fencing = Fencing::Required;
    }
    services
}

fn redefine(world: &mut World, templates: &[Service], dice: &mut Dice) {
    let Some(catalog) = world.catalog() else { return };
    let present: Vec<_> = catalog.services.values().map(|service| Service::clone(service)).collect();
    let next = vary(&present, templates, dice);
    let removed = catalog.services.keys().filter(|name| next.iter().all(|one| one.name != **name));
    let edit = |new: &Service| match catalog.services.get(&new.name) {
        Some(old) if old.resource == new.resource && old.requires == new.requires => Edit::Refine(new.clone().into()),
        _ => Edit::Put(new.clone().into()),
    };
    world.amend(removed.cloned().map(Edit::Remove).chain(next.iter().map(edit)).collect());
}

/// Returns the edits that end all drains, stops and maintenance.
fn resumption(world: &World) -> Vec<Edit> {
    let catalog = world.catalog().unwrap_or_default();
    let drains = catalog.drained.keys().map(|node| Edit::Drain(node.clone(), None));
    let stops = catalog.intents.keys().map(|name| Edit::Intend(name.clone(), None));
    drains.chain(stops).chain(catalog.maintained.keys().map(|scope| Edit::Maintain(scope.clone(), None))).collect()
}

fn operate(world: &mut World, service: &Service, dice: &mut Dice) {
    let (name, node) = (service.name.clone(), host::name(dice.below(3)));
    let edits = match dice.below(7) {
        0 => vec![Edit::Drain(node, Some(String::new()))],
        1 => vec![Edit::Intend(name, Some(Intent::Stopped))],
        2 => vec![Edit::Maintain(Scope::Service(name), Some(String::new()))],
        3 => vec![Edit::Maintain(Scope::Node(node), Some(String::new()))],
        _ => resumption(world),
    };
    world.amend(edits);
}

fn run(seed: u64, trace: Option<Vec<String>>) -> World {
    let (mut dice, mut world) = (Dice::new(seed), quorate(seed, 3));
    let templates: Vec<_> = (0..SERVICES).map(|number| world.script_service(number, None)).collect();
    assert!(world.install_fencing(seed.is_multiple_of(2), seed % 4 < 2));
    world.trace = trace;
    // The checker of R1 must see all members once.
    world.run_for(S);
    for _ in 0..50 {
        match dice.below(7) {
            0 | 1 => redefine(&mut world, &templates, &mut dice),
            2 => {
                world.fences.stuck.clear();
                world.fences.stuck_services = (0..3).map(|host| (host, dice.pick(&templates).name.clone())).collect();
            }
            3 => operate(&mut world, dice.pick(&templates), &mut dice),
            _ => strike(&mut world, &mut dice),
        }
        let longest = *dice.pick(&[S / 5, S * 3, S * 12]);
        world.run_for(dice.span(S / 1000, longest));
    }
    repair(&mut world);
    world.amend(resumption(&world));
    let is_whole = |world: &World| world.catalog().is_some_and(|all| all.services.len() == world.instances().len());
    if !world.run_while(S * 120, is_whole) {
        world.fail("recovery", format!("{:?}", world.unrecovered()));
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
        clean(&world);
        launches += world.runners.launched;
    }
    assert!(launches > seeds * 5, "{launches}");
}

#[test]
fn f8_two_groups_with_one_disk_take_turns() {
    for seed in 0..8 {
        let mut world = quorate(seed, 3);
        let services = [0, 1].map(|number| {
            let mut service = with_disk(&world.script_service(number, None), 0, true);
            (service.safeguards.fencing, service.placement.preferred) = (Fencing::Required, vec![host::name(number)]);
            service
        });
        assert!(world.install_fencing(false, false));
        run_services(&mut world, services.into(), 1);
        clean(&world);
        let (first, slot, _) = world.instances().remove(0);
        assert!(world.amend(vec![Edit::Remove(slot.service)]));
        expect(&mut world, "recovery", S * 30, |world| world.instances().iter().any(|(host, ..)| *host != first));
    }
}
