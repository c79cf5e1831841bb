//! The command line of the benchmark.

use std::{path::PathBuf, time::Duration};

use anyhow::ensure;
use clap::Parser;

/// Maximum number of members in one network of a `Lab`.
const MAX_MEMBERS: usize = 200;

/// Measures how long members of Quorate, Corosync and Serf take to agree and to notice failures, what they cost while
/// idle, how long Quorate is without quorum after a fault, how fast its database and etcd take writes, how long nobody
/// answers at an address that moves, and how long services are gone whose node or site is killed. Needs root and network namespaces.
/// `make bench` installs the peers.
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
    /// Measures only this: views, beside Corosync and Serf; quorum and the cluster database, beside etcd; locks, names,
    /// barriers and watches, beside etcd and ZooKeeper; a virtual address that moves, beside keepalived; services whose
    /// node is killed; or services whose site is lost, beside Pacemaker.
    #[arg(long)]
    only: Option<Part>,
    /// Leaves Corosync, Serf, etcd, ZooKeeper, keepalived and Pacemaker out.
    #[arg(long)]
    no_peers: bool,
    /// The folder for the figures.
    #[arg(long, default_value = "target/benchmark")]
    out: PathBuf,
    /// Serves as the floor of gRPC is measured by: the benchmark starts itself so.
    #[arg(long, hide = true)]
    pub(crate) serve_floor: bool,
}

/// The measurements that can run separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Part {
    /// Views, and what members cost.
    Membership,
    /// Quorum after a fault, durable writes, and what members with quorum cost.
    Quorum,
    /// The same without the faults.
    Writes,
    /// The cost of a million durable values.
    Values,
    /// Locks, names, barriers and watches.
    Coordination,
    /// The time that access rules add to a lock.
    Access,
    /// A virtual address that moves.
    Failover,
    /// Services whose node is killed.
    Recovery,
    /// Services whose site is lost.
    Sites,
}

impl Part {
    const ALL: [Self; 7] =
        [Self::Membership, Self::Quorum, Self::Coordination, Self::Access, Self::Failover, Self::Recovery, Self::Sites];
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
    /// Duration of a write measurement.
    pub(crate) write_duration: Duration,
    /// Numbers of durable values whose cost is measured.
    pub(crate) value_counts: Vec<usize>,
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
            write_duration: seconds(if quick { 1 } else { 3 }),
            value_counts: if quick { vec![10_000, 100_000] } else { vec![100_000, 1_000_000] },
            parts: self.only.map_or(Part::ALL.to_vec(), |part| vec![part]),
        })
    }
}
