//! Benchmark of two sites and an arbitrator: the downtime of a service whose site is lost, and other operations between
//! sites.
//!
//! ```text
//!   mod --> round: a sequence of measurements on fresh sites
//!             agents: Quorate, three agents in each site        journal: when the service ran, and where
//!       --> pacemaker: two clusters of Pacemaker; their ticket is moved by hand, as booth moves it
//!       --> booth: the same clusters with booth and its arbitrator
//!       --> report (Markdown, every value)
//! ```

mod agents;
mod booth;
mod journal;
mod pacemaker;
mod report;
mod round;

use std::{fmt, time::Duration};

use quorate_tests::{Impairment, Lab};

use crate::{args::Plan, machine::Machine, measure::Progress, systems::is_in_path};

/// The sites that can have the ticket, the preferred site first.
const SITES: [&str; 2] = ["berlin", "paris"];
/// Time of a round trip between any two sites.
const ROUND_TRIP: Duration = Duration::from_millis(5);
/// Timeout of each wait, after which the round fails.
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum number of rounds. Each round takes half a minute.
const MAX_ROUNDS: usize = 3;

/// System that manages the ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum System {
    Quorate(Timing),
    Booth(Timing),
    Pacemaker,
}

/// Timing settings between sites.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Timing {
    /// Quorate's defaults, and the same times for booth.
    Default,
    /// A site counts as lost after the same silence as with the settings of booth's own tests.
    Long,
}

/// Fault of the site that has the ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    /// All its processes are killed.
    Killed,
    /// Its network is cut.
    Cut,
}

/// Measured quantity, in seconds unless stated otherwise. The report lists them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Metric {
    /// From the fault until the service runs in the other site.
    Failover(Fault),
    /// Time for which both sites ran the service after the fault.
    Overlap(Fault),
    /// From the command to move the ticket until the service runs in the other site.
    Moved,
    /// Time for which no site ran the service during the move.
    MoveGap,
    /// Number of new views of the sites after the agent that represents a site was killed.
    Views,
    /// Longest time for which the service wrote nothing after that kill.
    Pause,
    /// A round trip while locks are measured, in milliseconds.
    RoundTrip,
    /// Round trips for a lock from the site that leads the cluster of clusters.
    NearLock,
    /// Round trips for a lock from the other site.
    FarLock,
}

/// A value that was measured.
#[derive(Debug)]
struct Sample {
    system: System,
    metric: Metric,
    value: f64,
}

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    samples: Vec<Sample>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut progress, mut findings) = (Progress::start(), Findings::default());
    let timings: &[Timing] = if plan.quick { &[Timing::Default] } else { &[Timing::Default, Timing::Long] };
    let faults: &[Fault] = if plan.quick { &[Fault::Killed] } else { &[Fault::Killed, Fault::Cut] };
    // Pacemaker's clusters need half a minute to start.
    let pacemaker = plan.peers && !plan.quick && is_pacemaker_installed(&mut progress.notes);
    let booth = pacemaker && is_in_path("boothd");
    if pacemaker && !booth {
        progress.notes.push("booth was not measured: there is no `boothd` in PATH.".into());
    }
    let rounds = if plan.quick { 1 } else { plan.runs.min(MAX_ROUNDS) };
    let mut add = |progress: &Progress, system: System, values: Option<Vec<(Metric, f64)>>| {
        for (metric, value) in values.unwrap_or_default() {
            progress.log(format!("{system}, {metric}: {value:.3}"));
            findings.samples.push(Sample { system, metric, value });
        }
    };
    for number in 0..rounds {
        for &timing in timings {
            for &fault in faults {
                // Quantities that depend on neither the fault nor the times are measured once per turn.
                let all_metrics = fault == Fault::Killed && timing == Timing::Default;
                let label = |system: System| format!("{system}, round {number}, {fault}");
                let values =
                    progress.attempt(&label(System::Quorate(timing)), round::run(timing, fault, all_metrics)).await;
                add(&progress, System::Quorate(timing), values);
                if booth {
                    let phase = (number as f64 + 0.5) / rounds as f64;
                    let values =
                        progress.attempt(&label(System::Booth(timing)), booth::run(timing, fault, phase)).await;
                    add(&progress, System::Booth(timing), values);
                }
            }
        }
        if pacemaker {
            let values = progress.attempt(&format!("{}, round {number}", System::Pacemaker), pacemaker::run()).await;
            add(&progress, System::Pacemaker, values);
        }
    }
    Ok(report::write(plan, machine, &findings, &progress.notes)?)
}

fn is_pacemaker_installed(notes: &mut Vec<String>) -> bool {
    let all = ["corosync", "pacemakerd", "crm_ticket"].into_iter().all(is_in_path);
    if !all {
        let packages = "Debian packages corosync, pacemaker and pacemaker-cli-utils";
        notes.push(format!("Pacemaker is not installed and was not measured ({packages})."));
    }
    all
}

/// Delays the traffic between sites, so that a round trip between any two takes `round_trip`.
fn set_round_trip(lab: &Lab, round_trip: Duration) {
    // Every frame passes two wires, and so does the answer.
    let weather = Impairment { delay: round_trip / 4, ..Impairment::default() };
    (1..=lab.size()).for_each(|node| lab.impair_everywhere(node, [weather; 2]));
}

/// The number of the namespace of a site.
fn node(site: &str) -> usize {
    SITES.iter().position(|&known| known == site).map_or(SITES.len() + 1, |index| index + 1)
}

impl Timing {
    /// Keys of the configuration, from within the table `[above.quorum]`.
    fn config_keys(self) -> &'static str {
        match self {
            Self::Default => "",
            Self::Long => "lease = \"15s\"\n[above.timing]\ndetect_timeout = \"15s\"\n",
        }
    }
}

impl System {
    const ALL: [Self; 5] = [
        Self::Quorate(Timing::Default),
        Self::Booth(Timing::Default),
        Self::Quorate(Timing::Long),
        Self::Booth(Timing::Long),
        Self::Pacemaker,
    ];
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate(Timing::Default) => "Quorate",
            Self::Quorate(Timing::Long) => "Quorate (15 s)",
            Self::Booth(Timing::Default) => "booth (5 s + 5 s)",
            Self::Booth(Timing::Long) => "booth (30 s)",
            Self::Pacemaker => "Pacemaker, by hand",
        })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Killed => "kill -9 of the whole site",
            Self::Cut => "the site's network is cut",
        })
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failover(fault) => write!(f, "{fault}: until the service runs in the other site, s"),
            Self::Overlap(fault) => write!(f, "{fault}: both sites ran the service, s"),
            Self::Moved => f.write_str("planned move: until the service runs in the other site, s"),
            Self::MoveGap => f.write_str("planned move: no site ran the service, s"),
            Self::Views => f.write_str("kill -9 of the site's representative: new views between sites"),
            Self::Pause => f.write_str("kill -9 of the site's representative: longest pause of the service, s"),
            Self::RoundTrip => f.write_str("round trip between sites while locks are measured, ms"),
            Self::NearLock => f.write_str("lock from the leading site, round trips"),
            Self::FarLock => f.write_str("lock from another site, round trips"),
        }
    }
}
