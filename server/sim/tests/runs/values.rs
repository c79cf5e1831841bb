//! Simulator tests of durable values under faults.

use quorate_sim::values::{Coverage, run};

#[test]
fn values_keep_their_invariants_in_every_situation() {
    let mut totals = [0; 6];
    for seed in 1..=100 {
        let Coverage { changes, repeated, unknown, expiries, restores, comparisons } =
            run(seed).unwrap_or_else(|violation| panic!("{violation:?}; replay: quorate-sim --seed {seed} --values"));
        totals
            .iter_mut()
            .zip([changes, repeated, unknown, expiries, restores, comparisons])
            .for_each(|(sum, count)| *sum += count);
    }
    assert!(totals.iter().all(|count| *count >= 100), "{totals:?}");
}
