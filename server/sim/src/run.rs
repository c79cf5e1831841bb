//! Complete simulator runs: a random run for each seed, and the parts that scripted runs share.

use quorate_core::{types::Duration, wire::Frame};

use crate::{
    check::{ChangeReader, CoordinationCoverage, RecoveryCoverage, ViewReader, Violation},
    config::{MERGE_TIMEOUT, tune_eager, tune_short_history},
    containment, episode,
    fault::Fault,
    hierarchy, maintenance,
    network::Network,
    replacement,
    rng::Rng,
    roles, seat_moves, stale_disk, storm,
    world::{Budget, World, expect_recovery},
};
pub use crate::{
    config::{RunConfig, tune, tune_seats},
    repair::end_faults,
};

/// The random runs of `make check-seeds`: how many seeds, from 1, of each size. Most mutants in
/// `server/sim/mutants` name one of these runs.
const CHECKED_RUNS: [(u64, RunConfig); 12] = [
    (24, RunConfig::NESTED),
    (150, RunConfig::SITES),
    (60, RunConfig::TICKETS),
    (400, RunConfig::QUORUM),
    (200, RunConfig::SERVICES),
    (100, RunConfig::ROLES),
    (1000, RunConfig::SMALL),
    (300, RunConfig::EAGER),
    (60, RunConfig::LARGE),
    (12, RunConfig::WIDE),
    (16, RunConfig::OVERLOAD),
    (20, RunConfig { quorum: true, services: true, ..RunConfig::LARGE }),
];

/// The seeds of the checked set, each with the size of its cluster. The sizes take turns, so that a fault of any of them shows early.
#[must_use]
pub fn checked_runs() -> Vec<(u64, RunConfig)> {
    let with_progress = |(seeds, config)| (1..=seeds).map(move |seed| (seed * 1000 / seeds, seed, config));
    let mut runs: Vec<_> = CHECKED_RUNS.into_iter().flat_map(with_progress).collect();
    runs.sort_by_key(|(progress, ..)| *progress);
    runs.into_iter().map(|(_, seed, config)| (seed, config)).collect()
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
    pub longest_outage: Duration,
    /// Coverage of sessions, names and barriers.
    pub coordination: CoordinationCoverage,
    /// Coverage of services.
    pub recovery: RecoveryCoverage,
    /// The trace, if one was wanted.
    pub trace: Vec<String>,
}

/// Generates a cluster and a series of faults, and checks every step. Then repairs all faults, and expects one view of
/// all hosts.
#[must_use]
pub fn random(seed: u64, config: RunConfig, trace: bool) -> Outcome {
    if config.nested {
        return outcome(hierarchy::faults::random(seed, config, trace), &[]);
    }
    if config.roles {
        return outcome(roles::random(seed, config, trace), &[]);
    }
    random_with_frame_size(seed, config, trace, None)
}

/// The same for a single level. `frame_size` measures the size of each frame that is sent.
#[must_use]
pub fn random_with_frame_size(
    seed: u64,
    config: RunConfig,
    trace: bool,
    frame_size: Option<fn(&Frame) -> u64>,
) -> Outcome {
    let mut rng = Rng::new(seed ^ 0x5eed);
    let hosts = rng.between(config.min_hosts, config.max_hosts);
    let ms = Duration::from_millis;
    let mut network = Network::new(rng.between(1, 2), Duration::from_micros(50), ms(rng.between(0, 5) as u64));
    network.datagrams = rng.chance(0.4);
    network.duplicate_rate = if rng.chance(0.5) { 0.05 } else { 0.0 };
    if seed.is_multiple_of(4) {
        network.connect_timeout = ms(20);
    }
    let tune = match (rng.chance(0.25), config.eager) {
        (_, true) => tune_eager,
        (true, false) => tune_short_history,
        (false, false) => tune,
    };
    let tune = if config.sites { tune_seats } else { tune };
    let mut world = World::new(seed, hosts, network, tune);
    world.trace = trace.then(Vec::new);
    world.frame_size = frame_size;
    if config.quorum {
        world.enable_voters();
        world.follows_quorum = seed.is_multiple_of(2) && !config.sites;
        world.start_clients(rng.between(3, 9));
    }
    if config.sites {
        world.enable_sites();
    }
    if config.quorum && config.services {
        world.start_operators();
    }
    start_agents(&mut world, &mut rng);
    let mut readers = vec![ViewReader::default(); 3];
    let mut change_readers = vec![ChangeReader::default(); 3];
    for _ in 0..rng.between(1, config.max_faults) {
        let pause = if rng.chance(0.4) { ms(200) } else { ms(4000) };
        if config.overload && (!world.has_budget() || rng.chance(0.3)) {
            // At rest the agents then need between a tenth and one and a half times what they get.
            let slowdown = rng.between(100, 1500) / (hosts * hosts.min(9));
            world.set_budget(Some(Budget { processors: 1, slowdown: slowdown.max(1) as u32 }));
        }
        world.run_for(rng.duration(ms(0), pause));
        Fault::draw(&mut world).apply(&mut world);
        resume_view_readers(&mut world, &mut readers);
        resume_change_readers(&mut world, &mut change_readers);
    }
    end_faults(&mut world);
    world.stop_operators();
    // A seat starts with the view that its site has stored. That view means nothing until the others have heard from
    // the seat.
    if !world.wait_for(MERGE_TIMEOUT, |world| world.all_agree() && (!config.sites || world.have_newest_reports())) {
        let views: Vec<_> = world.hosts.iter().map(|host| host.node.as_ref().map(|node| node.view())).collect();
        let summary: Vec<_> = views.iter().flatten().map(|s| (s.view.as_ref().map(|view| &view.id), s.state)).collect();
        world.fail("V5", format!("no common view of all {hosts} after {MERGE_TIMEOUT:?}: {summary:?}"));
    }
    let before = world.check.installed.len();
    world.run_for(Duration::from_secs(15));
    if config.quorum {
        expect_quorum(&mut world);
        resume_change_readers(&mut world, &mut change_readers);
        world.stop_clients();
    }
    world.run_for(Duration::from_secs(15));
    if config.quorum {
        expect_quorum(&mut world);
        expect_equal_copies(&mut world);
    }
    if world.has_services() {
        expect_recovery(&mut world);
    }
    if world.check.installed.len() > before {
        let more = world.check.installed.len() - before;
        world.fail("V6", format!("{more} more views though nothing happens"));
    }
    if config.sites && world.check.violation().is_none() {
        seat_moves::run(&mut world, &mut Rng::new(seed ^ 0x5ea7));
    }
    if !config.sites {
        run_scenarios(&mut world, &mut rng, seed, config);
    }
    resume_view_readers(&mut world, &mut readers);
    outcome(world, &readers)
}

fn outcome(mut world: World, readers: &[ViewReader]) -> Outcome {
    Outcome {
        violation: world.check.violation().cloned(),
        hosts: world.hosts.len(),
        views: world.check.installed.len(),
        resumed: readers.iter().map(|reader| reader.resumed).sum(),
        longest_outage: world.quorum_return.longest,
        coordination: world.check.coordination.coverage,
        recovery: world.check.recovery.coverage,
        trace: world.trace.take().unwrap_or_default(),
    }
}

/// Runs the scenarios for a quiet cluster, one after the other. Each injects a fault and checks its consequences.
fn run_scenarios(world: &mut World, rng: &mut Rng, seed: u64, config: RunConfig) {
    let has_services = world.has_services();
    let run = |world: &mut World, applies: bool, salt: u64, scenario: fn(&mut World, &mut Rng)| {
        if applies && world.check.violation().is_none() {
            scenario(world, &mut Rng::new(seed ^ salt));
        }
    };
    if world.check.violation().is_none() {
        episode::play(world);
    }
    run(world, has_services, 0x0c0_7a1, containment::run);
    run(world, has_services, 0x3a17, maintenance::run);
    if world.check.violation().is_none() && world.hosts.len() > 2 && rng.chance(0.1) {
        episode::play_stuck_disk(world);
    }
    run(world, config.quorum, 0x5_7024, storm::run);
    run(world, config.quorum, 0x4e9, replacement::run);
    run(world, config.quorum, 0x0e7, stale_disk::run);
}

/// Checks that all hosts, which are healthy and in one view, have quorum for that view.
fn expect_quorum(world: &mut World) {
    let granted = |host: &crate::host::Host| {
        let node = host.node.as_ref()?;
        node.granted(host.now(world.time)).map(|(epoch, view, _)| (epoch, view.clone()))
    };
    let all: Vec<_> = world.hosts.iter().map(granted).collect();
    if all.iter().any(|grant| grant.is_none() || *grant != all[0]) {
        let lacks = |host: &crate::host::Host| {
            host.node.as_ref().and_then(|node| node.quorum_status(host.now(world.time)).lack)
        };
        let lacks: Vec<_> = world.hosts.iter().map(lacks).collect();
        world.fail("quorum", format!("all agree, but not all have quorum: {all:?} {lacks:?}"));
    }
}

/// Checks that all hosts of a healthy cluster have the same, fully committed state, and that no request waits. Retried
/// services change names now and then, so this may be false for a moment.
fn expect_equal_copies(world: &mut World) {
    if !world.wait_for(Duration::from_secs(1), |world| copy_mismatch(world).is_none()) {
        let message = copy_mismatch(world).unwrap_or_default();
        world.fail("copies", message);
    }
}

fn copy_mismatch(world: &World) -> Option<String> {
    let states: Vec<_> =
        world.hosts.iter().map(|host| host.node.as_ref().and_then(|node| node.coordination_state())).collect();
    let same = states.iter().all(|state| state.is_some() && *state == states[0]);
    let committed = states.iter().flatten().all(|(state, committed)| state.revision() == *committed);
    let served = world.hosts.iter().all(|host| host.node.as_ref().is_some_and(quorate_core::Node::is_serving));
    if !same || !committed || !served {
        let summary: Vec<_> = states
            .iter()
            .map(|state| state.map(|(state, committed)| (state.origin(), state.epoch(), state.revision(), committed)))
            .collect();
        return Some(format!("copies differ, or are not committed, or not all serve ({served}): {summary:?}"));
    }
    let busy = world.clients.busy();
    (busy > 0).then(|| format!("{busy} clients wait for an answer though all is well"))
}

/// Starts the agents: one after the other, all at once, or in two groups.
fn start_agents(world: &mut World, rng: &mut Rng) {
    let hosts = world.hosts.len();
    // A seat that knows no peer may first try machines that have no seat.
    if world.has_sites() || rng.chance(0.7) {
        for host in rng.sample(hosts, hosts) {
            world.start(host);
            world.run_for(rng.duration(Duration::ZERO, Duration::from_millis(400)));
        }
    } else {
        episode::join(world, rng);
    }
}

/// Resumes each reader of coordination changes at a random agent.
fn resume_change_readers(world: &mut World, change_readers: &mut [ChangeReader]) {
    for reader in change_readers {
        let host = world.rng.below(world.hosts.len());
        world.check.resume_changes(world.time, reader, &world.hosts[host]);
    }
}

/// Resumes each reader of views at a random agent.
fn resume_view_readers(world: &mut World, readers: &mut [ViewReader]) {
    for reader in readers {
        let host = world.rng.below(world.hosts.len());
        world.check.resume_reader(world.time, reader, &world.hosts[host]);
    }
}
