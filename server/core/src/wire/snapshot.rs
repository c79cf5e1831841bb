//! Snapshots of the coordination state, for members that have no replica. A snapshot is a sequence of small records,
//! from which the state is rebuilt. A *name* is a lock, an election or a binding. A *grant* gives quorum to one view.

use alloc::{
    boxed::Box,
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

pub use super::barrier_state::{Arrivals, Barrier, BarrierPart, LastCall, Memory, PastGeneration, Phase, Visitors};
use super::{
    barrier::BarrierTimer,
    entry::Begin,
    request::{Done, Mode, NameKind},
};
use crate::types::{Duration, Epoch, Identity, NodeName, Path, Revision, Secret, SessionId, Token};

/// One record of the state.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Record {
    /// General data of the state. The first record.
    Head {
        /// The epoch in which the state began.
        origin: Epoch,
        /// The grant whose log it follows.
        epoch: Epoch,
        /// The first entry of that grant.
        begin: Option<Begin>,
        /// The entry applied last.
        revision: Revision,
        /// The highest generation of all forgotten barriers.
        generations: u64,
        /// Whether no name can be acquired yet, because sessions of a lost state may still hold it.
        held_off: bool,
        /// The revision of the access rules.
        rules_revision: u64,
        /// Whether barriers have results.
        has_barrier_results: bool,
    },
    /// A session. Its names and barriers have records of their own.
    Session(Session),
    /// A name. Its holders and its queue follow.
    Name {
        /// The name.
        path: Path,
        /// The use of the name.
        kind: NameKind,
        /// Set while the name is reserved for a holder whose session has expired.
        delayed: Option<Reservation>,
    },
    /// A holder of a name.
    Holder {
        /// The name.
        path: Path,
        /// The session.
        session: SessionId,
        /// The details.
        holder: Holder,
    },
    /// A session in the queue of a name.
    Waiter {
        /// The name.
        path: Path,
        /// The place in the queue.
        position: Revision,
        /// The details.
        waiter: Waiter,
    },
    /// A barrier. Its parts and visits follow.
    Barrier {
        /// The barrier.
        path: Path,
        /// The state of the barrier.
        barrier: Box<Barrier>,
    },
    /// A part of a barrier.
    BarrierPart {
        /// The barrier.
        path: Path,
        /// The part.
        part: BarrierPart,
    },
    /// A session has been at a barrier.
    Visit {
        /// The barrier.
        path: Path,
        /// The session.
        session: SessionId,
        /// The name of the participant that it stands for; empty for none.
        participant: Arc<str>,
    },
    /// A running timer, with the remaining time.
    Clock(Clock),
}

impl Record {
    /// The approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            Self::Head { begin, .. } => begin.as_ref().map_or(0, |begin| begin.members.len() * 128) + 128,
            Self::Session(session) => session.bytes() + session.done.len() * 96,
            Self::Holder { path, holder, .. } => path.as_str().len() + holder.value.len() + 96,
            Self::Waiter { path, waiter, .. } => path.as_str().len() + waiter.value.len() + 96,
            Self::Barrier { path, barrier } => path.as_str().len() + barrier.bytes(),
            Self::BarrierPart { path, part } => path.as_str().len() + part.bytes(),
            Self::Name { path, .. } => path.as_str().len() + 64,
            Self::Visit { path, participant, .. } => path.as_str().len() + participant.len() + 64,
            Self::Clock(_) => 64,
        }
    }
}

/// A session.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Session {
    /// The id of the session.
    pub id: SessionId,
    /// The proof of ownership.
    pub secret: Secret,
    /// The session ends when it has been silent for this long.
    pub ttl: Duration,
    /// A label for humans.
    pub label: Arc<str>,
    /// The group it belongs to; empty for none.
    pub group: Arc<str>,
    /// The client that owns it.
    pub client: Arc<str>,
    /// The account that opened it; empty for the sessions of agents.
    pub account: Arc<str>,
    /// The node that opened it.
    pub node: NodeName,
    /// The member to which it belongs, if it is the own session of a member.
    pub member: Option<Identity>,
    /// The id of the request that opened it.
    pub request: Option<Arc<str>>,
    /// The names that it holds or queues for.
    pub names: BTreeSet<Path>,
    /// The barriers that it has visited.
    pub barriers: BTreeSet<Path>,
    /// The last completed requests.
    pub done: VecDeque<CompletedRequest>,
}

impl Session {
    /// The approximate size in bytes, without names and barriers.
    pub(crate) fn bytes(&self) -> usize {
        256 + self.label.len() + self.group.len() + self.client.len()
    }
}

/// The id of a completed request. The digest distinguishes most ids without comparing the texts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RequestKey {
    digest: u64,
    id: Arc<str>,
}

impl From<Arc<str>> for RequestKey {
    fn from(id: Arc<str>) -> Self {
        let mut hasher = SipHasher13::new();
        hasher.write(id.as_bytes());
        Self { digest: hasher.finish(), id }
    }
}

impl RequestKey {
    /// Returns a digest of the id and of the session with this secret. Other sessions cannot make theirs collide with it.
    #[must_use]
    pub fn digest_in(&self, secret: Secret) -> u64 {
        SipHasher13::new_with_key(&secret.0).hash(self.id.as_bytes())
    }
}

impl core::fmt::Display for RequestKey {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(&self.id)
    }
}

/// A completed request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CompletedRequest {
    /// Its id.
    pub id: RequestKey,
    /// A code for the kind of request, and its path if it has one. A retry with the same id must match both.
    pub action: (u8, Option<Path>),
    /// The result.
    pub done: Done,
}

/// The reservation of a name whose holder expired, since the former holder may not have noticed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Reservation {
    /// The revision at which it began.
    pub since: Revision,
    /// How long it lasts.
    pub time: Duration,
    /// The token of the expired holder.
    pub token: Token,
    /// The secret of the expired session.
    pub secret: Secret,
}

/// A session that holds a name.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Holder {
    /// The sharing mode.
    pub mode: Mode,
    /// The fencing token.
    pub token: Token,
    /// Its value.
    pub value: Arc<[u8]>,
    /// The revision of the last change of the value.
    pub modified: Revision,
    /// How long the name stays reserved when the session expires.
    pub delay: Duration,
    /// The label of the session.
    pub label: Arc<str>,
}

/// A session in the queue of a name.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Waiter {
    /// The session.
    pub session: SessionId,
    /// The requested mode.
    pub mode: Mode,
    /// The value for when the session holds the name.
    pub value: Arc<[u8]>,
    /// The delay for when the session holds the name.
    pub delay: Duration,
}

/// A timer to start.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Clock {
    /// The session expires after this time, unless it is renewed.
    Session(SessionId, Duration),
    /// The reservation of the name, which began at this revision, ends after this time.
    Delay(Path, Revision, Duration),
    /// A timer of this generation of the barrier expires after this time.
    Barrier(Path, u64, BarrierTimer, Duration),
    /// The wait for the sessions of a lost state ends after this time.
    HoldOff(Duration),
}
