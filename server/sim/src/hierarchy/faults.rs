//! Random runs of both levels: faults hit the nodes inside sites, and the network between sites.

use quorate_core::{Settings, types::Duration};

use super::{Hierarchy, is_serving};
use crate::{
    config::{MERGE_TIMEOUT, RunConfig, tune_seats},
    fault::Fault,
    host,
    network::Network,
    rng::Rng,
    world::World,
};

/// After this time the last fault has no more consequences.
const SETTLE_TIME: Duration = Duration::from_secs(15);

/// Runs one seed. Returns the upper world, which has the violations of both levels.
#[must_use]
pub fn random(seed: u64, config: RunConfig, trace: bool) -> World {
    let mut rng = Rng::new(seed ^ 0x2_1e7e);
    let sizes: Vec<usize> =
        (0..rng.between(config.min_hosts, config.max_hosts)).map(|_| *rng.pick(&[1, 3, 3, 5])).collect();
    let between = Network::new(1, Duration::from_millis(2), Duration::from_millis(3));
    let mut hierarchy = Hierarchy::new(seed, &sizes, between, tune_seats);
    hierarchy.worlds_mut().for_each(|world| world.trace = trace.then(Vec::new));
    hierarchy.above.start_clients(rng.between(3, 9));
    if config.services {
        hierarchy.above.start_operators();
    }
    hierarchy.start();
    converge(&mut hierarchy);
    for _ in 0..rng.between(1, config.max_faults) {
        inject(&mut hierarchy, &mut rng);
        hierarchy.run_for(rng.duration(Duration::ZERO, Duration::from_secs(4)));
    }
    hierarchy.above.stop_operators();
    converge(&mut hierarchy);
    hierarchy.run_for(SETTLE_TIME);
    kill_leader(&mut hierarchy, rng.below(sizes.len()));
    split(&mut hierarchy, &mut rng);
    converge(&mut hierarchy);
    if let Some(message) = check_mixed_seeds(seed) {
        hierarchy.above.fail("H6", message);
    }
    hierarchy.above
}

/// Injects one fault, most often into the node that has the seat.
pub fn inject(hierarchy: &mut Hierarchy, rng: &mut Rng) {
    let site = rng.below(hierarchy.sites.len());
    let nodes = hierarchy.sites[site].hosts.len();
    let node = hierarchy.leader(site).filter(|_| rng.chance(0.7)).unwrap_or_else(|| rng.below(nodes));
    let span = rng.duration(Duration::from_millis(50), Duration::from_secs(6));
    let faults = match rng.below(12) {
        0 | 1 => vec![Fault::Crash(node)],
        2 | 3 => vec![Fault::Pause(node, span)],
        4 => vec![Fault::Split(vec![node])],
        5 => vec![Fault::PowerCut],
        6 => (0..nodes).map(|node| Fault::Pause(node, span)).collect(),
        7 => return Fault::Split(vec![site]).apply(&mut hierarchy.above),
        8 => return hierarchy.above.heal(),
        _ => (0..nodes).map(Fault::Start).chain([Fault::Heal]).collect(),
    };
    hierarchy.above.log(|| format!("FAULT inside n{site}: {faults:?}"));
    faults.iter().for_each(|fault| fault.apply(&mut hierarchy.sites[site]));
}

/// H8: when all faults have ended, all sites come together in one view that has quorum.
pub fn converge(hierarchy: &mut Hierarchy) {
    hierarchy.worlds_mut().for_each(World::heal);
    hierarchy.sites.iter_mut().for_each(World::start_all);
    let is_whole = |world: &World| is_serving(world, &Vec::from_iter(0..world.hosts.len()));
    if !hierarchy
        .wait_for(MERGE_TIMEOUT, |hierarchy| is_whole(&hierarchy.above) && hierarchy.sites.iter().all(is_whole))
    {
        let whole: Vec<bool> = hierarchy.sites.iter().map(is_whole).collect();
        let message =
            format!("no view of all sites with quorum after {MERGE_TIMEOUT:?}; sites that are whole: {whole:?}");
        hierarchy.above.fail("H8", message);
    }
}

/// H2: a site replaces its killed leader without a new view above.
fn kill_leader(hierarchy: &mut Hierarchy, site: usize) {
    let Some(leader) = hierarchy.leader(site).filter(|_| hierarchy.sites[site].hosts.len() > 2) else { return };
    let views = hierarchy.above.check.installed.len();
    hierarchy.above.log(|| format!("the leader of n{site} is KILLED"));
    hierarchy.sites[site].crash(leader);
    hierarchy.run_for(SETTLE_TIME);
    let more = hierarchy.above.check.installed.len() - views;
    if more > 0 {
        hierarchy.above.fail("H2", format!("{more} new views because the leader of n{site} was killed"));
    }
}

/// H8: each side of a split between sites agrees on a view of exactly itself.
fn split(hierarchy: &mut Hierarchy, rng: &mut Rng) {
    let sites = hierarchy.sites.len();
    let count = rng.between(1, sites - 1);
    let side = rng.sample(count, sites);
    let rest: Vec<usize> = (0..sites).filter(|site| !side.contains(site)).collect();
    Fault::Split(side.clone()).apply(&mut hierarchy.above);
    if !hierarchy.wait_for(MERGE_TIMEOUT, |hierarchy| hierarchy.above.agree(&side) && hierarchy.above.agree(&rest)) {
        hierarchy.above.fail("H8", format!("no views of exactly {side:?} and {rest:?}"));
    }
}

/// H6: two sites on one network that have each other's nodes as seeds stay apart. Describes the violation, if any.
fn check_mixed_seeds(seed: u64) -> Option<String> {
    let tune = |settings: &mut Settings| {
        settings.cluster = ["even", "odd"][host::number(&settings.identity.name) % 2].into();
    };
    let mut world = World::new(seed, 4, Network::new(1, Duration::from_micros(200), Duration::from_millis(1)), tune);
    world.start_all();
    world.run_for(SETTLE_TIME);
    let is_apart = world.agree(&[0, 2]) && world.agree(&[1, 3]);
    let largest = world.check.installs.iter().map(|install| install.size).max().unwrap_or_default();
    (!is_apart || largest > 2).then(|| format!("two sites of two nodes are not apart: a view has {largest} members"))
}
