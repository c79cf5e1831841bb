//! Errors of calls and watches, and their causes at each endpoint.

use std::error::Error as StdError;
use std::fmt;
use std::time::Duration;

use quorate_tls::{Fault, FileError};
use thiserror::Error;
use tonic::{Code, ConnectError, Status};

use crate::reason::Reason;

/// Part of the text of every error with an unknown outcome.
pub(crate) const OUTCOME_UNKNOWN_TEXT: &str = "the change may have been made";

/// Error of a call or a watch. [`outcome_unknown`](Self::outcome_unknown) says whether it may have changed something.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Error {
    /// An option is not allowed. Nothing was sent.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The call concerns the answering agent alone, but the client has this many endpoints. Nothing was sent; use
    /// [`Client::at`](crate::Client::at).
    #[error("the call acts on one agent, but {0} endpoints are given: give exactly one")]
    SeveralEndpoints(usize),
    /// No endpoint answered, or every endpoint that answered cannot serve at present.
    #[error("no endpoint could serve the call{}", DisplayTried(tried))]
    Unavailable {
        /// Each endpoint that was tried, with its last failure.
        tried: Vec<Tried>,
    },
    /// The deadline passed.
    #[error("no answer within {:?}{}", to_millis(*limit), DisplayTried(tried))]
    Deadline {
        /// The deadline of the call.
        limit: Duration,
        /// Each endpoint that was tried, with its last failure.
        tried: Vec<Tried>,
    },
    /// The connection failed during a call that must not be repeated. The outcome of the call is unknown.
    #[error("{0}; the change may have been made")]
    Lost(Tried),
    /// The agent refused the call.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The response breaks the contract of the API: a fault of the agent or of an intermediary.
    #[error("{endpoint} sent an invalid response: {what}")]
    Contract {
        /// The endpoint that answered.
        endpoint: String,
        /// Description of the violation.
        what: &'static str,
    },
}

impl Error {
    /// Whether an agent refused the call, and no attempt has taken effect.
    pub(crate) fn is_certain_refusal(&self) -> bool {
        matches!(self, Self::Refused(_)) && !self.outcome_unknown()
    }

    /// The documented reason the agent gave; for [`Error::Unavailable`] and [`Error::Deadline`] the first that any
    /// agent gave, or [`Reason::OutcomeUnknown`] in its place if the outcome is unknown. `None` when no agent gave one.
    pub fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Refused(refusal) => refusal.reason.as_ref(),
            Self::Lost(tried) => tried.cause.reason(),
            Self::Unavailable { tried } | Self::Deadline { tried, .. } => {
                let first = tried.iter().find_map(|t| t.cause.reason())?;
                Some(if self.outcome_unknown() { &Reason::OutcomeUnknown } else { first })
            }
            Self::Options(_) | Self::SeveralEndpoints(_) | Self::Contract { .. } => None,
        }
    }
}

/// An option has a value that is not allowed. Nothing was tried; the caller has to change it.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum OptionsError {
    /// An endpoint cannot be parsed.
    #[error("{value:?} is no endpoint: {why}")]
    Endpoint {
        /// The given endpoint.
        value: String,
        /// The reason why it is invalid.
        why: &'static str,
    },
    /// The access key, or its file, cannot be used.
    #[error("cannot use the access key: {0}")]
    Key(String),
    /// A file for TLS cannot be used.
    #[error(transparent)]
    Tls(#[from] FileError),
    /// The server name to expect in agents' certificates is invalid.
    #[error("{0:?} is no name that a certificate can have")]
    ServerName(String),
    /// A value is outside its range.
    #[error("{name} is {value}, allowed is {allowed}")]
    OutOfRange {
        /// Name of the option.
        name: &'static str,
        /// The given value.
        value: String,
        /// The allowed range, both ends included.
        allowed: String,
    },
    /// A deletion has an empty prefix.
    #[error("the prefix is empty: use ValueRange::all to delete values of all prefixes")]
    EmptyPrefix,
}

/// An agent's refusal of a request. The call changed nothing, unless [`Error::outcome_unknown`] or the method says
/// otherwise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The endpoint that answered.
    pub endpoint: String,
    /// The canonical gRPC code.
    pub code: Code,
    /// The documented reason; `None` if the response came from an intermediary instead of an agent.
    pub reason: Option<Reason>,
    /// A text for users. Never match on it.
    pub message: String,
}

impl Refusal {
    /// Whether every agent would give the same refusal, now and later.
    pub(crate) fn is_final(&self) -> bool {
        matches!(
            self.code,
            Code::InvalidArgument
                | Code::NotFound
                | Code::AlreadyExists
                | Code::FailedPrecondition
                | Code::OutOfRange
                | Code::PermissionDenied
                | Code::Unauthenticated
                | Code::Unimplemented
        )
    }
}

impl StdError for Refusal {}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let message = if self.message.is_empty() { self.code.description() } else { &self.message };
        match &self.reason {
            Some(reason) => write!(f, "{message} ({reason})"),
            None => f.write_str(message),
        }
    }
}

/// An endpoint that was tried, and its failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tried {
    /// The endpoint as `host:port`.
    pub endpoint: String,
    /// The cause of the failure.
    pub cause: Cause,
}

impl fmt::Display for Tried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.endpoint, self.cause)
    }
}

/// Cause of a failure at one endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Cause {
    /// There was no connection, so nothing was sent.
    #[error("{0}")]
    Connect(String),
    /// There was a connection, but one end did not trust the other, so nothing was sent.
    #[error("not trusted: {0}")]
    Untrusted(Fault),
    /// The connection failed before the answer was complete.
    #[error("connection lost: {0}")]
    Lost(String),
    /// No response came for this long.
    #[error("silent for {:?}", to_millis(*.0))]
    Silent(Duration),
    /// The agent ended a stream that should never end.
    #[error("the stream was ended")]
    Ended,
    /// The agent refused the request.
    #[error("{0}")]
    Refused(Refusal),
    /// An attempt at this endpoint may have made the change. This is an additional entry, the last of its list.
    #[error("{OUTCOME_UNKNOWN_TEXT}")]
    OutcomeUnknown,
}

impl Cause {
    /// The documented reason, when an agent gave one.
    pub fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Refused(refusal) => refusal.reason.as_ref(),
            Self::Connect(_)
            | Self::Untrusted(_)
            | Self::Lost(_)
            | Self::Silent(_)
            | Self::Ended
            | Self::OutcomeUnknown => None,
        }
    }

    /// Classifies a failed attempt. A status that the client created has the underlying error as its source; a status
    /// from the wire has no source.
    pub(crate) fn from_status(status: &Status, endpoint: &str) -> Self {
        let Some(source) = status.source() else {
            return Self::Refused(Refusal {
                endpoint: endpoint.to_owned(),
                code: status.code(),
                reason: Reason::from_status(status),
                message: status.message().to_owned(),
            });
        };
        let chain: Vec<&(dyn StdError + 'static)> =
            std::iter::successors(Some(source), |error| (**error).source()).collect();
        if let Some(fault) = chain.iter().find_map(|error| error.downcast_ref::<Fault>()) {
            return Self::Untrusted(fault.clone());
        }
        let root = chain.last().map(|root| text_without_errno(*root)).unwrap_or_default();
        if chain.iter().any(|error| error.is::<ConnectError>()) { Self::Connect(root) } else { Self::Lost(root) }
    }
}

/// The failure of a call whose stream ended before the response.
pub(crate) fn stream_ended() -> Status {
    Status::unavailable(Cause::Ended.to_string())
}

/// Returns the text of an error without the operating system's error number.
fn text_without_errno(error: &(dyn StdError + 'static)) -> String {
    let text = error.to_string();
    match text.split_once(" (os error ") {
        Some((plain, _)) => plain.to_owned(),
        None => text,
    }
}

/// Truncates a duration to milliseconds, for messages.
fn to_millis(duration: Duration) -> Duration {
    Duration::from_millis(duration.as_millis().try_into().unwrap_or(u64::MAX))
}

/// The endpoints tried by one call, or since an outage began. Only the last cause of each is stored, so the list stays
/// small.
#[derive(Debug, Clone, Default)]
pub(crate) struct TriedList(Vec<Tried>);

impl TriedList {
    /// Returns a refusal if the client cannot safely send its key to any of its `endpoints`.
    pub(crate) fn exposed_key_refusal(&self, endpoints: usize) -> Option<Refusal> {
        let faults = self.0.iter().filter_map(|Tried { endpoint, cause }| match cause {
            Cause::Untrusted(fault @ Fault::ExposedKey(_)) => Some((endpoint, fault)),
            _ => None,
        });
        let (endpoint, fault) = faults.clone().next().filter(|_| faults.count() == endpoints)?;
        let (code, reason) = (Code::Unauthenticated, Some(Reason::BadKey));
        Some(Refusal { endpoint: endpoint.clone(), code, reason, message: fault.to_string() })
    }

    pub(crate) fn record(&mut self, tried: Tried) {
        match self.0.iter_mut().find(|existing| existing.endpoint == tried.endpoint) {
            Some(existing) => *existing = tried,
            None => self.0.push(tried),
        }
    }

    /// Whether the last result of this endpoint was a refusal.
    pub(crate) fn has_refused(&self, endpoint: &str) -> bool {
        self.0.iter().any(|tried| tried.endpoint == endpoint && matches!(tried.cause, Cause::Refused(_)))
    }

    /// Whether some endpoint accepted a request and did not answer in time.
    pub(crate) fn has_timeout(&self) -> bool {
        self.0.iter().any(|tried| matches!(tried.cause, Cause::Silent(_)))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn into_vec(self) -> Vec<Tried> {
        self.0
    }
}

/// Shows a list of endpoints with their causes on one line.
struct DisplayTried<'a>(&'a [Tried]);

impl fmt::Display for DisplayTried<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, tried) in self.0.iter().enumerate() {
            let separator = if index == 0 { ": " } else { "; " };
            match tried.cause {
                Cause::OutcomeUnknown => write!(f, "{separator}{OUTCOME_UNKNOWN_TEXT}")?,
                _ => write!(f, "{separator}{tried}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(endpoint: &str, cause: Cause) -> Tried {
        Tried { endpoint: endpoint.to_owned(), cause }
    }

    #[test]
    fn remote_status_is_refusal_and_local_status_is_not() {
        let refused = Cause::from_status(&Status::unavailable("later"), "n1:1");
        assert!(matches!(refused, Cause::Refused(Refusal { code: Code::Unavailable, .. })));
        let io = || std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let connect = Cause::from_status(&Status::from_error(Box::new(ConnectError(Box::new(io())))), "n1:1");
        assert_eq!(connect, Cause::Connect("connection refused".to_owned()));
        let reset = std::io::Error::from_raw_os_error(104);
        let Cause::Lost(text) = Cause::from_status(&Status::from_error(Box::new(reset)), "n1:1") else { panic!() };
        assert!(!text.contains("os error"), "{text}");
    }

    #[test]
    fn the_list_keeps_the_last_cause_of_each_endpoint() {
        let mut list = TriedList::default();
        list.record(tried("n1:1", Cause::Connect("refused".to_owned())));
        list.record(tried("n2:1", Cause::Ended));
        list.record(tried("n1:1", Cause::Silent(Duration::from_nanos(1_666_666_666))));
        assert!(list.has_timeout());
        let error = Error::Unavailable { tried: list.into_vec() };
        let expected = "no endpoint could serve the call: n1:1: silent for 1.666s; n2:1: the stream was ended";
        assert_eq!(error.to_string(), expected);
    }

    #[test]
    fn reason_is_found_in_refusal_and_in_tried_list() {
        let refusal = Refusal {
            endpoint: "n1:1".to_owned(),
            code: Code::Unavailable,
            reason: Some(Reason::NoView),
            message: "no view yet".to_owned(),
        };
        assert_eq!(refusal.to_string(), "no view yet (NO_VIEW)");
        let list = vec![tried("n0:1", Cause::Ended), tried("n1:1", Cause::Refused(refusal.clone()))];
        assert_eq!(Error::Unavailable { tried: list }.reason(), Some(&Reason::NoView));
        assert_eq!(Error::Refused(refusal).reason(), Some(&Reason::NoView));
    }
}
