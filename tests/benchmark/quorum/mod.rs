//! Benchmark of quorum: the time without quorum after a fault, compared with etcd, and the idle cost of agents with quorum.
//!
//! ```text
//!   mod --> loss: one fault in a fresh cluster, under a probe     etcd: likewise, under readers
//!       --> idle: as for membership
//!       --> report (Markdown, every round)
//! ```

mod loss;
mod report;

use tokio::time::sleep;

use self::loss::{Case, EtcdGap, Loss};
use crate::{
    args::Plan,
    idle::{self, IdleCost},
    machine::Machine,
    measure::Progress,
    run::SETTLE_TIME,
    systems::{Agents, Group, is_in_path},
};

/// Maximum number of rounds over all faults. Each round takes three minutes.
const MAX_FAULT_ROUNDS: usize = 5;

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    losses: Vec<Loss>,
    gaps: Vec<EtcdGap>,
    /// Number of members, whether they have quorum, and their idle cost.
    idle: Vec<(usize, bool, IdleCost)>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let with_etcd = plan.peers && is_in_path("etcd");
    let mut run = Run { plan, with_etcd, progress: Progress::start(), findings: Findings::default() };
    if plan.peers && !run.with_etcd {
        run.progress.fail("etcd is not installed and was not measured".into());
    }
    run.losses().await;
    run.idle().await;
    Ok(report::write(plan, machine, &run.findings, &run.progress.notes)?)
}

struct Run<'a> {
    plan: &'a Plan,
    /// Whether etcd is measured too.
    with_etcd: bool,
    progress: Progress,
    findings: Findings,
}

impl Run<'_> {
    async fn losses(&mut self) {
        let cases: Vec<Case> = if self.plan.quick { Case::quick().collect() } else { Case::all().collect() };
        // The systems take turns, so that other load on the machine affects both.
        for _ in 0..self.plan.runs.min(MAX_FAULT_ROUNDS) {
            for &case in &cases {
                let round = async { Ok(loss::quorate(case).await) };
                self.findings.losses.extend(self.progress.record(&case.to_string(), round).await);
                if self.with_etcd {
                    self.findings.gaps.extend(self.progress.record(&format!("etcd, {case}"), loss::etcd(case)).await);
                }
            }
        }
    }

    async fn idle(&mut self) {
        for &size in &self.plan.quorate_sizes {
            for quorum in [false, true] {
                let work = idle_group(size, quorum, self.plan.idle_window);
                let Some(idle) = self.progress.attempt(&format!("{size} idle members"), work).await else { continue };
                let (processor, memory) = (idle.processor.median, idle.memory.median);
                self.progress.log(format!("{size} idle, quorum {quorum}: {processor:.2} % of a core, {memory:.1} MB"));
                self.findings.idle.push((size, quorum, idle));
            }
        }
    }
}

async fn idle_group(size: usize, quorum: bool, window: std::time::Duration) -> Result<IdleCost, String> {
    let agents = Agents::start(size, quorum);
    agents.wait_until_ready(quorum).await;
    sleep(2 * SETTLE_TIME).await;
    idle::measure(&agents as &dyn Group, window).await
}
