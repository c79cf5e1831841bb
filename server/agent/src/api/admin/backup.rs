//! Backup and restore of the cluster database and the durable values.
//!
//! ```text
//!   file = the database (`consensus::backup`) | "QRTVALS\n" | frames | end
//!   frame = length, 4 bytes | crc32, 4 bytes | a piece of the values       end = a frame without a piece
//! ```
//!
//! The second part is there when there are values. It is written and read piece by piece, for there may be much of it.

use std::{io, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, stream};
use prost::Message;
use quorate_core::{database::Applied, types::ClusterUid};
use quorate_proto::{
    store::v1::{Change, StagedValues, change::Kind},
    v1::{BackupResponse, RestoreRequest, RestoreResponse},
};
use quorate_values::Store;
use tokio::{task::spawn_blocking, time::timeout};
use tonic::{Status, Streaming};
use uuid::Uuid;

use crate::{
    api::shared::{context::Context, error::ApiError, map},
    clock::wall,
    consensus::{
        backup::{self, Backup, MAX_BYTES},
        proposal_of,
    },
};

/// Bytes of a backup that one message has.
const CHUNK: usize = 64 * 1024;
/// How the part with the values begins.
const VALUES: &[u8; 8] = b"QRTVALS\n";
/// Bytes before a piece.
const FRAME: usize = 8;
/// Most bytes of a piece: more than any that an agent writes.
const MAX_PIECE: usize = 2 * 1024 * 1024;
/// How long the next message of a restore may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// The whole database and all values as a file, in pieces.
///
/// # Errors
/// Those of [`Context::database`]; [`ApiError::ClusterState`] when there are values, and no copy of them here.
pub async fn backup(
    context: &Arc<Context>,
) -> Result<impl Stream<Item = Result<BackupResponse, Status>> + use<>, ApiError> {
    let database = context.database().await?;
    let header = context.header_of(&database);
    let backup = Backup {
        cluster: context.about.cluster.clone(),
        uid: context.handle.cluster().ok_or_else(ApiError::unformed)?,
        made: wall(),
        program: context.about.version.to_owned(),
        database,
    };
    let file = backup::write(&backup);
    if context.handle.look(|access| access.is_catching_up()).await? {
        return Err(ApiError::Stale(quorate_core::StaleReason::Database));
    }
    let store = context.handle.store().await?;
    if store.is_none() && context.has_values().await? {
        let text = "this node does not vote, so it has no copy of the durable values: take the backup from a voter";
        return Err(ApiError::ClusterState { state: "satellite", text });
    }
    let store = store.filter(|store| store.usage().count > 0);
    let (size, values) = match store {
        Some(store) => {
            let frames = spawn_blocking(move || frames(&store)).await.ok().and_then(Result::ok);
            frames.ok_or_else(|| context.unreadable_values())?
        }
        None => (0, Box::new(std::iter::empty()) as Frames),
    };
    let total_bytes = (file.len() + size) as u64;
    let message = move |chunk| BackupResponse { header: header.clone(), chunk, total_bytes };
    let whole = stream::iter([Ok(file)]).chain(stream::unfold(values, |mut values| async {
        let (frame, values) = spawn_blocking(move || (values.next(), values)).await.ok()?;
        frame.map(|frame| (frame, values))
    }));
    let context = Arc::clone(context);
    let chunks = whole.flat_map(move |part| {
        let message = message.clone();
        let chunks: Vec<_> = match part {
            Ok(part) => part.chunks(CHUNK).map(|chunk| Ok(message(chunk.to_vec()))).collect(),
            Err(_) => vec![Err(context.unreadable_values().into())],
        };
        stream::iter(chunks)
    });
    Ok(chunks)
}

type Frames = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

/// The part with the values at this moment, and how many bytes it has.
fn frames(store: &Store) -> io::Result<(usize, Frames)> {
    // All is read twice: the file says how long it is before it begins.
    let (counted, told) = store.backup()?.both();
    let size = counted.map(|piece| piece.map(|piece| FRAME + piece.len())).sum::<io::Result<usize>>()?;
    let begin = std::iter::once(Ok(VALUES.to_vec()));
    let frames = told.map(|piece| piece.map(|piece| frame(&piece)));
    Ok((VALUES.len() + size + FRAME, Box::new(begin.chain(frames).chain(std::iter::once(Ok(frame(&[])))))))
}

fn frame(piece: &[u8]) -> Vec<u8> {
    let length = u32::try_from(piece.len()).unwrap_or(u32::MAX);
    [&length.to_le_bytes(), &crc32fast::hash(piece).to_le_bytes(), piece].concat()
}

/// A restore that comes in.
#[derive(Debug)]
pub struct Restore {
    messages: Streaming<RestoreRequest>,
    /// What has come and was not used yet.
    bytes: Vec<u8>,
    from: Option<String>,
    dry_run: bool,
}

impl Restore {
    /// Reads the first message.
    ///
    /// # Errors
    /// Those of the stream.
    pub async fn begin(messages: Streaming<RestoreRequest>) -> Result<Self, Status> {
        let mut restore = Self { messages, bytes: Vec::new(), from: None, dry_run: false };
        if let Some(RestoreRequest { chunk, from_cluster_uid, dry_run }) = restore.message().await? {
            restore.from = (!from_cluster_uid.is_empty()).then_some(from_cluster_uid);
            (restore.dry_run, restore.bytes) = (dry_run, chunk);
        }
        Ok(restore)
    }

    async fn message(&mut self) -> Result<Option<RestoreRequest>, Status> {
        let late = |_| ApiError::bad_request("chunk", "the next chunk did not arrive within 1 min");
        timeout(PATIENCE, self.messages.message()).await.map_err(late)?
    }

    /// Takes so many bytes from the front; fewer at the end of the file.
    async fn take(&mut self, length: usize) -> Result<Vec<u8>, Status> {
        while self.bytes.len() < length
            && let Some(RestoreRequest { chunk, .. }) = self.message().await?
        {
            self.bytes.extend(chunk);
        }
        let rest = self.bytes.split_off(self.bytes.len().min(length));
        Ok(std::mem::replace(&mut self.bytes, rest))
    }

    /// Looks whether the backup fits, and restores it.
    ///
    /// # Errors
    /// [`ApiError::BadBackup`], [`ApiError::Conflict`], and those of [`Context::propose`].
    pub async fn carry_out(mut self, context: &Context) -> Result<RestoreResponse, Status> {
        let here = context.handle.cluster().ok_or_else(ApiError::unformed)?;
        let mut file = self.take(backup::HEADER).await?;
        let length = backup::length(&file).unwrap_or(MAX_BYTES);
        if length > MAX_BYTES {
            return Err(ApiError::BadBackup(format!("its database has more than {MAX_BYTES} bytes")).into());
        }
        file.extend(self.take(length - file.len().min(length)).await?);
        let backup = self.check(&file, &context.about.cluster, here)?;
        context.check_features(backup.database.rules.features).await?;
        let id = Uuid::new_v4().as_u64_pair().0;
        let values = self.values(context, id).await?;
        if !self.dry_run {
            context.use_features(backup.database.rules.features).await?;
            for piece in backup::restoring(&file, id, (backup.uid == here, values.is_some()), wall()) {
                if context.propose(piece).await? == Applied::Unknown {
                    return Err(ApiError::Conflict("another restore started at the same time").into());
                }
            }
            context.audit("restore requested");
            // The backup may have brought spaces back.
            if backup.database.rules.access.revision > 0 {
                context.gate.rules.refresh().await;
                context.await_rules(context.gate.rules.get().revision).await?;
            }
        }
        Ok(RestoreResponse {
            header: context.header(),
            made_time: Some(map::timestamp(backup.made)),
            cluster_uid: backup.uid.to_string(),
            epoch: backup.database.epoch.0,
            record_count: u32::try_from(backup.database.history.iter().count()).unwrap_or(u32::MAX),
            program_version: backup.program,
            value_count: values.unwrap_or_default(),
        })
    }

    /// Has the values of the backup kept everywhere, until it is put into force. How many there are; none without that part.
    async fn values(&mut self, context: &Context, restore_id: u64) -> Result<Option<u64>, Status> {
        let damaged = |what: &str| Status::from(ApiError::BadBackup(format!("it is damaged: {what}")));
        let begin = self.take(VALUES.len()).await?;
        if begin.is_empty() {
            return Ok(None);
        }
        if begin != VALUES {
            return Err(damaged("unexpected data after the database"));
        }
        let mut count = 0;
        for number in 0.. {
            let head = self.take(FRAME).await?;
            let Some((length, sum)) = head.split_first_chunk::<4>() else {
                return Err(damaged("unexpected end of the file"));
            };
            let length = u32::from_le_bytes(*length) as usize;
            if length > MAX_PIECE {
                return Err(damaged("a block is too large"));
            }
            let piece = self.take(length).await?;
            if piece.len() != length || crc32fast::hash(&piece).to_le_bytes() != *sum {
                return Err(damaged("checksum mismatch in the durable values"));
            }
            if length == 0 {
                break;
            }
            count += quorate_values::count(&piece).map_err(|why| damaged(&why.to_string()))?;
            if !self.dry_run {
                let kind = Some(Kind::StagedValues(StagedValues { restore_id, number, bytes: piece }));
                let change = Change { unix_millis: wall().0, author: None, kind }.encode_to_vec();
                if context.propose(proposal_of(change)).await? == Applied::Unknown {
                    return Err(ApiError::Conflict("another restore started at the same time").into());
                }
            }
        }
        if !self.take(1).await?.is_empty() {
            return Err(damaged("unexpected data after the end"));
        }
        Ok(Some(count))
    }

    fn check(&self, file: &[u8], cluster: &str, here: ClusterUid) -> Result<Backup, ApiError> {
        let backup = backup::read(file).map_err(|why| ApiError::BadBackup(why.to_string()))?;
        if backup.cluster != cluster {
            let (theirs, ours) = (&backup.cluster, cluster);
            return Err(ApiError::BadBackup(format!("it belongs to cluster '{theirs}', not to '{ours}'")));
        }
        let confirmed = self.from.as_ref().is_some_and(|from| *from == backup.uid.to_string());
        if backup.uid != here && !confirmed {
            let theirs = backup.uid;
            return Err(ApiError::BadBackup(format!(
                "it belongs to another cluster of the same name, with uid {theirs} instead of {here}: to restore it anyway, \
                 confirm the uid of the backup (--from-cluster, in the API from_cluster_uid)"
            )));
        }
        Ok(backup)
    }
}
