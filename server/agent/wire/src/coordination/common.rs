//! Protobuf conversions that the messages of coordination share.

use quorate_core::{
    types::{Duration, Epoch, Path, Revision, SessionId},
    wire::{Begin, Participant},
};
use quorate_proto::peer::v1 as pb;

use crate::{
    bounds::{WireError, list},
    primitives::{identity, identity_to_pb, nanos, view_id, view_id_to_pb},
    quorum::{labels, labels_to_pb},
};

pub(super) fn begin_to_pb(begin: &Begin) -> pb::Begin {
    let member = |member: &Participant| pb::Participant {
        identity: Some(identity_to_pb(&member.identity)),
        labels: labels_to_pb(&member.labels),
    };
    let members = begin.members.iter().map(member).collect();
    pb::Begin { view: Some(view_id_to_pb(&begin.view)), members, over_nanos: nanos(begin.over) }
}

pub(super) fn begin(from: pb::Begin) -> Result<Begin, WireError> {
    let members: Vec<Participant> = list("begin.members", from.members, |from| {
        let identity = identity("begin.member", from.identity)?;
        Ok(Participant { identity, labels: labels(from.labels)? })
    })?;
    let over = Duration::from_nanos(from.over_nanos);
    Ok(Begin { view: view_id("begin.view", from.view)?, members: members.into(), over })
}

pub(super) fn delay_to_pb(path: &Path, since: Revision) -> pb::DelayOver {
    pb::DelayOver { path: path.to_string(), since_revision: since.0 }
}

pub(super) fn session_to_pb(session: SessionId) -> pb::SessionId {
    pb::SessionId { epoch: session.epoch.0, number: session.number }
}

pub(super) fn session(from: pb::SessionId) -> SessionId {
    SessionId { epoch: Epoch(from.epoch), number: from.number }
}

pub(super) fn path(field: &'static str, text: &str) -> Result<Path, WireError> {
    Path::new(text).map_err(|source| WireError::Path { field, source })
}
