//! Watches the disk space of the voters while values change, and reports a full disk of this node (D5).

use std::time::Duration;

use quorate_agent_host::problems::{Problems, Subject};
use quorate_agent_runtime::{driver::Handle, members::voter_disks, values::read_blocking};
use quorate_core::types::DiskFault;
use quorate_paged_store::Files;
use quorate_proto::store::v1::DiskSpace;
use quorate_values::Store;
use tokio::time::{sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time between two checks of the local disk while no value changes. Other programs may fill it.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
/// Size of all values up to which deleting them would free no significant space.
const NEGLIGIBLE_BYTES: u64 = 4 * 1024 * 1024;
const PROBLEM_KEY: &str = "nearly full";
const PROBLEM_TEXT: &str = "the disk of the data folder is nearly full, so the cluster may refuse new values, and this node may fail to start services: delete values, or free disk space";

pub(super) async fn watch(handle: Handle, files: Files, problems: Problems) {
    let Some(values) = handle.local_values() else { return };
    let (mut usage, mut is_polling) = (values.store().watch(), false);
    loop {
        while !is_polling {
            is_polling = match timeout(IDLE_INTERVAL, usage.changed()).await {
                Ok(Ok(())) => true,
                Ok(Err(_)) => return,
                Err(_) => read_blocking(values.store(), Store::available_bytes).await == 0,
            };
        }
        read_blocking(values.store(), Store::ensure_reserve).await;
        let is_full = read_blocking(values.store(), Store::available_bytes).await == 0;
        problems.set(Subject::DataFolder, PROBLEM_KEY, is_full.then(|| PROBLEM_TEXT.to_owned()));
        // A voter that lags gets no deletions, so a refusal would not help it.
        let is_current = handle.readiness().stale.is_none();
        let is_at_capacity = is_full && is_current && is_filled_by_values(values.store(), files.clone()).await;
        values.set_at_capacity(is_at_capacity);
        let are_voters_full = values.is_leader() && are_voters_full(&handle).await;
        values.set_voters_full(are_voters_full);
        // In the other two cases, any leader refuses new values.
        handle.report_disk(DiskFault::Full, is_full && !is_at_capacity && !are_voters_full).await;
        is_polling = is_full || are_voters_full;
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether there are many values, and the cluster's files take more than half of the disk.
async fn is_filled_by_values(store: &Store, files: Files) -> bool {
    let names = [quorate_consensus::FILE, quorate_consensus::JOURNAL, quorate_values::FILE];
    store.usage().total_bytes() > NEGLIGIBLE_BYTES
        && read_blocking(store, move |_| files.fills_most_of_disk(&names)).await
}

/// Returns whether new values must be refused: the cluster's data fills the disk of one up-to-date voter, or the disks of
/// half of the voters are nearly full.
async fn are_voters_full(handle: &Handle) -> bool {
    let disks = voter_disks(handle).await;
    let full = disks.iter().filter(|disk| **disk == DiskSpace::Full).count();
    disks.contains(&DiskSpace::AtCapacity) || full > 0 && 2 * full >= disks.len()
}
