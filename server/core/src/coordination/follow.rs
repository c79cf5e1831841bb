//! The follower side of log replication: a member receives entries from the primary, and applies the committed ones.

use alloc::vec::Vec;

use super::{
    Coordination,
    effect::{Out, say},
    replica::Replica,
    state::Record,
};
use crate::{
    types::{Epoch, Identity, Instant, Revision},
    wire::{Answer, Batch, Denial, Memory, Piece, Talk},
};

/// A snapshot of the state that is being received.
#[derive(Clone, Hash, Debug)]
pub struct Incoming {
    next: u32,
    records: Vec<Record>,
}

impl Coordination {
    /// Handles the question of a new primary how far this node's replica goes.
    pub(super) fn on_recall(&mut self, from: &Identity, epoch: Epoch, out: Out<'_>) {
        if self.is_leader(from, epoch) {
            self.promised = epoch;
            self.incoming = None;
            let memory = self.memory();
            out.push(say(&from.name, Talk::Recalled { epoch, memory }));
        }
    }

    pub(super) fn on_entries(&mut self, now: Instant, from: &Identity, batch: &Batch, out: Out<'_>) {
        if self.lead.is_some() {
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
            return out.push(say(&from.name, Talk::Recalled { epoch, memory }));
        };
        if !batch.entries.iter().all(|entry| replica.take(entry)) {
            // The log has diverged, so the whole state is needed.
            let memory = Memory { started: self.started, head: None };
            return out.push(say(&from.name, Talk::Recalled { epoch, memory }));
        }
        let (end, follows) = replica.log.end();
        if follows == batch.epoch {
            let committed = if batch.pair { end } else { batch.committed.min(end) };
            replica.committed = replica.committed.max(committed);
        }
        if !batch.entries.is_empty() {
            out.push(say(&from.name, Talk::Held { epoch: batch.epoch, revision: end }));
        }
        self.catch_up(now, out);
    }

    pub(super) fn on_piece(&mut self, now: Instant, from: &Identity, piece: &Piece, out: Out<'_>) {
        let fetching = self.lead.as_ref().is_some_and(|lead| lead.fetches_from(from));
        if !(fetching && piece.epoch == self.promised || self.lead.is_none() && self.is_leader(from, piece.epoch)) {
            return;
        }
        self.promised = piece.epoch;
        if piece.number == 0 {
            self.incoming = Some(Incoming { next: 0, records: Vec::new() });
        }
        let Some(incoming) = self.incoming.as_mut().filter(|incoming| incoming.next == piece.number) else { return };
        incoming.next += 1;
        incoming.records.extend(piece.records.iter().cloned());
        if piece.last {
            let records = self.incoming.take().map(|incoming| incoming.records).unwrap_or_default();
            self.replace(Replica::restore(now, records, piece.committed), out);
        }
        let revision =
            self.replica.as_ref().map(|replica| replica.log.end().0).filter(|_| piece.last).unwrap_or_default();
        out.push(say(&from.name, Talk::Held { epoch: piece.epoch, revision }));
        if piece.last {
            self.catch_up(now, out);
            self.on_fetched_state(now, out);
        }
    }

    /// Applies committed entries.
    fn catch_up(&mut self, now: Instant, out: Out<'_>) {
        while let Some((entry, applied)) = self.replica.as_mut().and_then(|replica| replica.next(now)) {
            self.note(&entry, applied);
        }
        if let Some(replica) = &mut self.replica {
            replica.log.prune(replica.state.revision().min(replica.committed));
        }
        self.conclude(now, out);
    }

    /// Sends the primary the entries that it lacks, or the whole state.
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
        let mut at = after.filter(|after| *after >= replica.log.start()).unwrap_or_else(|| {
            let pieces = super::lead::pieces(epoch, replica, replica.records(now));
            out.extend(pieces.map(|piece| say(&from.name, Talk::Snapshot(piece))));
            replica.state.revision()
        });
        while let Some(entries) = replica.log.batch(at, replica.log.end().0).filter(|entries| !entries.is_empty()) {
            let next = entries.last().map_or(at, |last| last.revision);
            let batch = Batch { epoch, after: at, entries, committed: replica.committed, pair: false };
            out.push(say(&from.name, Talk::Entries(batch)));
            at = next;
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
            self.asks.hold_back(number, Answer { epoch, revision, outcome: Err(denial) });
        }
        self.release(out);
    }
}
