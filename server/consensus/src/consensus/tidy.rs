//! Log compaction by size: takes snapshots, and removes the entries that they cover. The library limits the number of
//! entries.

use std::{sync::Arc, time::Duration};

use openraft::{Raft, async_runtime::watch::WatchReceiver as _};
use tokio::time::sleep;

use crate::{bulk::Bulk, machine::Machine, raft::Types, replica::Applier, replica::Replica, store::Disk};

/// The log may also take this part of the bulk's size. A follower that gets a copy of the bulk needs the entries since then.
const BULK_SHARE: u64 = 32;
/// Time between two attempts to return the space of removed entries.
const RETRY: Duration = Duration::from_secs(1);

/// Keeps the log at about `bytes`, plus its share of the bulk, until the library stops.
pub(super) async fn run<M: Machine>(
    raft: Raft<Types, Applier<M>>,
    replica: Arc<Replica<M>>,
    disk: Arc<Disk>,
    bulk: Option<Arc<dyn Bulk>>,
    bytes: u64,
) {
    let (mut metrics, mut known_snapshot, mut known_limit, mut known_purged) = (raft.metrics(), None, 0, None);
    loop {
        if replica.grown_by(bytes) {
            let _ = raft.trigger().snapshot().await;
        }
        let limit = bytes + bulk.as_ref().map_or(0, |bulk| bulk.bytes() / BULK_SHARE);
        let (snapshot, purged) = {
            let metrics = metrics.borrow_watched();
            (metrics.snapshot, metrics.purged)
        };
        if snapshot != known_snapshot || limit + bytes / 2 < known_limit {
            (known_snapshot, known_limit) = (snapshot, limit);
            let surplus = disk.run(move |disk| disk.surplus(limit)).await;
            if let (Some(snapshot), Ok(Some(upto))) = (snapshot, surplus) {
                let _ = raft.trigger().purge_log(upto.min(snapshot.index)).await;
            }
        }
        // redb rounds a large entry up to a power of two.
        if purged != known_purged && disk.run(move |disk| disk.reclaim_space(2 * limit + bytes)).await.unwrap_or(true) {
            known_purged = purged;
        }
        if purged != known_purged {
            sleep(RETRY).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}
