//! The follower side of log replication: a member receives entries from the primary, and applies the committed ones.
//! The *primary* is the member that leads the log under the current grant of quorum, which `epoch` identifies.

use alloc::vec::Vec;

use super::{
    Coordination,
    effect::{Out, send_to},
    leader::MAX_IN_FLIGHT,
    snapshot::{IncomingSnapshot, OutgoingSnapshot},
};
use crate::{
    types::{Epoch, Identity, Instant, Revision},
    wire::{Answer, Batch, CoordinationMessage, Denial, LogState, SnapshotChunk},
};

impl Coordination {
    /// Sends a new primary the state of this node's log, and promises to accept no entry of an earlier epoch.
    pub(super) fn on_get_log_state(&mut self, from: &Identity, epoch: Epoch, out: Out<'_>) {
        if self.is_current_primary(from, epoch) {
            self.promised = epoch;
            (self.incoming, self.outgoing) = (None, None);
            let log_state = self.own_log_state();
            out.push(send_to(&from.name, CoordinationMessage::LogState { epoch, state: log_state }));
        }
    }

    pub(super) fn on_entries(&mut self, now: Instant, from: &Identity, batch: &Batch, out: Out<'_>) {
        if self.leader.is_some() {
            return self.on_fetched(now, from, batch, out);
        }
        if !self.is_current_primary(from, batch.epoch) {
            return;
        }
        self.promised = batch.epoch;
        let epoch = batch.epoch;
        let Some(replica) = self.replica.as_mut().filter(|replica| replica.log.end().0 >= batch.after) else {
            // Earlier entries are missing, so the primary starts again from the end of this log.
            let log_state = self.own_log_state();
            return out.push(send_to(&from.name, CoordinationMessage::LogState { epoch, state: log_state }));
        };
        if !batch.entries.iter().all(|entry| replica.append(entry)) {
            // The log has diverged, so the whole state is needed.
            let log_state = LogState { promised_at_start: self.promised_at_start, head: None };
            return out.push(send_to(&from.name, CoordinationMessage::LogState { epoch, state: log_state }));
        }
        let (end, log_epoch) = replica.log.end();
        if log_epoch == batch.epoch {
            let committed = if batch.commits_on_receipt { end } else { batch.committed.min(end) };
            replica.committed = replica.committed.max(committed);
        }
        if !batch.entries.is_empty() {
            out.push(send_to(&from.name, CoordinationMessage::Ack { epoch: batch.epoch, revision: end }));
        }
        self.apply_committed(now, out);
    }

    pub(super) fn on_snapshot_chunk(&mut self, now: Instant, from: &Identity, chunk: &SnapshotChunk, out: Out<'_>) {
        let is_from_fetch_source = self.leader.as_ref().is_some_and(|leader| leader.is_fetching_from(from));
        let is_from_primary = self.leader.is_none() && self.is_current_primary(from, chunk.epoch);
        if !(is_from_fetch_source && chunk.epoch == self.promised || is_from_primary) {
            return;
        }
        self.promised = chunk.epoch;
        if chunk.number == 0 {
            self.incoming = Some(IncomingSnapshot::default());
        }
        let Some(incoming) = self.incoming.as_mut().filter(|incoming| incoming.next_chunk == chunk.number) else {
            return;
        };
        incoming.add_chunk(now, chunk);
        if let Some(incoming) = self.incoming.take_if(|_| chunk.last) {
            self.replace_replica(incoming.finish(chunk.committed), out);
        }
        // Chunks before the last one are acknowledged with revision 0.
        let revision =
            self.replica.as_ref().map(|replica| replica.log.end().0).filter(|_| chunk.last).unwrap_or_default();
        out.push(send_to(&from.name, CoordinationMessage::Ack { epoch: chunk.epoch, revision }));
        if chunk.last {
            self.apply_committed(now, out);
            self.on_fetched_state(now, out);
        }
    }

    /// Applies committed entries.
    fn apply_committed(&mut self, now: Instant, out: Out<'_>) {
        while let Some((entry, applied)) = self.replica.as_mut().and_then(|replica| replica.apply_next(now)) {
            self.queue_result(&entry, applied);
        }
        if let Some(replica) = &mut self.replica {
            replica.log.prune(replica.state.revision().min(replica.committed));
        }
        self.publish_committed(now, out);
    }

    /// Sends the primary the entries after `after`. A snapshot goes first if that is none, or no longer in the log.
    pub(super) fn on_fetch(
        &mut self,
        now: Instant,
        from: &Identity,
        epoch: Epoch,
        after: Option<Revision>,
        out: Out<'_>,
    ) {
        if !self.is_current_primary(from, epoch) {
            return;
        }
        let Some(replica) = &self.replica else { return };
        match after.filter(|after| *after >= replica.log.start()) {
            Some(after) => self.send_fetched_entries(from, epoch, after, out),
            None => {
                self.outgoing = Some((OutgoingSnapshot::new(now, epoch, replica), replica.state.revision()));
                (0..MAX_IN_FLIGHT).for_each(|_| self.send_fetched_chunk(from, epoch, out));
            }
        }
    }

    /// Sends the primary the next chunk of the snapshot that it fetches, if there is one. The entries follow the last.
    pub(super) fn send_fetched_chunk(&mut self, from: &Identity, epoch: Epoch, out: Out<'_>) {
        let is_for_primary = self.is_current_primary(from, epoch);
        let (Some((snapshot, _)), Some(replica), true) = (&mut self.outgoing, &self.replica, is_for_primary) else {
            return;
        };
        let (chunk, _) = snapshot.next_chunk(&replica.request_ids);
        let ended = self.outgoing.take_if(|_| chunk.last);
        out.push(send_to(&from.name, CoordinationMessage::Snapshot(chunk)));
        if let Some((_, revision)) = ended {
            self.send_fetched_entries(from, epoch, revision, out);
        }
    }

    fn send_fetched_entries(&self, from: &Identity, epoch: Epoch, mut position: Revision, out: Out<'_>) {
        let Some(replica) = &self.replica else { return };
        while let Some(entries) = replica.log.batch(position, replica.log.end().0).filter(|entries| !entries.is_empty())
        {
            let next = entries.last().map_or(position, |last| last.revision);
            let batch =
                Batch { epoch, after: position, entries, committed: replica.committed, commits_on_receipt: false };
            out.push(send_to(&from.name, CoordinationMessage::Entries(batch)));
            position = next;
        }
    }

    /// Handles the denials of requests that were made at this node.
    pub(super) fn on_denials(
        &mut self,
        from: &Identity,
        epoch: Epoch,
        denials: Vec<(u64, Revision, Denial)>,
        out: Out<'_>,
    ) {
        if !self.is_current_primary(from, epoch) {
            return;
        }
        for (number, revision, denial) in denials {
            self.requests.defer(number, Answer { epoch, revision, outcome: Err(denial) });
        }
        self.deliver_deferred(out);
    }
}
