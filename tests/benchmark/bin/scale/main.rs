//! A thousand nodes in virtual time: the four experiments of the Rapid paper (Suresh and others, "Stable and Consistent
//! Membership at Scale with Rapid", USENIX ATC 2018, section 7), and what a quiet node costs. `make scale`
//!
//! Each prints virtual time, views, the different sizes that nodes saw, and messages and bytes per node; bytes are those
//! of the agent's own encoding, without what gRPC, TLS and TCP add.
//!
//! With `--sites`, a cluster of clusters runs instead.

mod experiments;
mod frame_size;
mod report;
mod sites;

use std::{process::ExitCode, time::Instant};

use clap::{Parser, ValueEnum};

/// Runs the experiments.
#[derive(Parser, Debug)]
#[command(
    name = "quorate-scale",
    after_help = "Exit code: 0 when the invariants held and every aim was met, 1 otherwise."
)]
struct Args {
    /// Run the experiments with a cluster of so many sites instead.
    #[arg(long, conflicts_with = "experiments", requires = "nodes", value_parser = clap::value_parser!(u64).range(10..=200))]
    sites: Option<u64>,
    /// How many nodes; with --sites, in each site.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(20..=2000))]
    nodes: u64,
    /// Which experiments; all when none is named.
    #[arg(value_enum)]
    experiments: Vec<experiments::Experiment>,
    /// Seed of all chance.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let (mut met, mut start) = (true, Instant::now());
    let mut print_report = |report: report::Report| {
        println!("{report}  (real time {:.0} s)\n", start.elapsed().as_secs_f64());
        met &= report.has_passed();
        start = Instant::now();
    };
    if let Some(count) = args.sites {
        sites::run(count as usize, args.nodes as usize, args.seed, print_report);
    } else {
        let is_selected =
            |experiment: &experiments::Experiment| args.experiments.is_empty() || args.experiments.contains(experiment);
        let formed = experiments::FormedCluster::new(args.nodes as usize, args.seed);
        for experiment in experiments::Experiment::ALL.into_iter().filter(is_selected) {
            if let Some(name) = experiment.to_possible_value() {
                eprintln!("{} ...", name.get_name());
            }
            print_report(experiment.run(&formed));
        }
    }
    if met { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
