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
pub(crate) mod stability;

use std::{fmt, time::Duration};

use quorate_tests::{
    Lab,
    failover::{ADDRESS, AddressProbe, Fault, PORT, WebClient},
    wait_for,
};
use tokio::time::sleep;

use crate::{args::Plan, machine::Machine, measure::Progress, run::SETTLE_TIME, systems::is_in_path};

/// Number of nodes that can own the address. The client runs on an extra node.
const NODES: usize = 3;
/// Timeout of each wait, after which the round fails.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Faults of the owner: two of the machine, and one of a process.
const FAULTS: [Fault; 3] = [Fault::AllKilled, Fault::Cut, Fault::AgentKilled];

/// System that manages the address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum System {
    Quorate,
    /// Quorate with the quick settings of the example.
    QuorateQuick,
    Keepalived,
    /// keepalived with ten advertisements per second.
    KeepalivedQuick,
}

/// Results of one round.
#[derive(Debug)]
struct Round {
    system: System,
    fault: Fault,
    /// Seconds between the old owner's last response and the new owner's first.
    gap: f64,
    /// Seconds for which two kernels were observed to have the address at once; `None` when that never happened.
    overlap: Option<f64>,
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
    let mut systems = vec![System::Quorate, System::QuorateQuick];
    match (plan.peers, is_in_path("keepalived")) {
        (true, true) => systems.extend([System::Keepalived, System::KeepalivedQuick]),
        (true, false) => {
            progress.notes.push("keepalived is not installed and was not measured (Debian package keepalived)".into());
        }
        (false, _) => {}
    }
    // The systems take turns, so that other load on the machine affects all alike.
    for _ in 0..plan.runs {
        for fault in FAULTS {
            for &system in &systems {
                findings.rounds.extend(progress.record(&format!("{system}, {fault}"), system.round(fault)).await);
            }
        }
    }
    Ok(report::write(plan, machine, &findings, &progress.notes)?)
}

impl System {
    const ALL: [Self; 4] = [Self::Quorate, Self::QuorateQuick, Self::Keepalived, Self::KeepalivedQuick];

    async fn round(self, fault: Fault) -> Result<Round, String> {
        match self {
            Self::Quorate | Self::QuorateQuick => Ok(quorate::round(fault, self == Self::QuorateQuick).await),
            Self::Keepalived | Self::KeepalivedQuick => keepalived::round(fault, self == Self::KeepalivedQuick).await,
        }
    }
}

/// Observers of a round.
struct Observers {
    client: WebClient,
    probe: AddressProbe,
    old_owner: String,
}

impl Observers {
    /// Starts the observers once the group has been stable for a while.
    async fn start(lab: &Lab) -> Self {
        wait_for_owner(&WebClient::start(lab, NODES + 1, ADDRESS, PORT), None).await;
        sleep(SETTLE_TIME).await;
        let client = WebClient::start(lab, NODES + 1, ADDRESS, PORT);
        let probe = AddressProbe::start(lab, NODES, ADDRESS);
        let old = wait_for_owner(&client, None).await;
        sleep(SETTLE_TIME).await;
        Self { client, probe, old_owner: old }
    }

    /// Waits, after a fault of the owner, until another node responds. Returns the results of the round.
    async fn finish(self, system: System, fault: Fault) -> Round {
        let Self { client, probe, old_owner: old } = self;
        let new = wait_for_owner(&client, Some(&old)).await;
        // The round includes the time for which the old owner still responds or still has the address.
        sleep(SETTLE_TIME).await;
        let [before, after] = [&old, &new].map(|node| client.seen().span_of(node).expect("it has answered"));
        let gap = after.first.saturating_duration_since(before.last).as_secs_f64();
        let twice = probe.owners().overlap().map(|overlap| overlap.time.as_secs_f64());
        Round { system, fault, gap, overlap: twice }
    }
}

/// Waits until a node other than `except` responds, and returns its name.
async fn wait_for_owner(client: &WebClient, except: Option<&str>) -> String {
    wait_for(format!("an answer of another node than {except:?}"), WAIT_TIMEOUT, async || {
        let spans = client.seen().spans();
        let other = spans.into_iter().map(|(node, _)| node).find(|node| Some(node.as_str()) != except);
        other.ok_or("there is none")
    })
    .await
}

impl fmt::Display for System {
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
        let Self { system, fault, gap, overlap } = self;
        write!(f, "{system}, {fault}: no answer for {gap:.3} s")?;
        overlap.iter().try_for_each(|overlap| write!(f, "; two nodes had the address for {overlap:.3} s at least"))
    }
}
