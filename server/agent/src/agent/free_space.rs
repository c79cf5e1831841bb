//! Watches the disk space of the voters while values change, and reports a full disk of this node (D5).

use std::time::Duration;

use quorate_values::Store;
use tokio::time::sleep;

use crate::{
    driver::Handle,
    members::full_voters,
    problems::{Problems, Subject},
    values::read_blocking,
};

const INTERVAL: Duration = Duration::from_millis(250);
const PROBLEM: &str = "nearly full";
const TEXT: &str = "the disk of the data folder is nearly full: when that is so on the leader or on half of the voters, the cluster refuses \
                    new values; delete values, or free disk space";

pub(super) async fn watch(handle: Handle, problems: Problems) {
    let Some(values) = handle.own_values() else { return };
    let (mut usage, mut polls) = (values.store().watch(), false);
    while polls || usage.changed().await.is_ok() {
        read_blocking(values.store(), Store::keep_reserve).await;
        let is_full = read_blocking(values.store(), Store::spare_bytes).await == 0;
        if is_full {
            problems.begin(Subject::DataFolder, PROBLEM, TEXT.to_owned());
        } else {
            problems.end(Subject::DataFolder, PROBLEM);
        }
        let are_voters_full = values.leads() && are_voters_full(&handle).await;
        values.set_voters_full(are_voters_full);
        polls = is_full || are_voters_full;
        sleep(INTERVAL).await;
    }
}

async fn are_voters_full(handle: &Handle) -> bool {
    let (full, voters) = full_voters(handle).await;
    full > 0 && 2 * full >= voters
}
