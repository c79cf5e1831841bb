//! Requests between agents: to the leader, or to one member.
//!
//! ```text
//!   the API's caller    --> Handle::request --> Driver::route --> database, values, recovery, admission, access, program
//!   (the retry loop)        (one attempt)   |         ^
//!                                           +- wire --+   only on the way to another node
//! ```

pub mod admission;
mod values;
mod wire;

use std::time::Duration;

use quorate_consensus::ProposeError;
pub use quorate_core::request::{Obstacle, RequestError};
use quorate_proto::store::v1::{self as pb, recovery_answer, recovery_request};

pub use self::{
    values::{Change, ChangesAfter, HasSpace, LogEnd, ValuesRequest, ValuesResponse},
    wire::{decode_reply, decode_request, encode_reply, encode_request},
};

/// A request of any kind.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// Appends this encoded entry to the log.
    Propose(Vec<u8>),
    /// Reads a piece of the database.
    Read(pb::ReadPiece),
    /// Reads or changes values, for a caller.
    Values(Box<ValuesRequest>, Option<pb::Author>),
    /// Reads or directs recovery.
    Recovery(recovery_request::Kind),
    /// Reads the access rules, or a report.
    Access(pb::AccessRequest),
    /// Reads or changes the registry of nodes.
    Admission(Box<pb::AdmissionRequest>),
    /// Reads the program of a member, or restarts it.
    Program(pb::ProgramRequest),
    /// Tells the leader that the caller of an earlier change has left, so that later reads wait for its outcome (D9).
    Abandon,
}

/// A response of any kind.
#[derive(Clone, PartialEq, Debug)]
pub enum Response {
    /// The encoded result of a log entry.
    Applied(Vec<u8>),
    /// A piece of the database.
    Piece(pb::DatabasePiece),
    /// A response about values.
    Values(ValuesResponse),
    /// A response about recovery.
    Recovery(recovery_answer::Kind),
    /// A response about access.
    Access(Box<pb::AccessAnswer>),
    /// A response about admission.
    Admission(Box<pb::AdmissionAnswer>),
    /// An encoded `NodeProgram`.
    Program(Vec<u8>),
}

/// The result of one attempt.
pub type Reply = Result<Response, RequestError>;

/// A kind of request, with the type of its response.
pub trait TypedRequest: Clone + Send + Sync {
    /// The response.
    type Response: Send;

    /// Wraps the request, for a caller of the API or for the agent itself.
    fn wrap(self, author: Option<pb::Author>) -> Request;

    /// Unwraps the response.
    ///
    /// # Errors
    /// The failure that the response reports, or [`unexpected`].
    fn response(response: Response) -> Result<Self::Response, RequestError>;

    /// Returns whether the request makes a change that its caller asked for.
    fn is_change(&self) -> bool {
        false
    }

    /// Returns whether the request is safe to repeat after an unknown outcome.
    fn is_idempotent(&self) -> bool {
        true
    }

    /// Returns whether a response says that the change was made.
    fn was_applied(_: &Self::Response) -> bool {
        true
    }

    /// Returns the time limit of one attempt.
    fn time_limit(&self) -> Duration {
        Duration::from_secs(3)
    }
}

/// Returns the error for a response of another kind than its request.
#[must_use]
pub fn unexpected() -> RequestError {
    RequestError::Internal("another agent sent an unexpected response".into())
}

/// Converts a failure of the log.
#[must_use]
pub fn log_error(error: ProposeError) -> RequestError {
    match error {
        ProposeError::NotLeader { .. } | ProposeError::Stopped => RequestError::NotDone(Obstacle::NotLeader),
        ProposeError::NoQuorum => RequestError::NotDone(Obstacle::NoQuorum),
        ProposeError::Behind { .. } | ProposeError::Changing => RequestError::NotDone(Obstacle::Busy),
        ProposeError::Unknown => RequestError::OutcomeUnknown,
        ProposeError::TooLarge { .. } | ProposeError::Refused(_) => RequestError::Internal(error.to_string()),
    }
}

impl TypedRequest for pb::ReadPiece {
    type Response = pb::DatabasePiece;

    fn wrap(self, _: Option<pb::Author>) -> Request {
        Request::Read(self)
    }

    fn response(response: Response) -> Result<Self::Response, RequestError> {
        if let Response::Piece(piece) = response { Ok(piece) } else { Err(unexpected()) }
    }
}

impl TypedRequest for recovery_request::Kind {
    type Response = recovery_answer::Kind;

    fn wrap(self, _: Option<pb::Author>) -> Request {
        Request::Recovery(self)
    }

    fn response(response: Response) -> Result<Self::Response, RequestError> {
        if let Response::Recovery(inner) = response { Ok(inner) } else { Err(unexpected()) }
    }

    fn is_change(&self) -> bool {
        matches!(
            self,
            Self::Restart(_) | Self::Move(_) | Self::RestartInstance(_) | Self::ShutDown(_) | Self::SwitchOver(_)
        )
    }

    fn time_limit(&self) -> Duration {
        Duration::from_secs(if matches!(self, Self::Output(_)) { 2 } else { 3 })
    }
}

impl TypedRequest for pb::AccessRequest {
    type Response = pb::AccessAnswer;

    fn wrap(self, _: Option<pb::Author>) -> Request {
        Request::Access(self)
    }

    fn response(response: Response) -> Result<Self::Response, RequestError> {
        if let Response::Access(inner) = response { Ok(*inner) } else { Err(unexpected()) }
    }
}

/// Timeout for the description of a member's installed program.
pub const PROGRAM_TIMEOUT: Duration = Duration::from_secs(4);

impl TypedRequest for pb::ProgramRequest {
    type Response = Vec<u8>;

    fn wrap(self, _: Option<pb::Author>) -> Request {
        Request::Program(self)
    }

    fn response(response: Response) -> Result<Self::Response, RequestError> {
        if let Response::Program(program) = response { Ok(program) } else { Err(unexpected()) }
    }

    fn is_change(&self) -> bool {
        !self.restart_boot_id.is_empty()
    }

    fn time_limit(&self) -> Duration {
        Duration::from_secs(5)
    }
}
