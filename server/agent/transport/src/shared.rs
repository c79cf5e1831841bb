//! The state that the tasks of all connections share, and the messages that they send to the transport.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_agent_host::{logging::Throttle, problems::Problems};
use quorate_core::{
    types::{ConnId, Loss, Network, NodeId},
    wire::{Denial, Frame, Request},
};
use tokio::sync::{mpsc, oneshot};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{admission::AdmissionCall, connector::Connector, queue::SendQueue, refusals::Refusals, tunnel::TunnelCall};

/// Counters of sent and received frames.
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

/// The state that the tasks of all connections share.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) inbox: mpsc::Sender<InboxMessage>,
    pub(super) next_accepted_id: AtomicU64,
    pub(super) open_timeout: Duration,
    pub(super) tasks: TaskTracker,
    pub(super) stop: CancellationToken,
    pub(super) cancel: CancellationToken,
    pub(super) traffic: Arc<Traffic>,
    pub(super) connector: Connector,
    pub(super) refusals: Refusals,
    pub(super) problems: Problems,
    /// Throttles the warnings about unreadable frames.
    pub(super) unreadable: Throttle,
    /// Reports of ended services whose agents were killed.
    pub(super) holder_ends: mpsc::Sender<EndedHolder>,
    /// Requests for a tunnel to the seat.
    pub(super) tunnel: mpsc::Sender<TunnelCall>,
    /// Requests about admission.
    pub(super) admission: mpsc::Sender<AdmissionCall>,
}

/// A report that a service has ended, for the driver.
#[derive(Debug)]
pub struct EndedHolder {
    /// The request that frees the lock of the service.
    pub request: Request,
    /// The node id in the data folder of the killed agent.
    pub node: NodeId,
    /// The channel for the result.
    pub reply: oneshot::Sender<Result<(), Denial>>,
}

/// The transport's end of a connection. Dropping the queue ends the outgoing stream after the queued frames.
#[derive(Debug)]
pub(super) struct ChannelHandle {
    pub(super) queue: SendQueue,
    pub(super) control: CloseSignals,
}

/// The signals that end a connection.
#[derive(Clone, Debug)]
pub(super) struct CloseSignals {
    /// Cancelled when the node closes the connection: send the queued frames, then end.
    pub(super) closing: CancellationToken,
    /// Cancelled to end the connection at once.
    pub(super) cancel: CancellationToken,
}

/// A message from the task of a connection. The messages of one connection arrive in order.
#[derive(Debug)]
pub(super) struct InboxMessage {
    pub(super) conn: ConnId,
    pub(super) event: ConnectionEvent,
}

/// An event of a connection.
#[derive(Debug)]
pub(super) enum ConnectionEvent {
    /// A peer opened the connection.
    Accepted { network: Network, remote: String, channel: ChannelHandle },
    /// The dialled connection is open.
    Connected,
    /// The connection could not be opened.
    DialFailed(Loss),
    /// A frame came in.
    Frame(Frame),
    /// The connection ended.
    Closed(Loss),
}
