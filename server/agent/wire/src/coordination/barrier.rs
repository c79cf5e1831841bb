//! Converts the plans, participants and states of barriers to and from protobuf.

use quorate_core::{
    coordination::state::{Arrivals, Barrier, BarrierPart, LastCall, Memory, PastGeneration, Phase},
    types::{Duration, Path, Revision, SessionId},
    wire::{
        AbortReason, Absence, Absences, Absentee, Arrival, BarrierTimer, Departure, Ending, Entrance, Outcome,
        ParticipantId, Parties, Plan,
    },
};
use quorate_proto::peer::v1::{
    self as pb, abortion::Why as PbAbortReason, barrier_outcome::Ending as PbEnding, barrier_part::Part,
    participant_id::Id, plan::Parties as PbParties,
};

use super::common::{path, session, session_to_pb};
use crate::{
    bounds::{WireError, list, name, names, required, text},
    primitives::{enum_conversions, nanos, token, token_to_pb},
    quorum::{labels, labels_to_pb},
};

enum_conversions!(departure_to_pb, departure, Departure, pb::Departure, "plan.departure", { Abort, Wait, Shrink });

enum_conversions!(absence_to_pb, absence, Absence, pb::Absence, "absentee.reason", { Late, Died, Left, Aborted });

pub(super) fn entrance_to_pb(entrance: &Entrance) -> pb::Enter {
    pb::Enter {
        path: entrance.path.to_string(),
        plan: Some(plan_to_pb(&entrance.plan)),
        node: entrance.node.to_string(),
        participant: entrance.participant.to_string(),
        generation: entrance.generation.unwrap_or_default(),
        value: entrance.value.to_vec(),
        call: entrance.call.as_deref().map(str::to_owned),
        has_results: entrance.has_results,
    }
}

pub(super) fn entrance(from: pb::Enter) -> Result<Entrance, WireError> {
    Ok(Entrance {
        path: path("enter.path", &from.path)?,
        plan: plan(required("enter.plan", from.plan)?)?,
        node: name("enter.node", &from.node)?,
        participant: text("enter.participant", from.participant)?.into(),
        generation: (from.generation > 0).then_some(from.generation),
        value: from.value.into(),
        call: from.call.map(|call| text("enter.call", call)).transpose()?.map(Into::into),
        has_results: from.has_results,
    })
}

fn plan_to_pb(plan: &Plan) -> pb::Plan {
    let parties = match &plan.parties {
        Parties::Count(count) => PbParties::Count(*count),
        Parties::Members { labels } => PbParties::Members(pb::Selector { labels: labels_to_pb(labels) }),
        Parties::Group { name, least } => PbParties::Group(pb::Group { name: name.to_string(), least: *least }),
        Parties::Rendezvous { least, most, last_call } => {
            PbParties::Rendezvous(pb::Rendezvous { least: *least, most: *most, last_call_nanos: nanos(*last_call) })
        }
    };
    pb::Plan {
        parties: Some(parties),
        double: plan.double,
        departure: departure_to_pb(plan.departure),
        deadline_nanos: plan.deadline.map_or(0, nanos),
        stays_open: plan.stays_open,
    }
}

fn plan(from: pb::Plan) -> Result<Plan, WireError> {
    let parties = match required("plan.parties", from.parties)? {
        PbParties::Count(count) => Parties::Count(count),
        PbParties::Members(from) => Parties::Members { labels: labels(from.labels)? },
        PbParties::Group(from) => Parties::Group { name: text("group.name", from.name)?.into(), least: from.least },
        PbParties::Rendezvous(pb::Rendezvous { least, most, last_call_nanos }) => {
            Parties::Rendezvous { least, most, last_call: Duration::from_nanos(last_call_nanos) }
        }
    };
    Ok(Plan {
        parties,
        double: from.double,
        departure: departure(from.departure)?,
        deadline: (from.deadline_nanos > 0).then(|| Duration::from_nanos(from.deadline_nanos)),
        stays_open: from.stays_open,
    })
}

pub(super) fn abort_reason_to_pb(reason: &AbortReason) -> pb::Abortion {
    let kind = match reason {
        AbortReason::Requested(reason) => PbAbortReason::Asked(reason.to_string()),
        AbortReason::Overdue => PbAbortReason::Overdue(pb::Plain {}),
        AbortReason::Departed(session) => PbAbortReason::Departed(session_to_pb(*session)),
        AbortReason::MemberDeparted(node) => PbAbortReason::Member(node.to_string()),
        AbortReason::Late => PbAbortReason::Late(pb::Plain {}),
    };
    pb::Abortion { why: Some(kind) }
}

pub(super) fn abort_reason(from: pb::Abortion) -> Result<AbortReason, WireError> {
    Ok(match required("abortion.why", from.why)? {
        PbAbortReason::Asked(reason) => AbortReason::Requested(text("abortion.asked", reason)?.into()),
        PbAbortReason::Overdue(pb::Plain {}) => AbortReason::Overdue,
        PbAbortReason::Departed(from) => AbortReason::Departed(session(from)),
        PbAbortReason::Member(node) => AbortReason::MemberDeparted(name("abortion.member", &node)?),
        PbAbortReason::Late(pb::Plain {}) => AbortReason::Late,
    })
}

pub(super) fn absences_to_pb(absences: &Absences) -> pb::Absences {
    pb::Absences { known: absences.known.iter().map(absentee_to_pb).collect(), count: absences.count }
}

pub(super) fn absences(from: Option<pb::Absences>) -> Result<Absences, WireError> {
    let pb::Absences { known, count } = from.unwrap_or_default();
    Ok(Absences { known: list("absences", known, absentee)?.into(), count })
}

fn absentee_to_pb(absentee: &Absentee) -> pb::Absentee {
    pb::Absentee {
        name: absentee.name.to_string(),
        session: absentee.session.map(session_to_pb),
        node: absentee.node.as_ref().map(ToString::to_string).unwrap_or_default(),
        reason: absence_to_pb(absentee.reason),
    }
}

fn absentee(from: pb::Absentee) -> Result<Absentee, WireError> {
    Ok(Absentee {
        name: text("absentee.name", from.name)?.into(),
        session: from.session.map(session),
        node: (!from.node.is_empty()).then(|| name("absentee.node", &from.node)).transpose()?,
        reason: absence(from.reason)?,
    })
}

pub(super) fn timer_to_pb(path: &Path, generation: u64, timer: BarrierTimer) -> pb::Overdue {
    let timer = match timer {
        BarrierTimer::Deadline => pb::BarrierTimer::Unspecified,
        BarrierTimer::LastCall => pb::BarrierTimer::LastCall,
        BarrierTimer::Unused => pb::BarrierTimer::Unused,
    };
    pb::Overdue { path: path.to_string(), generation, timer: timer.into() }
}

pub(super) fn timer(value: i32) -> Result<BarrierTimer, WireError> {
    match pb::BarrierTimer::try_from(value) {
        Ok(pb::BarrierTimer::Unspecified) => Ok(BarrierTimer::Deadline),
        Ok(pb::BarrierTimer::LastCall) => Ok(BarrierTimer::LastCall),
        Ok(pb::BarrierTimer::Unused) => Ok(BarrierTimer::Unused),
        Err(_) => Err(WireError::Unknown { field: "barrier.timer", value: i64::from(value) }),
    }
}

fn arrival_to_pb(arrival: &Arrival) -> pb::Arrival {
    pb::Arrival {
        session: Some(session_to_pb(arrival.session)),
        node: arrival.node.to_string(),
        participant: arrival.name.to_string(),
        value: arrival.value.to_vec(),
        call: arrival.call.as_deref().map(str::to_owned),
        since_revision: arrival.since.0,
        called_revision: arrival.called.0,
    }
}

fn arrival(from: pb::Arrival) -> Result<Arrival, WireError> {
    Ok(Arrival {
        session: session(required("arrival.session", from.session)?),
        node: name("arrival.node", &from.node)?,
        name: text("arrival.participant", from.participant)?.into(),
        value: from.value.into(),
        call: from.call.map(|call| text("arrival.call", call)).transpose()?.map(Into::into),
        since: Revision(from.since_revision),
        called: Revision(from.called_revision),
    })
}

fn id_to_pb(id: &ParticipantId) -> pb::ParticipantId {
    let id = match id {
        ParticipantId::Name(name) => Id::Name(name.to_string()),
        ParticipantId::Call(call) => Id::Call(call.to_string()),
        ParticipantId::Session(session) => Id::Session(session_to_pb(*session)),
    };
    pb::ParticipantId { id: Some(id) }
}

fn id(from: Option<pb::ParticipantId>) -> Result<ParticipantId, WireError> {
    Ok(match required("participant.id", from.and_then(|from| from.id))? {
        Id::Name(name) => ParticipantId::Name(text("participant.name", name)?.into()),
        Id::Call(call) => ParticipantId::Call(text("participant.call", call)?.into()),
        Id::Session(id) => ParticipantId::Session(session(id)),
    })
}

/// Converts a barrier without its parts.
pub(super) fn barrier_to_pb(path: &Path, barrier: &Barrier) -> pb::BarrierRecord {
    let past = |past: &PastGeneration| pb::PastGeneration {
        generation: past.generation,
        released: past.released,
        aborted: past.aborted.as_ref().map(abort_reason_to_pb),
    };
    let gone = |(id, absentee)| pb::Gone { participant: Some(id_to_pb(id)), absentee: Some(absentee_to_pb(absentee)) };
    let inside = barrier.phase == Phase::Inside;
    pb::BarrierRecord {
        path: path.to_string(),
        plan: Some(plan_to_pb(&barrier.plan)),
        generation: barrier.generation,
        inside,
        open: barrier.phase == Phase::Open,
        arrived: barrier.arrived().iter().map(arrival_to_pb).collect(),
        leaving: barrier.leaving.iter().copied().map(session_to_pb).collect(),
        early: barrier.waiting.iter().filter(|_| inside).map(arrival_to_pb).collect(),
        nodes: barrier.nodes.iter().map(ToString::to_string).collect(),
        wanted: barrier.wanted,
        past: barrier.past.iter().map(past).collect(),
        has_only_spares: barrier.phase == Phase::Gathering && !barrier.has_begun && !barrier.waiting.is_empty(),
        is_last_call_running: barrier.last_call == LastCall::Running,
        is_last_call_over: barrier.last_call == LastCall::Over,
        unconfirmed: barrier.unconfirmed.iter().copied().map(session_to_pb).collect(),
        breaks: barrier.memory.breaks,
        survivor_ranks: barrier.memory.survivors.iter().copied().collect(),
        awaited_ranks: barrier.memory.awaited.iter().copied().collect(),
        tells_names: barrier.memory.heard.is_some(),
        gone: barrier.memory.gone.iter().map(gone).collect(),
    }
}

pub(super) fn barrier(from: pb::BarrierRecord) -> Result<Barrier, WireError> {
    let past = |from: pb::PastGeneration| {
        let aborted = from.aborted.map(abort_reason).transpose()?;
        Ok(PastGeneration { generation: from.generation, released: from.released, aborted })
    };
    let gone = |from: pb::Gone| Ok((id(from.participant)?, absentee(required("gone.absentee", from.absentee)?)?));
    let sessions = |field, ids| list(field, ids, |id| Ok::<SessionId, _>(session(id))).map(FromIterator::from_iter);
    let arrived = Arrivals::from_iter(list("barrier.arrived", from.arrived, arrival)?);
    let early = Arrivals::from_iter(list("barrier.early", from.early, arrival)?);
    let (phase, waiting, inside) = match (from.inside, from.open) {
        (true, _) => (Phase::Inside, early, arrived),
        (false, true) => (Phase::Open, arrived, early),
        (false, false) => (Phase::Gathering, arrived, early),
    };
    let plan = plan(required("barrier.plan", from.plan)?)?;
    let has_begun = phase == Phase::Gathering && !waiting.is_empty() && !from.has_only_spares;
    Ok(Barrier {
        phase,
        waiting,
        inside,
        leaving: sessions("barrier.leaving", from.leaving)?,
        has_begun,
        nodes: names("barrier.nodes", from.nodes)?.into_iter().collect(),
        wanted: from.wanted,
        last_call: match (from.is_last_call_running, from.is_last_call_over) {
            (true, _) => LastCall::Running,
            (false, true) => LastCall::Over,
            (false, false) => LastCall::NotYet,
        },
        unconfirmed: sessions("barrier.unconfirmed", from.unconfirmed)?,
        past: list("barrier.past", from.past, past)?.into(),
        memory: Memory {
            breaks: from.breaks,
            survivors: from.survivor_ranks.into_iter().collect(),
            awaited: from.awaited_ranks.into_iter().collect(),
            gone: list("barrier.gone", from.gone, gone)?.into_iter().collect(),
            heard: from.tells_names.then(<_>::default),
            ..Memory::default()
        },
        ..Barrier::new(plan, from.generation)
    })
}

pub(super) fn part_to_pb(path: &Path, part: &BarrierPart) -> pb::BarrierPart {
    let part = match part {
        BarrierPart::Value(arrival) => Part::Value(arrival_to_pb(arrival)),
        BarrierPart::Participant(arrival) => Part::Participant(arrival_to_pb(arrival)),
        BarrierPart::Untold(id, generation) => {
            Part::Untold(pb::Untold { session: Some(session_to_pb(*id)), generation: *generation })
        }
        BarrierPart::Heard(name) => Part::Heard(name.to_string()),
        BarrierPart::Dropped(id) => Part::Dropped(id_to_pb(id)),
        BarrierPart::Outcome(outcome) => Part::Outcome(pb::BarrierOutcome {
            generation: outcome.generation,
            token: Some(token_to_pb(outcome.token)),
            ending: Some(match &outcome.ending {
                Ending::Passed => PbEnding::Passed(pb::Plain {}),
                Ending::Left => PbEnding::Left(pb::Plain {}),
                Ending::Broken(reason) => PbEnding::Broken(abort_reason_to_pb(reason)),
            }),
            absent: Some(absences_to_pb(&outcome.absent)),
        }),
    };
    pb::BarrierPart { path: path.to_string(), part: Some(part) }
}

pub(super) fn part(from: Option<Part>) -> Result<BarrierPart, WireError> {
    Ok(match required("barrier.part", from)? {
        Part::Value(from) => BarrierPart::Value(arrival(from)?),
        Part::Participant(from) => BarrierPart::Participant(arrival(from)?),
        Part::Untold(from) => BarrierPart::Untold(session(required("untold.session", from.session)?), from.generation),
        Part::Heard(name) => BarrierPart::Heard(text("barrier.heard", name)?.into()),
        Part::Dropped(from) => BarrierPart::Dropped(id(Some(from))?),
        Part::Outcome(from) => {
            let ending = match required("outcome.ending", from.ending)? {
                PbEnding::Passed(_) => Ending::Passed,
                PbEnding::Left(_) => Ending::Left,
                PbEnding::Broken(reason) => Ending::Broken(abort_reason(reason)?),
            };
            let token = token(required("outcome.token", from.token)?);
            BarrierPart::Outcome(Outcome::new(from.generation, token, ending, absences(from.absent)?))
        }
    })
}
