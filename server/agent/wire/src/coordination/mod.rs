//! Converts the messages between coordination layers to and from protobuf.
//!
//! The schema keeps its released names: `CoordinationTalk` is a message, `sure_revision` is `committed`, `least_number`
//! is `first_pending`, and `HeldRevision` confirms entries. `Recall` asks what a node has of the log, and `Memory` is
//! the answer. `pair` means that sender and receiver alone are a majority, so entries are committed on receipt.

mod barrier;
mod common;
mod record;
mod request;
mod response;

use std::sync::Arc;

use prost::Message;
use quorate_core::{
    types::{Epoch, Incarnation, Revision},
    wire::{Batch, CoordinationMessage, Entry, EntryKind, Head, LogState, Request, SnapshotChunk},
};
use quorate_proto::peer::v1::{self as pb, coordination_talk::Talk as Kind, entry::Kind as PbEntryKind};

use self::common::{begin, begin_to_pb, delay_to_pb, path, session, session_to_pb};
pub use self::record::{record, record_to_pb};
use super::bounds::{WireError, list, name, required};

/// Encodes a standalone request as bytes.
#[must_use]
pub fn encode_request(from: &Request) -> Vec<u8> {
    request::request_to_pb(from).encode_to_vec()
}

/// Decodes a standalone request.
///
/// # Errors
/// [`WireError`] for the first invalid field.
pub fn decode_request(from: Option<pb::ClientRequest>) -> Result<Request, WireError> {
    request::request(required("request", from)?)
}

pub(super) fn message_to_pb(message: &CoordinationMessage) -> pb::CoordinationTalk {
    let (epoch, message) = match message {
        CoordinationMessage::GetLogState { epoch } => (epoch, Kind::Recall(pb::Recall {})),
        CoordinationMessage::LogState { epoch, state: memory } => (epoch, Kind::Recalled(memory_to_pb(memory))),
        CoordinationMessage::Fetch { epoch, after } => {
            let after_revision = after.unwrap_or_default().0;
            (epoch, Kind::Fetch(pb::Fetch { has_copy: after.is_some(), after_revision }))
        }
        CoordinationMessage::Entries(batch) => (&batch.epoch, Kind::Entries(batch_to_pb(batch))),
        CoordinationMessage::Ack { epoch, revision } => (epoch, Kind::HeldRevision(revision.0)),
        CoordinationMessage::Snapshot(piece) => (&piece.epoch, Kind::Piece(piece_to_pb(piece))),
        CoordinationMessage::Requests { epoch, first_pending, requests } => {
            let convert = |(number, request): &(u64, _)| pb::NumberedRequest {
                number: *number,
                request: Some(request::request_to_pb(request)),
            };
            let requests = requests.iter().map(convert).collect();
            (epoch, Kind::Ask(pb::Ask { least_number: *first_pending, requests }))
        }
        CoordinationMessage::Denials { epoch, denials } => {
            let convert = |(number, revision, denial): &(u64, Revision, _)| pb::NumberedAnswer {
                number: *number,
                revision: revision.0,
                denial: Some(response::denial_to_pb(denial)),
            };
            (epoch, Kind::Answers(pb::Answers { answers: denials.iter().map(convert).collect() }))
        }
    };
    pb::CoordinationTalk { epoch: epoch.0, talk: Some(message) }
}

pub(super) fn message(from: pb::CoordinationTalk) -> Result<CoordinationMessage, WireError> {
    let epoch = Epoch(from.epoch);
    Ok(match required("coordination.talk", from.talk)? {
        Kind::Recall(pb::Recall {}) => CoordinationMessage::GetLogState { epoch },
        Kind::Recalled(from) => CoordinationMessage::LogState { epoch, state: memory(from)? },
        Kind::Fetch(from) => {
            CoordinationMessage::Fetch { epoch, after: from.has_copy.then_some(Revision(from.after_revision)) }
        }
        Kind::Entries(from) => CoordinationMessage::Entries(batch(epoch, from)?),
        Kind::HeldRevision(revision) => CoordinationMessage::Ack { epoch, revision: Revision(revision) },
        Kind::Piece(from) => CoordinationMessage::Snapshot(SnapshotChunk {
            epoch,
            number: from.number,
            last: from.last,
            records: list("piece.records", from.records, record)?.into(),
            request_ids: from.request_ids.into(),
            committed: Revision(from.sure_revision),
        }),
        Kind::Ask(from) => {
            let requests = list("ask.requests", from.requests, |from| {
                Ok((from.number, request::request(required("ask.request", from.request)?)?))
            })?;
            CoordinationMessage::Requests { epoch, first_pending: from.least_number, requests }
        }
        Kind::Answers(from) => {
            let denials = list("answers", from.answers, |from| {
                let denial = response::denial(required("answer.denial", from.denial)?)?;
                Ok((from.number, Revision(from.revision), denial))
            })?;
            CoordinationMessage::Denials { epoch, denials }
        }
    })
}

fn memory_to_pb(memory: &LogState) -> pb::Memory {
    let head = memory.head.as_ref().map(|head| pb::Head {
        origin_epoch: head.origin.0,
        epoch: head.epoch.0,
        end_revision: head.end.0,
        sure_revision: head.committed.0,
        applied_revision: head.applied.0,
        begin: head.begin.as_ref().map(begin_to_pb),
    });
    pb::Memory { started_incarnation: memory.promised_at_start.0, head }
}

fn memory(from: pb::Memory) -> Result<LogState, WireError> {
    let head = |from: pb::Head| {
        Ok(Head {
            origin: Epoch(from.origin_epoch),
            epoch: Epoch(from.epoch),
            end: Revision(from.end_revision),
            committed: Revision(from.sure_revision),
            applied: Revision(from.applied_revision),
            begin: from.begin.map(begin).transpose()?,
        })
    };
    Ok(LogState { promised_at_start: Incarnation(from.started_incarnation), head: from.head.map(head).transpose()? })
}

fn batch_to_pb(batch: &Batch) -> pb::Entries {
    pb::Entries {
        after_revision: batch.after.0,
        entries: batch.entries.iter().map(|entry| entry_to_pb(entry)).collect(),
        sure_revision: batch.committed.0,
        pair: batch.commits_on_receipt,
    }
}

fn batch(epoch: Epoch, from: pb::Entries) -> Result<Batch, WireError> {
    let entries: Vec<Arc<Entry>> = list("entries", from.entries, entry)?;
    let first = from.after_revision.checked_add(1).ok_or(WireError::Missing("room after the entries"))?;
    let in_order = (0..).zip(&entries).all(|(offset, entry)| first.checked_add(offset) == Some(entry.revision.0));
    if !in_order {
        return Err(WireError::Missing("an entry"));
    }
    Ok(Batch {
        epoch,
        after: Revision(from.after_revision),
        entries: entries.into(),
        committed: Revision(from.sure_revision),
        commits_on_receipt: from.pair,
    })
}

fn piece_to_pb(piece: &SnapshotChunk) -> pb::Piece {
    pb::Piece {
        number: piece.number,
        last: piece.last,
        records: piece.records.iter().map(record_to_pb).collect(),
        request_ids: piece.request_ids.to_vec(),
        sure_revision: piece.committed.0,
    }
}

/// Converts an entry of the coordination log to protobuf.
pub fn entry_to_pb(entry: &Entry) -> pb::Entry {
    let kind = match &entry.kind {
        EntryKind::Begin(begin) => PbEntryKind::Begin(begin_to_pb(begin)),
        EntryKind::Request { from: (node, number), request } => PbEntryKind::Asked(pb::Asked {
            node: node.to_string(),
            number: *number,
            request: Some(request::request_to_pb(request)),
        }),
        EntryKind::Expire(session) => PbEntryKind::Expire(session_to_pb(*session)),
        EntryKind::ReservationExpired { path, since } => PbEntryKind::DelayOver(delay_to_pb(path, *since)),
        EntryKind::BarrierTimedOut { path, generation, timer } => {
            PbEntryKind::Overdue(barrier::timer_to_pb(path, *generation, *timer))
        }
        EntryKind::Rules(revision) => PbEntryKind::RulesRevision(*revision),
        EntryKind::LostSessionsExpired => PbEntryKind::HoldOffOver(pb::Plain {}),
    };
    pb::Entry { revision: entry.revision.0, epoch: entry.epoch.0, kind: Some(kind) }
}

/// Reads and checks an entry of the coordination log.
pub fn entry(from: pb::Entry) -> Result<Arc<Entry>, WireError> {
    let kind = match required("entry.kind", from.kind)? {
        PbEntryKind::Begin(from) => EntryKind::Begin(begin(from)?),
        PbEntryKind::Asked(from) => EntryKind::Request {
            from: (name("asked.node", &from.node)?, from.number),
            request: request::request(required("asked.request", from.request)?)?,
        },
        PbEntryKind::Expire(from) => EntryKind::Expire(session(from)),
        PbEntryKind::DelayOver(from) => EntryKind::ReservationExpired {
            path: path("delay_over.path", &from.path)?,
            since: Revision(from.since_revision),
        },
        PbEntryKind::Overdue(from) => EntryKind::BarrierTimedOut {
            path: path("overdue.path", &from.path)?,
            generation: from.generation,
            timer: barrier::timer(from.timer)?,
        },
        PbEntryKind::RulesRevision(revision) => EntryKind::Rules(revision),
        PbEntryKind::HoldOffOver(pb::Plain {}) => EntryKind::LostSessionsExpired,
    };
    Ok(Arc::new(Entry { revision: Revision(from.revision), epoch: Epoch(from.epoch), kind }))
}
