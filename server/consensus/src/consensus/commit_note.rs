//! Lets a node know after a crash which entries it had confirmed (D8).
//!
//! The database stores the committed position only with its next write. Without more, the last confirmed change would look
//! like one that never had a majority, and a leader that lacks it would remove it unnoticed.

use std::time::Duration;

use openraft::{RaftMetrics, async_runtime::watch::WatchReceiver as _, type_config::alias::WatchReceiverOf};
use tokio::time::sleep;

use crate::{bulk, ids::ClusterUid, raft::Types, store::Watermark};

/// Minimum time between two notes. Changes that follow each other more closely carry the position along.
const MIN_INTERVAL: Duration = Duration::from_millis(5);

/// Notes each new committed position, until the library stops. No change waits for that.
pub(super) async fn run(
    mut metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
    watermark: Option<Watermark>,
    cluster: ClusterUid,
    blocking: bool,
) {
    let Some(watermark) = watermark else { return };
    let mut noted = None;
    loop {
        let committed = metrics.borrow_watched().local_committed;
        if let Some(id) = committed.filter(|_| committed != noted) {
            let watermark = watermark.clone();
            // The next write to the log reports a failing disk.
            let _ = bulk::run(blocking, move || watermark.note_committed(cluster, &id)).await;
            noted = committed;
            sleep(MIN_INTERVAL).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}
