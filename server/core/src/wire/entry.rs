//! Entries of the coordination log.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::request::Request;
use crate::types::{Duration, Epoch, Identity, NodeName, Path, Revision, SessionId, ViewId};

/// One change in the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// Its place.
    pub revision: Revision,
    /// The grant that made it.
    pub epoch: Epoch,
    /// What changes.
    pub kind: EntryKind,
}

/// What an entry changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all entries are requests, so a box would only add an allocation")]
pub enum EntryKind {
    /// A grant begins.
    Begin(Begin),
    /// A client asked for it.
    Request {
        /// The agent through which it did, and the number of the request there.
        from: (NodeName, u64),
        /// The request.
        request: Request,
    },
    /// A session was not heard of for its time.
    Expire(SessionId),
    /// The time is over in which a name is kept free after an unclean end.
    DelayOver {
        /// The name.
        path: Path,
        /// The revision of that end.
        since: Revision,
    },
    /// A barrier was not passed in time.
    Overdue {
        /// The barrier.
        path: Path,
        /// The generation.
        generation: u64,
    },
    /// The sessions of a lost state are over: names are granted again.
    HoldOffOver,
    /// The access rules have this revision now.
    Rules(u64),
}

/// A grant begins.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Begin {
    /// Its view.
    pub view: ViewId,
    /// The members of the view.
    pub members: Arc<[Participant]>,
    /// For how long nobody outside the view could act any more.
    pub over: Duration,
}

/// A member of a view, as barriers count them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Participant {
    /// The member.
    pub identity: Identity,
    /// Its labels, in order of their keys.
    pub labels: Vec<(String, String)>,
}
