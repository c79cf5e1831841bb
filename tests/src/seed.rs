//! Reproducible random seeds for tests.

use fastrand::Rng;

/// Environment variable with the seed to repeat.
const SEED_VARIABLE: &str = "QUORATE_TEST_SEED";

/// Prints a seed, and returns it with its generator. The seed comes from `QUORATE_TEST_SEED`, or is random.
///
/// # Panics
/// When that variable is no number.
#[must_use]
pub fn seeded(label: &str) -> (u64, Rng) {
    let configured = std::env::var(SEED_VARIABLE).ok();
    let seed =
        configured.map_or_else(|| fastrand::u64(..), |seed| seed.parse().expect("QUORATE_TEST_SEED is a number"));
    println!("{label}: repeat with {SEED_VARIABLE}={seed}");
    (seed, Rng::with_seed(seed))
}
