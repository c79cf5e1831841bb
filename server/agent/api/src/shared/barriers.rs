//! Converts barriers, their results and their errors to messages of the public API.

use quorate_core::{
    access::PathFilter,
    coordination::{
        State,
        state::{Barrier, Phase},
    },
    types::Path,
    wire::{AbortReason, Absence, Absences, Absentee, Departure, Outcome, ParticipantId, Parties, Plan},
};
use quorate_proto::v1::{
    self, AbsenceReason, BarrierPlan, DeparturePolicy, GroupParties, MemberParties, RendezvousParties, barrier_plan,
};

use super::{
    coordination::{count, duration, token},
    page::first_texts,
};

/// Number of absentees that an error names. Clients accept only 8 KiB of it.
const MAX_NAMED: usize = 8;

/// Returns the visible barriers whose paths begin with `prefix`, from a given path on.
pub fn barriers<'a>(
    state: &'a State,
    filter: &'a PathFilter,
    prefix: &'a str,
    from: &'a str,
) -> impl Iterator<Item = v1::Barrier> + 'a {
    let all = state.barriers_from(from.max(prefix)).take_while(move |(path, _)| path.as_str().starts_with(prefix));
    all.filter(|(path, _)| filter.is_visible(path.as_str())).map(|(path, known)| barrier(state, path, known))
}

/// Converts a barrier.
#[must_use]
pub fn barrier(state: &State, path: &Path, known: &Barrier) -> v1::Barrier {
    let missing = state.missing(known);
    let past = known.past.iter().map(|past| {
        let broken = past.aborted.as_ref().map(|reason| (reason, known.memory.absent_at_break(past.generation)));
        v1::PastGeneration {
            generation: past.generation,
            released: past.released,
            broken: broken.as_ref().map(|(reason, absent)| break_text(reason, absent)).unwrap_or_default(),
            absent: broken.map(|(_, absent)| absentees(&absent)).unwrap_or_default(),
        }
    });
    v1::Barrier {
        path: path.to_string(),
        plan: Some(plan(&known.plan)),
        generation: known.generation,
        inside: known.phase == Phase::Inside,
        open: known.phase == Phase::Open,
        arrived_session_ids: first_texts(known.arrived().iter().map(|arrival| arrival.session)),
        leaving_session_ids: first_texts(&known.leaving),
        arrived_count: count(known.arrived().len()),
        leaving_count: count(known.leaving.len()),
        missing: count(missing.count),
        missing_nodes: missing.nodes.iter().map(ToString::to_string).collect(),
        missing_session_ids: first_texts(&missing.sessions),
        past: past.collect(),
        absent: absentees(&missing.absent),
    }
}

fn plan(plan: &Plan) -> BarrierPlan {
    let parties = match &plan.parties {
        Parties::Count(count) => barrier_plan::Parties::Count(*count),
        Parties::Members { labels } => {
            barrier_plan::Parties::Members(MemberParties { labels: labels.iter().cloned().collect() })
        }
        Parties::Group { name, least } => {
            barrier_plan::Parties::Group(GroupParties { name: name.to_string(), least: *least })
        }
        &Parties::Rendezvous { least, most, last_call } => {
            barrier_plan::Parties::Rendezvous(RendezvousParties { least, most, last_call: duration(last_call) })
        }
    };
    let departure = match plan.departure {
        Departure::Abort => DeparturePolicy::Abort,
        Departure::Wait => DeparturePolicy::Wait,
        Departure::Shrink => DeparturePolicy::Shrink,
    };
    let deadline = plan.deadline.and_then(duration);
    let (is_double, stays_open) = (plan.double, plan.stays_open);
    BarrierPlan { parties: Some(parties), is_double, departure: departure.into(), deadline, stays_open }
}

/// Describes the settings in which the plan of a barrier differs from the one that a caller gave.
#[must_use]
pub fn differences(known: &Plan, given: &Plan) -> Vec<String> {
    let settings = |plan: &Plan| {
        let parties = match &plan.parties {
            Parties::Count(count) => format!("count {count}"),
            Parties::Members { labels } => format!("members with the labels {labels:?}"),
            Parties::Group { name, least } => format!("group {name:?} with least {least}"),
            Parties::Rendezvous { least, most, last_call } => {
                format!("rendezvous of {least} to {most} with last_call {last_call:?}")
            }
        };
        [
            parties,
            format!("is_double {}", plan.double),
            format!("departure {:?}", plan.departure).to_lowercase(),
            plan.deadline.map_or_else(|| "no deadline".into(), |deadline| format!("deadline {deadline:?}")),
            format!("stays_open {}", plan.stays_open),
        ]
    };
    let pairs = settings(known).into_iter().zip(settings(given));
    pairs.filter(|(known, given)| known != given).map(|(known, given)| format!("{known} instead of {given}")).collect()
}

/// Converts a result for one caller. Without participants, its size does not grow with the barrier.
#[must_use]
pub fn result(outcome: &Outcome, caller: &ParticipantId, with_participants: bool) -> v1::BarrierResult {
    let listed = if with_participants { outcome.participants() } else { &[] };
    let participants = listed.iter().map(|participant| v1::BarrierParticipant {
        name: participant.name.to_string(),
        session_id: participant.session.to_string(),
        node_name: participant.node.to_string(),
        value: participant.value.to_vec(),
    });
    v1::BarrierResult {
        token: Some(token(outcome.token)),
        rank: outcome.rank(caller),
        size: count(outcome.participants().len()),
        participants: participants.collect(),
        absent: absentees(&if with_participants { outcome.absent.clone() } else { outcome.absent.brief() }),
        absent_total: outcome.absent.count,
    }
}

/// Converts the absentees that are known.
#[must_use]
pub fn absentees(absent: &Absences) -> Vec<v1::AbsentParticipant> {
    let convert = |absentee: &Absentee| v1::AbsentParticipant {
        name: absentee.name.to_string(),
        session_id: absentee.session.map(|session| session.to_string()).unwrap_or_default(),
        node_name: absentee.node.as_ref().map(ToString::to_string).unwrap_or_default(),
        reason: i32::from(match absentee.reason {
            Absence::Late => AbsenceReason::Late,
            Absence::Died => AbsenceReason::Died,
            Absence::Left => AbsenceReason::Left,
            Absence::Aborted => AbsenceReason::Aborted,
        }),
    };
    absent.known.iter().map(convert).collect()
}

/// Describes why a generation was broken, and by whom (B5).
#[must_use]
pub fn break_text(reason: &AbortReason, absent: &Absences) -> String {
    match (reason, absent.known.first()) {
        (AbortReason::Requested(reason), Some(culprit)) => format!("aborted: {reason}, by {}", describe(culprit)),
        (AbortReason::Requested(reason), None) => format!("aborted: {reason}"),
        (AbortReason::Departed(_), Some(culprit)) => describe(culprit),
        (AbortReason::Departed(session), None) => format!("session {session} ended"),
        (AbortReason::MemberDeparted(node), _) => format!("node {node} left the view"),
        (AbortReason::Late, _) => "the others went on without this participant".to_owned(),
        (AbortReason::Overdue, _) => {
            let named: Vec<String> = absent.known.iter().take(MAX_NAMED).map(describe).collect();
            let missing = match (named.join(", "), (absent.count as usize).saturating_sub(named.len())) {
                (named, 0) if named.is_empty() => String::new(),
                (named, 0) => format!("; missing: {named}"),
                (named, more) if named.is_empty() => format!("; {more} missing"),
                (named, more) => format!("; missing: {named}, and {more} more"),
            };
            format!("not all participants arrived in time{missing}")
        }
    }
}

/// Returns the metadata of the error for a broken generation.
#[must_use]
pub fn break_metadata(generation: u64, reason: &AbortReason, absent: &Absences) -> Vec<(&'static str, String)> {
    let (why, has_culprit) = match reason {
        AbortReason::Requested(_) => ("aborted", true),
        AbortReason::Departed(_) | AbortReason::MemberDeparted(_) => ("departed", true),
        AbortReason::Overdue => ("overdue", false),
        AbortReason::Late => ("late", false),
    };
    let culprit = absent.known.first().filter(|_| has_culprit).map(|culprit| ("participant", label(culprit)));
    let missing = absent.known.iter().filter(|absentee| absentee.reason != Absence::Aborted).take(MAX_NAMED);
    let missing = serde_json::Value::from_iter(missing.map(label)).to_string();
    let always = [("generation", generation.to_string()), ("why", why.to_owned()), ("missing", missing)];
    always.into_iter().chain(culprit).collect()
}

/// The name of an absentee, or else the id of its session, or else the name of its node.
fn label(absentee: &Absentee) -> String {
    match absentee {
        Absentee { name, .. } if !name.is_empty() => name.to_string(),
        Absentee { session: Some(session), .. } => session.to_string(),
        Absentee { node, .. } => node.as_ref().map(ToString::to_string).unwrap_or_default(),
    }
}

fn describe(absentee: &Absentee) -> String {
    let who = match absentee {
        Absentee { name, .. } if !name.is_empty() => format!("'{name}'"),
        Absentee { session: Some(session), node: Some(node), .. } => format!("session {session} at {node}"),
        Absentee { session: Some(session), .. } => format!("session {session}"),
        Absentee { .. } => format!("node {}", label(absentee)),
    };
    match absentee.reason {
        Absence::Late | Absence::Aborted => who,
        Absence::Died => format!("{who} died"),
        Absence::Left => format!("{who} left"),
    }
}
