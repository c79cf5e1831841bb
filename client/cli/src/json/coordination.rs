//! JSON output for sessions, names, locks, elections and barriers.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::{
    Session as OpenSession,
    v1::{self, name_change, session_change::Change},
};
use serde::Serialize;

use super::common::{Header, list, non_empty};
use super::object::objects;
use crate::formatting::{enum_name, seconds};

objects! {
    /// A fencing token.
    pub struct Token from(token: &v1::Token) {
        epoch: u64,
        counter: u64,
    }

    /// The binding of a name by one session.
    pub struct Binding from(binding: &v1::Binding) {
        path: String,
        kind: String = enum_name::<v1::NameKind>(binding.kind),
        mode: String = enum_name::<v1::NameMode>(binding.mode),
        session_id: String,
        /// The value as text; null if it is not text.
        value: Option<String> = String::from_utf8(binding.value.clone()).ok(),
        value_base64: String = STANDARD.encode(&binding.value),
        token: Option<Token> = binding.token.as_ref().map(Token::from),
        modified_revision: u64,
        session_label: Option<String> = non_empty(&binding.session_label),
    }

    /// `names`.
    pub struct Names from(response: &v1::ListNamesResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        bindings: Vec<Binding> = list(&response.bindings),
        all_reserved_seconds: Option<f64> = response.all_reserved_for.as_ref().and_then(seconds),
    }

    /// `lock --show`.
    pub struct Lock from(response: &v1::GetLockResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        holders: Vec<Binding> = list(&response.holders),
        waiting: u32,
        waiting_session_ids: Vec<String>,
        delayed: bool,
        reserved_seconds: Option<f64> = response.reserved_for.as_ref().and_then(seconds),
        holder_count: u32,
        limit: Option<u32> = (response.limit > 0).then_some(response.limit),
    }

    /// `elect --show`, and a line of `elect --observe`.
    pub struct Leader new(header: Option<&v1::ResponseHeader>, leader: Option<&v1::Binding>) {
        header: Option<Header> = header.map(Header::from),
        leader: Option<Binding> = leader.map(Binding::from),
    }

    /// A session.
    pub struct Session from(session: &v1::Session) {
        session_id: String,
        account: Option<String> = non_empty(&session.account),
        label: Option<String> = non_empty(&session.label),
        group: Option<String> = non_empty(&session.group),
        ttl_seconds: Option<f64> = session.ttl.as_ref().and_then(seconds),
        left_seconds: Option<f64> = session.left.as_ref().and_then(seconds),
        node_name: String,
        paths: Vec<String>,
        barrier_paths: Vec<String>,
    }

    /// An event of kind `barrier`.
    pub struct BarrierStep from(step: &v1::BarrierStep) {
        revision: u64,
        path: String,
        generation: u64,
        step: String = enum_name::<v1::BarrierStepKind>(step.kind),
        session_id: Option<String> = non_empty(&step.session_id),
        broken: Option<String> = non_empty(&step.broken),
    }

    /// `sessions`.
    pub struct Sessions from(response: &v1::ListSessionsResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        sessions: Vec<Session> = list(&response.sessions),
    }

    /// The state of a barrier.
    pub struct Barrier from(barrier: &v1::Barrier) {
        path: String,
        generation: u64,
        inside: bool,
        double: bool = barrier.plan.as_ref().is_some_and(|plan| plan.is_double),
        open: bool,
        stays_open: bool = barrier.plan.as_ref().is_some_and(|plan| plan.stays_open),
        arrived_session_ids: Vec<String>,
        leaving_session_ids: Vec<String>,
        missing: u32,
        missing_nodes: Vec<String>,
        missing_session_ids: Vec<String>,
        absent: Vec<AbsentParticipant> = list(&barrier.absent),
        past: Vec<PastGeneration> = list(&barrier.past),
    }

    /// A participant that is missing at a barrier.
    struct AbsentParticipant from(absent: &v1::AbsentParticipant) {
        name: Option<String> = non_empty(&absent.name),
        session_id: Option<String> = non_empty(&absent.session_id),
        node_name: Option<String> = non_empty(&absent.node_name),
        reason: String = enum_name::<v1::AbsenceReason>(absent.reason),
    }

    /// A participant that has passed a barrier.
    pub struct BarrierParticipant from(participant: &v1::BarrierParticipant) {
        name: Option<String> = non_empty(&participant.name),
        session_id: String,
        node_name: String,
        /// The value as text; null if it is not text.
        value: Option<String> = String::from_utf8(participant.value.clone()).ok(),
        value_base64: String = STANDARD.encode(&participant.value),
    }

    /// The result of a generation, without its token.
    pub struct BarrierResult from(result: &v1::BarrierResult) {
        rank: Option<u32>,
        size: u32,
        participants: Vec<BarrierParticipant> = list(&result.participants),
        absent: Vec<AbsentParticipant> = list(&result.absent),
        absent_total: u32,
    }

    /// The outcome of a past generation.
    struct PastGeneration from(past: &v1::PastGeneration) {
        generation: u64,
        released: bool,
        broken: Option<String> = non_empty(&past.broken),
    }

    /// `barrier list` and `barrier show`.
    pub struct Barriers new(header: Option<&v1::ResponseHeader>, barriers: &[v1::Barrier]) {
        header: Option<Header> = header.map(Header::from),
        barriers: Vec<Barrier> = list(barriers),
    }
}

/// `free` and `sessions end`.
#[derive(Debug, Default, Serialize)]
pub struct FreeOutput {
    /// The name; none when a session was ended, or all reserved names were freed.
    pub path: Option<String>,
    /// The sessions that were ended.
    pub ended_session_ids: Vec<String>,
    /// Time for which the names of those sessions stay reserved.
    pub reserved_seconds: Option<f64>,
}

impl FreeOutput {
    pub fn new(path: Option<&str>, ended_session_ids: Vec<String>, reserved: Option<&prost_types::Duration>) -> Self {
        Self { path: path.map(str::to_owned), ended_session_ids, reserved_seconds: reserved.and_then(seconds) }
    }
}

/// A line of `watch`.
#[derive(Debug, Serialize)]
pub struct NameChange<'a> {
    /// "snapshot", "bound" or "unbound".
    pub event: &'static str,
    pub cursor: &'a str,
    /// The reason for a snapshot, or for the unbinding of a name.
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bindings: Option<Vec<Binding>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<Binding>,
}

/// An event of kind `session`.
#[derive(Debug, Serialize)]
pub struct SessionChange {
    revision: u64,
    /// "opened", or the reason why the session ended.
    change: String,
    session_id: String,
    label: Option<String>,
}

impl From<&v1::SessionChange> for SessionChange {
    fn from(event: &v1::SessionChange) -> Self {
        let (change, session_id, label) = match &event.change {
            Some(Change::Opened(session)) => ("opened".to_owned(), &session.session_id, &session.label),
            Some(Change::Ended(ended)) => (enum_name::<v1::EndReason>(ended.reason), &ended.session_id, &ended.label),
            None => ("unknown".to_owned(), &String::new(), &String::new()),
        };
        Self { revision: event.revision, change, session_id: session_id.clone(), label: non_empty(label) }
    }
}

/// An event of kind `name`.
#[derive(Debug, Serialize)]
pub struct NameEvent {
    revision: u64,
    /// "bound", or the reason why the binding ended.
    change: String,
    binding: Option<Binding>,
}

impl From<&v1::NameChange> for NameEvent {
    fn from(event: &v1::NameChange) -> Self {
        let (change, binding) = match &event.change {
            Some(name_change::Change::Bound(binding)) => ("bound".to_owned(), Some(binding)),
            Some(name_change::Change::Unbound(unbound)) => {
                (enum_name::<v1::EndReason>(unbound.reason), unbound.binding.as_ref())
            }
            None => ("unknown".to_owned(), None),
        };
        Self { revision: event.revision, change, binding: binding.map(Binding::from) }
    }
}

/// `barrier close`.
#[derive(Debug, Serialize)]
pub struct ClosedBarrier<'a> {
    pub path: &'a str,
    pub open: bool,
}

/// Output of `lock`, `elect`, `bind` and `barrier enter` without a command.
#[derive(Debug, Serialize)]
pub struct GrantOutput<'a> {
    /// "held", "leading", "bound" or "passed".
    pub event: &'static str,
    pub path: &'a str,
    pub session_id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<Token>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<u64>,
    #[serde(flatten)]
    pub result: Option<BarrierResult>,
}

impl<'a> GrantOutput<'a> {
    pub fn new(event: &'static str, path: &'a str, session: &'a OpenSession) -> Self {
        Self { event, path, session_id: session.id(), token: None, generation: None, result: None }
    }
}
