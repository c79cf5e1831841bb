//! Scenario of machine replacement: one machine after the other gets an empty disk and keeps its name, as soon as the
//! previous one votes again. The others keep quorum, and the new node takes its place among the voters automatically
//! (Q6).

use std::collections::BTreeSet;

use quorate_core::types::{Duration, NodeId};

use crate::{rng::Rng, world::World};

/// Time limit for a node to leave, including the stop of its services.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for the cluster to be whole again with a new machine.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of machines that are replaced in a run.
const MAX_REPLACEMENTS: usize = 4;

/// Replaces some machines of a cluster of all hosts that has quorum.
pub fn run(world: &mut World, rng: &mut Rng) {
    let hosts = world.hosts.len();
    if hosts < 3 {
        return;
    }
    let count = rng.between(1, hosts.min(MAX_REPLACEMENTS));
    for host in rng.sample(count, hosts) {
        let leaves = rng.chance(0.5);
        world.log(|| format!("REPLACED n{host}, leaves first: {leaves}"));
        if leaves {
            world.leave(host);
            world.wait_for(LEAVE_TIMEOUT, |world| world.hosts[host].node.is_none());
        }
        world.replace(host);
        world.run_for(rng.duration(Duration::ZERO, Duration::from_secs(2)));
        world.start(host);
        if !world.wait_for(REJOIN_TIMEOUT, is_healthy) {
            let message = format!(
                "n{host} was replaced, and after {REJOIN_TIMEOUT:?} not all have quorum with voters that exist"
            );
            return world.fail("Q6", message);
        }
    }
}

/// Whether all hosts are in one view that has quorum, and all voters in force are current nodes.
pub(crate) fn is_healthy(world: &World) -> bool {
    let present: BTreeSet<NodeId> = world.hosts.iter().map(|host| host.identity.id).collect();
    let voters = world.voters();
    world.all_agree() && world.all_have_quorum() && voters.len() == 1 && voters[0].is_subset(&present)
}
