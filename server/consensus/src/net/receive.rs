//! Receives a snapshot from the leader, piece by piece.
//!
//! Only one snapshot is received at a time: that of the leader with the highest vote. It stays in memory until it is
//! complete.

use crate::{
    bulk::IncomingBulk,
    limits::MAX_SNAPSHOT_BYTES,
    net::message::Receipt,
    raft::{Peer, Snapshot, SnapshotMeta, Vote},
};

/// An incoming snapshot.
pub(crate) struct IncomingSnapshot {
    vote: Vote,
    meta: SnapshotMeta,
    size: usize,
    checksum: u32,
    bytes: Vec<u8>,
    /// Whether a bulk follows.
    has_bulk: bool,
    /// Number of received pieces of the bulk.
    pieces: u64,
    /// The receiver of the bulk. `None` while it processes a piece.
    pub bulk: Option<Box<dyn IncomingBulk>>,
}

/// The next step after a piece.
pub(crate) enum NextStep {
    /// Report the progress to the sender.
    Respond(Receipt),
    /// The snapshot is complete: install it under this vote, with the bulk, and then respond to the sender.
    Install(Vote, Snapshot, Option<Box<dyn IncomingBulk>>),
}

/// Starts to receive a snapshot. `current` is the vote of this node.
pub(crate) fn begin(
    slot: &mut Option<IncomingSnapshot>,
    current: Vote,
    (vote, meta): (Vote, SnapshotMeta),
    (size, checksum): (u64, u32),
    bulk: Option<Box<dyn IncomingBulk>>,
) -> NextStep {
    if is_superseded(&vote, &current) {
        return NextStep::Respond(Receipt::Over(current));
    }
    if let Some(other) = slot.as_ref().filter(|other| is_superseded(&vote, &other.vote)) {
        return NextStep::Respond(Receipt::Over(other.vote));
    }
    let Some(size) = usize::try_from(size).ok().filter(|size| *size <= MAX_SNAPSHOT_BYTES) else {
        return NextStep::Respond(Receipt::Refused(format!(
            "a snapshot has {size} bytes, {MAX_SNAPSHOT_BYTES} are allowed"
        )));
    };
    let has_bulk = bulk.is_some();
    let incoming =
        slot.insert(IncomingSnapshot { vote, meta, size, checksum, bytes: Vec::new(), has_bulk, pieces: 0, bulk });
    if incoming.size == 0 { finish(slot) } else { NextStep::Respond(Receipt::Upto(0)) }
}

/// Handles a piece of the snapshot from the node `from`. `current` is the vote of this node.
pub(crate) fn on_piece(
    slot: &mut Option<IncomingSnapshot>,
    from: Peer,
    current: Vote,
    offset: u64,
    bytes: &[u8],
) -> NextStep {
    let Some(incoming) = slot.as_mut().filter(|incoming| incoming.vote.leader_id.voted_for == from) else {
        return NextStep::Respond(Receipt::Lost);
    };
    if is_superseded(&incoming.vote, &current) {
        *slot = None;
        return NextStep::Respond(Receipt::Over(current));
    }
    let end = offset.checked_add(bytes.len() as u64);
    if offset != incoming.bytes.len() as u64 || bytes.is_empty() || end.is_none_or(|end| end > incoming.size as u64) {
        *slot = None;
        return NextStep::Respond(Receipt::Lost);
    }
    incoming.bytes.extend_from_slice(bytes);
    if incoming.bytes.len() == incoming.size {
        return finish(slot);
    }
    NextStep::Respond(Receipt::Upto(incoming.bytes.len() as u64))
}

/// Handles a piece of the bulk: returns the receiver of the bulk, which must be [given back](return_bulk_receiver) afterwards.
///
/// # Errors
/// The receipt for the sender if the piece is unexpected.
pub(crate) fn take_bulk_receiver(
    slot: &mut Option<IncomingSnapshot>,
    from: Peer,
    current: Vote,
    number: u64,
) -> Result<Box<dyn IncomingBulk>, Receipt> {
    let Some(incoming) = slot.as_mut().filter(|incoming| incoming.vote.leader_id.voted_for == from) else {
        return Err(Receipt::Lost);
    };
    if is_superseded(&incoming.vote, &current) {
        *slot = None;
        return Err(Receipt::Over(current));
    }
    if number != incoming.pieces || incoming.bytes.len() != incoming.size {
        *slot = None;
        return Err(Receipt::Lost);
    }
    incoming.bulk.take().ok_or(Receipt::Lost)
}

/// Takes the receiver of the bulk back, after it has processed a piece or the end.
pub(crate) fn return_bulk_receiver(
    slot: &mut Option<IncomingSnapshot>,
    from: Peer,
    bulk: Box<dyn IncomingBulk>,
    is_last: bool,
) -> NextStep {
    let Some(incoming) = slot.as_mut().filter(|incoming| incoming.vote.leader_id.voted_for == from) else {
        return NextStep::Respond(Receipt::Lost);
    };
    incoming.bulk = Some(bulk);
    if is_last {
        incoming.has_bulk = false;
        return finish(slot);
    }
    incoming.pieces += 1;
    NextStep::Respond(Receipt::Bulk(incoming.pieces))
}

fn finish(slot: &mut Option<IncomingSnapshot>) -> NextStep {
    if let Some(IncomingSnapshot { has_bulk: true, bytes, checksum, .. }) = slot
        && crc32fast::hash(bytes) == *checksum
    {
        return NextStep::Respond(Receipt::Bulk(0));
    }
    match slot.take() {
        Some(IncomingSnapshot { vote, meta, bytes, checksum, bulk, .. }) if crc32fast::hash(&bytes) == checksum => {
            NextStep::Install(vote, Snapshot { meta, snapshot: bytes }, bulk)
        }
        _ => NextStep::Respond(Receipt::Lost),
    }
}

/// Whether `current` is of a later election than `vote`.
fn is_superseded(vote: &Vote, current: &Vote) -> bool {
    current.leader_id.term > vote.leader_id.term
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(term: u64, node: u8) -> Vote {
        Vote {
            leader_id: openraft::impls::leader_id_std::LeaderId { term, voted_for: Peer([node; 16]) },
            committed: true,
        }
    }

    fn begin_with(slot: &mut Option<IncomingSnapshot>, sender_vote: Vote, current: Vote, bytes: &[u8]) -> NextStep {
        begin(slot, current, (sender_vote, SnapshotMeta::default()), (bytes.len() as u64, crc32fast::hash(bytes)), None)
    }

    fn receipt_of(step: NextStep) -> Receipt {
        match step {
            NextStep::Respond(receipt) => receipt,
            NextStep::Install(..) => panic!("complete"),
        }
    }

    #[test]
    fn pieces_assemble_into_snapshot() {
        let (mut slot, term_1) = (None, vote(1, 1));
        let sender = Peer([1; 16]);
        assert_eq!(receipt_of(begin_with(&mut slot, term_1, vote(0, 9), b"abcde")), Receipt::Upto(0));
        assert_eq!(receipt_of(on_piece(&mut slot, sender, term_1, 0, b"abc")), Receipt::Upto(3));
        let NextStep::Install(_, snapshot, None) = on_piece(&mut slot, sender, term_1, 3, b"de") else {
            panic!("not complete")
        };
        assert_eq!(snapshot.snapshot, b"abcde");
        assert!(slot.is_none());
    }

    #[test]
    fn invalid_piece_aborts_transfer() {
        let (term_1, sender) = (vote(1, 1), Peer([1; 16]));
        for (offset, bytes) in [(1, b"a".as_slice()), (0, b""), (0, b"abcdef"), (u64::MAX, b"a")] {
            let mut slot = None;
            begin_with(&mut slot, term_1, term_1, b"abcde");
            assert_eq!(receipt_of(on_piece(&mut slot, sender, term_1, offset, bytes)), Receipt::Lost);
            assert!(slot.is_none());
        }
        let mut slot = None;
        begin_with(&mut slot, term_1, term_1, b"abcde");
        assert_eq!(receipt_of(on_piece(&mut slot, sender, term_1, 0, b"abcdf")), Receipt::Lost);
        assert_eq!(receipt_of(on_piece(&mut slot, Peer([2; 16]), term_1, 0, b"abc")), Receipt::Lost);
    }

    #[test]
    fn new_leader_aborts_transfer_and_oversized_snapshot_is_refused() {
        let (term_1, term_2, sender) = (vote(1, 1), vote(2, 2), Peer([1; 16]));
        let mut slot = None;
        begin_with(&mut slot, term_1, term_1, b"abcde");
        assert_eq!(receipt_of(on_piece(&mut slot, sender, term_2, 0, b"abc")), Receipt::Over(term_2));
        assert!(slot.is_none());
        begin_with(&mut slot, term_2, term_1, b"abcde");
        assert_eq!(receipt_of(begin_with(&mut slot, term_1, term_1, b"x")), Receipt::Over(term_2));
        let huge = (MAX_SNAPSHOT_BYTES as u64 + 1, 0);
        let refused = begin(&mut slot, term_1, (term_2, SnapshotMeta::default()), huge, None);
        assert!(matches!(receipt_of(refused), Receipt::Refused(_)));
    }
}
