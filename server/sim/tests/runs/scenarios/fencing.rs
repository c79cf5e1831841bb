//! Fencing (F1 to F7).

use quorate_core::types::service::{Fencing, Safeguards};
use quorate_sim::{
    fault::Fault,
    host::{self, Tune},
    rng::Rng,
    run,
    world::{
        DeviceFault::{Fails, Hangs, IgnoresOff},
        World,
    },
};

use crate::common::{S, assert_no_violation, drain, expect, run_services, with_quorum, with_voters};

/// Returns a cluster in which host 0 runs storage with fencing, and a service that needs it.
fn with_storage(seed: u64, hosts: usize, has_fence_device: bool, has_watchdog: bool) -> World {
    let mut world = with_quorum(seed, hosts);
    let (mut storage, user) = (world.script_service(0, None), world.script_service(1, Some(0)));
    storage.safeguards =
        Safeguards { fencing: Fencing::Required, fence_on_stop_failure: true, ..Safeguards::default() };
    assert!(world.install_fencing(has_fence_device, has_watchdog));
    run_services(&mut world, vec![storage, user], 2);
    world
}

fn has_moved(world: &World) -> bool {
    world.instances().iter().filter(|(host, ..)| *host != 0).count() == 2
}

/// Cuts off host 0, whose storage instance then cannot end until the power fails.
fn cut_off_with_stuck_storage(world: &mut World) {
    world.fencing.stuck.insert(0);
    Fault::Split(vec![0]).apply(world);
}

/// The checker of F1 fails the run if storage starts elsewhere while it still runs on host 0.
#[test]
fn f1_without_devices_failover_waits_for_node_report() {
    let mut world = with_storage(1, 3, false, false);
    cut_off_with_stuck_storage(&mut world);
    world.run_for(S * 30);
    world.crash(0);
    world.heal();
    world.start(0);
    world.run_for(S * 30);
    world.fencing.stuck.clear();
    expect(&mut world, "recovery", S * 30, |world| world.instances().len() == 2);
}

#[test]
fn f1_a_forced_cluster_neither_fences_nor_starts_storage() {
    let mut world = with_storage(1, 3, true, false);
    world.power_off(2);
    cut_off_with_stuck_storage(&mut world);
    world.run_for(S * 10);
    world.force_cluster(1);
    world.run_for(S * 90);
    let host = &world.hosts[1];
    assert_eq!(host.node.as_ref().unwrap().quorum_status(host.now(world.time)).lack, None);
    assert!(world.hosts[0].node.is_some() && world.runners.of(1).is_empty());
}

/// The executor is the member calling the fence device. The checker of F2 fails the run if it goes on without quorum.
#[test]
fn f2_an_executor_without_quorum_cancels_its_job() {
    let mut world = with_storage(2, 3, true, false);
    world.fencing.fault = Some(Hangs);
    cut_off_with_stuck_storage(&mut world);
    world.run_for(S * 6);
    Fault::Split(vec![1]).apply(&mut world);
    world.run_for(S * 10);
    assert_no_violation(&world);
}

#[test]
fn f3_a_faulty_device_gives_no_proof_until_it_is_repaired() {
    for fault in [IgnoresOff, Fails, Hangs] {
        let mut world = with_storage(3, 3, true, false);
        world.fencing.fault = Some(fault);
        cut_off_with_stuck_storage(&mut world);
        world.run_for(S * 40);
        world.fencing.fault = None;
        expect(&mut world, "recovery", S * 90, has_moved);
    }
}

#[test]
fn f4_a_failed_stop_fences_a_member_only_when_quorum_can_spare_it() {
    let mut world = with_storage(4, 3, true, false);
    world.power_off(2);
    world.fencing.stuck.insert(0);
    world.run_for(S * 3);
    assert!(world.edit_catalog(vec![drain(0)]));
    world.run_for(S * 30);
    world.start(2);
    expect(&mut world, "recovery", S * 60, has_moved);
}

#[test]
fn f4_no_member_is_fenced_just_after_another_voter_has_fallen_silent() {
    let mut world = with_storage(4, 3, true, false);
    world.fencing.stuck.insert(0);
    assert!(world.edit_catalog(vec![drain(0)]));
    let is_stuck = |world: &World| {
        world.hosts[0].node.as_ref().unwrap().recovery_layer().units().iter().any(|unit| unit.safety.is_stuck)
    };
    expect(&mut world, "recovery", S * 30, is_stuck);
    Fault::Split(vec![2]).apply(&mut world);
    world.run_for(S * 30);
    expect(&mut world, "F4", S, |world| world.fencing.power_offs == 0);
}

#[test]
fn f5_clean_leave_is_not_fenced() {
    for seed in 0..8 {
        let mut world = with_storage(seed, 3, true, true);
        world.fencing.spared.insert(0); // An assertion: the checker of F5 fails the run if it is fenced.
        world.leave(0);
        expect(&mut world, "recovery", S * 60, has_moved);
    }
}

/// The runner, which outlives its agent, reports the instance's end. The agent's last report must not undo that proof.
#[test]
fn f5_killed_agents_last_report_keeps_runner_proof() {
    // With a long `settle_time`, the killed agent is certain to be a member still when its runner reports.
    let slow: Tune = |settings| settings.settle_time = S;
    for seed in 0..68 {
        let mut world = with_voters(seed, 3, S / 1000, if seed < 60 { run::tune } else { slow });
        world.start_all();
        expect(&mut world, "Q5", S * 30, World::all_have_quorum);
        world.run_for(S * 15);
        let mut storage = world.script_service(0, None);
        (storage.safeguards.fencing, storage.placement.preferred) = (Fencing::Required, vec![host::name(2)]);
        assert!(world.install_fencing(true, false));
        run_services(&mut world, vec![storage], 1);
        world.fencing.spared.insert(2); // An assertion: the checker of F5 fails the run if it is fenced.
        world.crash(2);
        expect(&mut world, "recovery", S * 30, |world| world.instances().iter().any(|(host, ..)| *host != 2));
    }
}

/// Damping keeps a node whose link has failed out of the view until the link has been stable for a while.
#[test]
fn f5_a_node_that_is_connected_again_is_not_fenced_during_its_damping() {
    for seed in 0..8 {
        let mut world = with_storage(seed, 3, true, false);
        Fault::Split(vec![0]).apply(&mut world);
        world.run_for(S * 2);
        world.heal();
        world.run_for(S * 60);
        assert_eq!((world.fencing.power_offs, world.instances().len()), (0, 2));
    }
}

/// Without devices the only proof is the node's own report, which waits until damping lets the node rejoin.
#[test]
fn f5_damping_delays_the_only_proof_by_30_s_at_most() {
    let mut world = with_storage(1, 3, false, false);
    for _ in 0..4 {
        let host = world.instances()[0].0;
        assert_eq!(host, 0, "the same link must fail each time");
        Fault::Split(vec![host]).apply(&mut world);
        world.run_for(S * 12);
        world.heal();
        expect(&mut world, "the proof", S * 40, |world| world.instances().len() == 2);
        world.run_for(S * 5);
    }
}

#[test]
fn f6_pending_fencing_survives_restart_of_all_agents() {
    let mut world = with_storage(6, 3, true, false);
    cut_off_with_stuck_storage(&mut world);
    (0..3).for_each(|host| world.crash(host));
    world.start_all();
    expect(&mut world, "recovery", S * 90, has_moved);
}

#[test]
fn f7_the_watchdog_resets_only_a_node_whose_instance_still_runs() {
    for is_stuck in [false, true] {
        let mut world = with_storage(7, 3, false, true);
        world.fencing.stuck.extend(is_stuck.then_some(0));
        Fault::Split(vec![0]).apply(&mut world);
        expect(&mut world, "recovery", S * 30, has_moved);
        assert_eq!(world.fencing.power_offs, usize::from(is_stuck));
    }
}

#[test]
fn random_faults_never_run_storage_twice() {
    let mut power_offs = 0;
    for seed in 0..std::env::var("QUORATE_FENCING_SEEDS").map_or(40, |seeds| seeds.parse().unwrap()) {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        let mut world = with_storage(seed, rng.between(3, 5), seed % 2 == 0, seed % 4 < 2);
        for _ in 0..30 {
            inject(&mut world, &mut rng);
            let longest = *rng.pick(&[S / 2, S * 3, S * 12]);
            world.run_for(rng.duration(S / 100, longest));
        }
        repair(&mut world);
        expect(&mut world, "recovery", S * 120, |world| world.instances().len() == 2);
        power_offs += world.fencing.power_offs;
    }
    assert!(power_offs > 10, "{power_offs}");
}

/// Applies a random fault, or ends the faults of the network.
pub fn inject(world: &mut World, rng: &mut Rng) {
    let owner = (0..world.hosts.len()).find(|host| !world.runners.of(*host).is_empty());
    let host = owner.filter(|_| rng.chance(0.6)).unwrap_or_else(|| rng.below(world.hosts.len()));
    world.fencing.stuck.extend(rng.chance(0.3).then_some(host));
    match rng.below(14) {
        0 | 1 => Fault::Split(vec![host]).apply(world),
        2 => world.crash(host),
        3 => world.power_off(host),
        4 | 5 => world.pause(host, rng.duration(S / 10, S * 15), rng.chance(0.5)),
        6 => world.leave(host),
        7 => world.fencing.fault = *rng.pick(&[None, None, Some(Fails), Some(Hangs), Some(IgnoresOff)]),
        8 => (0..world.hosts.len()).for_each(|host| world.crash(host)),
        9 => world.start_all(),
        _ => {
            world.heal();
            world.start_all();
        }
    }
}

/// Ends all faults.
pub fn repair(world: &mut World) {
    world.fencing.stuck.clear();
    world.fencing.stuck_services.clear();
    world.fencing.fault = None;
    world.heal();
    for _ in 0..3 {
        world.run_for(S * 30);
        world.start_all();
    }
}
