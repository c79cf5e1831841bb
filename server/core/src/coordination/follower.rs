//! The follower side of log replication: a member receives entries from the primary, and applies the committed ones.
//! The *primary* is the member that leads the log under the current grant of quorum, which `epoch` identifies.

use alloc::vec::Vec;

use super::{
    Coordination,
    effect::{Out, send_to},
    replica::Replica,
    state::Record,
};
use crate::{
    types::{Epoch, Identity, Instant, Revision},
    wire::{Answer, Batch, CoordinationMessage, Denial, Memory, Piece},
};

/// A snapshot of the state that is being received.
#[derive(Clone, Hash, Debug)]
pub struct IncomingSnapshot {
    next_piece: u32,
    records: Vec<Record>,
}

impl Coordination {
    /// Sends a new primary the state of this node's log, and promises to accept no entry of an earlier epoch.
    pub(super) fn on_recall(&mut self, from: &Identity, epoch: Epoch, out: Out<'_>) {
        if self.is_leader(from, epoch) {
            self.promised = epoch;
            self.incoming = None;
            let memory = self.memory();
            out.push(send_to(&from.name, CoordinationMessage::Recalled { epoch, memory }));
        }
    }

    pub(super) fn on_entries(&mut self, now: Instant, from: &Identity, batch: &Batch, out: Out<'_>) {
        if self.leader.is_some() {
            return self.on_fetched(now, from, batch, out);
        }
        if !self.is_leader(from, batch.epoch) {
            return;
        }
        self.promised = batch.epoch;
        let epoch = batch.epoch;
        let Some(replica) = self.replica.as_mut().filter(|replica| replica.log.end().0 >= batch.after) else {
            // Earlier entries are missing, so the primary starts again from the end of this log.
            let memory = self.memory();
            return out.push(send_to(&from.name, CoordinationMessage::Recalled { epoch, memory }));
        };
        if !batch.entries.iter().all(|entry| replica.append(entry)) {
            // The log has diverged, so the whole state is needed.
            let memory = Memory { started: self.promised_at_start, head: None };
            return out.push(send_to(&from.name, CoordinationMessage::Recalled { epoch, memory }));
        }
        let (end, log_epoch) = replica.log.end();
        if log_epoch == batch.epoch {
            let committed = if batch.pair { end } else { batch.committed.min(end) };
            replica.committed = replica.committed.max(committed);
        }
        if !batch.entries.is_empty() {
            out.push(send_to(&from.name, CoordinationMessage::Held { epoch: batch.epoch, revision: end }));
        }
        self.apply_committed(now, out);
    }

    pub(super) fn on_piece(&mut self, now: Instant, from: &Identity, piece: &Piece, out: Out<'_>) {
        let fetching = self.leader.as_ref().is_some_and(|leader| leader.is_fetching_from(from));
        let is_from_primary = self.leader.is_none() && self.is_leader(from, piece.epoch);
        if !(fetching && piece.epoch == self.promised || is_from_primary) {
            return;
        }
        self.promised = piece.epoch;
        if piece.number == 0 {
            self.incoming = Some(IncomingSnapshot { next_piece: 0, records: Vec::new() });
        }
        let Some(incoming) = self.incoming.as_mut().filter(|incoming| incoming.next_piece == piece.number) else {
            return;
        };
        incoming.next_piece += 1;
        incoming.records.extend(piece.records.iter().cloned());
        if piece.last {
            let records = self.incoming.take().map(|incoming| incoming.records).unwrap_or_default();
            self.replace_replica(Replica::restore(now, records, piece.committed), out);
        }
        // Chunks before the last one are acknowledged with revision 0.
        let revision =
            self.replica.as_ref().map(|replica| replica.log.end().0).filter(|_| piece.last).unwrap_or_default();
        out.push(send_to(&from.name, CoordinationMessage::Held { epoch: piece.epoch, revision }));
        if piece.last {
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
        if !self.is_leader(from, epoch) {
            return;
        }
        let Some(replica) = &self.replica else { return };
        let mut position = after.filter(|after| *after >= replica.log.start()).unwrap_or_else(|| {
            let pieces = super::leader::pieces(epoch, replica, replica.records(now));
            out.extend(pieces.map(|piece| send_to(&from.name, CoordinationMessage::Snapshot(piece))));
            replica.state.revision()
        });
        while let Some(entries) = replica.log.batch(position, replica.log.end().0).filter(|entries| !entries.is_empty())
        {
            let next = entries.last().map_or(position, |last| last.revision);
            let batch = Batch { epoch, after: position, entries, committed: replica.committed, pair: false };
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
        if !self.is_leader(from, epoch) {
            return;
        }
        for (number, revision, denial) in denials {
            self.requests.defer(number, Answer { epoch, revision, outcome: Err(denial) });
        }
        self.deliver_deferred(out);
    }
}
