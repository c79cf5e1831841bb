//! What the tasks of all connections share, and what they tell the transport.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_core::types::NodeId;
use quorate_core::{
    types::{ConnId, Loss, Network},
    wire::{Denial, Frame, Request},
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{admission::AdmissionCall, connector::Connector, queue::Queue, refusals::Refusals, tunnel::Tunnel};
use crate::logging::Throttle;

/// How many frames went out and came in.
#[derive(Debug, Default)]
pub struct Traffic {
    sent: AtomicU64,
    received: AtomicU64,
}

impl Traffic {
    pub(super) fn sent(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn received(&self) {
        self.received.fetch_add(1, Ordering::Relaxed);
    }

    /// Frames sent and received since the start.
    #[must_use]
    pub fn counts(&self) -> (u64, u64) {
        (self.sent.load(Ordering::Relaxed), self.received.load(Ordering::Relaxed))
    }
}

/// What the tasks of all connections share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) arrivals: mpsc::Sender<Arrival>,
    pub(super) accepted: AtomicU64,
    pub(super) open_timeout: Duration,
    pub(super) tasks: TaskTracker,
    pub(super) stop: CancellationToken,
    pub(super) cut: CancellationToken,
    pub(super) traffic: Arc<Traffic>,
    pub(super) connector: Connector,
    pub(super) refusals: Refusals,
    /// Of whom it was told that its frames cannot be read.
    pub(super) unreadable: Throttle,
    /// The services that have ended whose agents were killed.
    pub(super) ended: mpsc::Sender<EndedHolder>,
    /// Those who ask for a way to the seat.
    pub(super) tunnel: mpsc::Sender<Tunnel>,
    /// Requests about admission.
    pub(super) admission: mpsc::Sender<AdmissionCall>,
}

/// A reported end, on its way to the driver.
#[derive(Debug)]
pub struct EndedHolder {
    /// What frees the lock of the service.
    pub request: Request,
    /// The data folder of the killed agent; none in the report of an earlier release.
    pub node: Option<NodeId>,
    /// What came of it.
    pub answer: oneshot::Sender<Result<(), Denial>>,
}

/// The transport's end of a connection. Dropping the queue ends the outgoing stream after what is in it.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) queue: Queue,
    pub(super) control: Control,
}

/// How a connection is told to end.
#[derive(Clone, Debug)]
pub(super) struct Control {
    /// Cancelled when the node closed it: let out what is queued, then end.
    pub(super) closing: CancellationToken,
    /// Cancelled to end it at once.
    pub(super) cut: CancellationToken,
}

/// Something that a connection's task has to say. All of one connection come in order.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) conn: ConnId,
    pub(super) what: What,
}

/// What it has to say.
#[derive(Debug)]
pub(super) enum What {
    /// A peer opened it.
    Accepted { network: Network, remote: String, line: Line },
    /// It is open.
    Connected,
    /// It could not be opened.
    DialFailed(Loss),
    /// A frame came in.
    Frame(Frame),
    /// It ended.
    Closed(Loss),
}
