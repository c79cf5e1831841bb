//! Integrity check of the database file: all checksums match, the log has no gap, and snapshot, log and vote are in
//! order.

use quorate_core::types::NodeId;
use redb::{Database, ReadTransaction, ReadableDatabase, ReadableTable, TableHandle};

use super::{
    fault::StoreError,
    format::{CLOSED_FORMAT, JOURNAL_FORMAT},
    snapshot,
    table::{self, CLUSTER, FORMAT, LOG, META, NODE, PURGED, VOTE},
};
use crate::{
    ids::ClusterUid,
    raft::{Entry, LogId, Peer, Snapshot, Vote, term},
};

/// Whether nothing was written to the database yet.
pub(super) fn is_blank(read: &ReadTransaction) -> Result<bool, StoreError> {
    Ok(read.list_tables()?.next().is_none())
}

/// Reads and checks the whole database. `restore` tests whether the state machine accepts the snapshot.
pub(super) fn verify_contents(
    database: &Database,
    restore: &mut dyn FnMut(&[u8]) -> Result<(), String>,
) -> Result<(), StoreError> {
    let read = database.begin_read()?;
    let snapshot = snapshot::load(&read)?;
    if let Some(snapshot) = &snapshot {
        restore(&snapshot.snapshot)
            .map_err(|error| StoreError::Damaged(format!("its snapshot cannot be restored: {error}")))?;
    }
    verify_order(&read, snapshot.as_ref())
}

/// Checks the format and the owner of the database, and returns its cluster.
pub(super) fn verify_owner(read: &ReadTransaction, me: NodeId) -> Result<Option<ClusterUid>, StoreError> {
    if !read.list_tables()?.any(|table| table.name() == "meta") {
        return Err(StoreError::Damaged("it is not a cluster database".into()));
    }
    let meta = read.open_table(META)?;
    let missing = |reason: &str| StoreError::Damaged(format!("`{reason}` is missing"));
    match table::get_meta::<u32>(&meta, FORMAT)?.ok_or_else(|| missing(FORMAT))? {
        CLOSED_FORMAT..=JOURNAL_FORMAT => {}
        newer if newer > JOURNAL_FORMAT => return Err(StoreError::Newer(newer)),
        other => return Err(StoreError::Damaged(format!("there is no format {other}"))),
    }
    let node: NodeId = table::get_meta::<Peer>(&meta, NODE)?.ok_or_else(|| missing(NODE))?.into();
    if node != me {
        return Err(StoreError::OtherNode(node));
    }
    let cluster = table::get_meta::<Peer>(&meta, CLUSTER)?;
    Ok(cluster.map(|uid| ClusterUid(uid.0)))
}

/// Checks that snapshot, log and vote follow each other without a gap.
fn verify_order(read: &ReadTransaction, snapshot: Option<&Snapshot>) -> Result<(), StoreError> {
    let damaged = |reason: String| Err(StoreError::Damaged(reason));
    let meta = read.open_table(META)?;
    let purged = table::get_meta::<LogId>(&meta, PURGED)?;
    let vote = table::get_meta::<Vote>(&meta, VOTE)?;
    let snapshot_end = snapshot.and_then(|snapshot| snapshot.meta.last_log_id);
    if purged > snapshot_end {
        return damaged(format!("the log was cut off at {}, but the snapshot ends before", format_index(purged)));
    }
    let last = verify_log(read, purged)?;
    // A snapshot may have been installed before the older log was removed. That is fine if the whole log precedes it.
    if last < snapshot_end && last.map(|id| id.index) >= snapshot_end.map(|id| id.index) {
        return damaged(format!("the log and the snapshot disagree about entry {}", format_index(snapshot_end)));
    }
    let end = last.max(snapshot_end);
    let voted_term = vote.map_or(0, |vote| vote.leader_id.term);
    match end {
        Some(end) if term(&end) > voted_term => damaged(format!("its last vote is older than entry {}", end.index)),
        _ => Ok(()),
    }
}

/// Checks the log, and returns its last id.
fn verify_log(read: &ReadTransaction, purged: Option<LogId>) -> Result<Option<LogId>, StoreError> {
    let mut last = purged;
    for item in read.open_table(LOG)?.iter()? {
        let (index, value) = item?;
        let (index, expected) = (index.value(), last.map_or(0, |id| id.index + 1));
        let entry: Entry = table::decode_entry(index, value.value())?;
        if index != expected {
            return Err(StoreError::Damaged(format!("entry {expected} of the log is missing, {index} comes next")));
        }
        if entry.log_id.index != index || Some(entry.log_id) < last {
            return Err(StoreError::Damaged(format!("entry {index} of the log belongs elsewhere")));
        }
        last = Some(entry.log_id);
    }
    Ok(last)
}

fn format_index(id: Option<LogId>) -> String {
    id.map_or_else(|| "the beginning".into(), |id| id.index.to_string())
}
