//! etcd's errors. Clients compare their texts, so the codes and the texts are part of the protocol.

use quorate_agent_access::AccessError;
use quorate_agent_api::{ApiError, etcd::Failure};
use quorate_core::{
    access::{ANONYMOUS, KeyError},
    values::etcd::Error,
};
use tonic::{
    Code::{self, FailedPrecondition, InvalidArgument, NotFound, OutOfRange, ResourceExhausted, Unavailable},
    Status,
};

pub const NO_LEADER: &str = "etcdserver: no leader";
pub const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";

/// Returns an error of etcd's server.
pub fn etcd_error(code: Code, text: &str) -> Status {
    Status::new(code, format!("etcdserver: {text}"))
}

/// Converts a failure.
pub fn status(failure: impl Into<Failure>) -> Status {
    match failure.into() {
        Failure::Refused(error) => refusal(error),
        Failure::Api(ApiError::Access(error)) => access_error(&error),
        Failure::Api(ApiError::OutcomeUnknown) => etcd_error(Unavailable, "request timed out"),
        Failure::Api(ApiError::Stopping) => etcd_error(Unavailable, "server stopped"),
        Failure::Api(ApiError::LimitReached { .. }) => etcd_error(ResourceExhausted, "too many requests"),
        Failure::Api(error @ ApiError::TooOld { .. }) => Status::failed_precondition(error.to_string()),
        Failure::Api(error @ (ApiError::Peer(_) | ApiError::Internal(_))) => Status::unavailable(error.to_string()),
        Failure::Api(_) => Status::unavailable(NO_LEADER),
    }
}

fn refusal(error: Error) -> Status {
    let (code, text) = match error {
        Error::EmptyKey => (InvalidArgument, "key is not provided"),
        Error::KeyNotFound => (InvalidArgument, "key not found"),
        Error::ValueProvided => (InvalidArgument, "value is provided"),
        Error::LeaseProvided => (InvalidArgument, "lease is provided"),
        Error::TooManyOperations => (InvalidArgument, "too many operations in txn request"),
        Error::DuplicateKey => (InvalidArgument, "duplicate key given in txn request"),
        Error::InvalidSort => (InvalidArgument, "invalid sort option"),
        Error::InvalidCompare => (InvalidArgument, "invalid compare option"),
        Error::Compacted => return Status::out_of_range(COMPACTED),
        Error::FutureRevision => (OutOfRange, "mvcc: required revision is a future revision"),
        Error::NoSpace => (ResourceExhausted, "mvcc: database space exceeded"),
        Error::LeaseNotFound => (NotFound, "requested lease not found"),
        Error::LeaseExists => (FailedPrecondition, "lease already exists"),
        Error::Unknown | Error::ImportConflict | Error::LeaseChanged => (Unavailable, "leader changed"),
        Error::Incomplete => return Status::failed_precondition(quorate_agent_api::etcd::INCOMPLETE),
        Error::AccountLimit => {
            return Status::resource_exhausted("the account has reached its limit `values` or `value_bytes`");
        }
        Error::ResponseTooLarge => {
            return Status::resource_exhausted(
                "the response is too large for the memory of the agent: read with a limit; any write of the request was made",
            );
        }
    };
    etcd_error(code, text)
}

fn access_error(error: &AccessError) -> Status {
    match error {
        // This error makes clients authenticate.
        AccessError::Denied { account, .. } if &**account == ANONYMOUS => {
            etcd_error(InvalidArgument, "user name is empty")
        }
        AccessError::Denied { .. } => etcd_error(Code::PermissionDenied, "permission denied"),
        AccessError::Key(KeyError::Unknown | KeyError::Expired | KeyError::Disabled) => {
            etcd_error(Code::Unauthenticated, "invalid auth token")
        }
        AccessError::Key(error) => Status::permission_denied(error.to_string()),
        AccessError::Limit(..) => etcd_error(ResourceExhausted, "too many requests"),
        AccessError::NoRules => Status::unavailable(NO_LEADER),
    }
}
