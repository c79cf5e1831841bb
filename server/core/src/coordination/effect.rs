//! Effects of coordination: messages, replies and updates for watchers.

use alloc::{sync::Arc, vec::Vec};

use super::state::{EndCause, StateChange};
use crate::{
    types::{Epoch, Instant, NodeName, Revision},
    wire::{Answer, CoordinationMessage},
};

/// An effect of coordination.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send a message to a peer.
    Send {
        /// The peer.
        peer: NodeName,
        /// The message.
        message: CoordinationMessage,
    },
    /// Reply to a caller: its request was answered, or it lost what the request acquired.
    Reply {
        /// The id under which the caller submitted the request.
        caller_id: u64,
        /// The reply.
        reply: Reply,
        /// Whether this is the last reply.
        last: bool,
    },
    /// Publish an update to watchers.
    Publish(Update),
    /// Arm a timer for the next round of updates to the non-voters.
    ArmRound {
        /// The time.
        at: Instant,
    },
}

/// A reply to a caller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The answer.
    Answer(Answer),
    /// The caller lost what the request acquired. This is the last reply.
    Lost(EndCause),
}

/// An update for watchers, with their new position.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Update {
    /// The epoch with which the state began.
    pub origin: Epoch,
    /// The revision up to which watchers are current after this update.
    pub revision: Revision,
    /// The changes; none if the whole state was replaced and must be read again.
    pub changes: Option<Arc<[StateChange]>>,
}

/// The event at which a request receives its last reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum WaitUntil {
    /// When the request is answered.
    Answer,
    /// When the request is granted, or all participants are at the barrier.
    Granted,
    /// When the caller loses what was granted; for a session, when the session has ended.
    Lost,
}

pub(super) fn send_to(peer: &NodeName, message: CoordinationMessage) -> Effect {
    Effect::Send { peer: peer.clone(), message }
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;
