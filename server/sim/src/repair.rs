//! The end of the faults of a run.

use quorate_core::types::Duration;

use crate::world::World;

/// Ends all faults and starts every agent.
pub fn end_faults(world: &mut World) {
    world.disarm(true);
    world.heal();
    if world.has_budget() {
        world.set_budget(None);
    }
    for host in &mut world.hosts {
        host.sync_time.1 = Duration::from_millis(3);
    }
    // Pauses and departures that are under way end on their own. A paused node leaves after its pause, and a node whose
    // vote is needed takes longer.
    world.run_for(Duration::from_secs(7));
    let departs = |world: &World| world.hosts.iter().any(|host| host.is_departing && host.node.is_some());
    world.wait_for(Duration::from_secs(30), |world| !departs(world));
    world.disarm(false);
    world.start_all();
}
