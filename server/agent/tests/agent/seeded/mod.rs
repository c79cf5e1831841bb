//! Seeded random runs of a small cluster of real agents. The driver, the core, the cluster database and the consensus
//! library with its store are the same as in `quorated`. Everything below them is simulated: time, the network, and
//! disks that lose unsynced data at a power loss. Clocks run at different rates.
//!
//! ```text
//!   world      the injected faults, and the checks at the end
//!   check      asks all agents for quorum in every millisecond (Q1, Q2, Q3)
//!   host       one machine: an agent on a runtime and disks of its own
//!   network    streams between the machines
//! ```
//!
//! To repeat a failed seed, run `SEED=<number> cargo test --test agent seeded::`. With `TRACE=info`, the agents log what they
//! do. `SEEDS=<env_number>` runs more seeds. Tokio has some randomness of its own, so a run repeats exactly only with
//! `RUSTFLAGS="--cfg tokio_unstable"`.

// `tokio_unstable` is known to Tokio only.
#![allow(unexpected_cfgs)]

mod check;
#[allow(dead_code)]
#[path = "../../../../consensus/tests/consensus/support/disk.rs"]
mod disk;
mod host;
mod network;
#[path = "../../../../consensus/tests/consensus/support/seeds.rs"]
mod seeds;
mod world;

use std::{cell::Cell, ops::Range, panic::catch_unwind};

use quorate_agent_config::filter;
use tracing_subscriber::{
    Layer,
    fmt::{self, format::Writer, time::FormatTime},
    layer::SubscriberExt,
    util::SubscriberInitExt,
};

use seeds::on_all_processors;
use world::Outcome;

/// Number of seeds that every check of the project runs.
const DEFAULT_SEEDS: u64 = 8;

thread_local! {
    /// The time of the run.
    static NOW: Cell<u64> = const { Cell::new(0) };
}

struct Time;

impl FormatTime for Time {
    fn format_time(&self, out: &mut Writer<'_>) -> std::fmt::Result {
        write!(out, "{:>6} ms", NOW.get())
    }
}

fn env_number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().unwrap())
}

/// Runs seeds on all processors, and prints how to repeat those that failed.
fn run_all(seeds: Range<u64>) -> Vec<Outcome> {
    if let Ok(level) = std::env::var("TRACE") {
        let lines = fmt::layer().with_timer(Time).with_writer(std::io::stderr).with_ansi(false).with_target(false);
        tracing_subscriber::registry().with(lines.with_filter(filter(&level).unwrap())).init();
    }
    let run_seed = |seed| catch_unwind(|| world::run(seed)).map_err(|_| (seed, NOW.get()));
    let outcomes: Vec<_> = on_all_processors(seeds, run_seed).into_iter().map(|(_, outcome)| outcome).collect();
    for (seed, time) in outcomes.iter().filter_map(|outcome| outcome.as_ref().err()) {
        eprintln!("failed at {time} ms: SEED={seed} TRACE=info cargo test --test agent seeded::");
    }
    outcomes.into_iter().map(|outcome| outcome.expect("a seed failed, see above")).collect()
}

#[test]
fn q1_q2_q3_d1_hold_in_random_runs() {
    let run = env_number("SEED").map(|seed| seed..seed + 1);
    let outcomes = run_all(run.unwrap_or(0..env_number("SEEDS").unwrap_or(DEFAULT_SEEDS)));
    let sum = |of: fn(&Outcome) -> u64| outcomes.iter().map(of).sum::<u64>();
    let (responses, quorate, epochs) = (sum(|run| run.responses), sum(|run| run.quorate), sum(|run| run.epochs));
    let (proposed, acknowledged) = (sum(|run| run.proposed), sum(|run| run.acknowledged));
    eprintln!("{} lives: {quorate} of {responses} answers were yes, under {epochs} epochs", outcomes.len());
    eprintln!("{acknowledged} of {proposed} writes were acknowledged");
    assert!(quorate * 4 > responses && acknowledged * 4 > proposed && epochs > outcomes.len() as u64);
}

/// Two runs must match in every message and every response. The module doc says what this needs.
#[cfg(tokio_unstable)]
#[test]
fn same_seed_gives_same_run() {
    for seed in 0..3 {
        assert_eq!(world::run(seed), world::run(seed), "seed {seed}");
    }
}
