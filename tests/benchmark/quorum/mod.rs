//! Benchmark of quorum: the time without quorum after a fault and the write rate of the cluster database, both compared
//! with etcd, and the idle cost of agents with quorum.
//!
//! ```text
//!   mod --> loss: one fault in a fresh cluster, under a probe     etcd: likewise, under readers
//!       --> writes: clients that write all the time               etcd: puts
//!       --> idle: as for membership
//!       --> report (Markdown, every round), aims
//! ```

mod loss;
mod report;
mod writes;

use tokio::time::sleep;

use self::{
    loss::{Case, EtcdGap, Loss},
    writes::{Load, Rate, Store},
};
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
/// Maximum number of write rounds. Each round is long enough to give a similar result.
const MAX_WRITE_ROUNDS: usize = 5;

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    losses: Vec<Loss>,
    gaps: Vec<EtcdGap>,
    rates: Vec<Rate>,
    /// Number of members, whether they have quorum, and their idle cost.
    idle: Vec<(usize, bool, IdleCost)>,
}

/// Runs the benchmark, with the faults only if `faults` is set, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine, faults: bool) -> anyhow::Result<String> {
    let with_etcd = plan.peers && is_in_path("etcd");
    let mut run = Run { plan, with_etcd, progress: Progress::start(), findings: Findings::default() };
    if plan.peers && !run.with_etcd {
        run.progress.fail("etcd is not installed and was not measured (Debian package etcd-server)".into());
    }
    if faults {
        run.losses().await;
    }
    run.writes().await;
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

    async fn writes(&mut self) {
        let stores: &[Store] = if self.with_etcd { &Store::ALL } else { &[Store::Quorate] };
        for _ in 0..self.plan.runs.min(MAX_WRITE_ROUNDS) {
            let mut groups = Vec::new();
            for &store in stores {
                groups.extend(self.progress.attempt(&format!("writes to {store}"), writes::Group::start(store)).await);
            }
            sleep(SETTLE_TIME).await;
            // The systems take turns at each load, because the speed of a virtual machine changes within seconds.
            for load in Load::ALL {
                for group in &groups {
                    let work = group.measure(load, self.plan.write_duration);
                    self.findings.rates.extend(self.progress.record(&format!("writes to {}", group.store), work).await);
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
