//! API errors, and their only conversion to gRPC: a canonical code and one `google.rpc.ErrorInfo`.

use std::collections::HashMap;

use quorate_agent_access::AccessError;
use quorate_agent_runtime::driver::HandleError;
use quorate_core::{
    StaleReason,
    coordination::AbortReason,
    request::{Certainty, Obstacle, RequestError},
    types::{Features, ServiceName},
    wire::{Denial, Mode, NameKind},
};
use quorate_proto::{ERROR_DOMAIN, v1::ErrorReason};
use tonic::{Code, Status};

use super::{
    barriers::{break_metadata, break_text},
    certainty,
    reasons::{field_and_range, limit_name},
};

/// Hint that tells an operator how to allow a host name.
const ALLOW_HOST_HINT: &str =
    "to allow a host name, add it to api.allowed_hosts (--api-allowed-host, QUORATE_API_ALLOWED_HOST)";

/// Why a call failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ApiError {
    /// A field of the request is missing, malformed or out of range. Nothing was changed.
    #[error("{field}: {problem}")]
    BadRequest {
        /// The field.
        field: &'static str,
        /// The fault, and the allowed values.
        problem: String,
    },
    /// No such node is known here.
    #[error("this agent knows no node '{name}'")]
    NodeNotFound {
        /// Its name.
        name: String,
    },
    /// The view has no node of this name.
    #[error("'{name}' is no member of the cluster now: check the name, or wait for the return of that node")]
    NotMember {
        /// The name.
        name: String,
    },
    /// The node has had no view since its start.
    #[error("this node has not joined a view since it started: retry, or ask another agent")]
    NoView,
    /// The agent is stopping.
    #[error("the agent is stopping")]
    Stopping,
    /// The cursor cannot be read.
    #[error("the cursor {0}: retry without a cursor")]
    BadCursor(&'static str),
    /// The page token cannot be read.
    #[error("the page token cannot be read, or belongs to another listing: start again from the first page")]
    BadPageToken,
    /// A limit of the agent was reached. Nothing was changed.
    #[error("limit reached: {resource}{}", limit.map(|limit| format!(" (at most {limit})")).unwrap_or_default())]
    LimitReached {
        /// The limited resource.
        resource: &'static str,
        /// The limit, if this agent knows it.
        limit: Option<usize>,
    },
    /// The node is evicted already, or is not evicted. Nothing was changed.
    #[error("node '{name}' {state}")]
    EvictionState {
        /// Its name.
        name: String,
        /// Its state.
        state: &'static str,
    },
    /// The cluster database has no leader in this node's view, or no majority. Nothing was changed.
    #[error("no quorum: this agent reaches no leader with a majority of the voters; nothing was changed")]
    QuorumLost,
    /// No agent represents this cluster in the cluster above now. Nothing was changed.
    #[error("this cluster has no quorum, or does not take part in the cluster above yet; nothing was changed")]
    NoSeat,
    /// The leader did not answer in time.
    #[error("the leader did not respond in time: the change may have been made, or may still be made")]
    OutcomeUnknown,
    /// The disk has not stored a forced cluster in time.
    #[error(
        "the disk of this node has not stored the new cluster yet: the node forms it as soon as the disk works, unless its agent is restarted first"
    )]
    ForcePending,
    /// Neither the copy of this node nor a leader can answer a local read.
    #[error(
        "this node has no quorum, and cannot open its own copy while its disk is full or fails: see `quorate status`"
    )]
    NoReadableCopy,
    /// The state of the cluster does not allow the call. Nothing was changed.
    #[error("{text}")]
    ClusterState {
        /// The state, in one word.
        state: &'static str,
        /// Description of the state, and the remedy.
        text: &'static str,
    },
    /// The backup cannot be restored. Nothing was changed.
    #[error("the backup cannot be restored: {0}")]
    BadBackup(String),
    /// The call conflicts with a concurrent change. Nothing was changed.
    #[error("{0}: nothing was changed")]
    Conflict(&'static str),
    /// Coordination has no leader, or this agent has no copy of its state yet. Nothing was changed.
    #[error("coordination unavailable: no leader, or still syncing")]
    NotServed,
    /// The leader of coordination denied the request. Nothing was changed.
    #[error("{}", denial_text(.0))]
    Denied(Denial),
    /// The barrier has another plan, which differs in these fields. Nothing was changed.
    #[error("barrier exists with different settings: {0}")]
    OtherPlan(String),
    /// A condition on a value does not hold. Nothing was changed.
    #[error("{}", match modified {
        0 => format!("there is no value at {path:?}"),
        modified => format!("the value at {path:?} was last changed at revision {modified}"),
    })]
    ValueChanged {
        /// The path of the value.
        path: String,
        /// Revision of the value's last change; 0 if there is no value.
        modified: u64,
    },
    /// The history of values no longer has a revision.
    #[error("revision {revision} is compacted: the oldest revision that can be read is {oldest}")]
    Compacted {
        /// The requested revision.
        revision: u64,
        /// The oldest revision that can be read.
        oldest: u64,
    },
    /// The caller has no such lease. Nothing was changed.
    #[error("lease {0} has expired, was revoked, never existed, or belongs to another account")]
    LeaseNotFound(u64),
    /// A retry came too late to learn the outcome of the first attempt.
    #[error(
        "the retry came too late to learn the outcome: an earlier attempt may have made the change, and this one has not"
    )]
    RequestForgotten,
    /// A request between agents failed.
    #[error("{0}")]
    Peer(String),
    /// The service definitions are invalid. Nothing was changed.
    #[error("{0}")]
    ServiceInvalid(String),
    /// There is no such service, instance or role. Nothing was changed.
    #[error("{}", missing_service_text(name))]
    ServiceNotFound {
        /// Its name.
        name: String,
    },
    /// An instance cannot run on a node, or would not stay there. Nothing was changed.
    #[error("{0}")]
    CannotMove(String),
    /// The request was sent to a host name that is not allowed. Nothing was changed.
    #[error("host name '{host}' is not allowed; {ALLOW_HOST_HINT}")]
    HostNotAllowed {
        /// The host, as the request has it.
        host: String,
    },
    /// The request was sent by a web page of a host that is not allowed. Nothing was changed.
    #[error("web page origin '{origin}' is not allowed; {ALLOW_HOST_HINT}")]
    OriginNotAllowed {
        /// The origin, as the request has it.
        origin: String,
    },
    /// Access control stopped the call. Nothing was changed.
    #[error("{0}")]
    Access(#[from] AccessError),
    /// A member does not support what the call needs. Nothing was changed.
    #[error(
        "member '{name}' does not support {features}: upgrade it, or remove the feature from its disabled_features"
    )]
    TooOld {
        /// The member.
        name: String,
        /// The features that the member lacks.
        features: Features,
    },
    /// A member cannot restart with its installed program. Nothing was changed.
    #[error("member '{name}' cannot restart: {reason}")]
    CannotRestart {
        /// The member.
        name: String,
        /// The reason.
        reason: String,
    },
    /// The call requires quorum, and the data of this agent may be out of date. Nothing was changed.
    #[error("this agent {0}, so its data may be out of date: ask another agent")]
    Stale(StaleReason),
    /// An agent without quorum is asked to evict a node. Nothing was changed.
    #[error(
        "this agent {0}, so it cannot tell whether the eviction ends quorum: ask another agent; end_quorum accepts the risk"
    )]
    EvictionWithoutQuorum(StaleReason),
    /// A new cluster of this node would discard changes that the named member has. Nothing was changed.
    #[error("{0} has later changes than this node: form the new cluster at {0}, or stop {0} to discard them")]
    Behind(String),
    /// The named member did not report whether it has later changes. Nothing was changed.
    #[error("{0} does not answer, and may have later changes than this node: retry, or stop {0} to discard them")]
    SilentMember(String),
    /// The departure of a member would end the quorum of the others. Nothing was changed.
    #[error(
        "without {name} the remaining nodes would lose quorum: {left} of {voters} voters remain and work, {needed} are needed; \
         end_quorum accepts that"
    )]
    EndsQuorum {
        /// The member.
        name: String,
        /// The number of voters that would remain.
        left: usize,
        /// The number of all voters.
        voters: usize,
        /// The number of voters that quorum needs.
        needed: usize,
    },
    /// The cluster has not decided in time whether a member may go. Nothing was changed.
    #[error("another node is still leaving, or the cluster is changing: retry, or skip this check with end_quorum")]
    DepartureUndecided,
    /// A fault of the agent itself.
    #[error("{0}")]
    Internal(&'static str),
}

fn missing_service_text(name: &str) -> String {
    match ServiceName::or_role(name).ok().filter(ServiceName::is_role) {
        Some(role) => format!("service '{}' does not exist, or has no promoted role", role.without_role()),
        None => format!("service '{name}' does not exist, or has no such instance"),
    }
}

/// Returns the error text for a denial.
fn denial_text(denial: &Denial) -> String {
    match denial {
        Denial::NoSession => "this call needs a session: open one first".into(),
        Denial::UnknownSession => "this session never existed in the cluster".into(),
        Denial::SessionEnded => "session ended: closed, expired, or ended by an operator".into(),
        Denial::SessionLost => "session lost: most voters restarted".into(),
        Denial::WrongSecret => "wrong session token: use the token that OpenSession returned".into(),
        Denial::Held { by } => format!("already held by session {by}"),
        Denial::Delayed => {
            "reserved for a while: the former holder's session expired or was lost; wait, or run: quorate free NAME \
             (--all-reserved when the cluster has lost all names)"
                .into()
        }
        Denial::NotHeld => "the session does not hold this name, or holds it under another token".into(),
        Denial::Changed { modified } if modified.0 == 0 => "the session has no binding of this name".into(),
        Denial::Changed { modified } => format!("the binding was last changed at revision {modified}"),
        Denial::OtherKind { kind } => format!("the name is already in use as {}", kind_text(*kind)),
        Denial::OtherMode { mode } => format!("the name is already in use with mode {}", mode_text(*mode)),
        Denial::Outdated(_) => AccessError::NoRules.to_string(),
        Denial::OtherPlan => "barrier exists with different settings".into(),
        Denial::OtherValue => "this session already waits at the barrier with another participant name or value".into(),
        Denial::Inside => "this session is still inside the barrier: leave it first".into(),
        Denial::NotThere => "barrier is empty, or this session has no place there: it has not entered, has \
                             passed already, or a newer session has taken over its participant"
            .into(),
        Denial::OtherGroup => "the barrier waits for a group, and this session does not belong to it".into(),
        Denial::Broken { generation, reason: AbortReason::Late, .. } => {
            format!("barrier generation {generation} is over: the others went on without this participant")
        }
        Denial::Broken { generation, reason, absent } => {
            format!("barrier generation {generation} was broken: {}", break_text(reason, absent))
        }
        Denial::Forgotten => "the barrier generation is over, and its result is no longer known".into(),
        Denial::OfAgent => {
            "the session belongs to an agent and its services: stop or move these services instead".into()
        }
        Denial::Uncertain => "the change may or may not have been made: this agent missed the result".into(),
        Denial::OutOfRange(kind) => {
            let (field, allowed) = field_and_range(*kind);
            format!("{field}: {allowed}")
        }
        Denial::OtherRequest => "request_id was already used for another request: use a new one".into(),
        Denial::Limit { what: resource, limit } => {
            format!("limit reached: {} (at most {limit})", limit_name(*resource))
        }
    }
}

fn kind_text(kind: NameKind) -> &'static str {
    match kind {
        NameKind::Binding => "a binding",
        NameKind::Lock => "a lock",
        NameKind::Election => "an election",
    }
}

fn mode_text(mode: Mode) -> String {
    match mode {
        Mode::Exclusive => "exclusive".into(),
        Mode::Shared => "shared".into(),
        Mode::Counted(limit) => format!("counted (at most {limit} holders)"),
    }
}

fn denial_code(denial: &Denial) -> (Code, ErrorReason) {
    match denial {
        Denial::NoSession => (Code::FailedPrecondition, ErrorReason::SessionRequired),
        Denial::UnknownSession => (Code::NotFound, ErrorReason::SessionUnknown),
        Denial::SessionEnded => (Code::FailedPrecondition, ErrorReason::SessionEnded),
        Denial::SessionLost => (Code::FailedPrecondition, ErrorReason::SessionLost),
        Denial::WrongSecret => (Code::PermissionDenied, ErrorReason::SessionTokenWrong),
        Denial::Held { .. } => (Code::FailedPrecondition, ErrorReason::NameHeld),
        Denial::Delayed => (Code::FailedPrecondition, ErrorReason::NameDelayed),
        Denial::NotHeld => (Code::FailedPrecondition, ErrorReason::NameNotHeld),
        Denial::Changed { .. } => (Code::Aborted, ErrorReason::NameChanged),
        Denial::OtherKind { .. } | Denial::OtherMode { .. } => (Code::FailedPrecondition, ErrorReason::NameMismatch),
        Denial::OtherPlan | Denial::OtherGroup | Denial::OtherValue | Denial::Inside => {
            (Code::FailedPrecondition, ErrorReason::BarrierMismatch)
        }
        Denial::NotThere => (Code::NotFound, ErrorReason::BarrierNotThere),
        Denial::Broken { .. } | Denial::Forgotten => (Code::Aborted, ErrorReason::BarrierBroken),
        Denial::OfAgent => (Code::FailedPrecondition, ErrorReason::ClusterState),
        Denial::Outdated(_) => (Code::Unavailable, ErrorReason::NotServed),
        Denial::Uncertain => (Code::Unavailable, ErrorReason::OutcomeUnknown),
        Denial::OutOfRange(_) => (Code::InvalidArgument, ErrorReason::BadRequest),
        Denial::OtherRequest => (Code::InvalidArgument, ErrorReason::RequestIdUsed),
        Denial::Limit { .. } => (Code::ResourceExhausted, ErrorReason::LimitReached),
    }
}

fn denial_metadata(denial: &Denial) -> Vec<(&'static str, String)> {
    match denial {
        Denial::Held { by } => vec![("session_id", by.to_string())],
        Denial::Changed { modified } => vec![("modified_revision", modified.to_string())],
        Denial::OutOfRange(kind) => vec![("field", field_and_range(*kind).0.to_owned())],
        Denial::Limit { what: resource, limit } => {
            vec![("limit_of", limit_name(*resource).to_owned()), ("limit", limit.to_string())]
        }
        Denial::Broken { generation, reason, absent } => break_metadata(*generation, reason, absent),
        Denial::OfAgent => vec![("state", "agent".to_owned())],
        Denial::Forgotten => vec![("why", "forgotten".to_owned())],
        _ => Vec::new(),
    }
}

impl ApiError {
    /// The disks have no space for more values.
    pub const DISK_FULL: Self = Self::LimitReached { resource: "free disk space", limit: None };

    /// Returns the error of a call whose earlier steps had this effect (C1).
    #[must_use]
    pub fn with_certainty(self, effect: Certainty) -> Self {
        let code = self.code_and_reason().0;
        // The cluster gives these refusals only after it has checked for an earlier attempt.
        let is_verdict = matches!(
            self,
            Self::ValueChanged { .. } | Self::LeaseNotFound(_) | Self::RequestForgotten | Self::Denied(_)
        );
        match effect {
            Certainty::Effect | Certainty::Unknown if code == Code::Unavailable => Self::OutcomeUnknown,
            Certainty::Unknown if !is_verdict && !matches!(code, Code::InvalidArgument | Code::Internal) => {
                Self::OutcomeUnknown
            }
            _ => self,
        }
    }

    /// Returns the error for an invalid field of the request.
    pub fn bad_request(field: &'static str, problem: impl Into<String>) -> Self {
        Self::BadRequest { field, problem: problem.into() }
    }

    /// Returns the error for a cluster that was never formed, and so has no database.
    #[must_use]
    pub fn unformed() -> Self {
        Self::ClusterState { state: "unformed", text: "the cluster was never formed, as far as this node knows" }
    }

    fn code_and_reason(&self) -> (Code, ErrorReason) {
        match self {
            Self::BadRequest { .. } => (Code::InvalidArgument, ErrorReason::BadRequest),
            Self::NodeNotFound { .. } | Self::NotMember { .. } => (Code::NotFound, ErrorReason::NodeNotFound),
            Self::NoView => (Code::Unavailable, ErrorReason::NoView),
            Self::Stopping => (Code::Unavailable, ErrorReason::Stopping),
            Self::BadCursor(_) => (Code::InvalidArgument, ErrorReason::BadCursor),
            Self::BadPageToken => (Code::InvalidArgument, ErrorReason::BadPageToken),
            Self::LimitReached { .. } | Self::Access(AccessError::Limit(..)) => {
                (Code::ResourceExhausted, ErrorReason::LimitReached)
            }
            Self::EvictionState { .. } => (Code::FailedPrecondition, ErrorReason::EvictionState),
            Self::NoReadableCopy | Self::QuorumLost | Self::NoSeat => (Code::Unavailable, ErrorReason::QuorumLost),
            Self::ForcePending | Self::OutcomeUnknown => (Code::Unavailable, ErrorReason::OutcomeUnknown),
            Self::Stale(_) | Self::EvictionWithoutQuorum(_) => (Code::Unavailable, ErrorReason::Stale),
            Self::ClusterState { .. }
            | Self::Behind(_)
            | Self::SilentMember(_)
            | Self::EndsQuorum { .. }
            | Self::TooOld { .. }
            | Self::CannotRestart { .. } => (Code::FailedPrecondition, ErrorReason::ClusterState),
            Self::BadBackup(_) => (Code::InvalidArgument, ErrorReason::BadBackup),
            Self::Conflict(_) => (Code::Aborted, ErrorReason::Conflict),
            Self::Access(AccessError::Denied { .. }) => (Code::PermissionDenied, ErrorReason::AccessDenied),
            Self::Access(AccessError::Key(_)) => (Code::Unauthenticated, ErrorReason::BadKey),
            Self::NotServed | Self::DepartureUndecided | Self::Access(AccessError::NoRules) => {
                (Code::Unavailable, ErrorReason::NotServed)
            }
            Self::Denied(denial) => denial_code(denial),
            Self::OtherPlan(_) => denial_code(&Denial::OtherPlan),
            Self::ValueChanged { .. } => (Code::Aborted, ErrorReason::ValueChanged),
            Self::ServiceInvalid(_) => (Code::InvalidArgument, ErrorReason::ServiceInvalid),
            Self::ServiceNotFound { .. } => (Code::NotFound, ErrorReason::ServiceNotFound),
            Self::CannotMove(_) => (Code::FailedPrecondition, ErrorReason::CannotMove),
            Self::HostNotAllowed { .. } | Self::OriginNotAllowed { .. } => {
                (Code::PermissionDenied, ErrorReason::HostNotAllowed)
            }
            Self::Compacted { .. } => (Code::OutOfRange, ErrorReason::RevisionCompacted),
            Self::LeaseNotFound(_) => (Code::NotFound, ErrorReason::LeaseNotFound),
            Self::RequestForgotten => (Code::FailedPrecondition, ErrorReason::RequestForgotten),
            Self::Internal(_) | Self::Peer(_) => (Code::Internal, ErrorReason::Internal),
        }
    }

    fn metadata(&self) -> HashMap<String, String> {
        let pairs: Vec<(&str, String)> = match self {
            Self::BadRequest { field, .. } => vec![("field", (*field).to_owned())],
            Self::NodeNotFound { name } | Self::NotMember { name } | Self::EvictionState { name, .. } => {
                vec![("node_name", name.clone())]
            }
            Self::ServiceNotFound { name } => vec![("service", name.clone())],
            Self::ValueChanged { path, modified } => {
                vec![("path", path.clone()), ("modified_revision", modified.to_string())]
            }
            Self::Compacted { oldest, .. } => vec![("oldest_revision", oldest.to_string())],
            Self::LeaseNotFound(id) => vec![("lease_id", id.to_string())],
            Self::ClusterState { state, .. } => vec![("state", (*state).to_owned())],
            Self::LimitReached { resource, limit } => {
                let limit = limit.map(|limit| ("limit", limit.to_string()));
                [("limit_of", (*resource).to_owned())].into_iter().chain(limit).collect()
            }
            Self::Access(AccessError::Denied { account, lacks, .. }) => {
                vec![("account", account.to_string()), ("lacks", lacks.clone())]
            }
            Self::Access(AccessError::Limit(resource, limit)) => {
                vec![("limit_of", (*resource).to_owned()), ("limit", limit.to_string())]
            }
            Self::TooOld { name, features } => {
                vec![("state", "too_old".to_owned()), ("node_name", name.clone()), ("feature", features.to_string())]
            }
            Self::Behind(name) | Self::SilentMember(name) => {
                vec![("state", "behind".to_owned()), ("node_name", name.clone())]
            }
            Self::EndsQuorum { name, .. } => vec![("state", "ends_quorum".to_owned()), ("node_name", name.clone())],
            Self::CannotRestart { name, .. } => {
                vec![("state", "cannot_restart".to_owned()), ("node_name", name.clone())]
            }
            Self::Denied(denial) => denial_metadata(denial),
            Self::HostNotAllowed { host } => vec![("host", host.clone())],
            Self::OriginNotAllowed { origin } => vec![("origin", origin.clone())],
            _ => Vec::new(),
        };
        pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Self {
        let error = error.with_certainty(certainty::current());
        let (code, reason) = error.code_and_reason();
        let name = reason.as_str_name();
        let name = name.strip_prefix("ERROR_REASON_").unwrap_or(name);
        super::status::with_error_info(code, error.to_string(), (name, ERROR_DOMAIN), error.metadata())
    }
}

impl From<RequestError> for ApiError {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::NotDone(Obstacle::Stopping) => Self::Stopping,
            RequestError::NotDone(Obstacle::Counting) => Self::ClusterState {
                state: "counting",
                text: "the values of this range are still being counted: repeat the deletion, or give it more time",
            },
            RequestError::NotDone(_) => Self::QuorumLost,
            RequestError::OutcomeUnknown => Self::OutcomeUnknown,
            RequestError::Refused(_) => AccessError::NoRules.into(),
            RequestError::Internal(cause) => Self::Peer(cause),
        }
    }
}

impl From<HandleError> for ApiError {
    fn from(error: HandleError) -> Self {
        match error {
            HandleError::Stopping => Self::Stopping,
            HandleError::Busy { limit } => Self::LimitReached { resource: "commands under way", limit: Some(limit) },
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tonic::{Code, Status};
    use tonic_types::StatusExt;

    use super::{ApiError, Certainty, certainty};

    #[tokio::test]
    async fn c1_later_error_does_not_hide_earlier_effect() {
        let unmet = ApiError::ValueChanged { path: "a".into(), modified: 1 };
        for (effect, error, reason) in [
            (Certainty::NoEffect, ApiError::QuorumLost, "QUORUM_LOST"),
            (Certainty::Effect, ApiError::QuorumLost, "OUTCOME_UNKNOWN"),
            (Certainty::Unknown, ApiError::Stopping, "OUTCOME_UNKNOWN"),
            (Certainty::Unknown, ApiError::Conflict("another change"), "OUTCOME_UNKNOWN"),
            (Certainty::Unknown, unmet, "VALUE_CHANGED"),
        ] {
            let call = certainty::scope(async {
                [effect, Certainty::NoEffect].into_iter().for_each(certainty::record);
                Status::from(error)
            });
            assert_eq!(call.await.get_details_error_info().unwrap().reason, reason);
        }
    }

    #[test]
    fn error_has_code_and_one_reason() {
        let status = Status::from(ApiError::bad_request("page_size", "is 7000; allowed is 1 to 1000"));
        assert_eq!(status.code(), Code::InvalidArgument);
        assert_eq!(status.message(), "page_size: is 7000; allowed is 1 to 1000");
        let info = status.get_details_error_info().unwrap();
        assert_eq!((info.reason.as_str(), info.domain.as_str()), ("BAD_REQUEST", "quorate.v1"));
        assert_eq!(info.metadata["field"], "page_size");
    }
}
