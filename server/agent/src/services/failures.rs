//! Lines for the history about failures of instances. A service that keeps failing must not displace everything else.

use std::time::Duration;

use quorate_core::wire::{UnitReport, UnitState};
use tokio::{sync::mpsc, time::Instant};

/// Failures of an instance that are all recorded. After them, only the 8th, the 16th and so on are.
const FIRST_FAILURES: u32 = 4;
/// Most lines of one node in a period.
const RATE: (usize, Duration) = (64, Duration::from_secs(3600));

/// Turns failures on a node into lines, until the sender is gone.
pub async fn record_failures(node: &str, mut failures: mpsc::Receiver<UnitReport>, record: impl Fn(String)) {
    let (mut count, mut since) = (0, Instant::now());
    while let Some(UnitReport { slot, state, tries, why, safety, .. }) = failures.recv().await {
        if since.elapsed() >= RATE.1 {
            (count, since) = (0, Instant::now());
        }
        if count < RATE.0 && (safety.is_stuck || tries <= FIRST_FAILURES || tries.is_power_of_two()) {
            count += 1;
            record(match state {
                _ if safety.is_stuck && why.is_empty() => format!("service {slot:?} fails to stop on {node} in time"),
                _ if safety.is_stuck => format!("service {slot:?} fails to stop on {node}: {why}"),
                UnitState::Stopping if safety.is_from_probe => {
                    format!("a probe found service {slot:?} on {node}, where it must not run, so it is stopped there")
                }
                UnitState::Stopping => format!("service {slot:?} did not stop in time on {node}, and was killed"),
                UnitState::Failed => {
                    format!("service {slot:?} failed on {node}, and moves if it can (failure {tries}): {why}")
                }
                _ => format!("service {slot:?} failed on {node}, and restarts (failure {tries}): {why}"),
            });
        }
    }
}
