//! Maintenance scenario: all agents of a quiet cluster restart in maintenance. Services must keep running, and none may
//! start. One agent is down when the maintenance ends.

use quorate_core::types::Duration;

use crate::{
    dice::Dice,
    world::{World, recovered},
};

/// Time limit until all running instances are known to be in maintenance, and so independent of their agents.
const BEGINS: Duration = Duration::from_secs(10);
/// How long agents may be down: longer than a failover of their services would take.
const AWAY: Duration = Duration::from_secs(8);

/// Runs the scenario, in a quarter of the runs.
pub fn pass(world: &mut World, dice: &mut Dice) {
    if !dice.chance(0.25) {
        return;
    }
    if !world.maintain(true) {
        return;
    }
    if !world.run_while(BEGINS, |world| world.is_kept() || world.is_told_wrongly().is_some()) {
        return world.fail("maintenance", format!("not all that is ready is kept after {BEGINS:?}"));
    }
    if let Some((host, slot)) = world.is_told_wrongly() {
        return world.fail("maintenance", format!("{slot} is said to run on without n{host}"));
    }
    let (before, launched) = (world.instances(), world.runners.launched);
    for host in dice.some(world.hosts.len(), world.hosts.len()) {
        world.crash(host);
        world.run_for(dice.span(Duration::ZERO, AWAY));
        world.start(host);
    }
    world.run_for(AWAY);
    // Instances that were starting may be ready by now.
    let now = world.instances();
    if !before.iter().all(|one| now.contains(one)) || world.runners.launched != launched {
        return world.fail("maintenance", format!("{before:?} ran when maintenance began, now {now:?}"));
    }
    // The instances of a node that is away must not start elsewhere (S1).
    let host = dice.below(world.hosts.len());
    world.crash(host);
    world.run_for(AWAY);
    let mut is_over = world.maintain(false);
    world.run_for(AWAY);
    world.start(host);
    // Without that node there may have been no quorum.
    let end = world.time + BEGINS;
    while !is_over && world.time < end {
        world.run_for(Duration::from_millis(100));
        is_over = world.maintain(false);
    }
    if !is_over {
        return world.fail("maintenance", format!("it cannot be ended within {BEGINS:?}"));
    }
    recovered(world);
}
