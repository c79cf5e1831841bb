//! Requests of clients about sessions, names and barriers, and the answers. A *name* is a path that a session holds as
//! a lock, an election or a binding. If the session expires, the name stays *reserved* for a while.

use alloc::sync::Arc;

use super::barrier::{AbortReason, Absences, Entrance, Outcome};
use crate::types::{Duration, Epoch, Identity, NodeName, Path, Revision, Secret, SessionId, Token};

/// A request of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Request {
    /// The session and its secret; none to open a session.
    pub session: Option<(SessionId, Secret)>,
    /// Equal for all attempts of one request. The request takes effect once, and all attempts receive the same answer.
    pub id: Option<Arc<str>>,
    /// The requested action.
    pub act: Act,
    /// The permission from the access rules; none for requests of agents, and for requests that only renew or release.
    pub permission: Option<Permission>,
}

/// The permission that the access rules gave to a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Permission {
    /// The revision of the rules.
    pub rules_revision: u64,
    /// The account of the caller.
    pub account: Arc<str>,
    /// The account's limit of sessions; zero for none.
    pub sessions: u32,
    /// The account's limit of names and barriers; zero for none.
    pub names: u32,
}

/// The action of a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Act {
    /// Open a session.
    Open(Opening),
    /// Keep the session alive.
    Renew,
    /// End the session, and release everything that it holds.
    Close,
    /// Bind a name to a value, or change the value of the session's own binding.
    Bind {
        /// The name.
        path: Path,
        /// The value.
        value: Arc<[u8]>,
        /// Whether others may bind the name as well.
        shared: bool,
        /// Only if the binding was last changed at this revision; zero: only if there is none.
        expected: Option<Revision>,
    },
    /// Release a binding.
    Unbind {
        /// The name.
        path: Path,
        /// Only if it was last changed at this revision.
        expected: Option<Revision>,
    },
    /// Take a lock, join an election, or join their queue.
    Acquire(Claim),
    /// Release a lock, resign, or leave the queue.
    Release {
        /// The name.
        path: Path,
        /// The use of the name.
        kind: NameKind,
        /// Only the lock with this token.
        token: Option<Token>,
    },
    /// The program that held an exclusive lock has ended. The lock is free at once, even if its session has expired.
    HolderEnded {
        /// The lock.
        path: Path,
        /// The fencing token of the program.
        token: Token,
    },
    /// End a session of another client, as operators do. Its names stay reserved until the client must have noticed.
    EndSession {
        /// The session.
        session: SessionId,
        /// Whether its names are free at once. The operator knows that the client has ended.
        at_once: bool,
    },
    /// End a reservation after an unclean end. The operator knows that the former holders have ended.
    EndReservation {
        /// One name; all names if none.
        path: Option<Path>,
    },
    /// Change the value of a lock or election that the session holds.
    Proclaim {
        /// The name.
        path: Path,
        /// The value.
        value: Arc<[u8]>,
    },
    /// Enter a barrier.
    Enter(Entrance),
    /// Leave a double barrier, or stop waiting at a barrier.
    Leave {
        /// The barrier.
        path: Path,
    },
    /// End the current generation of a barrier without passing.
    Abort {
        /// The barrier.
        path: Path,
        /// The reason as text.
        reason: Arc<str>,
    },
    /// No action. The answer contains the current revision.
    Sync,
}

impl Act {
    /// Whether the action only renews or releases what a session holds. No change of the access rules forbids such an
    /// action (A7).
    #[must_use]
    pub fn only_keeps_or_releases(&self) -> bool {
        matches!(self, Self::Renew | Self::Close | Self::Unbind { .. } | Self::Release { .. } | Self::Leave { .. })
    }
}

/// The properties of a new session.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Opening {
    /// The session ends when it has been silent for this long.
    pub ttl: Duration,
    /// The proof of ownership.
    pub secret: Secret,
    /// A label for humans.
    pub label: Arc<str>,
    /// The group it belongs to, for barriers; empty for none.
    pub group: Arc<str>,
    /// The client that owns it. Sessions are counted by client.
    pub client: Arc<str>,
    /// The node that opened it.
    pub node: NodeName,
    /// Set for a member's own session. Such a session needs no keep-alives. It ends when quorum passes to a view
    /// without this boot of the member, since the member's lease has expired by then (Q3).
    pub member: Option<Identity>,
}

/// A request for a lock or an election.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Claim {
    /// The name.
    pub path: Path,
    /// The use of the name.
    pub kind: NameKind,
    /// The sharing mode.
    pub mode: Mode,
    /// The value that others see.
    pub value: Arc<[u8]>,
    /// Whether to queue if it is held.
    pub wait: bool,
    /// How long the name stays reserved when the session expires.
    pub delay: Duration,
}

/// The use of a name. A name has one use at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum NameKind {
    /// A value.
    Binding,
    /// A lock.
    Lock,
    /// An election.
    Election,
}

/// Sharing mode of a name: which other sessions may hold it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Mode {
    /// No other session.
    Exclusive,
    /// Other sessions that also hold the name in shared mode.
    Shared,
    /// This many sessions in all. All of them must give the same number.
    Counted(u32),
}

/// The answer to a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Answer {
    /// The epoch in which it was answered.
    pub epoch: Epoch,
    /// The current revision then.
    pub revision: Revision,
    /// The result.
    pub outcome: Result<Done, Denial>,
}

/// The result of a successful request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Done {
    /// The session is open.
    Opened {
        /// The session.
        session: SessionId,
        /// The secret that proves the ownership of the session.
        secret: Secret,
        /// The TTL of the session.
        ttl: Duration,
    },
    /// The TTL of the session restarts.
    Renewed {
        /// The TTL of the session.
        ttl: Duration,
    },
    /// The session is over.
    Closed,
    /// The name is bound.
    Bound {
        /// The token of the binding.
        token: Token,
        /// When it was last changed.
        modified: Revision,
    },
    /// The binding was released.
    Unbound,
    /// The lock or election is held.
    Held {
        /// The fencing token.
        token: Token,
    },
    /// The session is in the queue.
    Queued {
        /// The number of sessions before it.
        ahead: u32,
    },
    /// The lock was released, or the session has left the queue.
    Released,
    /// The value was changed.
    Proclaimed {
        /// The revision of the change.
        modified: Revision,
    },
    /// The session has arrived at the barrier, and waits for others.
    Entered {
        /// The generation.
        generation: u64,
        /// The revision of the request.
        since: Revision,
    },
    /// The barrier is full. The agent must confirm that its caller still waits, by entering again.
    Called {
        /// The generation.
        generation: u64,
    },
    /// All participants have arrived, so the session has passed.
    Passed {
        /// The generation.
        generation: u64,
        /// Its result, unless that is forgotten.
        result: Option<Arc<Outcome>>,
    },
    /// The session is leaving the barrier, and waits for others.
    Leaving {
        /// The generation.
        generation: u64,
    },
    /// All participants have left, or the session left before all had arrived.
    Left {
        /// The generation.
        generation: u64,
        /// The participants that ended inside, or that had not arrived.
        absent: Absences,
    },
    /// The generation was aborted.
    Aborted {
        /// The generation.
        generation: u64,
    },
    /// The answer contains the current revision.
    Synced,
}

impl Done {
    /// Returns the part that a session remembers. A barrier has the rest.
    #[must_use]
    pub fn without_details(&self) -> Self {
        match self {
            Self::Passed { generation, .. } => Self::Passed { generation: *generation, result: None },
            Self::Left { generation, .. } => Self::Left { generation: *generation, absent: Absences::default() },
            other => other.clone(),
        }
    }
}

/// Why a request was refused.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Denial {
    /// The request needs a session.
    NoSession,
    /// The session never existed.
    UnknownSession,
    /// The session was closed or has expired.
    SessionEnded,
    /// The session was lost: a majority of the voters restarted, and the state is only in memory.
    SessionLost,
    /// The secret does not belong to the session.
    WrongSecret,
    /// Another session holds the name.
    Held {
        /// One of the holders.
        by: SessionId,
    },
    /// The name is reserved for a while, after an unclean end or a loss of the state.
    Delayed,
    /// The session does not hold the name, or not with this token.
    NotHeld,
    /// The binding was last changed at another revision.
    Changed {
        /// The revision of the last change; zero if there is no binding.
        modified: Revision,
    },
    /// The name has another use.
    OtherKind {
        /// The present use.
        kind: NameKind,
    },
    /// The name is held in another mode.
    OtherMode {
        /// The present mode.
        mode: Mode,
    },
    /// The barrier exists with different settings.
    OtherPlan,
    /// The session waits at the barrier with another name or value.
    OtherValue,
    /// The session is inside the barrier, and must leave it first.
    Inside,
    /// The barrier does not exist, or the session is not there.
    NotThere,
    /// The barrier waits for a group to which the session does not belong.
    OtherGroup,
    /// The generation ended without passing.
    Broken {
        /// The generation.
        generation: u64,
        /// The reason.
        reason: AbortReason,
        /// The participants that were missing.
        absent: Absences,
    },
    /// The request, or the generation of its barrier, ended so long ago that its result is unknown.
    Forgotten,
    /// The session belongs to an agent, for its services.
    OfAgent,
    /// The result is unknown, because this node missed it. Ask again with the same id.
    Uncertain,
    /// A value is out of range.
    OutOfRange(RangeKind),
    /// The id belongs to another request.
    OtherRequest,
    /// The request was allowed by access rules older than this revision. The agent must decide again.
    Outdated(u64),
    /// A limit is reached.
    Limit {
        /// The limit.
        what: LimitKind,
        /// Its value.
        limit: u64,
    },
}

impl Denial {
    /// Whether the denial means that the session does not exist.
    #[must_use]
    pub fn ends_session(&self) -> bool {
        matches!(self, Self::SessionEnded | Self::SessionLost | Self::UnknownSession | Self::NoSession)
    }
}

/// The limits for clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum LimitKind {
    /// Total number of sessions.
    Sessions,
    /// Sessions of one client.
    ClientSessions,
    /// Total number of names and barriers.
    Names,
    /// Names, places in queues and barriers of one session.
    SessionNames,
    /// Bytes of a value.
    ValueBytes,
    /// Bytes of the whole state.
    StateBytes,
    /// Holders of one name.
    Holders,
    /// Sessions in the queue of one name.
    Queue,
    /// Participants of one barrier.
    Participants,
    /// Pending requests.
    Requests,
    /// Sessions of one account.
    AccountSessions,
    /// Names, places in queues and barriers of one account.
    AccountNames,
    /// Bytes of the values at one barrier.
    BarrierValueBytes,
}

/// The request values that have an allowed range.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RangeKind {
    /// The TTL of a session.
    Ttl,
    /// The delay of a lock.
    Delay,
    /// The holders of a counted lock.
    Holders,
    /// The participants of a barrier: its plan selects nobody.
    Parties,
    /// A generation of a barrier.
    Generation,
}
