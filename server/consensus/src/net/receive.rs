//! Receives a snapshot from the leader, piece by piece.
//!
//! Only one snapshot is received at a time: that of the leader with the highest vote. It stays in memory until it is
//! complete.

use crate::{
    bulk::IncomingBulk,
    limits::MAX_SNAPSHOT,
    net::message::Receipt,
    raft::{Peer, Snapshot, SnapshotMeta, Vote},
};

/// An incoming snapshot.
pub(crate) struct Arriving {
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
pub(crate) enum Next {
    /// Report the progress to the sender.
    Tell(Receipt),
    /// The snapshot is complete: install it under this vote, with the bulk, and then respond to the sender.
    Install(Vote, Snapshot, Option<Box<dyn IncomingBulk>>),
}

/// Starts to receive a snapshot. `current` is the vote of this node.
pub(crate) fn begin(
    slot: &mut Option<Arriving>,
    current: Vote,
    (vote, meta): (Vote, SnapshotMeta),
    (size, checksum): (u64, u32),
    bulk: Option<Box<dyn IncomingBulk>>,
) -> Next {
    if is_overruled(&vote, &current) {
        return Next::Tell(Receipt::Over(current));
    }
    if let Some(other) = slot.as_ref().filter(|other| is_overruled(&vote, &other.vote)) {
        return Next::Tell(Receipt::Over(other.vote));
    }
    let Some(size) = usize::try_from(size).ok().filter(|size| *size <= MAX_SNAPSHOT) else {
        return Next::Tell(Receipt::Refused(format!("a snapshot has {size} bytes, {MAX_SNAPSHOT} are allowed")));
    };
    let has_bulk = bulk.is_some();
    let arriving = slot.insert(Arriving { vote, meta, size, checksum, bytes: Vec::new(), has_bulk, pieces: 0, bulk });
    if arriving.size == 0 { finish(slot) } else { Next::Tell(Receipt::Upto(0)) }
}

/// Handles a piece of the snapshot from the node `from`. `current` is the vote of this node.
pub(crate) fn piece(slot: &mut Option<Arriving>, from: Peer, current: Vote, offset: u64, bytes: &[u8]) -> Next {
    let Some(arriving) = slot.as_mut().filter(|arriving| arriving.vote.leader_id.voted_for == from) else {
        return Next::Tell(Receipt::Lost);
    };
    if is_overruled(&arriving.vote, &current) {
        *slot = None;
        return Next::Tell(Receipt::Over(current));
    }
    let end = offset.checked_add(bytes.len() as u64);
    if offset != arriving.bytes.len() as u64 || bytes.is_empty() || end.is_none_or(|end| end > arriving.size as u64) {
        *slot = None;
        return Next::Tell(Receipt::Lost);
    }
    arriving.bytes.extend_from_slice(bytes);
    if arriving.bytes.len() == arriving.size {
        return finish(slot);
    }
    Next::Tell(Receipt::Upto(arriving.bytes.len() as u64))
}

/// Handles a piece of the bulk: returns the receiver of the bulk, which must be [given back](took) afterwards.
///
/// # Errors
/// The receipt for the sender if the piece is unexpected.
pub(crate) fn bulk_piece(
    slot: &mut Option<Arriving>,
    from: Peer,
    current: Vote,
    number: u64,
) -> Result<Box<dyn IncomingBulk>, Receipt> {
    let Some(arriving) = slot.as_mut().filter(|arriving| arriving.vote.leader_id.voted_for == from) else {
        return Err(Receipt::Lost);
    };
    if is_overruled(&arriving.vote, &current) {
        *slot = None;
        return Err(Receipt::Over(current));
    }
    if number != arriving.pieces || arriving.bytes.len() != arriving.size {
        *slot = None;
        return Err(Receipt::Lost);
    }
    arriving.bulk.take().ok_or(Receipt::Lost)
}

/// Takes the receiver of the bulk back, after it has processed a piece or the end.
pub(crate) fn took(slot: &mut Option<Arriving>, from: Peer, bulk: Box<dyn IncomingBulk>, last: bool) -> Next {
    let Some(arriving) = slot.as_mut().filter(|arriving| arriving.vote.leader_id.voted_for == from) else {
        return Next::Tell(Receipt::Lost);
    };
    arriving.bulk = Some(bulk);
    if last {
        arriving.has_bulk = false;
        return finish(slot);
    }
    arriving.pieces += 1;
    Next::Tell(Receipt::Bulk(arriving.pieces))
}

fn finish(slot: &mut Option<Arriving>) -> Next {
    if let Some(Arriving { has_bulk: true, bytes, checksum, .. }) = slot
        && crc32fast::hash(bytes) == *checksum
    {
        return Next::Tell(Receipt::Bulk(0));
    }
    match slot.take() {
        Some(Arriving { vote, meta, bytes, checksum, bulk, .. }) if crc32fast::hash(&bytes) == checksum => {
            Next::Install(vote, Snapshot { meta, snapshot: bytes }, bulk)
        }
        _ => Next::Tell(Receipt::Lost),
    }
}

/// Whether `current` is of a later election than `vote`.
fn is_overruled(vote: &Vote, current: &Vote) -> bool {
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

    fn begin_with(slot: &mut Option<Arriving>, of: Vote, current: Vote, bytes: &[u8]) -> Next {
        begin(slot, current, (of, SnapshotMeta::default()), (bytes.len() as u64, crc32fast::hash(bytes)), None)
    }

    fn told(next: Next) -> Receipt {
        match next {
            Next::Tell(receipt) => receipt,
            Next::Install(..) => panic!("complete"),
        }
    }

    #[test]
    fn pieces_make_a_whole() {
        let (mut slot, one) = (None, vote(1, 1));
        let sender = Peer([1; 16]);
        assert_eq!(told(begin_with(&mut slot, one, vote(0, 9), b"abcde")), Receipt::Upto(0));
        assert_eq!(told(piece(&mut slot, sender, one, 0, b"abc")), Receipt::Upto(3));
        let Next::Install(_, snapshot, None) = piece(&mut slot, sender, one, 3, b"de") else { panic!("not complete") };
        assert_eq!(snapshot.snapshot, b"abcde");
        assert!(slot.is_none());
    }

    #[test]
    fn what_does_not_fit_is_given_up() {
        let (one, sender) = (vote(1, 1), Peer([1; 16]));
        for (offset, bytes) in [(1, b"a".as_slice()), (0, b""), (0, b"abcdef"), (u64::MAX, b"a")] {
            let mut slot = None;
            begin_with(&mut slot, one, one, b"abcde");
            assert_eq!(told(piece(&mut slot, sender, one, offset, bytes)), Receipt::Lost);
            assert!(slot.is_none());
        }
        let mut slot = None;
        begin_with(&mut slot, one, one, b"abcde");
        assert_eq!(told(piece(&mut slot, sender, one, 0, b"abcdf")), Receipt::Lost);
        assert_eq!(told(piece(&mut slot, Peer([2; 16]), one, 0, b"abc")), Receipt::Lost);
    }

    #[test]
    fn a_new_leader_ends_it_and_too_much_is_refused() {
        let (one, two, sender) = (vote(1, 1), vote(2, 2), Peer([1; 16]));
        let mut slot = None;
        begin_with(&mut slot, one, one, b"abcde");
        assert_eq!(told(piece(&mut slot, sender, two, 0, b"abc")), Receipt::Over(two));
        assert!(slot.is_none());
        begin_with(&mut slot, two, one, b"abcde");
        assert_eq!(told(begin_with(&mut slot, one, one, b"x")), Receipt::Over(two));
        let huge = (MAX_SNAPSHOT as u64 + 1, 0);
        let refused = begin(&mut slot, one, (two, SnapshotMeta::default()), huge, None);
        assert!(matches!(told(refused), Receipt::Refused(_)));
    }
}
