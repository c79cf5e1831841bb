//! Changes for watchers: one item for each change, in the order of the log.

use alloc::sync::Arc;

use crate::{
    types::{Duration, Epoch, NodeName, Path, Revision, SessionId, Token, ViewId},
    wire::{Denial, Done, Mode, NameKind, Outcome},
};

/// A change of the state, with its revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StateChange {
    /// The revision that made the change.
    pub revision: Revision,
    /// The change.
    pub event: StateEvent,
}

/// A change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum StateEvent {
    /// A grant began. Later changes belong to it.
    GrantBegan {
        /// Its epoch.
        epoch: Epoch,
        /// Its view.
        view: ViewId,
    },
    /// The access rules have this revision now.
    Rules(u64),
    /// A session was opened.
    Opened {
        /// The session.
        session: SessionId,
        /// Its properties.
        info: SessionInfo,
    },
    /// A session has ended.
    Ended {
        /// The session.
        session: SessionId,
        /// Its label.
        label: Arc<str>,
        /// The reason for the end.
        end: EndCause,
    },
    /// A name was bound or granted, or has another value.
    Bound(Binding),
    /// A name is no longer bound, or held, by this session.
    Unbound {
        /// The binding as it was.
        binding: Binding,
        /// The reason for the end.
        end: EndCause,
    },
    /// A session left the queue of a name without receiving the name.
    Unqueued {
        /// The name.
        path: Path,
        /// The session.
        session: SessionId,
    },
    /// Something happened at a barrier.
    Barrier {
        /// The barrier.
        path: Path,
        /// In this generation.
        generation: u64,
        /// The step.
        step: BarrierStep,
    },
}

/// Properties of a session.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SessionInfo {
    /// The account that opened it.
    pub account: Arc<str>,
    /// A label for humans.
    pub label: Arc<str>,
    /// The group it belongs to; empty for none.
    pub group: Arc<str>,
    /// Its session time.
    pub ttl: Duration,
    /// The node through which it was opened.
    pub node: NodeName,
}

/// Cause of the end of a session or a hold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum EndCause {
    /// The session itself closed, unbound or released it.
    Closed,
    /// The session sent no keep-alive within its session time.
    Expired,
    /// An operator ended the session.
    Ended,
    /// The memory of a majority of the voters was lost.
    Lost,
}

/// The hold of one session on a name.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Binding {
    /// The name.
    pub path: Path,
    /// The use of the name.
    pub kind: NameKind,
    /// The mode, which decides who else may hold the name.
    pub mode: Mode,
    /// The session that holds it.
    pub session: SessionId,
    /// The label of that session.
    pub label: Arc<str>,
    /// Its value.
    pub value: Arc<[u8]>,
    /// The fencing token.
    pub token: Token,
    /// The revision of the last change.
    pub modified: Revision,
}

/// A step of a barrier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum BarrierStep {
    /// A participant arrived.
    Arrived(SessionId),
    /// A participant left before the others had arrived.
    Withdrawn(SessionId),
    /// All participants have arrived, and pass.
    Released(Arc<Outcome>),
    /// A participant has asked to leave.
    Left(SessionId),
    /// All participants have left.
    Completed(Arc<Outcome>),
    /// The generation ends without passing.
    Aborted(Arc<Outcome>),
    /// A barrier that had stayed open is closed.
    Closed,
    /// The agent of this session must confirm that its caller still waits.
    Called(SessionId),
    /// This session hears of a generation that it missed.
    Missed(SessionId, Denial),
    /// This session waited beyond the count of a barrier that is open now.
    Admitted(SessionId, Done),
}
