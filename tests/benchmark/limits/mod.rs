//! Benchmark of limits: clients try to add twice what each limit allows, under the memory limit of the StatefulSet.

mod bystander;
mod load;

use std::time::Instant;

use anyhow::Result;
use quorate::Session;
use quorate_tests::{Cluster, memory::show_memory_limit, metrics};
use tokio::time::sleep;

pub(crate) use self::load::Limit;
use self::{bystander::Bystander, load::Load};
use crate::{
    args::Plan,
    cluster_cost::{IDLE_WINDOW, idle_percent},
    machine::Machine,
    measure::Progress,
    report::{Report, table},
};

const METHOD: &str = include_str!("how.md");
const MEMORY_LIMIT: u64 = 512 << 20;
const COLUMNS: [&str; 9] = [
    "limit",
    "tried",
    "accepted",
    "seconds",
    "peak MiB",
    "idle, % of a core",
    "long steps",
    "slowest write, s",
    "harm",
];

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> Result<String> {
    let (mut progress, mut rows) = (Progress::start(), Vec::new());
    for &limit in &plan.limits {
        let (name, allowed) = limit.description();
        let run =
            async { exceed(limit, allowed * plan.limit_percent / 100).await.map_err(|error| format!("{error:#}")) };
        rows.extend(progress.attempt(name, run).await.inspect(|row| progress.log(row.join(" | "))));
    }
    Ok(Report::new("Limits", machine)
        .section("Results", table(&COLUMNS, rows))
        .problems(&progress.notes)
        .section("How it was measured", METHOD.into())
        .save(plan, "limits")?)
}

/// Tries to add this many items to a new cluster, and returns the row of the table.
async fn exceed(limit: Limit, attempts: usize) -> Result<Vec<String>> {
    let mut plan = quorate_tests::Plan::new(3).with_quorum().flags(&["--max-client-sessions=100000"]);
    plan.specs().iter_mut().for_each(|spec| show_memory_limit(spec, MEMORY_LIMIT));
    let cluster = plan.start();
    cluster.wait_for_all_voters("n1").await;
    let (epoch, bystander) = (cluster.quorum_all().await, Bystander::start(&cluster).await?);
    let (load, start) = (Load::prepare(limit, &cluster, attempts).await?, Instant::now());
    let items = load.run(attempts).await?;
    let seconds = start.elapsed().as_secs_f64();
    let idle = idle_percent(&cluster).await.map_err(anyhow::Error::msg)?;
    let lapsed = items.iter().filter_map(|item| item.downcast_ref::<Session>()).filter(|session| !session.is_live());
    let (accepted, lapsed) = (items.len(), lapsed.count());
    drop(items);
    if matches!(limit, Limit::Values | Limit::ValueBytes) {
        load.delete_values().await?;
        sleep(IDLE_WINDOW).await;
    }
    let seen = bystander.finish().await?;
    let new_epoch = (cluster.quorum_all().await != epoch).then(|| "a new epoch".to_owned());
    let harm = seen.harm.or(new_epoch).or((lapsed > 0).then(|| format!("{lapsed} sessions lapsed")));
    let peak = cluster.agents().iter().map(|agent| agent.memory("VmHWM")).max().unwrap_or_default();
    Ok(vec![
        limit.description().0.to_owned(),
        attempts.to_string(),
        accepted.to_string(),
        format!("{seconds:.1}"),
        (peak >> 20).to_string(),
        format!("{idle:.0}"),
        long_steps(&cluster).await.to_string(),
        format!("{:.2}", seen.slowest_write.as_secs_f64()),
        harm.unwrap_or_else(|| "none".to_owned()),
    ])
}

/// Returns the number of steps of all drivers that took more than 12.8 ms.
async fn long_steps(cluster: &Cluster) -> f64 {
    let mut count = 0.0;
    for agent in cluster.agents() {
        let text = metrics(agent).await.unwrap_or_default();
        let sample = |name: &str| {
            let line =
                text.lines().find_map(|line| line.strip_prefix("quorate_driver_step_seconds")?.strip_prefix(name));
            line.and_then(|number| number.trim().parse().ok()).unwrap_or(f64::NAN)
        };
        count += sample("_count") - sample("_bucket{le=\"0.0128\"}");
    }
    count
}
