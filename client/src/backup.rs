//! Backups of the cluster database and the durable values.
//!
//! A backup can be too large to keep in memory, so each method has two forms: for a whole file, and for a file that is
//! read or sent in chunks.

use std::fmt;
use std::sync::Arc;

use futures_util::{Stream, StreamExt, future::join_all, stream};
use quorate_proto::v1;
use tonic::{Response, Status, Streaming};

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::{Cause, Error};
use crate::pages::MAX_STARTS;
use crate::pool::Pool;
use crate::reason::Reason;
use crate::retry::{Limits, Safety, is_retryable};

/// Number of backup bytes in one message.
const CHUNK_BYTES: usize = 64 * 1024;

/// Options of a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BackupOptions {
    allow_stale: bool,
}

impl BackupOptions {
    /// Asks for a backup with every change that was confirmed before. This needs quorum.
    pub fn new() -> Self {
        Self::default()
    }

    /// Accepts a backup that may lack confirmed changes if no endpoint has quorum. It comes from the endpoint with the
    /// newest copy.
    #[must_use]
    pub fn allow_stale(self, allow_stale: bool) -> Self {
        Self { allow_stale }
    }
}

impl Client {
    /// Returns the whole cluster database, with all durable values, as a file for [`restore`](Self::restore).
    ///
    /// The file can exceed 2 GiB: [`read_backup`](Self::read_backup) returns it in chunks. Does not disturb the
    /// cluster. Repeated when needed.
    /// Reasons: those of `read_backup`.
    pub async fn backup(&self) -> Result<Vec<u8>, Error> {
        self.backup_with(BackupOptions::new()).await
    }

    /// Like [`backup`](Self::backup), but can accept a stale copy.
    pub async fn backup_with(&self, options: BackupOptions) -> Result<Vec<u8>, Error> {
        let mut starts = 1;
        loop {
            match self.read_backup_with(options).await?.read_to_end().await {
                Err(Error::Unavailable { .. }) if starts < MAX_STARTS => starts += 1,
                result => return result,
            }
        }
    }

    /// Starts to read the whole cluster database, with all durable values, in chunks.
    ///
    /// Blocks until the first chunk arrives, which takes longer with more values. Does not disturb the cluster. Only
    /// the start is repeated when needed: see [`BackupReader::next`]. Reasons: `CLUSTER_STATE` when the cluster was
    /// never formed, or when there are durable values and no endpoint votes; `QUORUM_LOST` at a node that does not
    /// vote; `STALE` when no endpoint can confirm that its copy has every confirmed change.
    pub async fn read_backup(&self) -> Result<BackupReader, Error> {
        self.read_backup_with(BackupOptions::new()).await
    }

    /// Like [`read_backup`](Self::read_backup), but can accept a stale copy.
    pub async fn read_backup_with(&self, options: BackupOptions) -> Result<BackupReader, Error> {
        let first = self.begin_backup_at_voter(options).await?;
        if !first.is_stale || self.pool.len() == 1 {
            return Ok(first);
        }
        let first_index = first.index;
        let mut first = Some(first);
        let candidates = self.each().enumerate().map(|(index, client)| {
            let begun = first.take_if(|_| index == first_index);
            async move {
                match begun {
                    Some(reader) => Ok::<_, Error>(reader),
                    None => Ok(BackupReader { pool: self.pool.clone(), index, ..client.begin_backup(options).await? }),
                }
            }
        });
        let readers = join_all(candidates).await.into_iter().flatten();
        match readers.max_by_key(|reader| (!reader.is_stale, reader.revisions, reader.index == first_index)) {
            Some(newest) => Ok(newest),
            None => self.begin_backup_at_voter(options).await,
        }
    }

    /// Starts a backup at a voter. Only voters have the values, and the caller cannot know which endpoints vote.
    async fn begin_backup_at_voter(&self, options: BackupOptions) -> Result<BackupReader, Error> {
        let refusal = match self.begin_backup(options).await {
            Err(Error::Refused(refusal)) if refusal.reason == Some(Reason::ClusterState) => refusal,
            result => return result,
        };
        for (index, other) in self.each().enumerate().filter(|(index, _)| self.pool.name(*index) != refusal.endpoint) {
            if let Ok(reader) = other.begin_backup(options).await {
                return Ok(BackupReader { pool: self.pool.clone(), index, ..reader });
            }
        }
        Err(Error::Refused(refusal))
    }

    async fn begin_backup(&self, options: BackupOptions) -> Result<BackupReader, Error> {
        let begin = |attempt: Attempt| async move {
            let (metadata, mut messages, extensions) = attempt
                .admin()
                .backup(attempt.request(v1::BackupRequest { allow_stale: options.allow_stale, require_quorum: false }))
                .await?
                .into_parts();
            let first = messages.message().await?.ok_or_else(|| Status::unavailable("the backup is empty"))?;
            Ok(Response::from_parts(metadata, (first, messages), extensions))
        };
        let outcome = self.pool.call(Safety::Idempotent, self.transfer_limits(true), begin).await;
        let (first, messages) = outcome.result?;
        Ok(BackupReader {
            total_bytes: first.total_bytes,
            revisions: [
                first.values_revision,
                first.etcd_revision,
                first.header.as_ref().map_or(0, |header| header.revision),
            ],
            is_stale: first.header.is_some_and(|header| header.stale),
            received: 0,
            first_chunk: Some(first.chunk),
            messages,
            pool: self.pool.clone(),
            index: outcome.index,
        })
    }

    /// Restores a backup: the voter policy, settings, evictions, history, services and durable values. With `dry_run`,
    /// only checks whether the backup would be accepted.
    ///
    /// For a backup of another cluster, `from_cluster` must give that cluster's UUID. Blocks until the restore is
    /// durable. An attempt that may have taken effect is not repeated, since that would discard later changes.
    /// Reasons: `BAD_REQUEST`, `BAD_BACKUP`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`, `CONFLICT`.
    pub async fn restore(
        &self,
        file: &[u8],
        from_cluster: Option<&str>,
        dry_run: bool,
    ) -> Result<v1::RestoreResponse, Error> {
        let chunks: Arc<[Vec<u8>]> = file.chunks(CHUNK_BYTES).map(<[u8]>::to_vec).collect();
        let pieces = || {
            let chunks = Arc::clone(&chunks);
            stream::iter(0..chunks.len()).map(move |index| chunks[index].clone())
        };
        self.restore_from(pieces, from_cluster, dry_run).await
    }

    /// Like [`restore`](Self::restore), for a backup that is supplied in chunks of at most 1 MiB.
    ///
    /// `pieces` is called for each attempt, and yields the file from its beginning. Each chunk must come within a
    /// minute. A stream that cannot yield the next chunk must not end, because the part sent could pass for a backup
    /// without values. Drop the future of this call instead.
    pub async fn restore_from<S>(
        &self,
        pieces: impl Fn() -> S,
        from_cluster: Option<&str>,
        dry_run: bool,
    ) -> Result<v1::RestoreResponse, Error>
    where
        S: Stream<Item = Vec<u8>> + Send + 'static,
    {
        let from_cluster_uid = from_cluster.unwrap_or_default().to_owned();
        // Only the first message has the options. It has no chunk, so an empty file also reaches the agent, which
        // refuses it with a reason.
        let first = v1::RestoreRequest { chunk: Vec::new(), from_cluster_uid, dry_run };
        let restore = |attempt: Attempt| {
            let rest = pieces().map(|chunk| v1::RestoreRequest { chunk, ..v1::RestoreRequest::default() });
            let messages = stream::iter([first.clone()]).chain(rest);
            async move { attempt.admin().restore(attempt.request(messages)).await }
        };
        self.pool.call(Safety::Idempotent, self.transfer_limits(dry_run), restore).await.result
    }

    /// Returns limits without a timeout or probes. The agent may be too busy for other calls, and a repeated restore
    /// would only add load. The connection shows whether the agent is gone.
    fn transfer_limits(&self, is_read_only: bool) -> Limits {
        Limits {
            rounds: self.pool.options().rounds as usize,
            sends_probes: false,
            is_read_only,
            ends_when_uncertain: !is_read_only,
            ..Limits::NONE
        }
    }
}

/// A backup that arrives in chunks. See [`Client::read_backup`].
pub struct BackupReader {
    total_bytes: u64,
    is_stale: bool,
    /// The revisions of the values, of etcd's keys and of the cluster database.
    revisions: [u64; 3],
    received: u64,
    first_chunk: Option<Vec<u8>>,
    messages: Streaming<v1::BackupResponse>,
    pool: Pool,
    /// Index of the endpoint that sends the backup.
    index: usize,
}

impl fmt::Debug for BackupReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { total_bytes, received, .. } = self;
        f.debug_struct("BackupReader")
            .field("total_bytes", total_bytes)
            .field("received", received)
            .finish_non_exhaustive()
    }
}

impl BackupReader {
    /// Returns the size of the whole file in bytes.
    pub fn total_bytes(&self) -> u64 {
        self.total_bytes
    }

    /// Whether the file may lack confirmed changes. Only with [`BackupOptions::allow_stale`].
    pub fn is_stale(&self) -> bool {
        self.is_stale
    }

    /// Returns the next chunk of the file; `None` when the file is complete.
    ///
    /// Fails with [`Error::Unavailable`] when the agent goes away before that. Then begin again with another
    /// [`Client::read_backup`]: no other agent has exactly the same file.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let chunk = match self.first_chunk.take() {
            Some(first) => Some(first),
            None => {
                self.messages.message().await.map_err(|status| self.stream_error(&status))?.map(|message| message.chunk)
            }
        };
        self.received += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        if chunk.is_none() && self.received != self.total_bytes {
            return Err(self.stream_error(&Status::unavailable("the backup ended early")));
        }
        Ok(chunk)
    }

    async fn read_to_end(mut self) -> Result<Vec<u8>, Error> {
        let mut file = Vec::new();
        while let Some(chunk) = self.next().await? {
            file.extend(chunk);
        }
        Ok(file)
    }

    fn stream_error(&self, status: &Status) -> Error {
        match self.pool.cause(self.index, u64::MAX, status) {
            Cause::Refused(refusal) if !is_retryable(&refusal) => Error::Refused(refusal),
            cause => {
                // Switches endpoints, because this endpoint may start every backup and finish none.
                self.pool.prefer((self.index + 1) % self.pool.len());
                Error::Unavailable { tried: vec![self.pool.tried(self.index, cause)] }
            }
        }
    }
}
