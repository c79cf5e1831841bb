//! Scenario of machines that return with an outdated data folder: restored from a backup that is some starts old, or
//! created anew under a clock that is behind. The others keep quorum, and the machine votes again as a new node (U5).

use quorate_core::types::Duration;

use crate::{dice::Dice, host::Host, replacement::is_whole, world::World};

/// Maximum time for which a node that restarted repeatedly is held back.
const HOLD: Duration = Duration::from_secs(60);
/// Maximum number of machines that return in a run.
const MOST: usize = 3;
/// Maximum number of views after a return: without the machine, with its old identity, without it again, and with its
/// new identity.
const VIEWS: usize = 4;

/// Number of extra views if the others reach each other only through the machine: they split, and merge again.
const APART: usize = 3;

/// Whether other hosts reach each other only through this host.
fn relays(world: &World, host: usize) -> bool {
    let name = &world.hosts[host].identity.name;
    let links = |host: &Host| host.node.as_ref().map(|node| node.nodes(host.now(world.time))).unwrap_or_default();
    let mut channels = world.hosts.iter().flat_map(links).filter_map(|node| node.link).flat_map(|link| link.channels);
    channels.any(|channel| channel.active && channel.relay.as_ref() == Some(name))
}

/// Runs the scenario for some machines, in a cluster of all hosts that has quorum.
pub fn pass(world: &mut World, dice: &mut Dice) {
    let hosts = world.hosts.len();
    if hosts < 3 {
        return;
    }
    let backups: Vec<_> = (0..hosts).map(|host| world.back_up(host)).collect();
    let count = dice.between(1, hosts.min(MOST));
    for host in dice.some(count, hosts) {
        for _ in 0..dice.between(0, 2) {
            world.crash(host);
            world.start(host);
            if !world.run_while(HOLD, is_whole) {
                return world.fail("U5", format!("n{host} was started anew, and not all have quorum"));
            }
        }
        // A node that restarted repeatedly is held back for a while, so others may reach it only through this host.
        let is_between = relays(world, host);
        let restored = dice.chance(0.5);
        world.say(|| {
            format!("RETURNS n{host}, {}", if restored { "restored" } else { "new, with a clock that is behind" })
        });
        if restored {
            world.restore(host, backups[host].clone());
        } else {
            world.replace(host);
            world.hosts[host].disk.forget_starts();
        }
        let before = world.check.installed.len();
        world.run_for(dice.span(Duration::ZERO, Duration::from_secs(2)));
        world.start(host);
        if !world.run_while(HOLD, is_whole) {
            let what = format!("n{host} came back, and after {HOLD:?} not all have quorum with voters that exist");
            return world.fail("U5", what);
        }
        let views = world.check.installed.len() - before;
        if views > VIEWS + if is_between { APART } else { 0 } {
            return world.fail("U5", format!("{views} views because n{host} came back"));
        }
    }
}
