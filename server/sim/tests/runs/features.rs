//! Simulator tests of upgrades and downgrades between two releases, amid faults of all kinds. The later release has one
//! more feature.

use quorate_core::types::{Duration, Features};
use quorate_sim::{fault::Fault, run, world::World};

use crate::common::{S, expect, with_voters};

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

/// Ends all faults, and waits until the hosts that the features admit have one view. Returns these hosts.
fn settle(world: &mut World, seed: u64) -> Vec<usize> {
    let admitted = |world: &World| {
        let running = (0..world.hosts.len()).filter(|host| world.hosts[*host].node.is_some());
        let has_started = running.clone().any(|host| world.uses_features(host, NEW));
        running.filter(|host| !has_started || has_new(world, *host)).collect::<Vec<_>>()
    };
    run::end_faults(world);
    let agree = world.wait_for(S * 300, |world| world.agree(&admitted(world)));
    let trace = || world.trace.as_deref().unwrap_or_default().join("\n");
    assert!(agree, "{}\nseed {seed}: {:?}: {:?}", trace(), admitted(world), world.check.violation());
    world.run_for(S * 6);
    admitted(world)
}

/// Waits until all hosts know that the cluster uses all features of the later release.
fn expect_all_features(world: &mut World) {
    let all = Features::known() | NEW;
    expect(world, "G2", S * 300, |world| (0..world.hosts.len()).all(|host| world.uses_features(host, all)));
}

/// Plays one seed with the checkers of all other invariants.
fn play(seed: u64) {
    let size = 3 + seed as usize % 6;
    let mut world = with_voters(seed, size, Duration::from_millis(2), run::tune);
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
    // G1: any mix of releases forms one cluster, until the feature starts.
    settle(&mut world, seed);
    for host in (0..size).filter(|host| !has_new(&world, *host)).collect::<Vec<_>>() {
        change_release(&mut world, host, true);
        settle(&mut world, seed);
    }
    expect_all_features(&mut world);

    // G3: a host that is downgraded stays out, and returns with the later release.
    let old = world.rng.below(size);
    change_release(&mut world, old, false);
    assert_eq!(settle(&mut world, seed), (0..size).filter(|host| *host != old).collect::<Vec<_>>(), "seed {seed}");
    change_release(&mut world, old, true);
    assert_eq!(settle(&mut world, seed).len(), size, "seed {seed}");
    assert_eq!(world.check.violation(), None, "seed {seed}");
}

/// `QUORATE_FEATURE_SEEDS=0..5000` plays other seeds. `QUORATE_TRACE=1` prints the trace of a seed that does not settle.
#[test]
fn g1_g3_mixed_releases_work_together_until_a_feature_starts() {
    let seeds = std::env::var("QUORATE_FEATURE_SEEDS").unwrap_or_else(|_| "0..12".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    (first.parse::<u64>().unwrap()..end.parse().unwrap()).for_each(play);
}

/// Returns five hosts with quorum, of which only the last one has the earlier release.
fn with_one_old_host(seed: u64) -> World {
    let mut world = with_voters(seed, 5, Duration::from_millis(2), |_| ());
    (0..4).for_each(|host| world.install_release(host, Features::known() | NEW));
    world.start(4);
    world.start_all();
    expect(&mut world, "G1", S * 30, World::all_have_quorum);
    world
}

#[test]
fn g2_feature_starts_by_itself_when_the_last_member_supports_it() {
    let mut world = with_one_old_host(1);
    world.run_for(S * 30);
    assert!((0..5).all(|host| world.uses_features(host, Features::known()) && !world.uses_features(host, NEW)));
    change_release(&mut world, 4, true);
    expect_all_features(&mut world);
}

#[test]
fn cluster_of_clusters_starts_all_features_but_fencing() {
    let mut world = with_voters(1, 3, S / 1000, run::tune_seats);
    world.enable_sites();
    world.start_all();
    expect(&mut world, "G2", S * 60, |world| world.uses_features(0, Features::known().without(Features::FENCING)));
    assert!(!world.uses_features(0, Features::FENCING));
}

#[test]
fn g3_old_host_that_returns_while_the_feature_starts_stays_out() {
    let mut races = 0;
    for pause in 0..40 {
        let mut world = with_one_old_host(pause.into());
        world.crash(4);
        world.run_for(S / 100 * pause);
        world.start(4);
        world.run_for(S * 10);
        let has_started = world.uses_features(0, NEW);
        races += usize::from(has_started);
        assert_eq!(settle(&mut world, pause.into()).contains(&4), !has_started, "{pause}");
        assert_eq!(world.check.violation(), None, "{pause}");
    }
    assert!((1..40).contains(&races), "the feature started in {races} runs");
}

/// A majority of the voters restarts, two of them before any agent has published the state.
#[test]
fn s2_restarts_before_first_publication_may_lose_state() {
    play(147);
}
