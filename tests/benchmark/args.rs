//! The command line of the benchmark.

use std::{path::PathBuf, time::Duration};

use anyhow::ensure;
use clap::{Parser, ValueEnum};

use crate::{clients::Language, limits::Limit};

/// Maximum number of members in one network of a `Lab`.
const MAX_MEMBERS: usize = 200;

/// Measures Quorate beside other systems, and writes a report for each part. Needs root and network namespaces.
/// `make bench` installs the other systems.
#[derive(Debug, Parser)]
#[command(name = "quorate-benchmark", args_override_self = true)]
pub(crate) struct Args {
    /// Few runs and small groups: an impression, in less than 10 minutes.
    #[arg(long)]
    quick: bool,
    /// Numbers of members whose views are measured, 3 to 200, separated by commas [default: 3,5,16,32,64; with --quick: 3,5].
    #[arg(long, value_delimiter = ',')]
    sizes: Vec<usize>,
    /// Most runs of each fault at each size [default: 7; with --quick: 2]. Fewer are done when they take long.
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    runs: Option<u8>,
    /// Parts to measure, separated by commas [default: all but values and stability].
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// Languages of the part "clients", separated by commas [default: all].
    #[arg(long, value_delimiter = ',')]
    languages: Vec<Language>,
    /// Limits of the part "limits", separated by commas [default: all].
    #[arg(long, value_delimiter = ',')]
    limits: Vec<Limit>,
    /// Percentage of each limit that is tried [default: 200; with --quick: 10].
    #[arg(long)]
    limit_percent: Option<usize>,
    /// Leaves Corosync, Serf, etcd, ZooKeeper, keepalived and Pacemaker out.
    #[arg(long)]
    no_peers: bool,
    /// The folder for the figures.
    #[arg(long, default_value = "target/benchmark")]
    out: PathBuf,
    /// Serves as the floor of gRPC is measured by: the benchmark starts itself so.
    #[arg(long, hide = true)]
    pub(crate) serve_floor: bool,
    /// Runs as the driver of the Rust clients: the benchmark starts itself so.
    #[arg(long, hide = true)]
    pub(crate) drive: bool,
}

/// The measurements that can run separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Views, and what members cost.
    Membership,
    /// Quorum after a fault, and what members with quorum cost.
    Quorum,
    /// Writes, reads, locks and watches from Go, Python and Rust.
    Clients,
    /// The cost of a million durable values.
    Values,
    /// Locks, names, barriers and watches.
    Coordination,
    /// The time that access rules add to a lock.
    Access,
    /// A virtual address that moves.
    Failover,
    /// An hour under load with the quick settings for failover.
    Stability,
    /// Ten times the values, watchers, sessions and services.
    Growth,
    /// Twice what each limit allows.
    Limits,
    /// Services whose node is killed.
    Recovery,
    /// Services whose site is lost.
    Sites,
}

/// The measurements to run, and their sizes.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// Numbers of members.
    pub(crate) sizes: Vec<usize>,
    /// Whether to run a shortened benchmark.
    pub(crate) quick: bool,
    /// Whether Corosync and Serf are measured too.
    pub(crate) peers: bool,
    /// The folder for the figures.
    pub(crate) out: PathBuf,
    /// Runs of each fault at each size; at least one is done.
    pub(crate) runs: usize,
    /// Time after which no further run of a fault at a size is begun.
    pub(crate) fault_budget: Duration,
    /// Time after which no further run of a peer is begun at all.
    pub(crate) peer_budget: Duration,
    /// Numbers of members at which the cost while idle is measured.
    pub(crate) idle_sizes: Vec<usize>,
    /// The same with quorum, beside members without.
    pub(crate) quorate_sizes: Vec<usize>,
    /// Duration of an idle measurement.
    pub(crate) idle_window: Duration,
    /// Languages of the clients.
    pub(crate) languages: Vec<Language>,
    /// Numbers of durable values whose cost is measured.
    pub(crate) value_counts: Vec<usize>,
    /// The limits that are tried, and the percentage of each.
    pub(crate) limits: Vec<Limit>,
    pub(crate) limit_percent: usize,
    /// The parts that are measured.
    pub(crate) parts: Vec<Part>,
}

impl Args {
    /// The plan that the arguments ask for.
    ///
    /// # Errors
    /// When a size is out of range.
    pub(crate) fn plan(self) -> anyhow::Result<Plan> {
        for size in &self.sizes {
            ensure!((3..=MAX_MEMBERS).contains(size), "--sizes: {size} is not within 3 to {MAX_MEMBERS}");
        }
        let (quick, seconds) = (self.quick, Duration::from_secs);
        let sizes_or = |default: Vec<usize>| if self.sizes.is_empty() { default } else { self.sizes.clone() };
        let usual_parts =
            Part::value_variants().iter().copied().filter(|part| !matches!(part, Part::Values | Part::Stability));
        Ok(Plan {
            sizes: sizes_or(if quick { vec![3, 5] } else { vec![3, 5, 16, 32, 64] }),
            idle_sizes: sizes_or(if quick { vec![3] } else { vec![3, 16, 64] }),
            quick,
            peers: !self.no_peers,
            out: self.out,
            runs: self.runs.map_or(if quick { 2 } else { 7 }, usize::from),
            fault_budget: seconds(if quick { 5 } else { 25 }),
            peer_budget: seconds(if quick { 180 } else { 25 * 60 }),
            quorate_sizes: if quick { vec![3] } else { vec![3, 9] },
            idle_window: seconds(if quick { 3 } else { 15 }),
            languages: if self.languages.is_empty() { Language::value_variants().to_vec() } else { self.languages },
            value_counts: if quick { vec![10_000, 100_000] } else { vec![100_000, 1_000_000] },
            limits: if self.limits.is_empty() { Limit::value_variants().to_vec() } else { self.limits },
            limit_percent: self.limit_percent.unwrap_or(if quick { 10 } else { 200 }),
            parts: if self.only.is_empty() { usual_parts.collect() } else { self.only },
        })
    }
}
