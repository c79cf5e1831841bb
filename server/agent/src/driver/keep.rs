//! Where a node keeps what it must not forget.
//!
//! ```text
//!   a node of its own        Persist --> Writer --> data folder
//!   the seat of a cluster    effects --> Outlet --> changes --> values of the cluster
//!                                          ^------ stored ------+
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

/// What a seat has of its cluster.
#[derive(Debug)]
pub struct Site {
    /// Holds back what depends on what is not stored yet.
    pub outlet: Outlet,
    /// What is to be stored, in order.
    pub changes: mpsc::UnboundedSender<(u64, Change)>,
    /// The number of the last change that is.
    pub stored: watch::Receiver<u64>,
    /// For how long it is the seat.
    pub reign: Reign,
}

/// Where a node keeps what it must not forget.
#[derive(Debug)]
pub enum Keep {
    /// In the data folder of its agent.
    Folder(Writer),
    /// Among the values of the cluster that it represents.
    Site(Box<Site>),
}

/// What became of that.
#[derive(Debug)]
pub(super) enum Told {
    /// The folder has all up to this write.
    Persisted(u64),
    /// The cluster has all up to this change.
    Stored(u64),
    /// Nothing can be kept any more.
    Failed,
    /// The node is the seat no more.
    Over,
}

/// What has happened while the node could not act.
#[derive(Debug)]
pub(super) enum Deferred {
    /// Something that the core is to know.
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

    /// What may be carried out now.
    pub(super) fn pass(&mut self, now: Now, node: &Node, effects: &mut Vec<Effect>) {
        let Self::Site(site) = self else { return };
        let mut steps = Vec::new();
        site.outlet.pass(now, node, std::mem::take(effects), &mut steps);
        for step in steps {
            match step {
                Step::Do(effect) => effects.push(effect),
                // When nobody takes it, the next thing that is told is the end.
                Step::Store { number, change } => drop(site.changes.send((number, change))),
            }
        }
    }

    /// All up to this change is stored: what waited for that, and what the node is told afterwards.
    pub(super) fn on_stored(&mut self, number: u64, effects: &mut Vec<Effect>) -> Option<Event> {
        match self {
            Self::Folder(_) => None,
            Self::Site(site) => site.outlet.on_stored(number, effects),
        }
    }

    /// What readers may see of the state, when this much is committed. A seat shows only what the next one will have.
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

    /// Nothing is lost when the call is given up.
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
