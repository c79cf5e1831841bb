//! Simulator tests of upgrades and downgrades between two releases, amid faults of all kinds. The later release has one
//! more feature.

use quorate_core::types::{Duration, Features};
use quorate_sim::{fault::Fault, run, world::World};

use crate::common::{S, with_voters};

/// The feature of the later release.
const NEW: Features = Features(1 << 40);

fn has_new(world: &World, host: usize) -> bool {
    world.hosts[host].profile.features.contains(NEW)
}

/// Stops a host, and starts it with the later release or the earlier one.
fn change_release(world: &mut World, host: usize, later: bool) {
    world.crash(host);
    world.install_release(host, if later { Features::known() | NEW } else { Features::known() });
    world.start(host);
}

/// Ends all faults, and waits until exactly these hosts have one view.
fn settle(world: &mut World, seed: u64, hosts: &[usize]) {
    run::end_faults(world);
    let agree = world.wait_for(S * 300, |world| world.agree(hosts));
    let trace = || world.trace.as_deref().unwrap_or_default().join("\n");
    assert!(agree, "{}\nseed {seed}: {hosts:?}: {:?}", trace(), world.check.violation());
    world.run_for(S * 6);
}

/// Plays one seed with the checkers of all other invariants. Returns whether an old host ran while the feature started.
fn play(seed: u64) -> bool {
    let size = 3 + seed as usize % 6;
    let mut world = with_voters(seed, size, Duration::from_millis(2), run::tune);
    let all: Vec<usize> = (0..size).collect();
    world.trace = std::env::var_os("QUORATE_TRACE").map(|_| Vec::new());
    world.start_clients(6);
    world.start_all();
    for _ in 0..12 {
        let (pause, host, later) =
            (world.rng.duration(Duration::ZERO, S * 3), world.rng.below(size), world.rng.chance(0.7));
        world.run_for(pause);
        change_release(&mut world, host, later);
        Fault::draw(&mut world).apply(&mut world);
    }
    // G1: any mix of releases forms one cluster. G2: the feature starts only when all members have it.
    settle(&mut world, seed, &all);
    let is_complete = all.iter().all(|host| has_new(&world, *host));
    assert!(all.iter().all(|host| world.allows_features(*host, NEW) == is_complete), "seed {seed}");
    for host in all.iter().copied().filter(|host| !has_new(&world, *host)).collect::<Vec<_>>() {
        change_release(&mut world, host, true);
        settle(&mut world, seed, &all);
    }
    assert!(world.allows_features(0, NEW), "seed {seed}");

    // G3: a host that is downgraded between the check and the start of the feature, or later, stays out.
    let (old, is_early) = (world.rng.below(size), seed.is_multiple_of(2));
    if is_early {
        change_release(&mut world, old, false);
        let pause = world.rng.duration(Duration::ZERO, S * 3);
        world.run_for(pause);
    } else {
        world.crash(old);
    }
    while !world.use_features(NEW) {
        assert!(world.time < quorate_sim::host::Time::ZERO + S * 10_000, "seed {seed}: {:?}", world.check.violation());
        world.start(old);
        world.run_for(S);
    }
    let has_raced = world.hosts[old].node.is_some();
    world.run_for(S);
    if has_new(&world, old) {
        change_release(&mut world, old, false);
    }
    let others: Vec<usize> = all.iter().copied().filter(|host| *host != old).collect();
    settle(&mut world, seed, &others);
    assert!(world.wait_for(S * 60, |world| world.agree(&others)), "seed {seed}: {:?}", world.check.violation());
    change_release(&mut world, old, true);
    settle(&mut world, seed, &all);
    assert_eq!(world.check.violation(), None, "seed {seed}");
    has_raced
}

/// `QUORATE_FEATURE_SEEDS=0..5000` plays other seeds. `QUORATE_TRACE=1` prints the trace of a seed that does not settle.
#[test]
fn g1_g2_g3_mixed_releases_work_together_until_a_feature_starts() {
    let seeds = std::env::var("QUORATE_FEATURE_SEEDS").unwrap_or_else(|_| "0..12".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    let seeds = first.parse::<u64>().unwrap()..end.parse().unwrap();
    let races = seeds.clone().filter(|seed| play(*seed)).count();
    assert!(races >= seeds.count() / 4, "only {races} old hosts ran while the feature started");
}

/// A majority of the voters restarts, two of them before any agent has published the state.
#[test]
fn s2_restarts_before_first_publication_may_lose_state() {
    play(147);
}
