//! Resets the store when the node enters or leaves a cluster, each time in one transaction.

use std::io;

use redb::WriteTransaction;

use super::{
    Disk,
    fault::StoreError,
    snapshot,
    table::{self, CLUSTER, COMMITTED, LOG, META, PURGED, SNAPSHOT, VOTE},
};
use crate::{
    history::History,
    ids::ClusterUid,
    lock::lock,
    raft::{Peer, SnapshotMeta, Vote},
};

impl Disk {
    /// Returns the cluster that the node takes part in.
    pub(crate) fn cluster(&self) -> io::Result<Option<ClusterUid>> {
        let cluster = self.read(|read| table::get_meta::<Peer>(&read.open_table(META)?, CLUSTER))?;
        Ok(cluster.map(|uid| ClusterUid(uid.0)))
    }

    /// Enters a cluster, with an empty log.
    pub(crate) fn enter(&self, era: u64, cluster: ClusterUid) -> io::Result<()> {
        self.reset(era, |write| put_cluster(write, cluster))?;
        self.allocate_journal()
    }

    /// Leaves the cluster.
    pub(crate) fn leave(&self, era: u64) -> io::Result<()> {
        self.reset(era, |_| Ok(()))
    }

    /// Enters a new cluster, which begins with this snapshot and this vote.
    pub(crate) fn enter_with_snapshot(
        &self,
        era: u64,
        cluster: ClusterUid,
        vote: &Vote,
        meta: &SnapshotMeta,
        state: &[u8],
    ) -> io::Result<()> {
        self.reset(era, |write| {
            put_cluster(write, cluster)?;
            snapshot::save(write, meta, History::default(), state)?;
            let mut table = write.open_table(META)?;
            table::put_meta(&mut table, VOTE, vote)?;
            if let Some(last) = &meta.last_log_id {
                table::put_meta(&mut table, PURGED, last)?;
            }
            Ok(())
        })?;
        self.allocate_journal()
    }

    fn reset(&self, era: u64, initialize: impl FnOnce(&WriteTransaction) -> Result<(), StoreError>) -> io::Result<()> {
        *lock(&self.committed) = None;
        self.write_in_era(era, |write| {
            write.open_table(LOG)?.retain(|_, _| false)?;
            write.open_table(SNAPSHOT)?.retain(|_, _| false)?;
            let mut meta = write.open_table(META)?;
            for key in [CLUSTER, VOTE, PURGED, COMMITTED] {
                meta.remove(key)?;
            }
            drop(meta);
            initialize(write)
        })
    }
}

fn put_cluster(write: &WriteTransaction, cluster: ClusterUid) -> Result<(), StoreError> {
    table::put_meta(&mut write.open_table(META)?, CLUSTER, &Peer(cluster.0))
}
