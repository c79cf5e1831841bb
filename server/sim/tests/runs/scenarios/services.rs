//! Ordered stops (U7), rolling changes (U8), forecasts (U9), and short outages.

use std::collections::BTreeSet;

use quorate_core::{
    database::catalog::Edit,
    recovery::ForecastScenario,
    types::service::{Count, Service},
};
use quorate_sim::{fault::Fault, host, world::World};

use crate::common::{S, assert_no_violation, drain, expect, run_services, with_quorum};

/// Returns three hosts, of which host 0 runs a chain of three services.
fn with_chain(seed: u64) -> World {
    let mut world = with_quorum(seed, 3);
    let chain = (0..3).map(|number| world.script_service(number, number.checked_sub(1))).collect();
    run_services(&mut world, chain, 3);
    world
}

/// Returns five hosts with three instances of a service.
fn with_replicas(seed: u64) -> (World, Service) {
    let mut world = with_quorum(seed, 5);
    let mut service = world.script_service(0, None);
    service.placement.count = Count::Exactly(3);
    run_services(&mut world, vec![service.clone()], 3);
    (world, service)
}

/// Returns the edit that makes each new instance of a service fail.
fn put_broken(service: &Service) -> Edit {
    Edit::Put(Service { body: (*b"broken").into(), ..service.clone() }.into())
}

/// Makes changes, and checks for a minute that at least `min_ready` instances stay ready.
fn edit_and_expect_ready(world: &mut World, invariant: &'static str, min_ready: usize, edits: Vec<Edit>) {
    assert!(world.edit_catalog(edits));
    if world.wait_for(S * 60, |world| world.instances().len() < min_ready) {
        world.fail(invariant, format!("only {:?} are ready", world.instances()));
    }
    assert_no_violation(world);
}

#[test]
fn u7_dependents_stop_first_without_quorum_and_beside_a_frozen_agent() {
    for seed in 0..16 {
        let mut world = with_chain(seed);
        if seed % 2 == 0 { Fault::Split(vec![0]) } else { Fault::Pause(0, S * 20) }.apply(&mut world);
        expect(&mut world, "recovery", S * 15, |world| {
            world.instances().iter().filter(|entry| entry.0 != 0).count() == 3
        });
    }
}

#[test]
fn records_of_many_services_do_not_take_a_heartbeat_each() {
    let mut world = with_quorum(1, 3);
    let tasks = (0..40).map(|number| Edit::Put(Service { task: true, ..world.script_service(number, None) }.into()));
    let edits = tasks.collect();
    assert!(world.edit_catalog(edits));
    let recorded = |world: &World| world.catalog().map_or(0, |catalog| catalog.finished.len());
    expect(&mut world, "recovery", S * 30, |world| recorded(world) > 0);
    expect(&mut world, "recovery", S * 2, |world| recorded(world) == 40);
}

#[test]
fn u7_simultaneous_leaves_give_full_stop_timeout() {
    for seed in 0..36 {
        println!("seed {seed}");
        let mut world = with_chain(seed);
        world.runners.expects_orderly_stops = true;
        for host in world.rng.sample(3, 3).into_iter().map(|host| (host + seed as usize) % 3) {
            world.leave(host);
            world.run_for(S / 8 * (seed as u32 / 3));
        }
        expect(&mut world, "U7", S * 15, |world| world.running().is_empty());
    }
}

#[test]
fn u8_changes_and_drains_take_one_instance_at_a_time() {
    for seed in 0..6 {
        let (mut world, service) = with_replicas(seed);
        let (first, old) = (world.catalog().unwrap().services[&service.name].clone(), world.instances());
        let unchanged = |world: &World| world.instances().iter().filter(|entry| old.contains(entry)).count();
        edit_and_expect_ready(&mut world, "U8", 2, vec![put_broken(&service)]);
        edit_and_expect_ready(&mut world, "U8", 2, vec![Edit::Revert(first)]);
        assert_eq!((world.instances().len(), unchanged(&world)), (3, 2));
        edit_and_expect_ready(&mut world, "U8", 2, vec![Edit::Put(service.into())]);
        assert_eq!((world.instances().len(), unchanged(&world)), (3, 0));
        let drained: Vec<_> = world.instances().iter().take(2).map(|entry| entry.0).collect();
        edit_and_expect_ready(&mut world, "U8", 2, drained.iter().copied().map(drain).collect());
        assert_eq!(world.instances().iter().filter(|entry| !drained.contains(&entry.0)).count(), 3);
    }
}

#[test]
fn u8_a_group_changes_on_one_node_at_a_time() {
    for seed in 0..8 {
        let mut world = with_quorum(seed, 4 + seed as usize % 2);
        let mut group: Vec<_> = (0..3).map(|number| world.script_service(number, number.checked_sub(1))).collect();
        group.iter_mut().for_each(|service| service.placement.count = Count::Exactly(3));
        run_services(&mut world, group.clone(), 9);
        let (old, edits) =
            (world.instances(), Vec::from_iter(group.iter().map(|entry| Edit::Put(entry.clone().into()))));
        edit_and_expect_ready(&mut world, "U8", 6, vec![edits[0].clone(), put_broken(&group[2])]);
        edit_and_expect_ready(&mut world, "U8", 6, edits);
        assert_eq!(world.instances().iter().filter(|entry| !old.contains(entry)).count(), 9, "seed {seed}");
    }
}

#[test]
fn u8_requirement_waits_while_dependent_is_updated() {
    for seed in 0..8 {
        let mut world = with_quorum(seed, 3);
        let mut group = [world.script_service(0, None), world.script_service(1, Some(0))];
        group.iter_mut().for_each(|service| service.placement.count = Count::Exactly(2));
        run_services(&mut world, group.to_vec(), 4);
        let [base, dependent] = group.map(|service| vec![Edit::Put(service.into())]);
        assert!(world.edit_catalog(dependent));
        world.run_for(S);
        edit_and_expect_ready(&mut world, "U8", 2, base);
    }
}

#[test]
fn u8_a_failback_takes_one_instance_at_a_time() {
    let mut world = with_quorum(1, 4);
    let mut service = world.script_service(0, None);
    (service.placement.count, service.placement.keep) = (Count::Exactly(2), false);
    service.placement.preferred = (0..2).map(host::name).collect();
    run_services(&mut world, vec![service.clone()], 2);
    service.placement.preferred = (2..4).map(host::name).collect();
    edit_and_expect_ready(&mut world, "U8", 1, vec![Edit::UpdateInPlace(service.into())]);
    assert_eq!(world.instances().iter().filter(|(host, ..)| *host >= 2).count(), 2);
}

#[test]
fn u8_a_change_stays_halted_when_the_node_of_its_failure_is_lost() {
    let mut world = with_quorum(1, 4);
    let mut service = world.script_service(0, None);
    service.placement.count = Count::Exactly(3);
    (service.placement.preferred, service.placement.only_preferred) = ((0..3).map(host::name).collect(), true);
    run_services(&mut world, vec![service.clone()], 3);
    edit_and_expect_ready(&mut world, "U8", 2, vec![put_broken(&service)]);
    let old = world.instances();
    world.leave((0..3).find(|host| old.iter().all(|entry| entry.0 != *host)).unwrap());
    world.run_for(S * 30);
    assert_eq!(world.instances(), old);
}

#[test]
fn u8_old_instances_keep_a_requirement_that_their_broken_successor_drops() {
    let (mut world, base) = with_replicas(2);
    let mut user = world.script_service(1, Some(0));
    user.placement.count = Count::Exactly(3);
    run_services(&mut world, vec![user.clone()], 6);
    (user.requires, user.placement.with, user.body) = (Vec::new(), None, (*b"broken").into());
    edit_and_expect_ready(&mut world, "U8", 4, vec![Edit::Put(base.into()), Edit::Put(user.into())]);
}

#[test]
fn u8_drain_stops_unplaceable_instances_one_at_a_time() {
    let (mut world, _) = with_replicas(3);
    let drains = world.instances().iter().map(|entry| drain(entry.0)).collect();
    edit_and_expect_ready(&mut world, "U8", 1, drains);
}

#[test]
fn u9_a_definition_that_suits_no_node_stops_nothing() {
    let (mut world, mut service) = with_replicas(1);
    service.placement.selector = vec![("disk".into(), "none".into())];
    edit_and_expect_ready(&mut world, "U9", 3, vec![Edit::UpdateInPlace(service.clone().into())]);
    edit_and_expect_ready(&mut world, "U9", 3, vec![Edit::Put(service.into())]);
}

#[test]
fn u9_forecasts_come_true() {
    for failing in [&[0][..], &[1], &[1, 2], &[0, 2]] {
        let mut world = with_chain(9);
        let question =
            ForecastScenario { gone: failing.iter().copied().map(host::name).collect(), ..ForecastScenario::default() };
        let shifts = world.hosts.iter().find_map(|host| host.node.as_ref()?.forecast(host.now(world.time), &question));
        let placement = |world: &World| {
            BTreeSet::from_iter(world.instances().into_iter().map(|(host, slot, _)| (slot, host::name(host))))
        };
        let mut forecast = placement(&world);
        for shift in shifts.unwrap() {
            forecast.retain(|(slot, _)| *slot != shift.slot);
            forecast.extend(shift.to.map(|node| (shift.slot, node)));
        }
        failing.iter().for_each(|host| world.power_off(*host));
        world.run_for(S * 20);
        expect(&mut world, "U9", S, |world| placement(world) == forecast);
    }
}

#[test]
fn q5_switch_outage_keeps_services_and_quorum_mostly_returns_in_1_s() {
    let mut late = Vec::new();
    for seed in 0..40 {
        println!("seed {seed}");
        let (hosts, outage) = (3 + seed as usize % 3, S + S / 7 * seed as u32);
        let mut world = with_quorum(seed, hosts);
        let mut service = Service { grace: outage + S, ..world.script_service(0, None) };
        service.placement.preferred = vec![host::name(hosts - 1)];
        run_services(&mut world, vec![service], 1);
        let before = world.instances();
        (0..hosts).for_each(|host| Fault::Split(vec![host]).apply(&mut world));
        world.run_for(outage);
        world.heal();
        let has_quorum = |world: &World| {
            let mut hosts = world.hosts.iter();
            hosts.all(|host| host.node.as_ref().unwrap().quorum_status(host.now(world.time)).lack.is_none())
        };
        if !world.wait_for(S, has_quorum) {
            late.push(seed);
            expect(&mut world, "Q5", S, has_quorum);
        }
        world.run_for(S * 20);
        assert_eq!(world.instances(), before);
    }
    // Over many seeds, about one in twenty-five takes longer.
    assert!(late.len() <= 4, "quorum took more than 1 s with the seeds {late:?}");
}

#[test]
fn s1_a_grace_of_minutes_outlasts_a_restart_of_the_other_agents() {
    let mut world = with_quorum(1, 3);
    let service = Service { grace: S * 120, ..world.script_service(0, None) };
    run_services(&mut world, vec![service], 1);
    Fault::Split(vec![0]).apply(&mut world);
    (1..3).for_each(|host| world.power_off(host));
    world.start_all();
    expect(&mut world, "recovery", S * 150, |world| world.instances().iter().any(|entry| entry.0 != 0));
}
