//! Converts the coordination requests of clients to and from protobuf.

use std::sync::Arc;

use quorate_core::{
    types::{Duration, Revision, Secret},
    wire::{Act, Claim, Mode, NameKind, Opening, Permission, Request},
};
use quorate_proto::peer::v1::{self as pb, client_request::Act as Kind};

use super::{
    barrier::{entrance, entrance_to_pb},
    common::{self, path, session, session_to_pb},
};
use crate::{
    bounds::{WireError, id, name, required, text},
    primitives::{enum_conversions, identity, identity_to_pb, nanos, token, token_to_pb},
};

enum_conversions!(kind_to_pb, kind, NameKind, pb::NameKind, "name.kind", { Binding, Lock, Election });

pub(super) fn request_to_pb(request: &Request) -> pb::ClientRequest {
    let (session, secret) =
        request.session.map(|(session, secret)| (session_to_pb(session), secret.0.to_vec())).unzip();
    let act = match &request.act {
        Act::Open(opening) => Kind::Open(opening_to_pb(opening)),
        Act::Renew => Kind::Renew(pb::Renew {}),
        Act::Close => Kind::Close(pb::CloseSession {}),
        Act::Bind { path, value, shared, expected } => Kind::Bind(pb::Bind {
            path: path.to_string(),
            value: value.to_vec(),
            shared: *shared,
            expected_revision: expected.map(|expected| expected.0),
        }),
        Act::Unbind { path, expected } => {
            Kind::Unbind(pb::Unbind { path: path.to_string(), expected_revision: expected.map(|expected| expected.0) })
        }
        Act::Acquire(claim) => Kind::Acquire(pb::Claimed {
            path: claim.path.to_string(),
            kind: kind_to_pb(claim.kind),
            mode: Some(mode_to_pb(claim.mode)),
            value: claim.value.to_vec(),
            wait: claim.wait,
            delay_nanos: nanos(claim.delay),
        }),
        Act::Release { path, kind, token } => Kind::Release(pb::Release {
            path: path.to_string(),
            token: token.map(token_to_pb),
            kind: kind_to_pb(*kind),
        }),
        Act::Proclaim { path, value } => Kind::Proclaim(pb::Proclaim { path: path.to_string(), value: value.to_vec() }),
        Act::Enter(entrance) => Kind::Enter(entrance_to_pb(entrance)),
        Act::Leave { path } => Kind::Leave(pb::Pass { path: path.to_string() }),
        Act::Abort { path, reason } => {
            Kind::Abort(pb::AbortBarrier { path: path.to_string(), reason: reason.to_string() })
        }
        Act::Sync => Kind::Sync(pb::Sync {}),
        Act::EndSession { session, at_once } => {
            Kind::EndSession(pb::EndSession { session: Some(session_to_pb(*session)), at_once: *at_once })
        }
        Act::EndReservation { path } => {
            let path = path.as_ref().map(ToString::to_string).unwrap_or_default();
            Kind::EndReservation(pb::EndReservation { path })
        }
        Act::HolderEnded { path, token } => {
            Kind::HolderEnded(pb::HolderEnded { path: path.to_string(), token: Some(token_to_pb(*token)) })
        }
    };
    let id = request.id.as_deref().unwrap_or_default().to_owned();
    let permission = request.permission.clone().map(|Permission { rules_revision, account, sessions, names }| {
        pb::Permission { rules_revision, account: account.to_string(), sessions, names }
    });
    pb::ClientRequest { session, permission, secret: secret.unwrap_or_default(), id, act: Some(act) }
}

pub(super) fn request(from: pb::ClientRequest) -> Result<Request, WireError> {
    let session = match from.session {
        Some(id) => Some((session(id), secret("request.secret", &from.secret)?)),
        None => None,
    };
    let act = match required("request.act", from.act)? {
        Kind::Open(from) => Act::Open(opening(from)?),
        Kind::Renew(pb::Renew {}) => Act::Renew,
        Kind::Close(pb::CloseSession {}) => Act::Close,
        Kind::Bind(from) => Act::Bind {
            path: path("bind.path", &from.path)?,
            value: from.value.into(),
            shared: from.shared,
            expected: from.expected_revision.map(Revision),
        },
        Kind::Unbind(from) => {
            Act::Unbind { path: path("unbind.path", &from.path)?, expected: from.expected_revision.map(Revision) }
        }
        Kind::Acquire(from) => Act::Acquire(Claim {
            path: path("acquire.path", &from.path)?,
            kind: kind(from.kind)?,
            mode: mode(from.mode),
            value: from.value.into(),
            wait: from.wait,
            delay: Duration::from_nanos(from.delay_nanos),
        }),
        Kind::Release(from) => Act::Release {
            path: path("release.path", &from.path)?,
            kind: kind(from.kind)?,
            token: from.token.map(token),
        },
        Kind::Proclaim(from) => Act::Proclaim { path: path("proclaim.path", &from.path)?, value: from.value.into() },
        Kind::Enter(from) => Act::Enter(entrance(from)?),
        Kind::Leave(from) => Act::Leave { path: path("leave.path", &from.path)? },
        Kind::Abort(from) => {
            Act::Abort { path: path("abort.path", &from.path)?, reason: text("abort.reason", from.reason)?.into() }
        }
        Kind::Sync(pb::Sync {}) => Act::Sync,
        Kind::EndSession(from) => Act::EndSession {
            session: common::session(required("end_session.session", from.session)?),
            at_once: from.at_once,
        },
        Kind::EndReservation(from) => Act::EndReservation {
            path: (!from.path.is_empty()).then(|| path("end_reservation.path", &from.path)).transpose()?,
        },
        Kind::HolderEnded(from) => Act::HolderEnded {
            path: path("holder_ended.path", &from.path)?,
            token: token(required("holder_ended.token", from.token)?),
        },
    };
    let id = text("request.id", from.id)?;
    let permission = from.permission.map(|pb::Permission { rules_revision, account, sessions, names }| {
        text("permission.account", account).map(|account| Permission {
            rules_revision,
            account: account.into(),
            sessions,
            names,
        })
    });
    Ok(Request { session, permission: permission.transpose()?, id: (!id.is_empty()).then(|| Arc::from(id)), act })
}

pub(super) fn opening_to_pb(opening: &Opening) -> pb::Opening {
    pb::Opening {
        ttl_nanos: nanos(opening.ttl),
        secret: opening.secret.0.to_vec(),
        label: opening.label.to_string(),
        group: opening.group.to_string(),
        client: opening.client.to_string(),
        node: opening.node.to_string(),
        member: opening.member.as_ref().map(identity_to_pb),
    }
}

pub(super) fn opening(from: pb::Opening) -> Result<Opening, WireError> {
    Ok(Opening {
        ttl: Duration::from_nanos(from.ttl_nanos),
        secret: secret("opening.secret", &from.secret)?,
        label: text("opening.label", from.label)?.into(),
        group: text("opening.group", from.group)?.into(),
        client: text("opening.client", from.client)?.into(),
        node: name("opening.node", &from.node)?,
        member: from.member.map(|member| identity("opening.member", Some(member))).transpose()?,
    })
}

pub(super) fn secret(field: &'static str, bytes: &[u8]) -> Result<Secret, WireError> {
    id(field, bytes).map(Secret)
}

pub(super) fn mode_to_pb(mode: Mode) -> pb::Mode {
    match mode {
        Mode::Exclusive => pb::Mode { shared: false, counted: 0 },
        Mode::Shared => pb::Mode { shared: true, counted: 0 },
        Mode::Counted(limit) => pb::Mode { shared: false, counted: limit },
    }
}

pub(super) fn mode(from: Option<pb::Mode>) -> Mode {
    match from {
        Some(pb::Mode { counted, .. }) if counted > 0 => Mode::Counted(counted),
        Some(pb::Mode { shared: true, .. }) => Mode::Shared,
        _ => Mode::Exclusive,
    }
}
