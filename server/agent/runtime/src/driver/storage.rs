//! Storage for the durable state of a node: the data folder or, for a seat, the values of its cluster.
//!
//! ```text
//!   a node of its own        Persist --> Writer --> data folder
//!   the seat of a cluster    effects --> OutputGate --> changes --> values of the cluster
//!                                            ^------- stored -------+
//! ```
//!
//! A seat acts only while its agent has the right to lead the cluster. The next agent that leads continues the same node.

use quorate_core::{
    DurableState, Effect, Event, Node,
    seat::{GateAction, OutputGate, SeatChange},
    types::Now,
};
use tokio::sync::{mpsc, watch};

use super::{Leadership, Writer, coordination::CommitPosition};

/// The storage and the leadership that a seat gets from its cluster.
#[derive(Debug)]
pub struct SeatStorage {
    /// Holds back the effects that depend on changes that are not stored yet.
    pub gate: OutputGate,
    /// The changes to store, in order.
    pub changes: mpsc::UnboundedSender<(u64, SeatChange)>,
    /// The number of the last stored change.
    pub stored: watch::Receiver<u64>,
    /// The period of leadership during which this agent is the seat.
    pub leadership: Leadership,
}

/// Storage for the durable state of a node.
#[derive(Debug)]
pub enum NodeStorage {
    /// The data folder of the agent.
    Folder(Writer),
    /// The durable values of the cluster that the node represents.
    Seat(Box<SeatStorage>),
}

/// A notification from the storage.
#[derive(Debug)]
pub(super) enum StorageEvent {
    /// The data folder has all writes up to this number.
    Persisted(u64),
    /// The cluster has stored all changes up to this number.
    Stored(u64),
    /// The storage has failed for good.
    Failed,
    /// The node is no longer the seat.
    LeadershipEnded,
}

/// An input that arrived while the node could not act.
#[derive(Debug)]
pub(super) enum DeferredInput {
    /// An event for the core.
    Event(Box<Event>),
    /// As [`StorageEvent::Stored`].
    Stored(u64),
}

impl NodeStorage {
    /// Whether the node may act.
    pub(super) fn may_act(&self) -> bool {
        match self {
            Self::Folder(_) => true,
            Self::Seat(seat) => seat.leadership.is_active(),
        }
    }

    /// Waits until the node may act. Returns false if it never will.
    pub(super) async fn resume(&self) -> bool {
        match self {
            Self::Folder(_) => true,
            Self::Seat(seat) => seat.leadership.grant().await.is_some(),
        }
    }

    /// Leaves in `effects` only those that may be executed now. A seat holds back the others, and stores its changes.
    pub(super) fn filter_effects(&mut self, now: Now, node: &Node, effects: &mut Vec<Effect>) {
        let Self::Seat(seat) = self else { return };
        let mut actions = Vec::new();
        seat.gate.on_effects(now, node, std::mem::take(effects), &mut actions);
        for action in actions {
            match action {
                GateAction::Execute(effect) => effects.push(effect),
                // If the receiver is gone, the next notification ends the driver.
                GateAction::Store { number, change } => drop(seat.changes.send((number, change))),
            }
        }
    }

    /// Handles the confirmation of all changes up to `number`. Adds the effects that waited for it, and returns the
    /// event to pass to the node afterwards.
    pub(super) fn on_stored(&mut self, number: u64, effects: &mut Vec<Effect>) -> Option<Event> {
        match self {
            Self::Folder(_) => None,
            Self::Seat(seat) => seat.gate.on_stored(number, effects),
        }
    }

    /// Limits the committed position to the part that readers may see. A seat shows only state that its successor will
    /// have.
    pub(super) fn visible_position(&self, committed: CommitPosition) -> CommitPosition {
        let Self::Seat(seat) = self else { return committed };
        match seat.gate.stored_log() {
            Some((origin, stored)) if origin == committed.origin => {
                CommitPosition { revision: committed.revision.min(stored), ..committed }
            }
            _ => CommitPosition { is_serving: committed.is_serving, ..CommitPosition::default() },
        }
    }

    pub(super) fn write(&self, number: u64, durable: DurableState) {
        if let Self::Folder(writer) = self {
            writer.write(number, durable);
        }
    }

    /// Waits for the next notification from the storage. Cancel safe.
    pub(super) async fn next(&mut self) -> StorageEvent {
        match self {
            Self::Folder(writer) => writer.persisted().await.map_or(StorageEvent::Failed, StorageEvent::Persisted),
            Self::Seat(seat) => {
                let SeatStorage { stored, leadership, .. } = &mut **seat;
                tokio::select! {
                    () = leadership.wait_until_over() => StorageEvent::LeadershipEnded,
                    changed = stored.changed() => match changed {
                        Ok(()) => StorageEvent::Stored(*stored.borrow_and_update()),
                        Err(_) => StorageEvent::Failed,
                    },
                }
            }
        }
    }

    pub(super) async fn finish(self) {
        if let Self::Folder(writer) = self {
            writer.finish().await;
        }
    }

    pub(super) async fn abandon(self) {
        if let Self::Folder(writer) = self {
            writer.abandon().await;
        }
    }
}
