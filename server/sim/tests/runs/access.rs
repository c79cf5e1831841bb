//! Simulator tests that change the access rules between faults of all kinds.

use quorate_core::{
    access::Space,
    types::{Duration, Path},
};
use quorate_sim::{fault::Fault, run, world::World};

use crate::common::{S, with_voters};

/// The checker of S1 runs too, so a refusal that made two holders would fail this test (A7).
#[test]
fn a6_a7_a8_rule_change_reaches_all_and_blocks_stale_writes() {
    let seeds = std::env::var("QUORATE_ACCESS_SEEDS").map_or(12, |count| count.parse().unwrap());
    let mut outdated = 0;
    for seed in 0..seeds {
        let mut world = with_voters(seed, 3 + seed as usize % 6, Duration::from_millis(2), run::tune);
        world.start_clients(6);
        world.start_all();
        let mut revision = 0;
        for round in 0..16 {
            let [long, short] = [S * 4, S / 50].map(|max| world.rng.duration(Duration::ZERO, max));
            world.run_for(long);
            let path = Path::new(&format!("space{round}")).unwrap();
            let changed = world.change_access(|state| drop(state.rules.spaces.insert(path, Space::default())));
            revision = changed.map_or(revision, |state| state.revision);
            world.run_for(short);
            // The coordination log does not survive this, but the rules do.
            let fault = if round == 15 && seed % 2 == 0 { Fault::PowerCut } else { Fault::draw(&mut world) };
            fault.apply(&mut world);
        }
        run::end_faults(&mut world);
        let all_know = |world: &World| {
            let mut states = world.hosts.iter().map(|host| host.node.as_ref()?.coordination_state());
            states.all(|state| state.is_some_and(|(state, _)| state.rules_revision() == revision))
        };
        assert!(world.wait_for(S * 300, all_know), "seed {seed}: {:?}", world.check.violation());
        world.run_for(S * 5);
        assert_eq!(world.check.violation(), None, "seed {seed}");
        outdated += world.access.outdated;
    }
    assert!(outdated > seeds, "only {outdated} requests met newer rules");
}
