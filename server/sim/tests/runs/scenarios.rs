//! Scripted scenarios for faults that random runs rarely hit at the right moment. The checkers decide the result, and
//! `server/sim/mutants/run` relies on that.

mod disks;
mod fencing;
mod services;
mod tickets;

use quorate_core::types::Duration;
use quorate_sim::{network::Network, run, world::World};

use crate::common::{S, clean, quorate};

/// The restart loses all sessions, and their clients still rely on their locks.
#[test]
fn s1_all_agents_restart_while_clients_hold_locks() {
    for seed in 0..4 {
        let network = Network::new(1, Duration::from_micros(50), Duration::from_millis(1));
        let mut world = World::new(seed, 3, network, run::tune);
        world.enfranchise();
        world.employ(9);
        for _ in 0..20 {
            world.start_all();
            world.run_for(S * 15);
            (0..3).for_each(|host| world.crash(host));
        }
        clean(&world);
    }
}

#[test]
fn u6_group_leaves_a_node_where_its_last_member_fails() {
    for seed in 0..12 {
        let (mut world, length) = (quorate(seed, 3), 2 + seed as usize % 4);
        assert!(world.define_group(length));
        let is_whole = world.run_while(S * 60, |world| {
            let ready = world.instances();
            ready.len() == length && ready.iter().all(|(host, ..)| *host == ready[0].0 && *host != 0)
        });
        if !is_whole {
            let what = format!("seed {seed}: of a group of {length}, {:?} are ready", world.instances());
            world.check.fail(world.time, "U6", what);
        }
        clean(&world);
    }
}
