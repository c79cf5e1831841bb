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
    loss::{Case, Gap, Loss},
    writes::{Load, Rate, Store},
};
use crate::{
    args::Plan,
    idle::{self, Idle},
    machine::Machine,
    measure::Progress,
    run::CALM,
    systems::{Agents, Group, is_there},
};

/// Maximum number of rounds over all faults. Each round takes three minutes.
const ROUNDS_OF_FAULTS: usize = 5;
/// Maximum number of write rounds. Each round is long enough to give a similar result.
const ROUNDS_OF_WRITES: usize = 5;

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    losses: Vec<Loss>,
    gaps: Vec<Gap>,
    rates: Vec<Rate>,
    /// Number of members, whether they have quorum, and their idle cost.
    idle: Vec<(usize, bool, Idle)>,
}

/// Runs the benchmark, with the faults only if `faults` is set, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine, faults: bool) -> anyhow::Result<String> {
    let peer = plan.peers && is_there("etcd");
    let mut run = Run { plan, peer, progress: Progress::start(), found: Findings::default() };
    if plan.peers && !run.peer {
        run.progress.fail("etcd is not installed and was not measured (Debian package etcd-server)".into());
    }
    if faults {
        run.losses().await;
    }
    run.writes().await;
    run.idle().await;
    Ok(report::write(plan, machine, &run.found, &run.progress.notes)?)
}

struct Run<'a> {
    plan: &'a Plan,
    /// Whether etcd is measured too.
    peer: bool,
    progress: Progress,
    found: Findings,
}

impl Run<'_> {
    async fn losses(&mut self) {
        let cases: Vec<Case> = if self.plan.quick { Case::quick().collect() } else { Case::all().collect() };
        // The systems take turns, so that other load on the machine affects both.
        for _ in 0..self.plan.runs.min(ROUNDS_OF_FAULTS) {
            for &case in &cases {
                let round = async { Ok(loss::quorate(case).await) };
                self.found.losses.extend(self.progress.record(&case.to_string(), round).await);
                if self.peer {
                    self.found.gaps.extend(self.progress.record(&format!("etcd, {case}"), loss::etcd(case)).await);
                }
            }
        }
    }

    async fn writes(&mut self) {
        let stores: &[Store] = if self.peer { &Store::ALL } else { &[Store::Quorate] };
        for _ in 0..self.plan.runs.min(ROUNDS_OF_WRITES) {
            let mut groups = Vec::new();
            for &store in stores {
                groups.extend(self.progress.attempt(&format!("writes to {store}"), writes::Group::start(store)).await);
            }
            sleep(CALM).await;
            // The systems take turns at each load, because the speed of a virtual machine changes within seconds.
            for load in Load::ALL {
                for group in &groups {
                    let work = group.measure(load, self.plan.writing);
                    self.found.rates.extend(self.progress.record(&format!("writes to {}", group.store), work).await);
                }
            }
        }
    }

    async fn idle(&mut self) {
        for &size in &self.plan.quorate {
            for quorum in [false, true] {
                let work = idle_group(size, quorum, self.plan.window);
                let Some(idle) = self.progress.attempt(&format!("{size} idle members"), work).await else { continue };
                let (processor, memory) = (idle.processor.median, idle.memory.median);
                self.progress.log(format!("{size} idle, quorum {quorum}: {processor:.2} % of a core, {memory:.1} MB"));
                self.found.idle.push((size, quorum, idle));
            }
        }
    }
}

async fn idle_group(size: usize, quorum: bool, window: std::time::Duration) -> Result<Idle, String> {
    let agents = Agents::start(size, quorum);
    agents.have(quorum).await;
    sleep(2 * CALM).await;
    idle::measure(&agents as &dyn Group, window).await
}
