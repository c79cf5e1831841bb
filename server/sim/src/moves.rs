//! Seats move in a quiet cluster of clusters, one or several or all at once, each within the time for which its peers wait.
//! There is no new view, and nothing that was confirmed is lost (H2). A late greeting of an earlier seat is refused (H1).

use quorate_core::{
    Effect, Event,
    types::{Duration, Slot, service::Service},
    wire::{Frame, Hello},
};

use crate::{
    dice::Dice,
    host::{self, Host},
    replacement::is_whole,
    site::SEAT_SILENCE,
    world::World,
};

/// How long it may take until all is as before: the votes of the old seat must have ended.
const AGAIN: Duration = Duration::from_secs(10);
/// For how long nothing more may happen.
const LOOK: Duration = Duration::from_secs(10);
/// Most rounds of a run.
const MOST: usize = 4;

/// Whether all services do well wherever they run.
fn is_steady(world: &World) -> bool {
    let does_well = |service: &Service| (0..world.hosts.len()).all(|host| !world.fails(service, host));
    world.catalog().is_some_and(|catalog| catalog.services.values().all(|service| does_well(service)))
}

/// What is to run on where it is. The next seat does not know of failures, and what does not keep its place may come back to
/// a site where it has failed.
fn staying(world: &World) -> Vec<(usize, Slot, u64)> {
    let catalog = world.catalog().unwrap_or_default();
    let keeps = |slot: &Slot| catalog.services.get(&slot.service).is_some_and(|service| service.placement.keep);
    world.instances().into_iter().filter(|(_, slot, _)| keeps(slot)).collect()
}

/// What ran before and does not run on.
fn stopped(before: &[(usize, Slot, u64)], after: &[(usize, Slot, u64)]) -> Option<(usize, Slot, u64)> {
    before.iter().find(|one| !after.contains(one)).cloned()
}

/// How often the links of the other seats to a site have failed.
fn link_failures(world: &World, site: usize) -> u64 {
    let failures =
        |peer: &Host| Some(peer.node.as_ref()?.node(peer.now(world.time), &host::name(site))?.link?.failures);
    world.hosts.iter().filter_map(failures).sum()
}

/// An earlier seat of a site wakes up and greets a copy of each peer that knows the present one.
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
        world.check.fail(world.time, "H1", format!("n{} welcomes an earlier seat of n{site}", peer.number));
    }
}

/// Lets that happen.
pub fn pass(world: &mut World, dice: &mut Dice) {
    let hosts = world.hosts.len();
    for _ in 0..dice.between(1, MOST) {
        let (views, lost) = (world.check.installed.len(), world.check.coordinated.seen.lost);
        // What keeps failing is tried elsewhere, and may take others along.
        let running = if is_steady(world) { staying(world) } else { Vec::new() };
        let count = dice.between(1, hosts);
        let moving = dice.some(count, hosts);
        let first = moving[0];
        let failures = link_failures(world, first);
        let greeting = world.hosts[first].site.as_ref().and_then(|site| site.greeting.clone());
        for host in moving {
            // Half of the time is left for the new seat to find its peers.
            let gap = dice.span(Duration::ZERO, SEAT_SILENCE / 2);
            let frozen = dice.chance(0.5).then(|| gap + dice.span(Duration::ZERO, SEAT_SILENCE));
            world.move_seat(host, gap, frozen);
            world.run_for(dice.span(Duration::ZERO, Duration::from_millis(400)));
        }
        let is_back = world.run_while(AGAIN, is_whole);
        world.run_for(LOOK);
        if let Some(hello) = greeting {
            greet_late(world, first, &hello);
        }
        let more = world.check.installed.len() - views;
        let what = if more > 0 {
            format!("{more} new views because {count} seats moved")
        } else if count == 1 && link_failures(world, first) > failures {
            format!("a link to n{first} has failed because its seat moved")
        } else if !is_back {
            format!("{AGAIN:?} after {count} seats moved, not all have quorum")
        } else if world.check.coordinated.seen.lost > lost {
            format!("sessions, names and barriers are lost because {count} seats moved")
        } else if let Some((host, slot, _)) = stopped(&running, &world.instances()).filter(|_| count == 1) {
            format!("{slot} was stopped in n{host} because its seat or another one moved")
        } else {
            continue;
        };
        return world.check.fail(world.time, "H2", what);
    }
}
