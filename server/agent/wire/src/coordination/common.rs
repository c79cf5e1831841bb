//! Protobuf conversions that the messages of coordination share.

use quorate_core::{
    types::{Duration, Epoch, Path, Revision, SessionId},
    wire::{Begin, Participant},
};
use quorate_proto::peer::v1 as pb;

use crate::{
    bounds::{WireError, list},
    primitives::{identity, identity_out, nanos, view_id, view_id_out},
    quorum::{labels, labels_out},
};

pub(super) fn begin_out(begin: &Begin) -> pb::Begin {
    let member = |member: &Participant| pb::Participant {
        identity: Some(identity_out(&member.identity)),
        labels: labels_out(&member.labels),
    };
    let members = begin.members.iter().map(member).collect();
    pb::Begin { view: Some(view_id_out(&begin.view)), members, over_nanos: nanos(begin.over) }
}

pub(super) fn begin(from: pb::Begin) -> Result<Begin, WireError> {
    let members: Vec<Participant> = list("begin.members", from.members, |from| {
        let identity = identity("begin.member", from.identity)?;
        Ok(Participant { identity, labels: labels(from.labels)? })
    })?;
    let over = Duration::from_nanos(from.over_nanos);
    Ok(Begin { view: view_id("begin.view", from.view)?, members: members.into(), over })
}

pub(super) fn delay_out(path: &Path, since: Revision) -> pb::DelayOver {
    pb::DelayOver { path: path.to_string(), since_revision: since.0 }
}

pub(super) fn overdue_out(path: &Path, generation: u64) -> pb::Overdue {
    pb::Overdue { path: path.to_string(), generation }
}

pub(super) fn session_out(session: SessionId) -> pb::SessionId {
    pb::SessionId { epoch: session.epoch.0, number: session.number }
}

pub(super) fn session(from: pb::SessionId) -> SessionId {
    SessionId { epoch: Epoch(from.epoch), number: from.number }
}

pub(super) fn path(field: &'static str, text: &str) -> Result<Path, WireError> {
    Path::new(text).map_err(|source| WireError::Path { field, source })
}
