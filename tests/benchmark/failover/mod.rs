//! Benchmark of virtual IP failover: the downtime when the owner of the address is lost. Compares Quorate's example
//! `ip-failover` with keepalived's defaults, in the same namespaces, with the same client and web server.
//!
//! ```text
//!   mod --> quorate: agents that run the example      \
//!       --> keepalived: daemons, and web servers       } observed by one web client, and by a probe of every kernel
//!       --> report (Markdown, every round)
//! ```

mod keepalived;
mod quorate;
mod report;

use std::{fmt, time::Duration};

use quorate_tests::{
    Lab,
    failover::{ADDRESS, Fault, PORT, Residence, Visitor},
    wait_for,
};
use tokio::time::sleep;

use crate::{args::Plan, machine::Machine, measure::Progress, run::CALM, systems::is_there};

/// Number of nodes that can own the address. The client runs on an extra node.
const NODES: usize = 3;
/// Timeout of each wait, after which the round fails.
const LIMIT: Duration = Duration::from_secs(60);
/// Faults of the owner: two of the machine, and one of a process.
const FAULTS: [Fault; 3] = [Fault::AllKilled, Fault::Cut, Fault::AgentKilled];

/// System that manages the address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Holder {
    Quorate,
    /// Quorate with services that end as soon as their node has lost quorum.
    QuorateQuick,
    Keepalived,
    /// keepalived with ten advertisements per second.
    KeepalivedQuick,
}

/// Results of one round.
#[derive(Debug)]
struct Round {
    holder: Holder,
    fault: Fault,
    /// Seconds between the old owner's last response and the new owner's first.
    gap: f64,
    /// Seconds for which two kernels were observed to have the address at once; `None` when that never happened.
    twice: Option<f64>,
}

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    rounds: Vec<Round>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut progress, mut found) = (Progress::start(), Findings::default());
    let mut holders = vec![Holder::Quorate, Holder::QuorateQuick];
    match (plan.peers, is_there("keepalived")) {
        (true, true) => holders.extend([Holder::Keepalived, Holder::KeepalivedQuick]),
        (true, false) => {
            progress.notes.push("keepalived is not installed and was not measured (Debian package keepalived)".into());
        }
        (false, _) => {}
    }
    // The systems take turns, so that other load on the machine affects all alike.
    for _ in 0..plan.runs {
        for fault in FAULTS {
            for &holder in &holders {
                found.rounds.extend(progress.record(&format!("{holder}, {fault}"), holder.round(fault)).await);
            }
        }
    }
    Ok(report::write(plan, machine, &found, &progress.notes)?)
}

impl Holder {
    const ALL: [Self; 4] = [Self::Quorate, Self::QuorateQuick, Self::Keepalived, Self::KeepalivedQuick];

    async fn round(self, fault: Fault) -> Result<Round, String> {
        match self {
            Self::Quorate | Self::QuorateQuick => Ok(quorate::round(fault, self == Self::QuorateQuick).await),
            Self::Keepalived | Self::KeepalivedQuick => keepalived::round(fault, self == Self::KeepalivedQuick).await,
        }
    }
}

/// Observers of a round.
struct Watch {
    visitor: Visitor,
    residence: Residence,
    old: String,
}

impl Watch {
    /// Starts the observers once the group has been stable for a while.
    async fn start(lab: &Lab) -> Self {
        owner(&Visitor::start(lab, NODES + 1, ADDRESS, PORT), None).await;
        sleep(CALM).await;
        let visitor = Visitor::start(lab, NODES + 1, ADDRESS, PORT);
        let residence = Residence::start(lab, NODES, ADDRESS);
        let old = owner(&visitor, None).await;
        sleep(CALM).await;
        Self { visitor, residence, old }
    }

    /// Waits, after a fault of the owner, until another node responds. Returns the results of the round.
    async fn end(self, holder: Holder, fault: Fault) -> Round {
        let Self { visitor, residence, old } = self;
        let new = owner(&visitor, Some(&old)).await;
        // The round includes the time for which the old owner still responds or still has the address.
        sleep(CALM).await;
        let [before, after] = [&old, &new].map(|node| visitor.seen().of(node).expect("it has answered"));
        let gap = after.first.saturating_duration_since(before.last).as_secs_f64();
        let twice = residence.seen().overlap().map(|overlap| overlap.time.as_secs_f64());
        Round { holder, fault, gap, twice }
    }
}

/// Waits until a node other than `but` responds, and returns its name.
async fn owner(visitor: &Visitor, but: Option<&str>) -> String {
    wait_for(format!("an answer of another node than {but:?}"), LIMIT, async || {
        let spans = visitor.seen().spans();
        let found = spans.into_iter().map(|(node, _)| node).find(|node| Some(node.as_str()) != but);
        found.ok_or("there is none")
    })
    .await
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate => "Quorate",
            Self::QuorateQuick => "Quorate (quick)",
            Self::Keepalived => "keepalived",
            Self::KeepalivedQuick => "keepalived (quick)",
        })
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holder, fault, gap, twice } = self;
        write!(f, "{holder}, {fault}: no answer for {gap:.3} s")?;
        twice.iter().try_for_each(|twice| write!(f, "; two nodes had the address for {twice:.3} s at least"))
    }
}
