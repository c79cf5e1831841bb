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
    Durable, Effect, Event, Node,
    seat::{Change, Outlet, Step},
    types::Now,
};
use tokio::sync::{mpsc, watch};

use super::{Reign, Writer, coordination::Committed};

/// The storage and the leadership that a seat gets from its cluster.
#[derive(Debug)]
pub struct Site {
    /// Holds back the effects that depend on changes that are not stored yet.
    pub outlet: Outlet,
    /// The changes to store, in order.
    pub changes: mpsc::UnboundedSender<(u64, Change)>,
    /// The number of the last stored change.
    pub stored: watch::Receiver<u64>,
    /// The period of leadership during which this agent is the seat.
    pub reign: Reign,
}

/// Storage for the durable state of a node.
#[derive(Debug)]
pub enum Keep {
    /// The data folder of the agent.
    Folder(Writer),
    /// The durable values of the cluster that the node represents.
    Site(Box<Site>),
}

/// A notification from the storage.
#[derive(Debug)]
pub(super) enum Told {
    /// The data folder has all writes up to this number.
    Persisted(u64),
    /// The cluster has stored all changes up to this number.
    Stored(u64),
    /// The storage has failed for good.
    Failed,
    /// The node is no longer the seat.
    Over,
}

/// An input that arrived while the node could not act.
#[derive(Debug)]
pub(super) enum Deferred {
    /// An event for the core.
    Event(Box<Event>),
    /// As [`Told::Stored`].
    Stored(u64),
}

impl Keep {
    /// Whether the node may act.
    pub(super) fn may_act(&self) -> bool {
        match self {
            Self::Folder(_) => true,
            Self::Site(site) => site.reign.lasts(),
        }
    }

    /// Waits until the node may act. Returns false if it never will.
    pub(super) async fn resume(&self) -> bool {
        match self {
            Self::Folder(_) => true,
            Self::Site(site) => site.reign.grant().await.is_some(),
        }
    }

    /// Leaves in `effects` only those that may be executed now. A seat holds back the others, and stores its changes.
    pub(super) fn pass(&mut self, now: Now, node: &Node, effects: &mut Vec<Effect>) {
        let Self::Site(site) = self else { return };
        let mut steps = Vec::new();
        site.outlet.pass(now, node, std::mem::take(effects), &mut steps);
        for step in steps {
            match step {
                Step::Do(effect) => effects.push(effect),
                // If the receiver is gone, the next notification ends the driver.
                Step::Store { number, change } => drop(site.changes.send((number, change))),
            }
        }
    }

    /// Handles the confirmation of all changes up to `number`. Adds the effects that waited for it, and returns the
    /// event to pass to the node afterwards.
    pub(super) fn on_stored(&mut self, number: u64, effects: &mut Vec<Effect>) -> Option<Event> {
        match self {
            Self::Folder(_) => None,
            Self::Site(site) => site.outlet.on_stored(number, effects),
        }
    }

    /// Limits the committed position to the part that readers may see. A seat shows only state that its successor will
    /// have.
    pub(super) fn limit(&self, committed: Committed) -> Committed {
        let Self::Site(site) = self else { return committed };
        match site.outlet.stored_log() {
            Some((origin, stored)) if origin == committed.origin => {
                Committed { revision: committed.revision.min(stored), ..committed }
            }
            _ => Committed { served: committed.served, ..Committed::default() },
        }
    }

    pub(super) fn write(&self, number: u64, durable: Durable) {
        if let Self::Folder(writer) = self {
            writer.write(number, durable);
        }
    }

    /// Waits for the next notification from the storage. Cancel safe.
    pub(super) async fn next(&mut self) -> Told {
        match self {
            Self::Folder(writer) => writer.persisted().await.map_or(Told::Failed, Told::Persisted),
            Self::Site(site) => {
                let Site { stored, reign, .. } = &mut **site;
                tokio::select! {
                    () = reign.over() => Told::Over,
                    changed = stored.changed() => match changed {
                        Ok(()) => Told::Stored(*stored.borrow_and_update()),
                        Err(_) => Told::Failed,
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
