//! Converts the records of the coordination state to and from protobuf.

use std::sync::Arc;

use quorate_core::{
    coordination::{
        Record,
        state::{Clock, CompletedRequest, Holder, Reservation, Session, Waiter},
    },
    types::{Duration, Epoch, Revision},
    wire::Opening,
};
use quorate_proto::peer::v1::{self as pb, clock_record::Clock as PbClock, record::Kind};

use super::{
    barrier::{barrier, barrier_to_pb, part, part_to_pb, timer, timer_to_pb},
    common::{begin, begin_to_pb, delay_to_pb, path, session, session_to_pb},
    request::{kind, kind_to_pb, mode, mode_to_pb, opening, opening_to_pb, secret},
    response::{done, done_to_pb},
};
use crate::{
    bounds::{WireError, list, required, text},
    primitives::{nanos, token, token_to_pb},
};

/// Converts a record of the coordination state to protobuf.
pub fn record_to_pb(record: &Record) -> pb::Record {
    let kind = match record {
        Record::Head { origin, epoch, begin, revision, generations, held_off, rules_revision, has_barrier_results } => {
            Kind::Head(pb::StateHead {
                origin_epoch: origin.0,
                epoch: epoch.0,
                begin: begin.as_ref().map(begin_to_pb),
                revision: revision.0,
                generations: *generations,
                held_off: *held_off,
                rules_revision: *rules_revision,
                has_barrier_results: *has_barrier_results,
            })
        }
        Record::Session(state) => Kind::Session(session_record_to_pb(state)),
        Record::Name { path, kind, delayed } => Kind::Name(pb::NameRecord {
            path: path.to_string(),
            kind: kind_to_pb(*kind),
            delayed_since_revision: delayed.map(|delay| delay.since.0).unwrap_or_default(),
            delayed_nanos: delayed.map(|delay| nanos(delay.time)).unwrap_or_default(),
            delayed_token: delayed.map(|delay| token_to_pb(delay.token)),
            delayed_secret: delayed.map(|delay| delay.secret.0.to_vec()).unwrap_or_default(),
        }),
        Record::Holder { path, session, holder } => Kind::Holder(pb::HolderRecord {
            path: path.to_string(),
            session: Some(session_to_pb(*session)),
            mode: Some(mode_to_pb(holder.mode)),
            token: Some(token_to_pb(holder.token)),
            value: holder.value.to_vec(),
            modified_revision: holder.modified.0,
            delay_nanos: nanos(holder.delay),
        }),
        Record::Waiter { path, position: place, waiter } => Kind::Waiter(pb::WaiterRecord {
            path: path.to_string(),
            place_revision: place.0,
            session: Some(session_to_pb(waiter.session)),
            mode: Some(mode_to_pb(waiter.mode)),
            value: waiter.value.to_vec(),
            delay_nanos: nanos(waiter.delay),
        }),
        Record::Barrier { path, barrier } => Kind::Barrier(barrier_to_pb(path, barrier)),
        Record::BarrierPart { path, part } => Kind::BarrierPart(part_to_pb(path, part)),
        Record::Visit { path, session, participant } => Kind::Visit(pb::VisitRecord {
            path: path.to_string(),
            session: Some(session_to_pb(*session)),
            participant: participant.to_string(),
        }),
        Record::Clock(clock) => Kind::Clock(clock_to_pb(clock)),
    };
    pb::Record { kind: Some(kind) }
}

/// Reads and checks a record of the coordination state.
pub fn record(from: pb::Record) -> Result<Record, WireError> {
    Ok(match required("record.kind", from.kind)? {
        Kind::Head(from) => Record::Head {
            origin: Epoch(from.origin_epoch),
            epoch: Epoch(from.epoch),
            begin: from.begin.map(begin).transpose()?,
            revision: Revision(from.revision),
            generations: from.generations,
            held_off: from.held_off,
            rules_revision: from.rules_revision,
            has_barrier_results: from.has_barrier_results,
        },
        Kind::Session(from) => Record::Session(session_record(from)?),
        Kind::Name(from) => {
            let since = Revision(from.delayed_since_revision);
            let delayed = (since.0 > 0).then(|| {
                let token = token(required("name.delayed_token", from.delayed_token)?);
                let secret = secret("name.delayed_secret", &from.delayed_secret)?;
                Ok(Reservation { since, time: Duration::from_nanos(from.delayed_nanos), token, secret })
            });
            let delayed = delayed.transpose()?;
            Record::Name { path: path("name.path", &from.path)?, kind: kind(from.kind)?, delayed }
        }
        Kind::Holder(from) => Record::Holder {
            path: path("holder.path", &from.path)?,
            session: session(required("holder.session", from.session)?),
            holder: Holder {
                mode: mode(from.mode),
                token: token(required("holder.token", from.token)?),
                value: from.value.into(),
                modified: Revision(from.modified_revision),
                delay: Duration::from_nanos(from.delay_nanos),
                // The label comes with the session.
                label: Arc::default(),
            },
        },
        Kind::Waiter(from) => Record::Waiter {
            path: path("waiter.path", &from.path)?,
            position: Revision(from.place_revision),
            waiter: Waiter {
                session: session(required("waiter.session", from.session)?),
                mode: mode(from.mode),
                value: from.value.into(),
                delay: Duration::from_nanos(from.delay_nanos),
            },
        },
        Kind::Barrier(from) => {
            Record::Barrier { path: path("barrier.path", &from.path)?, barrier: barrier(from)?.into() }
        }
        Kind::BarrierPart(from) => Record::BarrierPart { path: path("part.path", &from.path)?, part: part(from.part)? },
        Kind::Visit(from) => Record::Visit {
            path: path("visit.path", &from.path)?,
            session: session(required("visit.session", from.session)?),
            participant: text("visit.participant", from.participant)?.into(),
        },
        Kind::Clock(from) => Record::Clock(clock(from)?),
    })
}

fn session_record_to_pb(state: &Session) -> pb::SessionRecord {
    let Session { secret, ttl, label, group, client, node, member, .. } = state.clone();
    let remembered = |state: &CompletedRequest| pb::Remembered {
        id: state.id.to_string(),
        kind: u32::from(state.action.0),
        path: state.action.1.as_ref().map(ToString::to_string).unwrap_or_default(),
        outcome: Some(done_to_pb(&state.done)),
    };
    pb::SessionRecord {
        id: Some(session_to_pb(state.id)),
        account: state.account.to_string(),
        opening: Some(opening_to_pb(&Opening { ttl, secret, label, group, client, node, member })),
        request_id: state.request.as_deref().unwrap_or_default().to_owned(),
        done: state.done.iter().map(remembered).collect(),
    }
}

fn session_record(from: pb::SessionRecord) -> Result<Session, WireError> {
    let Opening { ttl, secret, label, group, client, node, member } =
        opening(required("session.opening", from.opening)?)?;
    let remembered = |from: pb::Remembered| {
        let kind = u8::try_from(from.kind);
        let kind = kind.map_err(|_| WireError::Unknown { field: "remembered.kind", value: i64::from(from.kind) })?;
        let about = if from.path.is_empty() { None } else { Some(path("remembered.path", &from.path)?) };
        let outcome = done(required("remembered.outcome", from.outcome)?)?;
        let id: Arc<str> = text("remembered.id", from.id)?.into();
        Ok(CompletedRequest { id: id.into(), action: (kind, about), done: outcome })
    };
    let request = text("session.request_id", from.request_id)?;
    Ok(Session {
        id: session(required("session.id", from.id)?),
        secret,
        ttl,
        label,
        group,
        client,
        account: text("session.account", from.account)?.into(),
        node,
        member,
        request: (!request.is_empty()).then(|| Arc::from(request)),
        names: <_>::default(),
        barriers: <_>::default(),
        done: list("session.done", from.done, remembered)?.into(),
    })
}

fn clock_to_pb(clock: &Clock) -> pb::ClockRecord {
    let (clock, remaining) = match clock {
        Clock::Session(id, remaining) => (PbClock::Session(session_to_pb(*id)), remaining),
        Clock::Delay(path, since, remaining) => (PbClock::Delay(delay_to_pb(path, *since)), remaining),
        Clock::Barrier(path, generation, timer, remaining) => {
            (PbClock::Barrier(timer_to_pb(path, *generation, *timer)), remaining)
        }
        Clock::HoldOff(remaining) => (PbClock::HoldOff(pb::Plain {}), remaining),
    };
    pb::ClockRecord { clock: Some(clock), left_nanos: nanos(*remaining) }
}

fn clock(from: pb::ClockRecord) -> Result<Clock, WireError> {
    let remaining = Duration::from_nanos(from.left_nanos);
    Ok(match required("clock", from.clock)? {
        PbClock::Session(id) => Clock::Session(session(id), remaining),
        PbClock::Delay(from) => Clock::Delay(path("clock.path", &from.path)?, Revision(from.since_revision), remaining),
        PbClock::Barrier(from) => {
            Clock::Barrier(path("clock.path", &from.path)?, from.generation, timer(from.timer)?, remaining)
        }
        PbClock::HoldOff(pb::Plain {}) => Clock::HoldOff(remaining),
    })
}
