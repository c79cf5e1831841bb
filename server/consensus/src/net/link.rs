//! The network client through which the Raft library sends requests to another node.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{Stream, StreamExt};
use openraft::{
    EntryPayload, OptionalSend, RaftNetworkFactory,
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::{RPCOption, RPCTypes, stream_append_sequential, v2::RaftNetworkV2},
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};

use super::{
    commits,
    evidence::Evidence,
    message::{AppendReply, Candidacy, Receipt, Reply, Request},
    rpc::{CallError, Rpc},
};
use crate::{
    bulk::{self, Bulk, BulkPieces},
    ids::ClusterUid,
    options::Options,
    raft::{Entry, NodeInfo, Peer, Snapshot, Types, Vote},
};

/// Makes a [`Link`] for each node.
#[derive(Clone)]
pub(crate) struct LinkFactory {
    pub me: Peer,
    pub cluster: ClusterUid,
    pub rpc: Arc<Rpc>,
    pub options: Arc<Options>,
    pub bulk: Option<Arc<dyn Bulk>>,
    /// The highest index that any link has sent as committed.
    pub announced_commit: Arc<AtomicU64>,
    pub evidence: Arc<Evidence>,
}

/// The client for one other node.
pub(crate) struct Link {
    factory: LinkFactory,
    to: Peer,
    /// Whether the node has accepted entries that it is known to have lacked. It lacks all later ones too.
    has_accepted_new_entries: bool,
}

impl RaftNetworkFactory<Types> for LinkFactory {
    type Network = Link;

    async fn new_client(&mut self, to: Peer, _: &NodeInfo) -> Link {
        Link { factory: self.clone(), to, has_accepted_new_entries: false }
    }
}

impl Link {
    async fn call_with_timeout(
        &self,
        action: RPCTypes,
        request: &Request,
        timeout: Duration,
    ) -> Result<Reply, RPCError<Types>> {
        let LinkFactory { me, cluster, rpc, .. } = &self.factory;
        match rpc.call(*cluster, self.to.into(), request, timeout).await {
            Ok(reply) => Ok(reply),
            Err(CallError::Unreachable) => Err(Unreachable::from_string("the link is down").into()),
            Err(CallError::Timeout) => Err(Timeout { action, id: *me, target: self.to, timeout }.into()),
            Err(CallError::Codec(error)) => Err(protocol_error(&error)),
        }
    }

    /// Sends a request with the normal request timeout.
    async fn call(&self, action: RPCTypes, request: &Request) -> Result<Reply, RPCError<Types>> {
        self.call_with_timeout(action, request, self.factory.options.request_timeout).await
    }

    async fn append(&self, request: AppendEntriesRequest<Types>) -> Result<AppendResult<Types>, RPCError<Types>> {
        self.factory.announced_commit.fetch_max(request.leader_commit.map_or(0, |id| id.index), Ordering::SeqCst);
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(previous);
        let (vote, evidence) = (request.vote, &self.factory.evidence);
        let request = Request::Append(evidence.attach(self.to, request.into()));
        let reply = self.call(RPCTypes::AppendEntries, &request).await;
        match reply {
            Ok(Reply::Append(AppendReply::Success)) => evidence.on_accepted(self.to, vote, last),
            _ => evidence.on_failed(self.to),
        }
        match reply? {
            Reply::Append(AppendReply::Success) => Ok(Ok(last)),
            Reply::Append(AppendReply::Conflict) => {
                // There is nothing before the first entry that could differ.
                let log_id = previous.ok_or_else(|| protocol_error("a conflict before the first entry"))?;
                Ok(Err(AppendError::Conflict { log_id, hint: None }))
            }
            Reply::Append(AppendReply::HigherVote(vote)) => Ok(Err(AppendError::HigherVote(vote))),
            _ => Err(protocol_error("another answer than one to entries")),
        }
    }

    fn candidacy(&self, request: VoteRequest<Types>) -> Candidacy {
        let mut candidacy = Candidacy::from(request);
        candidacy.history = Some(self.factory.evidence.history());
        candidacy
    }

    /// Sends one step of a snapshot, and returns the progress of the receiver.
    async fn send_snapshot_step(&self, request: &Request, timeout: Duration) -> Result<Receipt, StreamingError<Types>> {
        match self.call_with_timeout(RPCTypes::InstallSnapshot, request, timeout).await? {
            Reply::Snapshot(Receipt::Lost) => Err(network_error("the receiver lost the snapshot").into()),
            Reply::Snapshot(Receipt::Refused(error)) => Err(Unreachable::from_string(error).into()),
            Reply::Snapshot(receipt) => Ok(receipt),
            _ => Err(network_error("another answer than one to a snapshot").into()),
        }
    }

    /// Reads the next piece of the bulk. After the last piece, the result is empty.
    async fn next_piece(&self, mut pieces: BulkPieces) -> Result<(BulkPieces, Vec<u8>), StreamingError<Types>> {
        let read = move || {
            let piece = pieces.next().transpose()?.unwrap_or_default();
            Ok((pieces, piece))
        };
        Ok(bulk::run(self.factory.options.blocking, read).await.map_err(network_error)?)
    }

    /// Sends a snapshot, each piece after the previous one is confirmed. Returns the final vote of the receiver.
    async fn send_snapshot(&self, vote: Vote, snapshot: &Snapshot) -> Result<Vote, StreamingError<Types>> {
        let Options { request_timeout, snapshot_timeout, chunk, .. } = *self.factory.options;
        let bytes = &snapshot.snapshot;
        let (size, checksum) = (bytes.len() as u64, crc32fast::hash(bytes));
        // The bulk may also contain changes that were applied after the snapshot.
        let mut pieces = match self.factory.bulk.clone() {
            Some(bulk) => {
                Some(bulk::run(self.factory.options.blocking, move || bulk.pieces()).await.map_err(network_error)?)
            }
            None => None,
        };
        let (meta, history) = (snapshot.meta.clone(), Some(self.factory.evidence.history()));
        let head = Request::SnapshotHead { vote, meta, size, checksum, bulk: pieces.is_some(), history };
        let mut receipt =
            self.send_snapshot_step(&head, if size == 0 { snapshot_timeout } else { request_timeout }).await?;
        loop {
            let offset = match receipt {
                Receipt::Over(vote) => return Ok(vote),
                Receipt::Upto(offset) if offset < size => offset,
                Receipt::Bulk(number) => {
                    let Some(rest) = pieces.take() else {
                        return Err(network_error("a receipt for more than was sent").into());
                    };
                    let (rest, bytes) = self.next_piece(rest).await?;
                    pieces = Some(rest);
                    let timeout = if bytes.is_empty() { snapshot_timeout } else { request_timeout };
                    receipt = self.send_snapshot_step(&Request::BulkPiece { number, bytes }, timeout).await?;
                    continue;
                }
                _ => return Err(network_error("a receipt for more than was sent").into()),
            };
            let start = usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len());
            let end = bytes.len().min(start + chunk);
            let piece = Request::SnapshotPiece { offset, bytes: bytes[start..end].to_vec() };
            // The last piece triggers the installation, which may take long.
            let timeout = if end == bytes.len() { snapshot_timeout } else { request_timeout };
            receipt = self.send_snapshot_step(&piece, timeout).await?;
        }
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // A new leader finds the end of a follower's log by sending entries that the follower may have. On a slow link, large
        // ones would delay the first commit for a long time. A follower that has the last large one needs only the rest.
        let split_index = if self.has_accepted_new_entries {
            None
        } else {
            last_over_limit(&request.entries, self.factory.options.chunk)
        };
        let Some(last) = split_index else { return self.append(request).await };
        let rest = AppendEntriesRequest {
            vote: request.vote,
            prev_log_id: Some(request.entries[last].log_id),
            entries: request.entries[last + 1..].to_vec(),
            leader_commit: request.leader_commit,
        };
        let response = self.append(rest).await?;
        if !matches!(response, Err(AppendError::Conflict { .. })) {
            return Ok(response);
        }
        let response = self.append(request).await?;
        self.has_accepted_new_entries = response.is_ok();
        Ok(response)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        stream_append_sequential(self, commits::coalesce(requests).boxed(), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self.call(RPCTypes::Vote, &Request::Vote(self.candidacy(request))).await? {
            Reply::Vote(reply) => Ok(reply),
            _ => Err(protocol_error("another answer than a vote")),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self.call(RPCTypes::Vote, &Request::PreVote(self.candidacy(request))).await? {
            Reply::Vote(reply) => Ok(reply),
            _ => Err(protocol_error("another answer than a vote")),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            // Each step has its own timeout.
            vote = self.send_snapshot(vote, &snapshot) => Ok(SnapshotResponse::new(vote?)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        match self.call(RPCTypes::TransferLeader, &Request::Transfer(request)).await? {
            Reply::Transfer(reply) => Ok(reply),
            _ => Err(protocol_error("another answer than one to a transfer")),
        }
    }
}

/// Returns the position of the entry after which the changes have at most `limit` bytes. Returns `None` if all changes
/// together are within the limit.
fn last_over_limit(entries: &[Entry], limit: usize) -> Option<usize> {
    let mut bytes = 0;
    entries.iter().rposition(|entry| {
        if let EntryPayload::Normal(change) = &entry.payload {
            bytes += change.0.len();
        }
        bytes > limit
    })
}

fn network_error(error: impl ToString) -> NetworkError<Types> {
    NetworkError::from_string(error)
}

fn protocol_error(error: &str) -> RPCError<Types> {
    network_error(error).into()
}
