//! Shared fixtures of the simulator tests: formed clusters, and functions that wait for conditions.

use std::panic::Location;

use quorate_core::{
    database::catalog::Edit,
    types::{Duration, service::Service},
};
use quorate_sim::{
    host::{self, Tune},
    network::Network,
    run,
    world::World,
};

/// A second.
pub const S: Duration = Duration::from_secs(1);

/// Returns `n` hosts with votes on one network, whose agents do not run yet.
pub fn with_voters(seed: u64, n: usize, jitter: Duration, tune: Tune) -> World {
    let mut world = World::new(seed, n, Network::new(1, Duration::from_micros(50), jitter), tune);
    world.enable_voters();
    world
}

/// Returns the edit that drains a host.
pub fn drain(host: usize) -> Edit {
    Edit::Drain(host::name(host), Some(String::new()))
}

/// `n` agents on `networks` networks, all in one stable view, and with all the links that they need.
pub fn formed(seed: u64, n: usize, networks: usize) -> World {
    let network = Network::new(networks, Duration::from_micros(50), Duration::from_micros(100));
    let mut world = World::new(seed, n, network, |_| ());
    world.start_all();
    assert!(world.wait_for(S * 60, World::all_agree), "{n} agents agree; {:?}", world.check.violation());
    world.run_for(S * 15);
    world
}

/// Fails if a checker has found a violation.
pub fn assert_no_violation(world: &World) {
    assert_eq!(world.check.violation(), None);
}

/// Returns `n` agents with quorum.
pub fn with_quorum(seed: u64, n: usize) -> World {
    let mut world = with_voters(seed, n, Duration::from_millis(1), run::tune);
    world.start_all();
    world.run_for(S * 15);
    world
}

/// Defines services, and waits until `instances` instances are ready and recorded.
pub fn run_services(world: &mut World, services: Vec<Service>, instances: usize) {
    assert!(world.edit_catalog(services.into_iter().map(|service| Edit::Put(service.into())).collect()));
    expect(world, "recovery", S * 30, |world| world.instances().len() == instances);
    world.run_for(S * 3);
}

/// Waits for a condition. An invariant is violated if it does not come true.
#[track_caller]
pub fn expect(world: &mut World, invariant: &'static str, limit: Duration, holds: impl Fn(&World) -> bool) {
    if !world.wait_for(limit, holds) {
        let message =
            format!("{}: {:?} are ready; {:?}", Location::caller(), world.instances(), world.recovery_problem());
        world.fail(invariant, message);
    }
    assert_no_violation(world);
}
