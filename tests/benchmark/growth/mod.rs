//! Benchmark of growth: the time of requests and the memory for each item, with many items and with ten times as many.

mod items;

use std::time::{Duration, Instant};

use tokio::time::sleep;

use self::items::{Items, Kind};
use crate::{
    args::Plan,
    cluster_cost::{idle_percent, total},
    idle::resident_bytes,
    machine::Machine,
    measure::Progress,
    report::{Report, table},
    run::SETTLE_TIME,
    spread::quantile,
};

const METHOD: &str = include_str!("how.md");
/// Number of turns that the clusters take at each request.
const TURNS: usize = 10;
const TURN_TIME: Duration = Duration::from_millis(100);

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut progress, mut rows) = (Progress::start(), Vec::new());
    for kind in Kind::ALL {
        let count = kind.count() / if plan.quick { 10 } else { 1 };
        rows.extend(progress.attempt(kind.name(), compare(kind, [count / 10, count])).await.into_iter().flatten());
        progress.log(kind.name());
    }
    Ok(Report::new("Growth", machine)
        .section("Medians", table(&["items", "figure", "few", "ten times as many"], rows))
        .problems(&progress.notes)
        .section("How it was measured", METHOD.into())
        .save(plan, "growth")?)
}

/// Returns the rows for two clusters with these numbers of items.
async fn compare(kind: Kind, counts: [usize; 2]) -> Result<Vec<Vec<String>>, String> {
    let (mut clusters, mut empty_bytes) = (Vec::new(), Vec::new());
    for count in counts {
        let cluster = quorate_tests::Plan::new(3).with_quorum().start();
        cluster.quorum_all().await;
        sleep(SETTLE_TIME).await;
        let before = total(&cluster, resident_bytes)?;
        let items = Items::create(kind, &cluster, count).await.map_err(|error| format!("{error:#}"))?;
        empty_bytes.push(before);
        clusters.push((items, cluster));
    }
    // Some buffers of a stream are touched only by its first messages.
    sleep(5 * SETTLE_TIME).await;
    let mut memory = Vec::new();
    for (((_, cluster), before), count) in clusters.iter().zip(empty_bytes).zip(counts) {
        memory.push((total(cluster, resident_bytes)? - before) / 1e3 / count as f64);
    }
    let row = |figure: &str, values: Vec<f64>| {
        let labels = [format!("{} and {} {}", counts[0], counts[1], kind.name()), figure.to_owned()];
        labels.into_iter().chain(values.iter().map(|value| format!("{value:.2}"))).collect::<Vec<_>>()
    };
    let mut idle = Vec::new();
    for (_, cluster) in &clusters {
        idle.push(idle_percent(cluster).await?);
    }
    let mut rows = vec![row("kB for each item", memory), row("idle, % of a core", idle)];
    for &request in kind.requests() {
        let mut millis = [Vec::new(), Vec::new()];
        for side in [0, 1].repeat(TURNS) {
            let turn = Instant::now();
            while turn.elapsed() < TURN_TIME {
                let start = Instant::now();
                clusters[side].0.send(request).await.map_err(|error| format!("{request:?}: {error:#}"))?;
                millis[side].push(1e3 * start.elapsed().as_secs_f64());
            }
        }
        rows.push(row(request.label(), millis.into_iter().filter_map(|all| quantile(all, 0.5)).collect()));
    }
    Ok(rows)
}
