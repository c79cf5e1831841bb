//! Backups of the cluster database and the durable values, in the format of [`quorate_backup`] (D3).

use std::{io, sync::Arc};

use futures_util::{Stream, StreamExt, stream};
use quorate_backup::{BLOCK_HEADER, VALUES_MARKER, encode_block};
use quorate_core::{
    StaleReason,
    values::{Export, MemoryTables, Query},
};
use quorate_proto::{store::v1::BackupValues, v1::BackupResponse};
use quorate_values::{Pieces, Store, View};
use tokio::task::spawn_blocking;
use tonic::Status;

use crate::{
    api::shared::{context::Context, deadline::in_time, error::ApiError, retry::LEADER_TIMEOUT},
    clock::wall,
    consensus::backup::{self, Backup},
    values::read_blocking,
};

/// Bytes of a backup that one message has.
const CHUNK: usize = 64 * 1024;
/// The error that sends the caller to another agent. A store that fails reports its cause itself.
const STALE: ApiError = ApiError::Stale(StaleReason::Database);

/// Streams a backup. It has every change that was confirmed before the call, or says that it may not.
///
/// # Errors
/// Those of [`Context::database`]; [`ApiError::ClusterState`] when there are values, and no copy of them here.
pub async fn backup(
    context: &Arc<Context>,
    requires_quorum: bool,
) -> Result<impl Stream<Item = Result<BackupResponse, Status>> + use<>, ApiError> {
    context.check_cluster()?;
    if context.handle.look(|access| access.is_catching_up()).await? {
        return Err(STALE);
    }
    let (view, revision, stale) = values(context).await?;
    if stale && requires_quorum {
        return Err(STALE);
    }
    // The database is read last, so that it has all features that the values need.
    let database = if stale { context.database().await? } else { context.latest_database().await? };
    let mut header = context.header_of(&database);
    header.iter_mut().for_each(|header| header.stale |= stale);
    let (uid, made) = (context.handle.cluster().ok_or_else(ApiError::unformed)?, wall());
    // The values are read twice, since the head announces them.
    let first_pass = pieces(view.clone());
    let (size, checksum) = spawn_blocking(|| measure(first_pass)).await.ok().and_then(Result::ok).ok_or(STALE)?;
    let backup = Backup {
        cluster: context.about.cluster.clone(),
        uid,
        made,
        program: context.about.version.to_owned(),
        database,
    };
    let head = [backup::write(&backup, BackupValues { revision, checksum }, stale).as_slice(), VALUES_MARKER].concat();
    let total_bytes = (head.len() + size) as u64;
    let blocks = pieces(view).chain([Ok(Vec::new())]).map(|piece| piece.map(|piece| encode_block(&piece)));
    let parts = stream::iter([Ok(head)]).chain(stream::unfold(blocks, |mut blocks| async {
        let (block, blocks) = spawn_blocking(move || (blocks.next(), blocks)).await.ok()?;
        block.map(|block| (block, blocks))
    }));
    Ok(parts.flat_map(move |part| {
        let message = |chunk: &[u8]| Ok(BackupResponse { header: header.clone(), chunk: chunk.to_vec(), total_bytes });
        stream::iter(part.map_or_else(|_| vec![Err(STALE.into())], |part| part.chunks(CHUNK).map(message).collect()))
    }))
}

/// Returns the values if there may be any, their revision, and whether they may be out of date.
async fn values(context: &Context) -> Result<(Option<Arc<View>>, u64, bool), ApiError> {
    let latest = context.read_values(Query { count: 1, paths_only: true, ..Query::default() }, true);
    let Some(store) = context.handle.store().await? else {
        let text = "this node does not vote, so it has no copy of the durable values: take the backup from a voter";
        let page = Some(latest.await?).filter(|page| page.values.is_empty());
        return page
            .map(|page| (None, page.revision, false))
            .ok_or(ApiError::ClusterState { state: "satellite", text });
    };
    let catch_up = async {
        let revision = latest.await.ok()?.revision;
        store.watch().wait_for(|usage| usage.revision >= revision).await.ok().map(drop)
    };
    let stale =
        context.handle.readiness().stale.is_some() || in_time(LEADER_TIMEOUT, catch_up).await.flatten().is_none();
    let view = read_blocking(&store, Store::view).await.map_err(|_| STALE)?;
    let revision = view.revision();
    Ok((Some(Arc::new(view)), revision, stale))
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
fn measure(pieces: Pieces) -> io::Result<(usize, u32)> {
    let (mut size, mut checksum) = (BLOCK_HEADER, crc32fast::Hasher::new());
    for piece in pieces {
        let piece = piece?;
        size += BLOCK_HEADER + piece.len();
        checksum.update(&piece);
    }
    Ok((size, checksum.finalize()))
}
