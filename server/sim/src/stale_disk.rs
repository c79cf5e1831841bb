//! Scenario of machines that return with an outdated data folder: restored from a backup that is some starts old, or
//! created anew under a clock that is behind. The others keep quorum, and the machine votes again as a new node (U5).

use quorate_core::types::Duration;

use crate::{host::Host, replacement::is_healthy, rng::Rng, world::World};

/// Maximum time for which a node that restarted repeatedly is held back.
const MAX_HOLD: Duration = Duration::from_secs(60);
/// Maximum number of machines that return in a run.
const MAX_RETURNS: usize = 3;
/// Maximum number of views after a return: without the machine, with its old identity, without it again, and with its
/// new identity.
const MAX_VIEWS: usize = 4;

/// Number of extra views if the others reach each other only through the machine: they split, and merge again.
const RELAY_EXTRA_VIEWS: usize = 3;

/// Whether other hosts reach each other only through this host.
fn is_relay(world: &World, host: usize) -> bool {
    let name = &world.hosts[host].identity.name;
    let links = |host: &Host| host.node.as_ref().map(|node| node.nodes(host.now(world.time))).unwrap_or_default();
    let mut channels = world.hosts.iter().flat_map(links).filter_map(|node| node.link).flat_map(|link| link.channels);
    channels.any(|channel| channel.active && channel.relay.as_ref() == Some(name))
}

/// Runs the scenario for some machines, in a cluster of all hosts that has quorum.
pub fn run(world: &mut World, rng: &mut Rng) {
    let hosts = world.hosts.len();
    if hosts < 3 {
        return;
    }
    let backups: Vec<_> = (0..hosts).map(|host| world.back_up(host)).collect();
    let count = rng.between(1, hosts.min(MAX_RETURNS));
    for host in rng.sample(count, hosts) {
        for _ in 0..rng.between(0, 2) {
            world.crash(host);
            world.start(host);
            if !world.wait_for(MAX_HOLD, is_healthy) {
                return world.fail("U5", format!("n{host} was started anew, and not all have quorum"));
            }
        }
        // A node that restarted repeatedly is held back for a while, so others may reach it only through this host.
        let was_relay = is_relay(world, host);
        let restored = rng.chance(0.5);
        world.log(|| {
            format!("RETURNS n{host}, {}", if restored { "restored" } else { "new, with a clock that is behind" })
        });
        if restored {
            world.restore(host, backups[host].clone());
        } else {
            world.replace(host);
            world.hosts[host].disk.reset_starts();
        }
        let before = world.check.installed.len();
        world.run_for(rng.duration(Duration::ZERO, Duration::from_secs(2)));
        world.start(host);
        if !world.wait_for(MAX_HOLD, is_healthy) {
            let message =
                format!("n{host} came back, and after {MAX_HOLD:?} not all have quorum with voters that exist");
            return world.fail("U5", message);
        }
        let views = world.check.installed.len() - before;
        if views > MAX_VIEWS + if was_relay { RELAY_EXTRA_VIEWS } else { 0 } {
            return world.fail("U5", format!("{views} views because n{host} came back"));
        }
    }
}
