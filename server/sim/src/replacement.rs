//! Scenario of machine replacement: one machine after the other gets an empty disk and keeps its name, as soon as the
//! previous one votes again. The others keep quorum, and the new node takes its place among the voters automatically
//! (Q6).

use std::collections::BTreeSet;

use quorate_core::types::{Duration, NodeId};

use crate::{dice::Dice, world::World};

/// Time limit for a node to leave, including the stop of its services.
const LEAVING: Duration = Duration::from_secs(60);
/// Time limit for the cluster to be whole again with a new machine.
const RETURN: Duration = Duration::from_secs(10);
/// Maximum number of machines that are replaced in a run.
const MOST: usize = 4;

/// Replaces some machines of a cluster of all hosts that has quorum.
pub fn pass(world: &mut World, dice: &mut Dice) {
    let hosts = world.hosts.len();
    if hosts < 3 {
        return;
    }
    let count = dice.between(1, hosts.min(MOST));
    for host in dice.some(count, hosts) {
        let leaves = dice.chance(0.5);
        world.say(|| format!("REPLACED n{host}, leaves first: {leaves}"));
        if leaves {
            world.leave(host);
            world.run_while(LEAVING, |world| world.hosts[host].node.is_none());
        }
        world.replace(host);
        world.run_for(dice.span(Duration::ZERO, Duration::from_secs(2)));
        world.start(host);
        if !world.run_while(RETURN, is_whole) {
            let what = format!("n{host} was replaced, and after {RETURN:?} not all have quorum with voters that exist");
            return world.fail("Q6", what);
        }
    }
}

/// Whether all hosts are in one view that has quorum, and all voters in force are current nodes.
pub(crate) fn is_whole(world: &World) -> bool {
    let here: BTreeSet<NodeId> = world.hosts.iter().map(|host| host.identity.id).collect();
    let voters = world.voters();
    world.all_agree() && world.all_have_quorum() && voters.len() == 1 && voters[0].is_subset(&here)
}
