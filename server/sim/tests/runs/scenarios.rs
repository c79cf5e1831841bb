//! Scripted runs. Most are stories in the terms of [`quorate_sim::scenario`]. Those in this file and in `disks`, `fencing`, `services`
//! and `tickets` work on the `World` itself, for faults that random runs rarely hit at the right moment. The checkers
//! decide their result, and `server/sim/mutants/run` relies on that.

mod changes;
mod disks;
mod failed_stops;
mod fencing;
mod maintenance;
mod order;
mod probes;
mod proofs;
mod roles;
mod services;
mod tickets;

use quorate_core::{Event, types::DiskFault};
use quorate_sim::{run, world::World};

use crate::common::{S, assert_no_violation, expect, with_quorum, with_voters};

/// The restart loses all sessions, and their clients still rely on their locks.
#[test]
fn s1_all_agents_restart_while_clients_hold_locks() {
    for seed in 0..4 {
        let mut world = with_voters(seed, 3, S / 1000, run::tune);
        world.start_clients(9);
        for _ in 0..20 {
            world.start_all();
            world.run_for(S * 15);
            (0..3).for_each(|host| world.crash(host));
        }
        assert_no_violation(&world);
    }
}

#[test]
fn d5_lead_goes_to_a_voter_with_space_while_clients_hold_locks() {
    let is_primary = |world: &World, host: usize| {
        let host = &world.hosts[host];
        host.node.as_ref().is_some_and(|node| node.primary_lease(host.now(world.time)).is_some())
    };
    let full = |is_present| Event::Disk { fault: DiskFault::Full, is_present };
    for seed in 0..6 {
        let mut world = with_quorum(seed, 3);
        world.start_clients(6);
        for round in 0..6 {
            let with_space = (seed as usize + round) % 3;
            (0..3).for_each(|host| world.handle(host, full(host != with_space)));
            expect(&mut world, "D5", S * 10, |world| is_primary(world, with_space));
            // The next view must not return the lead to its controller.
            if round == 3 {
                world.crash((with_space + 1) % 3);
                world.run_for(S * 5);
                world.start_all();
                world.handle((with_space + 1) % 3, full(true));
            }
            world.run_for(S * 10);
            assert!(is_primary(&world, with_space), "seed {seed}, round {round}");
        }
        assert_no_violation(&world);
    }
}

#[test]
fn u6_group_leaves_a_node_where_its_last_member_fails() {
    for seed in 0..12 {
        let (mut world, length) = (with_quorum(seed, 3), 2 + seed as usize % 4);
        assert!(world.define_group(length));
        println!("seed {seed}: a group of {length}");
        expect(&mut world, "U6", S * 60, |world| {
            let ready = world.instances();
            ready.len() == length && ready.iter().all(|(host, ..)| *host == ready[0].0 && *host != 0)
        });
    }
}
