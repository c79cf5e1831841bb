//! Watches the disk space of the voters while values change, and reports a full disk of this node (D5).

use std::time::Duration;

use futures_util::future::join_all;
use quorate_values::Store;
use tokio::time::sleep;

use crate::{
    driver::Handle,
    problems::{Problems, Subject},
    requests::HasSpace,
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
    let Ok(status) = handle.quorum().await else { return false };
    let answers = join_all(status.voters.iter().map(|voter| handle.request(Some(voter.name.clone()), HasSpace))).await;
    let full = answers.iter().filter(|answer| **answer == Ok(false)).count();
    full > 0 && 2 * full >= answers.len()
}
