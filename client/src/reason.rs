//! Typed reasons for which an agent refuses a call.

use std::fmt;

use quorate_proto::ERROR_DOMAIN;
use quorate_proto::v1::ErrorReason;
use tonic_types::StatusExt;

/// Prefix of each name in [`ErrorReason`].
const PREFIX: &str = "ERROR_REASON_";

/// The documented reason of an error, from the `google.rpc.ErrorInfo` that every error of an agent carries.
///
/// Match on this, never on a message. [`ErrorReason`] says what each one means and whether a retry helps.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Reason {
    /// A field of the request is missing, malformed or out of range. Do not retry.
    BadRequest,
    /// The answering node knows no node of that name.
    NodeNotFound,
    /// The answering node has had no view since it started. Retry, or ask another node.
    NoView,
    /// The agent is stopping or leaving the cluster. Ask another node.
    Stopping,
    /// The cursor cannot be read, or belongs to another cluster. Start without one.
    BadCursor,
    /// The page token cannot be read. Start again from the first page.
    BadPageToken,
    /// A limit of the agent was reached. Retry with backoff.
    LimitReached,
    /// The node is evicted already, or is not evicted.
    EvictionState,
    /// The view changed before the call was done. Retry after reading the new view.
    ViewChanged,
    /// A fault of the agent itself; its log has details.
    Internal,
    /// No leader of the cluster database could be reached. Nothing was changed. Retry when there is quorum.
    QuorumLost,
    /// The change may or may not have been made. A new call is a new request, so read first unless the change is
    /// idempotent.
    OutcomeUnknown,
    /// The state of the cluster does not allow the call: the cluster has a majority, is in transition or was never
    /// formed, or the node does not vote. Nothing was changed.
    ClusterState,
    /// The file cannot be restored: it is not a backup, is damaged, or is of a later version or another cluster.
    /// Nothing was changed.
    BadBackup,
    /// Another caller made a conflicting change at the same time. Nothing was changed. Retry.
    Conflict,
    /// Sessions, names and barriers have no leader at present. Nothing was changed. Retry, or ask another node.
    NotServed,
    /// The call needs a session.
    SessionRequired,
    /// The session never existed in this cluster.
    SessionUnknown,
    /// The session was closed, or it expired. Open a new session.
    SessionEnded,
    /// The session was lost when a majority of the voters lost their memory. Open a new session.
    SessionLost,
    /// The token that proves ownership of the session is wrong.
    SessionTokenWrong,
    /// Another session holds the name. Nothing was changed.
    NameHeld,
    /// A condition on a value does not hold; the metadata says which value was changed, and when.
    ValueChanged,
    /// The name is reserved for a while after its holder expired. Retry later, or queue.
    NameDelayed,
    /// The session does not hold the name, or not by that token. Nothing was changed.
    NameNotHeld,
    /// The binding was last changed at another revision than expected. Nothing was changed. Read it and retry.
    NameChanged,
    /// The name has another use (binding, lock or election), or another mode. Nothing was changed.
    NameMismatch,
    /// The barrier exists with different settings, or waits for a group that the session is not in. Nothing was
    /// changed.
    BarrierMismatch,
    /// The barrier has no participants, or the session is not one of them.
    BarrierNotThere,
    /// The generation of the barrier ended without passing.
    BarrierBroken,
    /// The request id was used for another request of the session. Nothing was changed.
    RequestIdUsed,
    /// The service definitions are invalid; the message lists all errors. Nothing was changed. Do not retry.
    ServiceInvalid,
    /// There is no service or instance of that name. Nothing was changed.
    ServiceNotFound,
    /// The instance cannot run on that node, or would not stay there. Nothing was changed.
    CannotMove,
    /// The agent does not allow the host name of the request, or the origin of the web page that sent it. Nothing was changed.
    HostNotAllowed,
    /// The access rules do not allow the call. The metadata names the account, and what it lacks.
    AccessDenied,
    /// The access key is unknown, revoked or expired, or was sent to another machine without TLS.
    BadKey,
    /// The agent is cut off or has not joined, and the call requires quorum. Nothing was changed. Ask another agent.
    Stale,
    /// The history of durable values no longer has this revision. Read the current revision instead.
    RevisionCompacted,
    /// The lease has ended, never existed, or belongs to another account. Nothing was changed.
    LeaseNotFound,
    /// The retry came too late for the cluster to tell whether the change was made. Do not retry: read the values.
    RequestForgotten,
    /// A reason that this version of the client does not know, as the agent wrote it.
    Unknown(String),
}

impl Reason {
    /// Returns the wire form of the reason, such as `NO_VIEW`.
    pub fn as_str(&self) -> &str {
        let known = match self {
            Self::BadRequest => ErrorReason::BadRequest,
            Self::NodeNotFound => ErrorReason::NodeNotFound,
            Self::NoView => ErrorReason::NoView,
            Self::Stopping => ErrorReason::Stopping,
            Self::BadCursor => ErrorReason::BadCursor,
            Self::BadPageToken => ErrorReason::BadPageToken,
            Self::LimitReached => ErrorReason::LimitReached,
            Self::EvictionState => ErrorReason::EvictionState,
            Self::ViewChanged => ErrorReason::ViewChanged,
            Self::Internal => ErrorReason::Internal,
            Self::QuorumLost => ErrorReason::QuorumLost,
            Self::OutcomeUnknown => ErrorReason::OutcomeUnknown,
            Self::ClusterState => ErrorReason::ClusterState,
            Self::BadBackup => ErrorReason::BadBackup,
            Self::Conflict => ErrorReason::Conflict,
            Self::NotServed => ErrorReason::NotServed,
            Self::SessionRequired => ErrorReason::SessionRequired,
            Self::SessionUnknown => ErrorReason::SessionUnknown,
            Self::SessionEnded => ErrorReason::SessionEnded,
            Self::SessionLost => ErrorReason::SessionLost,
            Self::SessionTokenWrong => ErrorReason::SessionTokenWrong,
            Self::NameHeld => ErrorReason::NameHeld,
            Self::ValueChanged => ErrorReason::ValueChanged,
            Self::NameDelayed => ErrorReason::NameDelayed,
            Self::NameNotHeld => ErrorReason::NameNotHeld,
            Self::NameChanged => ErrorReason::NameChanged,
            Self::NameMismatch => ErrorReason::NameMismatch,
            Self::BarrierMismatch => ErrorReason::BarrierMismatch,
            Self::BarrierNotThere => ErrorReason::BarrierNotThere,
            Self::BarrierBroken => ErrorReason::BarrierBroken,
            Self::RequestIdUsed => ErrorReason::RequestIdUsed,
            Self::ServiceInvalid => ErrorReason::ServiceInvalid,
            Self::ServiceNotFound => ErrorReason::ServiceNotFound,
            Self::CannotMove => ErrorReason::CannotMove,
            Self::HostNotAllowed => ErrorReason::HostNotAllowed,
            Self::AccessDenied => ErrorReason::AccessDenied,
            Self::BadKey => ErrorReason::BadKey,
            Self::Stale => ErrorReason::Stale,
            Self::RevisionCompacted => ErrorReason::RevisionCompacted,
            Self::LeaseNotFound => ErrorReason::LeaseNotFound,
            Self::RequestForgotten => ErrorReason::RequestForgotten,
            Self::Unknown(text) => return text,
        };
        known.as_str_name().trim_start_matches(PREFIX)
    }

    /// Parses the wire form of a reason.
    pub(crate) fn parse(text: &str) -> Self {
        match ErrorReason::from_str_name(&format!("{PREFIX}{text}")) {
            Some(ErrorReason::BadRequest) => Self::BadRequest,
            Some(ErrorReason::NodeNotFound) => Self::NodeNotFound,
            Some(ErrorReason::NoView) => Self::NoView,
            Some(ErrorReason::Stopping) => Self::Stopping,
            Some(ErrorReason::BadCursor) => Self::BadCursor,
            Some(ErrorReason::BadPageToken) => Self::BadPageToken,
            Some(ErrorReason::LimitReached) => Self::LimitReached,
            Some(ErrorReason::EvictionState) => Self::EvictionState,
            Some(ErrorReason::ViewChanged) => Self::ViewChanged,
            Some(ErrorReason::Internal) => Self::Internal,
            Some(ErrorReason::QuorumLost) => Self::QuorumLost,
            Some(ErrorReason::OutcomeUnknown) => Self::OutcomeUnknown,
            Some(ErrorReason::ClusterState) => Self::ClusterState,
            Some(ErrorReason::BadBackup) => Self::BadBackup,
            Some(ErrorReason::Conflict) => Self::Conflict,
            Some(ErrorReason::NotServed) => Self::NotServed,
            Some(ErrorReason::SessionRequired) => Self::SessionRequired,
            Some(ErrorReason::SessionUnknown) => Self::SessionUnknown,
            Some(ErrorReason::SessionEnded) => Self::SessionEnded,
            Some(ErrorReason::SessionLost) => Self::SessionLost,
            Some(ErrorReason::SessionTokenWrong) => Self::SessionTokenWrong,
            Some(ErrorReason::NameHeld) => Self::NameHeld,
            Some(ErrorReason::ValueChanged) => Self::ValueChanged,
            Some(ErrorReason::NameDelayed) => Self::NameDelayed,
            Some(ErrorReason::NameNotHeld) => Self::NameNotHeld,
            Some(ErrorReason::NameChanged) => Self::NameChanged,
            Some(ErrorReason::NameMismatch) => Self::NameMismatch,
            Some(ErrorReason::BarrierMismatch) => Self::BarrierMismatch,
            Some(ErrorReason::BarrierNotThere) => Self::BarrierNotThere,
            Some(ErrorReason::BarrierBroken) => Self::BarrierBroken,
            Some(ErrorReason::RequestIdUsed) => Self::RequestIdUsed,
            Some(ErrorReason::ServiceInvalid) => Self::ServiceInvalid,
            Some(ErrorReason::ServiceNotFound) => Self::ServiceNotFound,
            Some(ErrorReason::CannotMove) => Self::CannotMove,
            Some(ErrorReason::HostNotAllowed) => Self::HostNotAllowed,
            Some(ErrorReason::AccessDenied) => Self::AccessDenied,
            Some(ErrorReason::BadKey) => Self::BadKey,
            Some(ErrorReason::Stale) => Self::Stale,
            Some(ErrorReason::RevisionCompacted) => Self::RevisionCompacted,
            Some(ErrorReason::LeaseNotFound) => Self::LeaseNotFound,
            Some(ErrorReason::RequestForgotten) => Self::RequestForgotten,
            Some(ErrorReason::Unspecified) | None => Self::Unknown(text.to_owned()),
        }
    }

    /// Returns the reason in a status. `None` if the status has no `ErrorInfo` of this API, and so came from an
    /// intermediary.
    pub(crate) fn of(status: &tonic::Status) -> Option<Self> {
        let info = status.get_details_error_info()?;
        (info.domain == ERROR_DOMAIN).then(|| Self::parse(&info.reason))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic::{Code, Status};
    use tonic_types::ErrorDetails;

    use super::*;

    #[test]
    fn every_reason_of_the_schema_has_a_type() {
        for known in (1..).map_while(|number| ErrorReason::try_from(number).ok()) {
            let wire = known.as_str_name().trim_start_matches(PREFIX);
            let reason = Reason::parse(wire);
            assert_eq!(reason.as_str(), wire);
            assert!(!matches!(reason, Reason::Unknown(_)), "{wire}");
        }
        assert_eq!(Reason::parse("NEWER"), Reason::Unknown("NEWER".to_owned()));
    }

    #[test]
    fn only_our_own_domain_counts() {
        let status = |domain: &str| {
            let details = ErrorDetails::with_error_info("NO_VIEW", domain, HashMap::new());
            Status::with_error_details(Code::Unavailable, "", details)
        };
        assert_eq!(Reason::of(&status(ERROR_DOMAIN)), Some(Reason::NoView));
        assert_eq!(Reason::of(&status("example.com")), None);
        assert_eq!(Reason::of(&Status::unavailable("")), None);
    }
}
