//! Measures the cost of all agents of a cluster together.

use std::time::Duration;

use quorate_tests::Cluster;
use tokio::time::sleep;

use crate::idle::processor_seconds;

/// The default time to live of a session, so that the window has equally many keep-alives of each.
pub(crate) const IDLE_WINDOW: Duration = Duration::from_secs(10);

/// Returns the sum of a counter over all agents.
pub(crate) fn total(cluster: &Cluster, counter: fn(u32) -> Option<f64>) -> Result<f64, &'static str> {
    cluster.agents().iter().map(|agent| counter(agent.pid())).sum::<Option<f64>>().ok_or("an agent has ended")
}

/// Waits for one window, and returns the processor time of all agents in it, in percent of a core.
pub(crate) async fn idle_percent(cluster: &Cluster) -> Result<f64, &'static str> {
    let before = total(cluster, processor_seconds)?;
    sleep(IDLE_WINDOW).await;
    Ok(100.0 * (total(cluster, processor_seconds)? - before) / IDLE_WINDOW.as_secs_f64())
}
