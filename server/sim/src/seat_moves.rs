//! Scenario of seat moves in a quiet cluster of clusters: one, several or all seats move, each within its peers'
//! timeout. No new view may follow, and no confirmed change may be lost (H2). A late greeting of an earlier seat is
//! refused (H1).

use quorate_core::{
    Effect, Event,
    types::{Duration, Slot},
    wire::{Frame, Hello},
};

use crate::{
    host::{self, Host},
    replacement::is_healthy,
    rng::Rng,
    site::SEAT_TIMEOUT,
    world::World,
};

/// Time limit for the cluster to recover from a move: the votes of the old seat must have expired.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the cluster must stay quiet afterwards.
const OBSERVE_TIME: Duration = Duration::from_secs(10);
/// Maximum number of rounds in a run.
const MAX_ROUNDS: usize = 4;

/// Whether all services are healthy on every host.
fn is_steady(world: &World) -> bool {
    world.catalog().is_some_and(|catalog| catalog.services.values().all(|service| !world.fails_somewhere(service)))
}

/// Returns the instances that must keep running where they are. The next seat does not know of failures, so a service
/// that does not keep its place may return to a site where it has failed.
fn sticky_instances(world: &World) -> Vec<(usize, Slot, u64)> {
    let catalog = world.catalog().unwrap_or_default();
    let keeps = |slot: &Slot| catalog.services.get(&slot.service).is_some_and(|service| service.placement.keep);
    world.instances().into_iter().filter(|(_, slot, _)| keeps(slot)).collect()
}

/// How often the links of the other seats to a site have failed.
fn link_failures(world: &World, site: usize) -> u64 {
    let failures =
        |peer: &Host| Some(peer.node.as_ref()?.node(peer.now(world.time), &host::name(site))?.link?.failures);
    world.hosts.iter().filter_map(failures).sum()
}

/// Wakes an earlier seat of a site, which greets a copy of each peer that knows the current seat.
fn greet_late(world: &mut World, site: usize, hello: &Hello) {
    let welcomes = |peer: &&Host| {
        let mut peer = Host::clone(peer);
        let conn = peer.accept(0);
        peer.handle(
            world.time,
            Event::Accepted { conn, network: host::network_name(0), remote: host::address(site, 0) },
        );
        let effects = peer.handle(world.time, Event::Frame { conn, frame: Frame::Hello(hello.clone()) });
        effects.iter().any(|effect| matches!(effect, Effect::Send { frame: Frame::Welcome(_), .. }))
    };
    let knows = |peer: &&Host| peer.number != site && world.check.knows_seat(peer, &world.hosts[site]);
    if let Some(peer) = world.hosts.iter().filter(knows).find(welcomes) {
        world.fail("H1", format!("n{} welcomes an earlier seat of n{site}", peer.number));
    }
}

/// Runs the scenario.
pub fn run(world: &mut World, rng: &mut Rng) {
    let hosts = world.hosts.len();
    for _ in 0..rng.between(1, MAX_ROUNDS) {
        let (views, lost) = (world.check.installed.len(), world.check.coordination.coverage.lost);
        // A service that keeps failing is tried elsewhere, and may take others along.
        let running = if is_steady(world) { sticky_instances(world) } else { Vec::new() };
        let count = rng.between(1, hosts);
        let moving = rng.sample(count, hosts);
        let first = moving[0];
        let failures = link_failures(world, first);
        let greeting = world.hosts[first].site.as_ref().and_then(|site| site.greeting.clone());
        for host in moving {
            // Half of the time is left for the new seat to find its peers.
            let gap = rng.duration(Duration::ZERO, SEAT_TIMEOUT / 2);
            let frozen = rng.chance(0.5).then(|| gap + rng.duration(Duration::ZERO, SEAT_TIMEOUT));
            world.move_seat(host, gap, frozen);
            world.run_for(rng.duration(Duration::ZERO, Duration::from_millis(400)));
        }
        let is_back = world.wait_for(RECOVERY_TIMEOUT, is_healthy);
        world.run_for(OBSERVE_TIME);
        if let Some(hello) = greeting {
            greet_late(world, first, &hello);
        }
        let more = world.check.installed.len() - views;
        let stopped = |instance: &&(usize, Slot, u64)| count == 1 && !world.instances().contains(instance);
        let message = if more > 0 {
            format!("{more} new views because {count} seats moved")
        } else if count == 1 && link_failures(world, first) > failures {
            format!("a link to n{first} has failed because its seat moved")
        } else if !is_back {
            format!("{RECOVERY_TIMEOUT:?} after {count} seats moved, not all have quorum")
        } else if world.check.coordination.coverage.lost > lost {
            format!("sessions, names and barriers are lost because {count} seats moved")
        } else if let Some((host, slot, _)) = running.iter().find(stopped) {
            format!("{slot} was stopped in n{host} because its seat or another one moved")
        } else {
            continue;
        };
        return world.fail("H2", message);
    }
}
