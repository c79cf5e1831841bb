//! Converts the messages between coordination layers to and from protobuf.
//!
//! The schema keeps its released names: `CoordinationTalk` is a message, `sure_revision` is `committed`, `least_number`
//! is `first_pending`, and `HeldRevision` confirms entries. `Recall` asks what a node has of the log, and `Memory` is
//! the answer. `pair` means that sender and receiver alone are a majority, so entries are committed on receipt.

mod common;
mod record;
mod request;
mod response;

use std::sync::Arc;

use prost::Message;
use quorate_core::{
    types::{Epoch, Incarnation, Revision},
    wire::{Batch, CoordinationMessage, Entry, EntryKind, Head, Memory, Piece, Request},
};
use quorate_proto::peer::v1::{self as pb, coordination_talk::Talk as Kind, entry::Kind as PbEntryKind};

use self::common::{begin, begin_out, delay_out, overdue_out, path, session, session_out};
pub use self::record::{record, record_out};
use super::bounds::{WireError, list, name, required};

/// Encodes a standalone request as bytes.
#[must_use]
pub fn encode_request(from: &Request) -> Vec<u8> {
    request::request_out(from).encode_to_vec()
}

/// Decodes a standalone request.
///
/// # Errors
/// [`WireError`] for the first invalid field.
pub fn decode_request(from: Option<pb::ClientRequest>) -> Result<Request, WireError> {
    request::request(required("request", from)?)
}

pub(super) fn message_out(message: &CoordinationMessage) -> pb::CoordinationTalk {
    let (epoch, message) = match message {
        CoordinationMessage::Recall { epoch } => (epoch, Kind::Recall(pb::Recall {})),
        CoordinationMessage::Recalled { epoch, memory } => (epoch, Kind::Recalled(memory_out(memory))),
        CoordinationMessage::Fetch { epoch, after } => {
            let after_revision = after.unwrap_or_default().0;
            (epoch, Kind::Fetch(pb::Fetch { has_copy: after.is_some(), after_revision }))
        }
        CoordinationMessage::Entries(batch) => (&batch.epoch, Kind::Entries(batch_out(batch))),
        CoordinationMessage::Held { epoch, revision } => (epoch, Kind::HeldRevision(revision.0)),
        CoordinationMessage::Snapshot(piece) => (&piece.epoch, Kind::Piece(piece_out(piece))),
        CoordinationMessage::Ask { epoch, first_pending, requests } => {
            let convert = |(number, request): &(u64, _)| pb::NumberedRequest {
                number: *number,
                request: Some(request::request_out(request)),
            };
            let requests = requests.iter().map(convert).collect();
            (epoch, Kind::Ask(pb::Ask { least_number: *first_pending, requests }))
        }
        CoordinationMessage::Answers { epoch, denials } => {
            let convert = |(number, revision, denial): &(u64, Revision, _)| pb::NumberedAnswer {
                number: *number,
                revision: revision.0,
                denial: Some(response::denial_out(denial)),
            };
            (epoch, Kind::Answers(pb::Answers { answers: denials.iter().map(convert).collect() }))
        }
    };
    pb::CoordinationTalk { epoch: epoch.0, talk: Some(message) }
}

pub(super) fn message(from: pb::CoordinationTalk) -> Result<CoordinationMessage, WireError> {
    let epoch = Epoch(from.epoch);
    Ok(match required("coordination.talk", from.talk)? {
        Kind::Recall(pb::Recall {}) => CoordinationMessage::Recall { epoch },
        Kind::Recalled(from) => CoordinationMessage::Recalled { epoch, memory: memory(from)? },
        Kind::Fetch(from) => {
            CoordinationMessage::Fetch { epoch, after: from.has_copy.then_some(Revision(from.after_revision)) }
        }
        Kind::Entries(from) => CoordinationMessage::Entries(batch(epoch, from)?),
        Kind::HeldRevision(revision) => CoordinationMessage::Held { epoch, revision: Revision(revision) },
        Kind::Piece(from) => CoordinationMessage::Snapshot(Piece {
            epoch,
            number: from.number,
            last: from.last,
            records: list("piece.records", from.records, record)?.into(),
            committed: Revision(from.sure_revision),
        }),
        Kind::Ask(from) => {
            let requests = list("ask.requests", from.requests, |from| {
                Ok((from.number, request::request(required("ask.request", from.request)?)?))
            })?;
            CoordinationMessage::Ask { epoch, first_pending: from.least_number, requests }
        }
        Kind::Answers(from) => {
            let denials = list("answers", from.answers, |from| {
                let denial = response::denial(required("answer.denial", from.denial)?)?;
                Ok((from.number, Revision(from.revision), denial))
            })?;
            CoordinationMessage::Answers { epoch, denials }
        }
    })
}

fn memory_out(memory: &Memory) -> pb::Memory {
    let head = memory.head.as_ref().map(|head| pb::Head {
        origin_epoch: head.origin.0,
        epoch: head.epoch.0,
        end_revision: head.end.0,
        sure_revision: head.committed.0,
        applied_revision: head.applied.0,
        begin: head.begin.as_ref().map(begin_out),
    });
    pb::Memory { started_incarnation: memory.started.0, head }
}

fn memory(from: pb::Memory) -> Result<Memory, WireError> {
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
    Ok(Memory { started: Incarnation(from.started_incarnation), head: from.head.map(head).transpose()? })
}

fn batch_out(batch: &Batch) -> pb::Entries {
    pb::Entries {
        after_revision: batch.after.0,
        entries: batch.entries.iter().map(|entry| entry_out(entry)).collect(),
        sure_revision: batch.committed.0,
        pair: batch.pair,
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
        pair: from.pair,
    })
}

fn piece_out(piece: &Piece) -> pb::Piece {
    pb::Piece {
        number: piece.number,
        last: piece.last,
        records: piece.records.iter().map(record_out).collect(),
        sure_revision: piece.committed.0,
    }
}

/// Converts an entry of the coordination log to protobuf.
pub fn entry_out(entry: &Entry) -> pb::Entry {
    let kind = match &entry.kind {
        EntryKind::Begin(begin) => PbEntryKind::Begin(begin_out(begin)),
        EntryKind::Request { from: (node, number), request } => PbEntryKind::Asked(pb::Asked {
            node: node.to_string(),
            number: *number,
            request: Some(request::request_out(request)),
        }),
        EntryKind::Expire(session) => PbEntryKind::Expire(session_out(*session)),
        EntryKind::DelayOver { path, since } => PbEntryKind::DelayOver(delay_out(path, *since)),
        EntryKind::Overdue { path, generation } => PbEntryKind::Overdue(overdue_out(path, *generation)),
        EntryKind::Rules(revision) => PbEntryKind::RulesRevision(*revision),
        EntryKind::HoldOffOver => PbEntryKind::HoldOffOver(pb::Plain {}),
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
        PbEntryKind::DelayOver(from) => {
            EntryKind::DelayOver { path: path("delay_over.path", &from.path)?, since: Revision(from.since_revision) }
        }
        PbEntryKind::Overdue(from) => {
            EntryKind::Overdue { path: path("overdue.path", &from.path)?, generation: from.generation }
        }
        PbEntryKind::RulesRevision(revision) => EntryKind::Rules(revision),
        PbEntryKind::HoldOffOver(pb::Plain {}) => EntryKind::HoldOffOver,
    };
    Ok(Arc::new(Entry { revision: Revision(from.revision), epoch: Epoch(from.epoch), kind }))
}
