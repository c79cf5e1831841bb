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
    /// The retry came too late for the cluster to tell whether the change was made. See
    /// [`Error::outcome_unknown`](crate::Error::outcome_unknown) for a safe repetition.
    RequestForgotten,
    /// A reason that this version of the client does not know, as the agent wrote it.
    Unknown(String),
}

/// Converts between each listed variant and the [`ErrorReason`] of the same name.
macro_rules! conversions {
    ($($variant:ident)*) => {
        impl Reason {
            /// Returns the wire form of the reason, such as `NO_VIEW`.
            pub fn as_str(&self) -> &str {
                let known = match self {
                    $(Self::$variant => ErrorReason::$variant,)*
                    Self::Unknown(text) => return text,
                };
                known.as_str_name().trim_start_matches(PREFIX)
            }

            /// Parses the wire form of a reason.
            pub(crate) fn parse(text: &str) -> Self {
                match ErrorReason::from_str_name(&format!("{PREFIX}{text}")) {
                    $(Some(ErrorReason::$variant) => Self::$variant,)*
                    Some(ErrorReason::Unspecified) | None => Self::Unknown(text.to_owned()),
                }
            }
        }
    };
}

conversions! {
    BadRequest NodeNotFound NoView Stopping BadCursor BadPageToken LimitReached EvictionState ViewChanged Internal
    QuorumLost OutcomeUnknown ClusterState BadBackup Conflict NotServed SessionRequired SessionUnknown SessionEnded
    SessionLost SessionTokenWrong NameHeld ValueChanged NameDelayed NameNotHeld NameChanged NameMismatch BarrierMismatch
    BarrierNotThere BarrierBroken RequestIdUsed ServiceInvalid ServiceNotFound CannotMove HostNotAllowed AccessDenied
    BadKey Stale RevisionCompacted LeaseNotFound RequestForgotten
}

impl Reason {
    /// Returns the reason in a status. `None` if the status has no `ErrorInfo` of this API, and so came from an
    /// intermediary.
    pub(crate) fn from_status(status: &tonic::Status) -> Option<Self> {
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
    fn reason_of_other_domain_is_ignored() {
        let status = |domain: &str| {
            let details = ErrorDetails::with_error_info("NO_VIEW", domain, HashMap::new());
            Status::with_error_details(Code::Unavailable, "", details)
        };
        assert_eq!(Reason::from_status(&status(ERROR_DOMAIN)), Some(Reason::NoView));
        assert_eq!(Reason::from_status(&status("example.com")), None);
        assert_eq!(Reason::from_status(&Status::unavailable("")), None);
    }
}
