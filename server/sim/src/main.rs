//! `quorate-sim`: replays one seed, or runs many.

use std::{
    io::{Write, stdout},
    process::ExitCode,
    sync::atomic::{AtomicU64, AtomicUsize, Ordering},
    thread,
    time::Instant,
};

use clap::{CommandFactory, Parser, error::ErrorKind};
use quorate_sim::{
    check::{CoordinationCoverage, RecoveryCoverage},
    run::{Outcome, RunConfig, checked_runs, random},
};

/// Runs clusters of simulated nodes under faults and checks the invariants of the design.
#[derive(Parser, Debug)]
#[command(version, after_help = "Exit code: 0 when no invariant was violated, 1 otherwise.")]
struct Args {
    /// Replay this seed alone.
    #[arg(long)]
    seed: Option<u64>,
    /// Print every step of the replayed seed.
    #[arg(long, requires = "seed")]
    trace: bool,
    /// Run the set of seeds and sizes that every check of the project goes through.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "from", "least", "most", "faults", "eager", "quorum", "services", "sites", "nested", "roles", "overload"])]
    checked: bool,
    /// Run only the seeds of that set that have the size and the kind that the other flags give.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "from", "checked", "values"])]
    checked_only: bool,
    /// How many seeds to run.
    #[arg(long, default_value_t = 1000)]
    seeds: u64,
    /// First seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Least number of nodes.
    #[arg(long, default_value_t = RunConfig::default().min_hosts)]
    least: usize,
    /// Most nodes.
    #[arg(long, default_value_t = RunConfig::default().max_hosts)]
    most: usize,
    /// Most faults in a run.
    #[arg(long, default_value_t = RunConfig::default().max_faults)]
    faults: usize,
    /// Agents act sooner on what they learn than by default.
    #[arg(long)]
    eager: bool,
    /// With voters and quorum.
    #[arg(long)]
    quorum: bool,
    /// With services that are started again in order.
    #[arg(long, requires = "quorum")]
    services: bool,
    /// The nodes are the seats of sites, in a cluster of clusters. With --services, tickets say where groups of services run.
    #[arg(long, requires = "quorum")]
    sites: bool,
    /// The nodes inside the sites are simulated, too, and faults hit them.
    #[arg(long, requires = "sites")]
    nested: bool,
    /// With a replicated database whose primary is a promoted role, on at least three nodes.
    #[arg(long, requires = "quorum", conflicts_with_all = ["eager", "services", "sites"])]
    roles: bool,
    /// The agents share a processor that is too slow for them, until the faults end.
    #[arg(long, conflicts_with_all = ["sites", "roles", "values"])]
    overload: bool,
    /// Durable values and their clients, over a model of the log.
    #[arg(long, conflicts_with_all = ["checked", "trace", "least", "most", "faults", "eager", "quorum", "jobs"])]
    values: bool,
    /// Stop once this many seeds have failed.
    #[arg(long, default_value_t = usize::MAX, hide_default_value = true)]
    enough: usize,
    /// Threads.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
}

fn main() -> ExitCode {
    let args = Args::parse();
    let least = args.least.max(2);
    let config = RunConfig {
        min_hosts: least,
        max_hosts: args.most.max(least),
        max_faults: args.faults.max(1),
        eager: args.eager,
        quorum: args.quorum,
        services: args.services,
        sites: args.sites,
        nested: args.nested,
        roles: args.roles,
        overload: args.overload,
    };
    let passed = match args.seed {
        _ if args.values => run_values(&args),
        Some(seed) => {
            let outcome = random(seed, config, args.trace);
            let mut out = stdout().lock();
            match outcome.trace.iter().try_for_each(|line| writeln!(out, "{line}")) {
                Ok(()) => report(seed, config, &outcome),
                // A reader that has seen enough, such as `head`, is no failure.
                Err(_) => outcome.violation.is_none(),
            }
        }
        None if args.checked => campaign(&checked_runs(), &args),
        None if args.checked_only => {
            let runs: Vec<_> = checked_runs().into_iter().filter(|(_, kind)| *kind == config).collect();
            if runs.is_empty() {
                Args::command()
                    .error(ErrorKind::InvalidValue, "the checked set has no run of this size and kind")
                    .exit();
            }
            campaign(&runs, &args)
        }
        None => {
            let seeds = args.from..args.from + args.seeds;
            campaign(&seeds.map(|seed| (seed, config)).collect::<Vec<_>>(), &args)
        }
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_values(args: &Args) -> bool {
    let seeds = args.seed.map_or(args.from..args.from + args.seeds, |seed| seed..seed + 1);
    let (mut completed, mut changes, mut failed) = (0, 0, 0);
    for seed in seeds {
        completed += 1;
        match quorate_sim::values::run(seed) {
            Ok(coverage) => changes += coverage.changes,
            Err(violation) => {
                println!(
                    "seed {seed}: {} violated: {}\n  replay: quorate-sim --seed {seed} --values",
                    violation.invariant, violation.message
                );
                failed += 1;
            }
        }
        if failed >= args.enough {
            break;
        }
    }
    println!("{completed} seeds, {changes} changes confirmed, {failed} failed");
    failed == 0
}

/// Runs many seeds and reports each that fails; a panic of the core counts as a failure of its seed.
fn campaign(runs: &[(u64, RunConfig)], args: &Args) -> bool {
    let start = Instant::now();
    let (next, failed, views, resumed) =
        (AtomicUsize::new(0), AtomicUsize::new(0), AtomicUsize::new(0), AtomicU64::new(0));
    let slowest = AtomicU64::new(0);
    let completed = AtomicUsize::new(0);
    let work = || {
        while failed.load(Ordering::Relaxed) < args.enough {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(&(seed, config)) = runs.get(number) else { return };
            match std::panic::catch_unwind(|| random(seed, config, false)) {
                Ok(outcome) => {
                    views.fetch_add(outcome.views, Ordering::Relaxed);
                    resumed.fetch_add(outcome.resumed, Ordering::Relaxed);
                    slowest.fetch_max(outcome.longest_outage.as_millis() as u64, Ordering::Relaxed);
                    if outcome.violation.is_some() {
                        report(seed, config, &outcome);
                        failed.fetch_add(1, Ordering::Relaxed);
                    }
                }
                Err(_) => {
                    println!("seed {seed}: the core panicked\n  {}", config.replay_command(seed));
                    failed.fetch_add(1, Ordering::Relaxed);
                }
            }
            completed.fetch_add(1, Ordering::Relaxed);
            if (number + 1).is_multiple_of(1000) {
                eprintln!("{} seeds, {:.0} s", number + 1, start.elapsed().as_secs_f64());
            }
        }
    };
    thread::scope(|scope| (0..args.jobs.max(1)).for_each(|_| drop(scope.spawn(work))));
    let failed = failed.into_inner();
    println!(
        "{} seeds, {} views installed, {} resumed reads, quorum back within {} ms, {failed} failed, {:.1} s",
        completed.into_inner(),
        views.into_inner(),
        resumed.into_inner(),
        slowest.into_inner(),
        start.elapsed().as_secs_f64()
    );
    failed == 0
}

fn report(seed: u64, config: RunConfig, outcome: &Outcome) -> bool {
    match &outcome.violation {
        None => {
            println!("seed {seed}: {} nodes, {} views, no violation", outcome.hosts, outcome.views);
            if outcome.coordination != CoordinationCoverage::default() {
                println!("{:?}", outcome.coordination);
            }
            if outcome.recovery != RecoveryCoverage::default() {
                println!("{:?}", outcome.recovery);
            }
            true
        }
        Some(violation) => {
            let (invariant, time, message) = (violation.invariant, violation.time, &violation.message);
            println!("seed {seed}: {invariant} violated at {time:?}: {message}\n  {}", config.replay_command(seed));
            false
        }
    }
}
