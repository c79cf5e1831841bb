//! Records failures of instances in the history. They are rate-limited, so that a service that keeps failing does not
//! displace everything else.

use std::time::Duration;

use quorate_core::{
    recovery::FailureKind,
    wire::{UnitReport, UnitState},
};
use quorate_processes::CONFIRMATION_FILE;
use tokio::{sync::mpsc, time::Instant};

/// Number of first failures of an instance that are all recorded. After them, only the 8th, the 16th and so on are.
const FIRST_FAILURES: u32 = 4;
/// Maximum number of lines of one node in a period.
const RATE_LIMIT: (usize, Duration) = (64, Duration::from_secs(3600));

/// Turns failures on a node into lines, until the sender is gone.
pub async fn record_failures(
    node: &str,
    mut failures: mpsc::Receiver<(FailureKind, UnitReport)>,
    record: impl Fn(String),
) {
    let (mut count, mut since) = (0, Instant::now());
    while let Some((kind, UnitReport { slot, state, tries, reason, .. })) = failures.recv().await {
        if since.elapsed() >= RATE_LIMIT.1 {
            (count, since) = (0, Instant::now());
        }
        let is_due = kind == FailureKind::Stop || tries <= FIRST_FAILURES || tries.is_power_of_two();
        if count < RATE_LIMIT.0 && is_due || kind == FailureKind::ConfirmedStop {
            count += 1;
            record(match kind {
                FailureKind::Stop if reason.is_empty() => format!("service {slot:?} fails to stop on {node} in time"),
                FailureKind::Stop => format!("service {slot:?} fails to stop on {node}: {reason}"),
                FailureKind::ConfirmedStop => format!(
                    "service {slot:?} counts as ended on {node}, since somebody created its file `{CONFIRMATION_FILE}`"
                ),
                // A probe does not know the number of the instance.
                FailureKind::Stray => format!(
                    "a probe found service {} on {node}, or could not rule it out; it should not run there, so it is stopped",
                    slot.service
                ),
                FailureKind::Adoption => format!("service {slot:?} failed on {node} after a probe found it: {reason}"),
                FailureKind::WrongRole => {
                    format!("service {slot:?} was promoted on {node} without the role, and is demoted")
                }
                FailureKind::Kill => format!("service {slot:?} did not stop in time on {node}, and was killed"),
                FailureKind::Run if state == UnitState::Failed => {
                    format!("service {slot:?} failed on {node}, and moves if it can (failure {tries}): {reason}")
                }
                FailureKind::Run => {
                    format!("service {slot:?} failed on {node}, and restarts (failure {tries}): {reason}")
                }
            });
        }
    }
}
