//! Backups of the cluster database and the durable values, in the format of [`quorate_backup`] (D3).

use std::{io, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, stream};
use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{
    consensus::{backup, backup::Backup},
    values::read_blocking,
};
use quorate_backup::{BLOCK_HEADER_BYTES, VALUES_MARKER, encode_block};
use quorate_core::{
    StaleReason,
    values::{Export, MemoryTables, Query},
};
use quorate_proto::{
    store::v1::{BackupValues, EtcdRequest, EtcdStatus, etcd_request},
    v1::BackupResponse,
};
use quorate_values::{Pieces, Store, View};
use tokio::{sync::mpsc, task::spawn_blocking};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::shared::{context::Caller, deadline::with_deadline, error::ApiError, retry::LEADER_TIMEOUT};

/// Bytes of a backup in one message.
const CHUNK_BYTES: usize = 64 * 1024;
/// Time for which a caller may read nothing. The space of replaced values returns only after a backup (D5).
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The error that sends the caller to another agent. A store that fails reports its cause itself.
const STALE_ERROR: ApiError = ApiError::Stale(StaleReason::Database);

/// Streams a backup. The backup has every change that was confirmed before the call, unless it may be stale and is marked so.
///
/// # Errors
/// Those of [`Caller::database`]; [`ApiError::ClusterState`] when there are values, and no copy of them here.
pub async fn backup(
    caller: &Caller,
    may_be_stale: bool,
) -> Result<impl Stream<Item = Result<BackupResponse, Status>> + use<>, ApiError> {
    caller.check_cluster()?;
    if caller.handle.inspect(|access| access.is_catching_up()).await? {
        return Err(STALE_ERROR);
    }
    let (view, revision, stale) = values_snapshot(caller).await?;
    if stale && !may_be_stale {
        return Err(STALE_ERROR);
    }
    // The database is read last, so that it has all features that the values need.
    let database = if stale { caller.stale_database().await? } else { caller.latest_database().await? };
    let mut header = caller.storage_header(database.revision);
    header.iter_mut().for_each(|header| header.stale |= stale);
    let (uid, created_at) = (caller.handle.cluster().ok_or_else(ApiError::unformed)?, wall());
    // The values are read twice, since the head announces them.
    let first_pass = pieces(view.clone());
    let (size, checksum) =
        spawn_blocking(|| size_and_checksum(first_pass)).await.ok().and_then(Result::ok).ok_or(STALE_ERROR)?;
    let backup = Backup {
        cluster: caller.info.cluster.clone(),
        uid,
        created: created_at,
        program: caller.info.version.to_owned(),
        database,
    };
    let etcd = view.as_deref().map(View::etcd).unwrap_or_default();
    let values = BackupValues {
        revision,
        checksum,
        etcd_lease_count: etcd.leases,
        etcd_copy_incomplete: etcd.is_incomplete,
        etcd_revision: etcd.revision,
    };
    let head = [backup::write(&backup, values, stale).as_slice(), VALUES_MARKER].concat();
    let total_bytes = (head.len() + size) as u64;
    let blocks = pieces(view).chain([Ok(Vec::new())]).map(|piece| piece.map(|piece| encode_block(&piece)));
    let parts = stream::iter([Ok(head)]).chain(stream::unfold(blocks, |mut blocks| async {
        let (block, blocks) = spawn_blocking(move || (blocks.next(), blocks)).await.ok()?;
        block.map(|block| (block, blocks))
    }));
    Ok(with_idle_timeout(parts.flat_map(move |part| {
        let message = |chunk: &[u8]| {
            Ok(BackupResponse {
                header: header.clone(),
                chunk: chunk.to_vec(),
                total_bytes,
                values_revision: revision,
                etcd_revision: etcd.revision,
            })
        };
        stream::iter(
            part.map_or_else(|_| vec![Err(STALE_ERROR.into())], |part| part.chunks(CHUNK_BYTES).map(message).collect()),
        )
    })))
}

/// Passes messages on. If the caller stops reading, drops their source at once and ends with an error.
fn with_idle_timeout<T: Send + 'static>(
    source: impl Stream<Item = Result<T, Status>> + Send + 'static,
) -> impl Stream<Item = Result<T, Status>> {
    let (sender, messages) = mpsc::channel(1);
    let task = tokio::spawn(async move {
        let mut source = std::pin::pin!(source);
        while let Some(message) = source.next().await {
            sender.send_timeout(message, IDLE_TIMEOUT).await.ok()?;
        }
        Some(())
    });
    let failure = || Err(ApiError::bad_request("chunk", "the caller read no chunk of the backup for 1 min").into());
    let end = stream::once(task).flat_map(move |sent| stream::iter(sent.ok().flatten().is_none().then(failure)));
    ReceiverStream::new(messages).chain(end)
}

/// Returns the values if there may be any, their revision, and whether they may be out of date.
async fn values_snapshot(caller: &Caller) -> Result<(Option<Arc<View>>, u64, bool), ApiError> {
    let latest = caller.read_values(Query { count: 1, paths_only: true, ..Query::default() }, true);
    let is_cut_off = caller.handle.readiness().is_cut_off;
    // Of two machines, the one without a vote may have the last copy.
    let has_copy =
        caller.handle.inspect(move |access| access.has_current_database() || is_cut_off && access.has_copy()).await?;
    let Some(store) = caller.handle.local_values().filter(|_| has_copy).map(|values| values.store().clone()) else {
        let text =
            "this node does not vote, so it has no current copy of the durable values: take the backup from a voter";
        let etcd = latest_etcd_status(caller).await?;
        let has_keys = etcd.quota_bytes > 0 || etcd.leases > 0 || etcd.written;
        let page = Some(latest.await?).filter(|page| page.values.is_empty() && !has_keys);
        return page
            .map(|page| (None, page.revision, false))
            .ok_or(ApiError::ClusterState { state: "satellite", text });
    };
    let catch_up = async {
        let (revision, index) = (latest.await.ok()?.revision, latest_etcd_status(caller).await.ok()?.index);
        store.watch().wait_for(|usage| usage.revision >= revision && usage.applied >= index).await.ok().map(drop)
    };
    let stale = is_cut_off || with_deadline(LEADER_TIMEOUT, catch_up).await.flatten().is_none();
    let view = read_blocking(&store, Store::view).await.map_err(|_| STALE_ERROR)?;
    let revision = view.revision();
    Ok((Some(Arc::new(view)), revision, stale))
}

/// Returns the leader's status of the keys of etcd's clients.
async fn latest_etcd_status(caller: &Caller) -> Result<EtcdStatus, ApiError> {
    let answer = caller.request_leader(EtcdRequest { kind: Some(etcd_request::Kind::Status(true)) }).await?;
    Ok(answer.status.unwrap_or_default())
}

fn pieces(view: Option<Arc<View>>) -> Pieces {
    match view {
        Some(view) => view.pieces(Export::for_backup()),
        None => Box::new(
            Export::for_backup().next_piece(&MemoryTables::default()).map_err(io::Error::other).transpose().into_iter(),
        ),
    }
}

/// Returns the bytes of all blocks, and the checksum of their pieces.
fn size_and_checksum(pieces: Pieces) -> io::Result<(usize, u32)> {
    let (mut size, mut checksum) = (BLOCK_HEADER_BYTES, crc32fast::Hasher::new());
    for piece in pieces {
        let piece = piece?;
        size += BLOCK_HEADER_BYTES + piece.len();
        checksum.update(&piece);
    }
    Ok((size, checksum.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn d5_backup_ends_for_stalled_reader_not_for_slow_one() {
        for (pause, is_complete) in [(IDLE_TIMEOUT / 2, true), (IDLE_TIMEOUT * 2, false)] {
            let view = Arc::new(());
            let reader = Arc::downgrade(&view);
            let messages = with_idle_timeout(stream::repeat(view).take(5).map(|_| Ok(())));
            tokio::time::sleep(pause).await;
            assert_eq!(reader.strong_count() > 0, is_complete);
            let read = |message: Result<(), Status>| async move {
                tokio::time::sleep(pause).await;
                message.is_ok()
            };
            assert_eq!(messages.all(read).await, is_complete);
        }
    }
}
