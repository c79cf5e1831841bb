//! Entries of the coordination log. A *grant* gives quorum to one view. A *name* is a lock, an election or a binding.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::{barrier::BarrierTimer, request::Request};
use crate::types::{Duration, Epoch, Identity, NodeName, Path, Revision, SessionId, ViewId};

/// One change in the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// Position in the log.
    pub revision: Revision,
    /// The grant under which the entry was made.
    pub epoch: Epoch,
    /// The change.
    pub kind: EntryKind,
}

/// The change that an entry makes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all entries are requests, so a box would only add an allocation")]
pub enum EntryKind {
    /// A grant begins.
    Begin(Begin),
    /// A request of a client.
    Request {
        /// The agent that received the request, and the number of the request there.
        from: (NodeName, u64),
        /// The request.
        request: Request,
    },
    /// A session was not renewed within its TTL.
    Expire(SessionId),
    /// A name is free again. It was reserved because the session of its holder ended without releasing it.
    ReservationExpired {
        /// The name.
        path: Path,
        /// The revision at which the reservation began.
        since: Revision,
    },
    /// A timer of a barrier expired.
    BarrierTimedOut {
        /// The barrier.
        path: Path,
        /// The generation.
        generation: u64,
        /// The purpose of the timer.
        timer: BarrierTimer,
    },
    /// After a loss of the state, no name could be acquired. All lost sessions have expired now, so that wait ends.
    LostSessionsExpired,
    /// The access rules have this revision now.
    Rules(u64),
}

/// The entry with which a grant begins.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Begin {
    /// The view of the grant.
    pub view: ViewId,
    /// The members of the view.
    pub members: Arc<[Participant]>,
    /// Time since nodes outside the view could last act.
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
