//! Converts sessions, names, locks and elections to messages of the public API.

use std::time::Duration;

use quorate_core::{
    access::PathFilter,
    coordination::{
        EndCause, RemainingTimes, State,
        state::{self, Binding},
    },
    types::Token,
    wire::{Mode, NameKind},
};
use quorate_proto::v1::{self, EndReason};

use super::{map, page::first_texts};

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

/// Converts a number of items.
#[must_use]
pub fn count(items: usize) -> u32 {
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
pub fn session(known: &state::Session, times: &RemainingTimes, filter: &PathFilter) -> v1::Session {
    let [names, barriers] =
        [&known.names, &known.barriers].map(|paths| paths.iter().filter(|path| filter.is_visible(path.as_str())));
    v1::Session {
        session_id: known.id.to_string(),
        account: known.account.to_string(),
        label: free_text(&known.label, filter),
        group: free_text(&known.group, filter),
        ttl: duration(known.ttl),
        node_name: known.node.to_string(),
        left: times.of_session(known.id).and_then(duration),
        paths: first_texts(names.clone()),
        barrier_paths: first_texts(barriers.clone()),
        path_count: count(names.count()),
        barrier_path_count: count(barriers.count()),
    }
}
