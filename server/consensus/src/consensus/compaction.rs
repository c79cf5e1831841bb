//! Log compaction by size: takes snapshots, and removes the entries that they cover. The library limits the number of
//! entries.

use std::{sync::Arc, time::Duration};

use openraft::{Raft, async_runtime::watch::WatchReceiver as _};
use tokio::time::sleep;

use crate::{bulk::Bulk, machine::Machine, raft::Types, replica::Applier, replica::Replica, store::Disk};

/// The log may also take this part of the bulk's size. A follower that gets a copy of the bulk needs the entries since then.
const BULK_SIZE_DIVISOR: u64 = 32;
/// Time between two attempts to return the space of removed entries.
const RECLAIM_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the log at about `bytes`, plus its share of the bulk, until the library stops.
pub(super) async fn run<M: Machine>(
    raft: Raft<Types, Applier<M>>,
    replica: Arc<Replica<M>>,
    disk: Arc<Disk>,
    bulk: Option<Arc<dyn Bulk>>,
    log_bytes: u64,
) {
    let (mut metrics, mut known_snapshot, mut known_limit, mut known_purged) = (raft.metrics(), None, 0, None);
    loop {
        if replica.take_snapshot_due(log_bytes) {
            let _ = raft.trigger().snapshot().await;
        }
        let limit = log_bytes + bulk.as_ref().map_or(0, |bulk| bulk.bytes() / BULK_SIZE_DIVISOR);
        let (snapshot, purged) = {
            let metrics = metrics.borrow_watched();
            (metrics.snapshot, metrics.purged)
        };
        if snapshot != known_snapshot || limit + log_bytes / 2 < known_limit {
            (known_snapshot, known_limit) = (snapshot, limit);
            let purge_limit = disk.run(move |disk| disk.last_purgeable_index(limit)).await;
            if let (Some(snapshot), Ok(Some(index))) = (snapshot, purge_limit) {
                let _ = raft.trigger().purge_log(index.min(snapshot.index)).await;
            }
        }
        // redb rounds a large entry up to a power of two.
        if purged != known_purged
            && disk.run(move |disk| disk.reclaim_space(2 * limit + log_bytes)).await.unwrap_or(true)
        {
            known_purged = purged;
        }
        if purged != known_purged {
            sleep(RECLAIM_RETRY_INTERVAL).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}
