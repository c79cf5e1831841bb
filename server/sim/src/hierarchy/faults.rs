//! Random runs of both levels: faults hit the nodes inside sites, and the network between sites.

use quorate_core::{Settings, types::Duration};

use super::{Hierarchy, works};
use crate::{
    config::{CONVERGENCE, Size, tune_seats},
    dice::Dice,
    fault::Fault,
    host,
    network::Network,
    world::World,
};

/// After this time the last fault has no more consequences.
const QUIET: Duration = Duration::from_secs(15);

/// Runs one seed. Returns the upper world, which has the violations of both levels.
#[must_use]
pub fn random(seed: u64, size: Size, trace: bool) -> World {
    let mut dice = Dice::new(seed ^ 0x2_1e7e);
    let sizes: Vec<usize> = (0..dice.between(size.least, size.most)).map(|_| *dice.pick(&[1, 3, 3, 5])).collect();
    let between = Network::new(1, Duration::from_millis(2), Duration::from_millis(3));
    let mut both = Hierarchy::new(seed, &sizes, between, tune_seats);
    both.worlds_mut().for_each(|world| world.trace = trace.then(Vec::new));
    both.above.employ(dice.between(3, 9));
    if size.services {
        both.above.serve();
    }
    both.start();
    converge(&mut both);
    for _ in 0..dice.between(1, size.faults) {
        strike(&mut both, &mut dice);
        both.run_for(dice.span(Duration::ZERO, Duration::from_secs(4)));
    }
    both.above.settle();
    converge(&mut both);
    both.run_for(QUIET);
    kill_leader(&mut both, dice.below(sizes.len()));
    split(&mut both, &mut dice);
    converge(&mut both);
    if let Some(what) = mix_seeds(seed) {
        both.above.fail("H6", what);
    }
    both.above
}

/// Injects one fault, most often into the node that has the seat.
pub fn strike(both: &mut Hierarchy, dice: &mut Dice) {
    let site = dice.below(both.sites.len());
    let nodes = both.sites[site].hosts.len();
    let node = both.leader(site).filter(|_| dice.chance(0.7)).unwrap_or_else(|| dice.below(nodes));
    let span = dice.span(Duration::from_millis(50), Duration::from_secs(6));
    let faults = match dice.below(12) {
        0 | 1 => vec![Fault::Crash(node)],
        2 | 3 => vec![Fault::Pause(node, span)],
        4 => vec![Fault::Split(vec![node])],
        5 => vec![Fault::PowerCut],
        6 => (0..nodes).map(|node| Fault::Pause(node, span)).collect(),
        7 => return Fault::Split(vec![site]).apply(&mut both.above),
        8 => return both.above.heal(),
        _ => (0..nodes).map(Fault::Start).chain([Fault::Heal]).collect(),
    };
    both.above.say(|| format!("FAULT inside n{site}: {faults:?}"));
    faults.iter().for_each(|fault| fault.apply(&mut both.sites[site]));
}

/// H8: when all faults have ended, all sites come together in one view that has quorum.
pub fn converge(both: &mut Hierarchy) {
    both.worlds_mut().for_each(World::heal);
    both.sites.iter_mut().for_each(World::start_all);
    let is_whole = |world: &World| works(world, &Vec::from_iter(0..world.hosts.len()));
    if !both.run_while(CONVERGENCE, |both| is_whole(&both.above) && both.sites.iter().all(is_whole)) {
        let whole: Vec<bool> = both.sites.iter().map(is_whole).collect();
        let what = format!("no view of all sites with quorum after {CONVERGENCE:?}; sites that are whole: {whole:?}");
        both.above.fail("H8", what);
    }
}

/// H2: a site replaces its killed leader without a new view above.
fn kill_leader(both: &mut Hierarchy, site: usize) {
    let Some(leader) = both.leader(site).filter(|_| both.sites[site].hosts.len() > 2) else { return };
    let views = both.above.check.installed.len();
    both.above.say(|| format!("the leader of n{site} is KILLED"));
    both.sites[site].crash(leader);
    both.run_for(QUIET);
    let more = both.above.check.installed.len() - views;
    if more > 0 {
        both.above.fail("H2", format!("{more} new views because the leader of n{site} was killed"));
    }
}

/// H8: each side of a split between sites agrees on a view of exactly itself.
fn split(both: &mut Hierarchy, dice: &mut Dice) {
    let sites = both.sites.len();
    let count = dice.between(1, sites - 1);
    let side = dice.some(count, sites);
    let rest: Vec<usize> = (0..sites).filter(|site| !side.contains(site)).collect();
    Fault::Split(side.clone()).apply(&mut both.above);
    if !both.run_while(CONVERGENCE, |both| both.above.agree(&side) && both.above.agree(&rest)) {
        both.above.fail("H8", format!("no views of exactly {side:?} and {rest:?}"));
    }
}

/// H6: two sites on one network that have each other's nodes as seeds stay apart. Describes the violation, if any.
fn mix_seeds(seed: u64) -> Option<String> {
    let tune = |settings: &mut Settings| {
        settings.cluster = ["even", "odd"][host::number(&settings.identity.name) % 2].into();
    };
    let mut world = World::new(seed, 4, Network::new(1, Duration::from_micros(200), Duration::from_millis(1)), tune);
    world.start_all();
    world.run_for(QUIET);
    let is_apart = world.agree(&[0, 2]) && world.agree(&[1, 3]);
    let largest = world.check.installs.iter().map(|install| install.size).max().unwrap_or_default();
    (!is_apart || largest > 2).then(|| format!("two sites of two nodes are not apart: a view has {largest} members"))
}
