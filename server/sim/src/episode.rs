//! Membership scenarios (episodes): one fault hits a quiet cluster, and the resulting views are counted. Episodes
//! follow the faults of a random run, so each begins in the state that those have left. In half of them the agents
//! first lose their seeds, and can find only the peers that they remember.
//!
//! | fault | allowed result |
//! |---|---|
//! | a bad pair, one of two networks | nothing (V6) |
//! | a bad pair, then a third host dies | one view without that one, through relays (V7) |
//! | a host hears nobody, or nobody hears it; it flaps | one view without it (V6) |
//! | some do not hear a host, or it does not hear them | that, or nothing (V6) |
//! | a process sleeps, also in the middle of a transition | no other host is excluded (V6) |
//! | a disk hangs, and another host dies | one view without both (V7) |
//! | hosts die together; a split | one view of those that are left, one on each side (V7) |
//!
//! Then all faults are repaired. All hosts must merge (V5), and no side may break up meanwhile (V6). After that no view
//! changes (V6), and the idle traffic is low (V8).
//!
//! [`join`] is an episode for the beginning of a run: agents that start together join together (V7).

use quorate_core::{
    settings::MAX_VOTERS,
    types::{Duration, MAX_SMALL_CLUSTER},
};

use crate::{
    fault::{Fault, TriggeredFault},
    host,
    rng::Rng,
    world::{World, expect_recovery},
};

/// How long the cluster is observed after a harmless fault, and after it has merged again.
const OBSERVE_TIME: Duration = Duration::from_secs(20);
/// Duration of a long split, in which the reports of the other side are forgotten.
const LONG_SPLIT: Duration = Duration::from_secs(80);
/// Time limit for all hosts to merge again.
const MERGE_TIMEOUT: Duration = Duration::from_secs(120);
/// Duration of one measurement of a quiet cluster's traffic.
const MEASURE_TIME: Duration = Duration::from_secs(5);
/// Maximum number of repeated measurements until all holds have ended.
const MAX_REMEASUREMENTS: usize = 8;
/// Maximum number of a node's links with heartbeats at the full rate: the links between nodes that watch each other.
const MAX_WATCH_LINKS: usize = 8;
/// Maximum number of views for a small remainder of a large cluster, whose nodes do not all know each other.
const MAX_DISCOVERY_VIEWS: usize = 4;

/// The fault of an episode.
#[derive(Clone, PartialEq, Debug)]
enum Episode {
    /// The route between two hosts fails in one or both directions. Then a third host is killed, if `killed` names one.
    BadPair { a: usize, b: usize, both: bool, killed: Option<usize> },
    /// A host does not hear some of the others, or those do not hear it, or both.
    BadPaths { host: usize, others: Vec<usize>, outbound: bool, inbound: bool },
    /// One of two networks of a host is cut.
    OneNetwork { host: usize, network: usize },
    /// A host receives nothing, or nothing that it sends arrives.
    OneWay { host: usize, is_inbound: bool },
    /// A host is repeatedly cut off and reconnected.
    Flapping { host: usize },
    /// A host's process is paused. If another host is killed first, the pause begins `wait` after the kill, or after
    /// the host's first write for the resulting transition.
    Pause { host: usize, killed: Option<usize>, midway: bool, wait: Duration, span: Duration },
    /// A host's disk hangs in a write, and another host is killed. The first host neither takes part in a transition
    /// nor leads one.
    StuckDisk { host: usize, killed: usize },
    /// Hosts are killed at once.
    Crash { hosts: Vec<usize> },
    /// The hosts reach only their own side, for `span`.
    Split { sides: Vec<Vec<usize>>, span: Duration },
}

/// Plays a random episode in a cluster of all hosts that has been quiet for a while.
pub fn play(world: &mut World) {
    Episode::draw(world).play(world);
}

/// Plays the episode of a hanging disk in such a cluster, which needs at least three hosts.
pub fn play_stuck_disk(world: &mut World) {
    Episode::draw_stuck_disk(world).play(world);
}

impl Episode {
    /// Plays this episode in a cluster of all hosts that has been quiet for a while.
    fn play(&self, world: &mut World) {
        world.log(|| format!("EPISODE {self:?}"));
        if world.rng.chance(0.5) {
            world.withdraw_seeds();
        }
        let first_install = world.check.installs.len();
        match self {
            Self::BadPair { a, b, both, killed } => {
                let fault = if *both { Fault::CutPair(*a, *b, None) } else { Fault::CutOneWay(*a, *b, None) };
                expect_no_view(world, &fault);
                killed.iter().for_each(|&killed| crash(world, &[killed]));
            }
            Self::BadPaths { host, others, outbound, inbound } => bad_paths(world, *host, others, *outbound, *inbound),
            Self::OneNetwork { host, network } => expect_no_view(world, &Fault::CutNetwork(*host, *network)),
            Self::OneWay { host, is_inbound } => cut_direction(world, *host, *is_inbound),
            Self::Flapping { host } => flapping(world, *host),
            Self::Pause { host, killed, midway, wait, span } => pause(world, *host, *killed, *midway, *wait, *span),
            Self::StuckDisk { host, killed } => stuck_disk(world, *host, *killed),
            Self::Crash { hosts } => crash(world, hosts),
            Self::Split { sides, span } => split(world, sides, *span),
        }
        world.disarm(false);
        world.heal();
        world.start_all();
        if !world.wait_for(MERGE_TIMEOUT, World::all_agree) {
            world.fail("V5", format!("no common view {MERGE_TIMEOUT:?} after {self:?}"));
        }
        if world.has_services() {
            expect_recovery(world);
        }
        if let Self::Split { sides, span: OBSERVE_TIME } = self {
            expect_growing_views(world, first_install, sides.len());
        }
        expect_idle(world);
    }

    fn draw(world: &mut World) -> Self {
        let (hosts, networks) = (world.hosts.len(), world.network.networks);
        let controller = controller(world);
        let rng = &mut world.rng;
        let drawn = rng.sample(hosts, hosts);
        let (host, other) = (drawn[0], drawn[1]);
        let ms = Duration::from_millis;
        let span = if rng.chance(0.3) { LONG_SPLIT } else { OBSERVE_TIME };
        match rng.below(if hosts > 2 { 9 } else { 2 }) {
            0 => Self::Crash { hosts: drawn[..rng.between(1, hosts - 1)].to_vec() },
            1 => {
                let sides = rng.between(2, hosts.min(3));
                let side = |side| drawn.iter().copied().skip(side).step_by(sides).collect();
                Self::Split { sides: (0..sides).map(side).collect(), span }
            }
            2 => {
                let killed = drawn.get(2).filter(|_| hosts > 3 && rng.chance(0.7)).copied();
                Self::BadPair { a: host, b: other, both: rng.chance(0.5), killed }
            }
            3 if networks > 1 => Self::OneNetwork { host, network: rng.below(networks) },
            3 | 4 => Self::OneWay { host, is_inbound: rng.chance(0.5) },
            5 => Self::Flapping { host },
            6 => {
                // Two sides of any sizes.
                let at = rng.between(1, hosts - 1);
                Self::Split { sides: vec![drawn[..at].to_vec(), drawn[at..].to_vec()], span }
            }
            7 => {
                let outbound = rng.chance(0.7);
                let others = drawn[1..=rng.between(1, hosts - 1)].to_vec();
                Self::BadPaths { host, others, outbound, inbound: !outbound || rng.chance(0.3) }
            }
            _ => {
                let midway = rng.chance(0.5);
                let host = controller.filter(|_| midway).unwrap_or(host);
                let killed = *drawn.iter().find(|&&other| other != host).unwrap_or(&other);
                Self::Pause {
                    host,
                    killed: (midway || rng.chance(0.5)).then_some(killed),
                    midway,
                    wait: rng.duration(ms(0), ms(if midway { 6 } else { 120 })),
                    span: rng.duration(ms(2500), ms(8000)),
                }
            }
        }
    }

    /// Draws a hanging disk, of the controller or of any other host.
    fn draw_stuck_disk(world: &mut World) -> Self {
        let controller = controller(world).filter(|_| world.rng.chance(0.7));
        let drawn = world.rng.sample(2, world.hosts.len());
        let host = controller.unwrap_or(drawn[0]);
        Self::StuckDisk { host, killed: drawn[usize::from(drawn[0] == host)] }
    }
}

/// Returns the controller of the current view.
fn controller(world: &World) -> Option<usize> {
    let view = world.hosts[0].node.as_ref().and_then(|node| node.view().view)?;
    (0..world.hosts.len()).find(|&host| host::name(host) == view.id.controller)
}

/// Applies a fault, and checks that no view changes (V6).
fn expect_no_view(world: &mut World, fault: &Fault) {
    let first_install = world.check.installs.len();
    fault.apply(world);
    world.run_for(OBSERVE_TIME);
    let more = world.check.installs.len() - first_install;
    if more > 0 {
        world.fail("V6", format!("{more} installed views after {fault:?}"));
    }
}

/// Checks that these hosts have installed one view since `begun`, with exactly them as members.
fn expect_one_view(world: &mut World, invariant: &'static str, first_install: usize, hosts: &[usize]) {
    for &host in hosts {
        let sizes = view_sizes(world, first_install, host);
        // The nodes of a small remainder of a large cluster may not know each other, since no node watches all others
        // there. They must find each other first, and nodes that no peer remembers are found only after all faults are
        // repaired.
        let need_discovery = world.hosts.len() > MAX_SMALL_CLUSTER && hosts.len() * 3 <= world.hosts.len() * 2;
        let is_merge = need_discovery && sizes.len() <= MAX_DISCOVERY_VIEWS && sizes.is_sorted();
        if sizes != [hosts.len()] && !is_merge {
            let message = format!("n{host} installs views of {sizes:?} members where one of {} will do", hosts.len());
            return world.fail(invariant, message);
        }
    }
}

/// Returns the sizes of the views that a host has installed since `begun`.
fn view_sizes(world: &World, first_install: usize, host: usize) -> Vec<usize> {
    world.check.installs[first_install..]
        .iter()
        .filter(|install| install.host == host)
        .map(|install| install.size)
        .collect()
}

fn others(world: &World, excluded: &[usize]) -> Vec<usize> {
    (0..world.hosts.len()).filter(|host| !excluded.contains(host)).collect()
}

fn cut_direction(world: &mut World, host: usize, is_inbound: bool) {
    let first_install = world.check.installs.len();
    let remaining = others(world, &[host]);
    for &other in &remaining {
        let (from, to) = if is_inbound { (other, host) } else { (host, other) };
        Fault::CutOneWay(from, to, None).apply(world);
    }
    world.run_for(OBSERVE_TIME);
    expect_one_view(world, "V6", first_install, &remaining);
}

/// Checks that a host that only some others reach is either in or out of the view, and stays so (V6).
fn bad_paths(world: &mut World, host: usize, peers: &[usize], outbound: bool, inbound: bool) {
    let first_install = world.check.installs.len();
    for &other in peers {
        let routes = [(outbound, host, other), (inbound, other, host)];
        routes.iter().filter(|(cut, ..)| *cut).for_each(|&(_, a, b)| Fault::CutOneWay(a, b, None).apply(world));
    }
    world.run_for(OBSERVE_TIME);
    let remaining = others(world, &[host]);
    if remaining.iter().any(|&other| !view_sizes(world, first_install, other).is_empty()) {
        expect_one_view(world, "V6", first_install, &remaining);
    }
}

/// Makes a host flap. Each time it is back for slightly less time than it needs to count as stable.
fn flapping(world: &mut World, host: usize) {
    let first_install = world.check.installs.len();
    let remaining = others(world, &[host]);
    for up in [2000, 4500, 4500, 4500, 4500] {
        world.flap(&[host], Duration::from_secs(2), Duration::from_millis(up));
    }
    expect_one_view(world, "V6", first_install, &remaining);
}

/// Checks that a paused host blames no other host, and that only the affected hosts leave the view (V6).
fn pause(world: &mut World, host: usize, killed: Option<usize>, midway: bool, wait: Duration, span: Duration) {
    let first_install = world.check.installs.len();
    let remaining = others(world, &[host, killed.unwrap_or(host)]);
    if midway {
        let fault = Box::new(Fault::Pause(host, span));
        world.inject_on_write(TriggeredFault { host, write_delay: Duration::ZERO, delay: wait, fault });
    }
    killed.into_iter().for_each(|killed| world.crash(killed));
    if !midway {
        world.run_for(wait);
        world.pause(host, span, false);
    }
    world.run_for(span + OBSERVE_TIME * 2);
    for &other in &remaining {
        let sizes = view_sizes(world, first_install, other);
        if sizes.len() > 3 || sizes.iter().any(|size| *size < remaining.len()) {
            let message = format!("n{other} installs views of {sizes:?} members though {} are well", remaining.len());
            return world.fail("V6", message);
        }
    }
}

fn stuck_disk(world: &mut World, host: usize, killed: usize) {
    let first_install = world.check.installs.len();
    let before = core::mem::replace(&mut world.hosts[host].sync_time, (LONG_SPLIT, LONG_SPLIT));
    world.crash(killed);
    world.run_for(OBSERVE_TIME);
    world.hosts[host].sync_time = before;
    let remaining = others(world, &[host, killed]);
    expect_one_view(world, "V7", first_install, &remaining);
}

fn crash(world: &mut World, hosts: &[usize]) {
    let first_install = world.check.installs.len();
    for &host in hosts {
        world.crash(host);
    }
    world.run_for(OBSERVE_TIME);
    let remaining = others(world, hosts);
    expect_one_view(world, "V7", first_install, &remaining);
}

fn split(world: &mut World, sides: &[Vec<usize>], span: Duration) {
    let first_install = world.check.installs.len();
    for side in sides {
        for &a in side {
            for b in others(world, side) {
                world.network.change_all(a, b, |route| route.cut = true);
            }
        }
    }
    world.run_for(span);
    for side in sides {
        expect_one_view(world, "V7", first_install, side);
    }
    if span == LONG_SPLIT {
        // After a change of its own, each side checks again which nodes it still knows.
        sides.iter().filter(|side| side.len() > 1).for_each(|side| world.pause(side[0], LONG_SPLIT / 20, false));
        world.run_for(LONG_SPLIT / 10);
    }
}

/// Checks that no side breaks up while the sides merge: views only grow, and there are few of them. In a cluster where
/// not every node watches all others, a side may be found piece by piece.
fn expect_growing_views(world: &mut World, first_install: usize, sides: usize) {
    if world.hosts.len() > MAX_SMALL_CLUSTER {
        return;
    }
    for host in 0..world.hosts.len() {
        let sizes = view_sizes(world, first_install, host);
        if !sizes.is_sorted() || sizes.len() > sides + 1 {
            let message =
                format!("n{host} installs views of {sizes:?} members while {sides} sides part and come together");
            return world.fail("V6", message);
        }
    }
}

/// Checks that no view changes any more, and that the traffic is low once all holds have ended (V8).
fn expect_idle(world: &mut World) {
    let first_install = world.check.installs.len();
    world.run_for(OBSERVE_TIME);
    // The first measurement without an excess ends the series. Otherwise the last one counts.
    let excess = (0..=MAX_REMEASUREMENTS).try_fold(String::new(), |_, _| excess_traffic(world));
    let more = world.check.installs.len() - first_install;
    if more > 0 {
        world.fail("V6", format!("{more} more installed views though nothing happens"));
    }
    if let Some(excess) = excess {
        world.fail("V8", excess);
    }
    if !world.wait_for(OBSERVE_TIME, World::have_newest_reports) {
        world.fail("V5", "the newest report of a node does not come to all others".to_owned());
    }
}

/// Number of frames that a node may send when an instance starts or ends.
const FRAMES_PER_CHANGE: u64 = 40;

/// Measures the traffic for a while, and describes any excess. The budget is heartbeats at the full rate on a few
/// links, slow heartbeats on the others, and nothing else.
fn excess_traffic(world: &mut World) -> Option<String> {
    let (before, changes_before) = (world.traffic.clone(), world.runners.starts_and_exits());
    world.run_for(MEASURE_TIME);
    let tries = world.runners.starts_and_exits() - changes_before;
    let (links, networks) = (world.hosts.len() - 1, world.network.networks);
    // Links between voters have the full rate, like those between watchers.
    let full =
        if world.hosts[0].profile.bootstrap_expect > 0 { MAX_WATCH_LINKS + MAX_VOTERS - 1 } else { MAX_WATCH_LINKS };
    // The full rate is ten a second, and the slow rate one in five seconds. Clocks differ by 1%.
    let per_second = links.min(full) * 10 + links.saturating_sub(full).div_ceil(5);
    let beats = per_second * networks * MEASURE_TIME.as_secs() as usize;
    // A failing instance is retried for ever, and all nodes are notified.
    let work = tries * FRAMES_PER_CHANGE;
    let max_frames = (beats + beats / 50 + links * networks) as u64 + work;
    (0..world.hosts.len()).find_map(|host| {
        let frames = world.traffic[host].frames - before[host].frames;
        let messages = world.traffic[host].messages - before[host].messages;
        let message = format!(
            "n{host} sends {frames} frames in {MEASURE_TIME:?} where {max_frames} will do, {messages} no heartbeats"
        );
        (frames > max_frames || messages > work).then_some(message)
    })
}

/// Starts the agents together: all at once, or in two groups. Each group must join in one transition (V7).
pub fn join(world: &mut World, rng: &mut Rng) {
    let hosts = world.hosts.len();
    let drawn = rng.sample(hosts, hosts);
    // The seeds are in the first group. Otherwise its nodes would not find each other, or would keep looking for the
    // seeds.
    let seeds = drawn.iter().rposition(|host| world.seeds().contains(host)).map_or(0, |last| last + 1);
    let first = if rng.chance(0.4) { hosts } else { rng.between(1, hosts - 1).max(seeds) };
    for part in [&drawn[..first], &drawn[first..]] {
        let first_install = world.check.installs.len();
        part.iter().for_each(|&host| world.start(host));
        world.run_for(OBSERVE_TIME);
        let running = world.running();
        if !part.is_empty() {
            expect_one_view(world, "V7", first_install, &running);
        }
    }
}
