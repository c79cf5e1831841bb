//! Requests about durable values.

use std::time::Duration;

use quorate_core::{
    types::{Path, Token},
    values::{ChangesSince, LeaseTimes, Outcome, Page, Query, RevisionUnavailable, ValuesChange},
};
use quorate_proto::store::v1::{Author, DiskSpace, EtcdAnswer, EtcdRequest, LeaseQuery, etcd_request};

use super::{Obstacle, Request, RequestError, Response, TypedRequest, unexpected};

/// Maximum size of a short transaction, in bytes.
const MAX_SHORT_TXN_BYTES: usize = 1024;

/// A request about values.
#[derive(Clone, PartialEq, Debug)]
pub enum ValuesRequest {
    /// Makes a change.
    Change(Change),
    /// Reads a page that reflects every change confirmed before the request.
    Read(Query),
    /// Reads changes.
    ChangesAfter(ChangesAfter),
    /// Reads or renews a lease.
    Lease(LeaseQuery),
    /// Asks whether the disk has space.
    HasSpace(HasSpace),
    /// Asks where the log ends.
    LogEnd(LogEnd),
    /// Reads or changes the keys of etcd's clients.
    Etcd(EtcdRequest),
}

impl ValuesRequest {
    /// Returns whether the request goes into the log.
    #[must_use]
    pub fn is_change(&self) -> bool {
        match self {
            Self::Change(_) => true,
            Self::Etcd(request) => request.is_change(),
            _ => false,
        }
    }

    /// Returns whether the request is a read that takes the thread of its task only a moment.
    #[must_use]
    pub fn is_short_read(&self) -> bool {
        match self {
            Self::Read(query) => query.path.is_some(),
            // The thread that reads the keys also encodes them.
            Self::Etcd(EtcdRequest { kind: Some(etcd_request::Kind::Read(read)) }) => {
                read.txn.len() <= MAX_SHORT_TXN_BYTES
            }
            _ => false,
        }
    }
}

/// The response to the request of the same name.
#[derive(Clone, PartialEq, Debug)]
pub enum ValuesResponse {
    /// The outcome.
    Change(Outcome),
    /// The page.
    Read(Result<Page, RevisionUnavailable>),
    /// The changes.
    ChangesAfter(ChangesSince),
    /// The current revision, and the times of the lease if it exists.
    Lease((u64, Option<LeaseTimes>)),
    /// Whether there is space.
    HasSpace(DiskSpace),
    /// The term and the index of the last entry.
    LogEnd((u64, u64)),
    /// The answer about keys.
    Etcd(EtcdAnswer),
}

/// A change, and the names that must be held for it.
#[derive(Clone, PartialEq, Debug)]
pub struct Change {
    /// The change.
    pub change: ValuesChange,
    /// Each name with its fencing token.
    pub held: Vec<(Path, Token)>,
}

/// Reads the changes after this revision, and waits a second if there are none.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct ChangesAfter(pub u64);

/// Asks any voter whether its disk has space for more values.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct HasSpace;

/// Asks any member where its log ends.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct LogEnd;

impl TypedRequest for Change {
    type Response = Outcome;

    fn wrap(self, author: Option<Author>) -> Request {
        Request::Values(Box::new(ValuesRequest::Change(self)), author)
    }

    fn response(response: Response) -> Result<Outcome, RequestError> {
        match response {
            // The grant changed on the way, so the next attempt checks the names again.
            Response::Values(ValuesResponse::Change(Outcome::Fenced)) => Err(RequestError::NotDone(Obstacle::Busy)),
            Response::Values(ValuesResponse::Change(outcome)) => Ok(outcome),
            _ => Err(unexpected()),
        }
    }

    fn is_change(&self) -> bool {
        true
    }
}

impl TypedRequest for EtcdRequest {
    type Response = EtcdAnswer;

    fn wrap(self, author: Option<Author>) -> Request {
        Request::Values(Box::new(ValuesRequest::Etcd(self)), author)
    }

    fn response(response: Response) -> Result<EtcdAnswer, RequestError> {
        if let Response::Values(ValuesResponse::Etcd(answer)) = response { Ok(answer) } else { Err(unexpected()) }
    }

    fn is_change(&self) -> bool {
        matches!(self.kind, Some(etcd_request::Kind::Change(_)))
    }

    fn is_idempotent(&self) -> bool {
        !self.is_change()
    }

    fn was_applied(answer: &EtcdAnswer) -> bool {
        answer.error == 0
    }

    /// A read or a deletion has no limit on its keys, and so may take long.
    fn time_limit(&self) -> Duration {
        let may_be_long = matches!(self.kind, Some(etcd_request::Kind::Read(_) | etcd_request::Kind::Change(_)));
        Duration::from_secs(if may_be_long { 30 } else { 3 })
    }
}

macro_rules! query {
    ($($variant:ident($request:ty) -> $response:ty, $millis:literal;)*) => { $(
        impl TypedRequest for $request {
            type Response = $response;

            fn wrap(self, author: Option<Author>) -> Request {
                Request::Values(Box::new(ValuesRequest::$variant(self)), author)
            }

            fn response(response: Response) -> Result<$response, RequestError> {
                if let Response::Values(ValuesResponse::$variant(found)) = response { Ok(found) } else { Err(unexpected()) }
            }

            fn time_limit(&self) -> Duration {
                Duration::from_millis($millis)
            }
        }
    )* };
}

query! {
    Read(Query) -> Result<Page, RevisionUnavailable>, 3000;
    ChangesAfter(ChangesAfter) -> ChangesSince, 3000;
    Lease(LeaseQuery) -> (u64, Option<LeaseTimes>), 3000;
    HasSpace(HasSpace) -> DiskSpace, 500;
    LogEnd(LogEnd) -> (u64, u64), 2000;
}
