//! Maintenance scenario: all agents of a quiet cluster restart in maintenance. Services must keep running, and none may
//! start. One agent is down when the maintenance ends.

use quorate_core::types::Duration;

use crate::{
    rng::Rng,
    world::{World, expect_recovery},
};

/// Time limit until all running instances are known to be in maintenance, and so independent of their agents.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(10);
/// How long agents may be down: longer than a failover of their services would take.
const MAX_DOWNTIME: Duration = Duration::from_secs(8);

/// Runs the scenario, in a quarter of the runs.
pub fn run(world: &mut World, rng: &mut Rng) {
    if !rng.chance(0.25) {
        return;
    }
    if !world.set_maintenance(true) {
        return;
    }
    if !world.wait_for(SWITCH_TIMEOUT, |world| world.all_in_maintenance() || world.misreported_instance().is_some()) {
        return world.fail("maintenance", format!("not all that is ready is kept after {SWITCH_TIMEOUT:?}"));
    }
    if let Some((host, slot)) = world.misreported_instance() {
        return world.fail("maintenance", format!("{slot} is said to run on without n{host}"));
    }
    let (before, launched) = (world.instances(), world.runners.launched);
    for host in rng.sample(world.hosts.len(), world.hosts.len()) {
        world.crash(host);
        world.run_for(rng.duration(Duration::ZERO, MAX_DOWNTIME));
        world.start(host);
    }
    world.run_for(MAX_DOWNTIME);
    // Instances that were starting may be ready by now.
    let now = world.instances();
    if !before.iter().all(|instance| now.contains(instance)) || world.runners.launched != launched {
        return world.fail("maintenance", format!("{before:?} ran when maintenance began, now {now:?}"));
    }
    // The instances of a node that is away must not start elsewhere (S1).
    let host = rng.below(world.hosts.len());
    world.crash(host);
    world.run_for(MAX_DOWNTIME);
    let mut is_over = world.set_maintenance(false);
    world.run_for(MAX_DOWNTIME);
    world.start(host);
    // Without that node there may have been no quorum.
    let end = world.time + SWITCH_TIMEOUT;
    while !is_over && world.time < end {
        world.run_for(Duration::from_millis(100));
        is_over = world.set_maintenance(false);
    }
    if !is_over {
        return world.fail("maintenance", format!("it cannot be ended within {SWITCH_TIMEOUT:?}"));
    }
    expect_recovery(world);
}
