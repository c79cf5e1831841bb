//! Converts sessions, names, locks, elections and barriers to messages of the public API.

use std::time::Duration;

use quorate_agent_runtime::driver::NodeReader;
use quorate_core::{
    access::PathFilter,
    coordination::{
        EndCause, State,
        state::{self, Binding},
    },
    types::{Path, Token},
    wire::{Departure, Mode, NameKind, Parties, Plan},
};
use quorate_proto::v1::{self, BarrierPlan, DeparturePolicy, EndReason, GroupParties, MemberParties, barrier_plan};

use super::{map, page::first_texts, reasons::abort_text};

/// Converts a fencing token to its API message.
#[must_use]
pub fn token(token: Token) -> v1::Token {
    v1::Token { epoch: token.epoch.0, counter: token.counter }
}

/// Converts a binding, without the parts that the caller may not see.
#[must_use]
pub fn binding(binding: &Binding, filter: &PathFilter) -> v1::Binding {
    v1::Binding {
        path: binding.path.to_string(),
        kind: kind(binding.kind).into(),
        mode: mode(binding.mode).into(),
        session_id: binding.session.to_string(),
        value: binding.value.to_vec(),
        token: Some(token(binding.token)),
        modified_revision: binding.modified.0,
        session_label: free_text(&binding.label, filter),
    }
}

/// Estimates the bytes of a binding in a response.
#[must_use]
pub fn binding_size(binding: &v1::Binding) -> usize {
    128 + binding.path.len() + binding.value.len() + binding.session_label.len()
}

fn kind(kind: NameKind) -> v1::NameKind {
    match kind {
        NameKind::Binding => v1::NameKind::Binding,
        NameKind::Lock => v1::NameKind::Lock,
        NameKind::Election => v1::NameKind::Election,
    }
}

fn mode(mode: Mode) -> v1::NameMode {
    match mode {
        Mode::Exclusive => v1::NameMode::Exclusive,
        Mode::Shared => v1::NameMode::Shared,
        Mode::Counted(_) => v1::NameMode::Counted,
    }
}

/// Converts a duration to its API message.
#[must_use]
pub fn duration(span: Duration) -> Option<prost_types::Duration> {
    Some(map::duration(span))
}

/// Returns the visible bindings of all paths that begin with `prefix`, from a given path on.
pub fn bindings<'a>(
    state: &'a State,
    filter: &'a PathFilter,
    prefix: &'a str,
    from: &'a str,
) -> impl Iterator<Item = Binding> + 'a {
    let names = state.names_from(from.max(prefix)).take_while(move |(path, _)| path.as_str().starts_with(prefix));
    names
        .filter(|(path, _)| filter.is_visible(path.as_str()))
        .flat_map(|(path, name)| name.holders.keys().filter_map(move |session| name.binding(path, *session)))
}

/// Converts the reason for an end to its API value.
#[must_use]
pub fn end_reason(end: EndCause) -> EndReason {
    match end {
        EndCause::Closed => EndReason::Closed,
        EndCause::Expired => EndReason::Expired,
        EndCause::Lost => EndReason::Lost,
        EndCause::Ended => EndReason::Ended,
    }
}

fn count(items: usize) -> u32 {
    u32::try_from(items).unwrap_or(u32::MAX)
}

/// Returns a free text, such as the label of a session. The text may name a path, so it is empty for callers from whom
/// paths are hidden (A2).
#[must_use]
pub fn free_text(text: &str, filter: &PathFilter) -> String {
    if filter.is_unrestricted() { text.to_owned() } else { String::new() }
}

/// Converts a session, without the parts that the caller may not see.
#[must_use]
pub fn session(known: &state::Session, access: NodeReader<'_>, filter: &PathFilter) -> v1::Session {
    let [names, barriers] =
        [&known.names, &known.barriers].map(|paths| paths.iter().filter(|path| filter.is_visible(path.as_str())));
    v1::Session {
        session_id: known.id.to_string(),
        account: known.account.to_string(),
        label: free_text(&known.label, filter),
        group: free_text(&known.group, filter),
        ttl: duration(known.ttl),
        node_name: known.node.to_string(),
        left: access.session_remaining(known.id).and_then(duration),
        paths: first_texts(names.clone()),
        barrier_paths: first_texts(barriers.clone()),
        path_count: count(names.count()),
        barrier_path_count: count(barriers.count()),
    }
}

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

pub fn barrier(state: &State, path: &Path, known: &state::Barrier) -> v1::Barrier {
    let missing = state.missing(known);
    let past = known.past.iter().map(|past| v1::PastGeneration {
        generation: past.generation,
        released: past.released,
        broken: past.aborted.as_ref().map(abort_text).unwrap_or_default(),
    });
    v1::Barrier {
        path: path.to_string(),
        plan: Some(plan_message(&known.plan)),
        generation: known.generation,
        inside: known.phase == state::Phase::Inside,
        open: known.phase == state::Phase::Open,
        arrived_session_ids: first_texts(known.arrived.keys()),
        leaving_session_ids: first_texts(&known.leaving),
        arrived_count: count(known.arrived.len()),
        leaving_count: count(known.leaving.len()),
        missing: count(missing.count),
        missing_nodes: missing.nodes.iter().map(ToString::to_string).collect(),
        missing_session_ids: first_texts(&missing.sessions),
        past: past.collect(),
    }
}

fn plan_message(plan: &Plan) -> BarrierPlan {
    let parties = match &plan.parties {
        Parties::Count(count) => barrier_plan::Parties::Count(*count),
        Parties::Members { labels } => {
            barrier_plan::Parties::Members(MemberParties { labels: labels.iter().cloned().collect() })
        }
        Parties::Group { name, least } => {
            barrier_plan::Parties::Group(GroupParties { name: name.to_string(), least: *least })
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
