//! Converts the responses to coordination requests to and from protobuf.

use quorate_core::{
    types::{Duration, Revision},
    wire::{Absences, Denial, Done, LimitKind, RangeKind},
};
use quorate_proto::peer::v1::{self as pb, denial::Why, outcome::Done as Kind};

use super::{
    barrier::{abort_reason, abort_reason_to_pb, absences, absences_to_pb},
    common::{session, session_to_pb},
    request::{kind, kind_to_pb, mode, mode_to_pb, secret},
};
use crate::{
    bounds::{WireError, required},
    primitives::{enum_conversions, nanos, token, token_to_pb},
};

enum_conversions!(range_to_pb, range, RangeKind, pb::RangeKind, "denial.out_of_range", {
    Ttl, Delay, Holders, Parties, Generation
});

enum_conversions!(limit_to_pb, limit, LimitKind, pb::LimitKind, "denial.limit", {
    Sessions, ClientSessions, Names, SessionNames, ValueBytes, StateBytes, Holders, Queue, Participants, Requests,
    AccountSessions, AccountNames, BarrierValueBytes
});

/// Defines `denial_to_pb` and `plain`. Lists the denials without data, which have the same name in `PlainDenial`.
macro_rules! denial_conversions {
    ($($plain:ident),*) => {
        pub(super) fn denial_to_pb(denial: &Denial) -> pb::Denial {
            let kind = match denial {
                $(Denial::$plain => Why::Plain(pb::PlainDenial::$plain as i32),)*
                Denial::Outdated(revision) => Why::Outdated(*revision),
                Denial::Held { by } => Why::HeldBy(session_to_pb(*by)),
                Denial::Changed { modified } => Why::ChangedRevision(modified.0),
                Denial::OtherKind { kind } => Why::OtherKind(kind_to_pb(*kind)),
                Denial::OtherMode { mode } => Why::OtherMode(mode_to_pb(*mode)),
                Denial::OutOfRange(kind) => Why::OutOfRange(range_to_pb(*kind)),
                Denial::Broken { generation, reason, absent } => {
                    let (why, absent) = (Some(abort_reason_to_pb(reason)), Some(absences_to_pb(absent)));
                    Why::Broken(pb::Broken { generation: *generation, why, absent })
                }
                Denial::Limit { what, limit } => Why::Limit(pb::LimitReached { kind: limit_to_pb(*what), limit: *limit }),
            };
            pb::Denial { why: Some(kind) }
        }

        fn plain(value: i32) -> Result<Denial, WireError> {
            match pb::PlainDenial::try_from(value) {
                $(Ok(pb::PlainDenial::$plain) => Ok(Denial::$plain),)*
                _ => Err(WireError::Unknown { field: "denial.plain", value: i64::from(value) }),
            }
        }
    };
}

denial_conversions! {
    NoSession, UnknownSession, SessionEnded, SessionLost, WrongSecret, Delayed, NotHeld, OtherPlan, NotThere, OtherGroup,
    Forgotten, Uncertain, OtherRequest, OfAgent, OtherValue, Inside
}

pub(super) fn denial(from: pb::Denial) -> Result<Denial, WireError> {
    Ok(match required("denial.why", from.why)? {
        Why::Plain(from) => plain(from)?,
        Why::Outdated(revision) => Denial::Outdated(revision),
        Why::HeldBy(from) => Denial::Held { by: session(from) },
        Why::ChangedRevision(modified) => Denial::Changed { modified: Revision(modified) },
        Why::OtherKind(from) => Denial::OtherKind { kind: kind(from)? },
        Why::OtherMode(from) => Denial::OtherMode { mode: mode(Some(from)) },
        Why::OutOfRange(from) => Denial::OutOfRange(range(from)?),
        Why::Broken(from) => Denial::Broken {
            generation: from.generation,
            reason: abort_reason(required("broken.why", from.why)?)?,
            absent: absences(from.absent)?,
        },
        Why::Limit(from) => Denial::Limit { what: limit(from.kind)?, limit: from.limit },
    })
}

pub(super) fn done_to_pb(done: &Done) -> pb::Outcome {
    let plain = pb::Plain {};
    let entered_revision = if let Done::Entered { since, .. } = done { since.0 } else { 0 };
    let done = match done {
        Done::Opened { session, secret, ttl } => Kind::Opened(pb::Opened {
            session: Some(session_to_pb(*session)),
            secret: secret.0.to_vec(),
            ttl_nanos: nanos(*ttl),
        }),
        Done::Renewed { ttl } => Kind::RenewedTtlNanos(nanos(*ttl)),
        Done::Closed => Kind::Closed(plain),
        Done::Bound { token, modified } => {
            Kind::Bound(pb::BoundName { token: Some(token_to_pb(*token)), modified_revision: modified.0 })
        }
        Done::Unbound => Kind::Unbound(plain),
        Done::Held { token } => Kind::Held(token_to_pb(*token)),
        Done::Queued { ahead } => Kind::QueuedAhead(*ahead),
        Done::Released => Kind::Released(plain),
        Done::Proclaimed { modified } => Kind::ProclaimedRevision(modified.0),
        Done::Entered { generation, .. } | Done::Called { generation } => Kind::EnteredGeneration(*generation),
        Done::Passed { generation, .. } => Kind::PassedGeneration(*generation),
        Done::Leaving { generation } => Kind::LeavingGeneration(*generation),
        Done::Left { generation, .. } => Kind::LeftGeneration(*generation),
        Done::Aborted { generation } => Kind::AbortedGeneration(*generation),
        Done::Synced => Kind::Synced(plain),
    };
    pb::Outcome { done: Some(done), entered_revision }
}

pub(super) fn done(from: pb::Outcome) -> Result<Done, WireError> {
    Ok(match required("outcome.done", from.done)? {
        Kind::Opened(from) => Done::Opened {
            session: session(required("opened.session", from.session)?),
            secret: secret("opened.secret", &from.secret)?,
            ttl: Duration::from_nanos(from.ttl_nanos),
        },
        Kind::RenewedTtlNanos(ttl) => Done::Renewed { ttl: Duration::from_nanos(ttl) },
        Kind::Closed(_) => Done::Closed,
        Kind::Bound(from) => Done::Bound {
            token: token(required("bound.token", from.token)?),
            modified: Revision(from.modified_revision),
        },
        Kind::Unbound(_) => Done::Unbound,
        Kind::Held(from) => Done::Held { token: token(from) },
        Kind::QueuedAhead(ahead) => Done::Queued { ahead },
        Kind::Released(_) => Done::Released,
        Kind::ProclaimedRevision(modified) => Done::Proclaimed { modified: Revision(modified) },
        Kind::EnteredGeneration(generation) => Done::Entered { generation, since: Revision(from.entered_revision) },
        Kind::PassedGeneration(generation) => Done::Passed { generation, result: None },
        Kind::LeavingGeneration(generation) => Done::Leaving { generation },
        Kind::LeftGeneration(generation) => Done::Left { generation, absent: Absences::default() },
        Kind::AbortedGeneration(generation) => Done::Aborted { generation },
        Kind::Synced(_) => Done::Synced,
    })
}
