//! Reproducible random seeds for tests.

use fastrand::Rng;

/// Environment variable with the seed to repeat.
const GIVEN: &str = "QUORATE_TEST_SEED";

/// Prints a seed, and returns it with its generator. The seed comes from `QUORATE_TEST_SEED`, or is random.
///
/// # Panics
/// When that variable is no number.
#[must_use]
pub fn seeded(what: &str) -> (u64, Rng) {
    let given = std::env::var(GIVEN).ok();
    let seed = given.map_or_else(|| fastrand::u64(..), |seed| seed.parse().expect("QUORATE_TEST_SEED is a number"));
    println!("{what}: repeat with {GIVEN}={seed}");
    (seed, Rng::with_seed(seed))
}
