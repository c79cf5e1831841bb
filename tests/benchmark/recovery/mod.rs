//! Benchmark of service recovery: the downtime of one, ten and a hundred services whose node is killed, with and
//! without dependencies.
//!
//! ```text
//!   mod --> round: a fresh cluster, of which one node runs everything, and is killed
//!             observers: events from the survivors, and from the programs themselves
//!               timeline: the end of each phase
//!       --> report (Markdown, every round)
//! ```

mod observers;
mod report;
mod round;
mod timeline;

use std::fmt;

use self::timeline::PhaseEnds;
use crate::{args::Plan, machine::Machine, measure::Progress};

/// Number of services on the node, and their dependencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Case {
    services: usize,
    /// Number of levels, each with equally many services. Each service requires one of the level below.
    levels: usize,
}

/// Results of one round.
#[derive(Debug)]
struct Round {
    case: Case,
    /// Whether the node that was killed led the cluster.
    was_leader: bool,
    times: PhaseEnds,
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
    let (mut progress, mut findings) = (Progress::start(), Findings::default());
    let cases: &[Case] = if plan.quick { &Case::QUICK } else { &Case::ALL };
    // The cases take turns, so that other load on the machine affects all alike.
    for number in 0..plan.runs {
        for &case in cases {
            let was_leader = !number.is_multiple_of(2);
            findings.rounds.extend(progress.record(&case.to_string(), round::run(case, was_leader)).await);
        }
    }
    Ok(report::write(plan, machine, &findings, &progress.notes)?)
}

impl Case {
    const ALL: [Self; 5] =
        [Self::new(1, 1), Self::new(10, 1), Self::new(10, 10), Self::new(100, 1), Self::new(100, 10)];
    /// The case of a quick run.
    const QUICK: [Self; 1] = [Self::new(10, 10)];

    const fn new(services: usize, levels: usize) -> Self {
        Self { services, levels }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { services, levels } = self;
        match (services, levels) {
            (1, _) => f.pad("1"),
            (_, 1) => f.pad(&format!("{services}, independent")),
            (..) if services == levels => f.pad(&format!("{services}, a chain")),
            (..) => f.pad(&format!("{services}, {levels} levels of {}", services / levels)),
        }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { case, was_leader, times } = self;
        let [detection, view, quorum, recovery, start] = times.phases();
        write!(
            f,
            "{case}{}: {:.3} s = detection {detection:.3} + view {view:.3} + quorum {quorum:.3} + recovery \
             {recovery:.3} + start {start:.3}; the programs say {:.3} s",
            if *was_leader { ", of the leader" } else { "" },
            times.ready,
            times.running
        )
    }
}
