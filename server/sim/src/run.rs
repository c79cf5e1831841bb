//! Complete simulator runs: a random run for each seed, and the parts that scripted runs share.

use quorate_core::{types::Duration, wire::Frame};

pub use crate::config::{Size, tune, tune_seats};
use crate::{
    check::{Follower, Reader, Recoveries, Seen, Violation},
    config::{CONVERGENCE, tune_eager, tune_forgetful},
    containment,
    dice::Dice,
    episode,
    fault::Fault,
    hierarchy, maintenance, moves,
    network::Network,
    replacement, returns, storm,
    world::{World, recovered},
};

/// The random runs of `make check-seeds`: how many seeds, from 1, of each size. Most mutants in
/// `server/sim/mutants` name one of these runs.
const CHECKED: [(u64, Size); 10] = [
    (24, Size::NESTED),
    (150, Size::SITES),
    (60, Size::TICKETS),
    (400, Size::QUORATE),
    (200, Size::SERVING),
    (1000, Size::SMALL),
    (300, Size::EAGER),
    (60, Size::LARGE),
    (12, Size::WIDE),
    (20, Size { quorum: true, services: true, ..Size::LARGE }),
];

/// The seeds of the checked set, each with the size of its cluster. The sizes take turns, so that a fault of any of them shows early.
#[must_use]
pub fn checked() -> Vec<(u64, Size)> {
    let with_progress = |(seeds, size)| (1..=seeds).map(move |seed| (seed * 1000 / seeds, seed, size));
    let mut runs: Vec<_> = CHECKED.into_iter().flat_map(with_progress).collect();
    runs.sort_by_key(|(progress, ..)| *progress);
    runs.into_iter().map(|(_, seed, size)| (seed, size)).collect()
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The first violation, if there was one.
    pub violation: Option<Violation>,
    /// How many hosts there were.
    pub hosts: usize,
    /// How many views were installed.
    pub views: usize,
    /// How often readers resumed on another agent.
    pub resumed: u64,
    /// The longest time that quorum took to return.
    pub slowest: Duration,
    /// Coverage of sessions, names and barriers.
    pub coordinated: Seen,
    /// Coverage of services.
    pub recovered: Recoveries,
    /// The trace, if one was wanted.
    pub trace: Vec<String>,
}

/// Generates a cluster and a series of faults, and checks every step. Then repairs all faults, and expects one view of
/// all hosts.
#[must_use]
pub fn random(seed: u64, size: Size, trace: bool) -> Outcome {
    if size.nested {
        return outcome(hierarchy::faults::random(seed, size, trace), &[]);
    }
    weighed(seed, size, trace, None)
}

/// The same for a single level. `weigh` measures the size of each frame that is sent.
#[must_use]
pub fn weighed(seed: u64, size: Size, trace: bool, weigh: Option<fn(&Frame) -> u64>) -> Outcome {
    let mut dice = Dice::new(seed ^ 0x5eed);
    let hosts = dice.between(size.least, size.most);
    let ms = Duration::from_millis;
    let mut network = Network::new(dice.between(1, 2), Duration::from_micros(50), ms(dice.between(0, 5) as u64));
    network.datagrams = dice.chance(0.4);
    network.doubled = if dice.chance(0.5) { 0.05 } else { 0.0 };
    if seed.is_multiple_of(4) {
        network.connect = ms(20);
    }
    let tune = match (dice.chance(0.25), size.eager) {
        (_, true) => tune_eager,
        (true, false) => tune_forgetful,
        (false, false) => tune,
    };
    let tune = if size.sites { tune_seats } else { tune };
    let mut world = World::new(seed, hosts, network, tune);
    world.trace = trace.then(Vec::new);
    world.weigh = weigh;
    if size.quorum {
        world.enfranchise();
        world.employ(dice.between(3, 9));
    }
    if size.sites {
        world.represent();
    }
    if size.quorum && size.services {
        world.serve();
    }
    form(&mut world, &mut dice);
    let mut readers = vec![Reader::default(); 3];
    let mut followers = vec![Follower::default(); 3];
    for _ in 0..dice.between(1, size.faults) {
        let pause = if dice.chance(0.4) { ms(200) } else { ms(4000) };
        world.run_for(dice.span(ms(0), pause));
        Fault::draw(&mut world).apply(&mut world);
        read(&mut world, &mut readers);
        follow(&mut world, &mut followers);
    }
    mend(&mut world);
    world.settle();
    // A seat starts with the view that its site has stored. That view means nothing until the others have heard from
    // the seat.
    if !world.run_while(CONVERGENCE, |world| world.all_agree() && (!size.sites || world.share_news())) {
        let views: Vec<_> = world.hosts.iter().map(|host| host.node.as_ref().map(|node| node.view())).collect();
        let shown: Vec<_> = views.iter().flatten().map(|s| (s.view.as_ref().map(|view| &view.id), s.state)).collect();
        world.fail("V5", format!("no common view of all {hosts} after {CONVERGENCE:?}: {shown:?}"));
    }
    let before = world.check.installed.len();
    world.run_for(Duration::from_secs(15));
    if size.quorum {
        quorate(&mut world);
        follow(&mut world, &mut followers);
        world.rest();
    }
    world.run_for(Duration::from_secs(15));
    if size.quorum {
        quorate(&mut world);
        coordinated(&mut world);
    }
    if world.serves() {
        recovered(&mut world);
    }
    if world.check.installed.len() > before {
        let more = world.check.installed.len() - before;
        world.fail("V6", format!("{more} more views though nothing happens"));
    }
    if size.sites && world.check.violation().is_none() {
        moves::pass(&mut world, &mut Dice::new(seed ^ 0x5ea7));
    }
    if !size.sites {
        after(&mut world, &mut dice, seed, size);
    }
    read(&mut world, &mut readers);
    outcome(world, &readers)
}

fn outcome(mut world: World, readers: &[Reader]) -> Outcome {
    Outcome {
        violation: world.check.violation().cloned(),
        hosts: world.hosts.len(),
        views: world.check.installed.len(),
        resumed: readers.iter().map(|reader| reader.resumed).sum(),
        slowest: world.prompt.longest,
        coordinated: world.check.coordinated.seen,
        recovered: world.check.recovered.seen,
        trace: world.trace.take().unwrap_or_default(),
    }
}

/// Runs the scenarios for a quiet cluster, one after the other. Each injects a fault and checks its consequences.
fn after(world: &mut World, dice: &mut Dice, seed: u64, size: Size) {
    let has_services = world.serves();
    let run = |world: &mut World, applies: bool, salt: u64, scenario: fn(&mut World, &mut Dice)| {
        if applies && world.check.violation().is_none() {
            scenario(world, &mut Dice::new(seed ^ salt));
        }
    };
    if world.check.violation().is_none() {
        episode::play(world);
    }
    run(world, has_services, 0x0c0_7a1, containment::pass);
    run(world, has_services, 0x3a17, maintenance::pass);
    if world.check.violation().is_none() && world.hosts.len() > 2 && dice.chance(0.1) {
        episode::play_stuck_disk(world);
    }
    run(world, size.quorum, 0x5_7024, storm::pass);
    run(world, size.quorum, 0x4e9, replacement::pass);
    run(world, size.quorum, 0x0e7, returns::pass);
}

/// Checks that all hosts, which are healthy and in one view, have quorum for that view.
fn quorate(world: &mut World) {
    let granted = |host: &crate::host::Host| {
        let node = host.node.as_ref()?;
        node.granted(host.now(world.time)).map(|(epoch, view, _)| (epoch, view.clone()))
    };
    let all: Vec<_> = world.hosts.iter().map(granted).collect();
    if all.iter().any(|one| one.is_none() || *one != all[0]) {
        let lacks = |host: &crate::host::Host| {
            host.node.as_ref().and_then(|node| node.quorum_status(host.now(world.time)).lack)
        };
        let lacks: Vec<_> = world.hosts.iter().map(lacks).collect();
        world.fail("quorum", format!("all agree, but not all have quorum: {all:?} {lacks:?}"));
    }
}

/// Checks that all hosts of a healthy cluster have the same, fully committed state, and that no request waits. Retried
/// services change names now and then, so this may be false for a moment.
fn coordinated(world: &mut World) {
    if !world.run_while(Duration::from_secs(1), |world| uncoordinated(world).is_none()) {
        let what = uncoordinated(world).unwrap_or_default();
        world.fail("copies", what);
    }
}

fn uncoordinated(world: &World) -> Option<String> {
    let states: Vec<_> =
        world.hosts.iter().map(|host| host.node.as_ref().and_then(|node| node.coordinated())).collect();
    let same = states.iter().all(|state| state.is_some() && *state == states[0]);
    let committed = states.iter().flatten().all(|(state, committed)| state.revision() == *committed);
    let served = world.hosts.iter().all(|host| host.node.as_ref().is_some_and(quorate_core::Node::is_served));
    if !same || !committed || !served {
        let shown: Vec<_> = states
            .iter()
            .map(|state| state.map(|(state, committed)| (state.origin(), state.epoch(), state.revision(), committed)))
            .collect();
        return Some(format!("copies differ, or are not committed, or not all serve ({served}): {shown:?}"));
    }
    let busy = world.clients.busy();
    (busy > 0).then(|| format!("{busy} clients wait for an answer though all is well"))
}

/// Starts the agents: one after the other, all at once, or in two groups.
fn form(world: &mut World, dice: &mut Dice) {
    let hosts = world.hosts.len();
    // A seat that knows no peer may first try machines that have no seat.
    if world.has_sites() || dice.chance(0.7) {
        for host in dice.some(hosts, hosts) {
            world.start(host);
            world.run_for(dice.span(Duration::ZERO, Duration::from_millis(400)));
        }
    } else {
        episode::join(world, dice);
    }
}

/// Ends all faults and starts every agent.
pub fn mend(world: &mut World) {
    world.disarm(true);
    world.heal();
    for host in &mut world.hosts {
        host.sync.1 = Duration::from_millis(3);
    }
    // Pauses and departures that are under way end on their own. A paused node leaves after its pause, and a node whose
    // vote is needed takes longer.
    world.run_for(Duration::from_secs(7));
    let departs = |world: &World| world.hosts.iter().any(|host| host.departs && host.node.is_some());
    world.run_while(Duration::from_secs(30), |world| !departs(world));
    world.disarm(false);
    world.start_all();
}

/// Resumes each reader of coordination changes at a random agent.
fn follow(world: &mut World, followers: &mut [Follower]) {
    for follower in followers {
        let host = world.dice.below(world.hosts.len());
        world.check.follow(world.time, follower, &world.hosts[host]);
    }
}

/// Resumes each reader of views at a random agent.
fn read(world: &mut World, readers: &mut [Reader]) {
    for reader in readers {
        let host = world.dice.below(world.hosts.len());
        world.check.read(world.time, reader, &world.hosts[host]);
    }
}
