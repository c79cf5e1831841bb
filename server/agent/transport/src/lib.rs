//! Connections to peers: `PeerService` over gRPC at both ends, discovery, and the accept loop that the API shares.
//!
//! Owns sockets and queues, and turns `Dial`, `Send` and `Close` into IO and IO into the core's events. It does not
//! interpret frames, with one exception: with TLS, the name in an introduction must be in the certificate. It remembers no
//! peers, and dials only when the core says so.
//!
//! ```text
//!   driver --dial, send, close--> Transport --queue of 4,096--> connection --> peer
//!   driver <------- next() ------ Transport <--- one inbox ---- reader task <-- peer
//! ```
//!
//! Pending events of a closed connection are dropped, so no frame is delivered after its end.

mod admission;
mod channel;
mod connection;
mod connector;
mod dialler;
pub mod discovery;
mod end_holder;
mod guard;
mod http2;
mod incoming;
mod limits;
mod listener;
pub mod local_user;
mod outdated;
mod ping;
mod queue;
mod refusals;
mod service;
mod shared;
mod socket;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tls_tests;
mod trust_check;
mod tunnel;

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

pub use admission::{AdmissionCall, request_admission};
use channel::CLOSE_TIMEOUT;
pub use connection::Connection;
pub use connector::{CallError, Connector};
use dialler::Dial;
pub use end_holder::report_holder_end;
pub use guard::{ProtocolGuard, TLS_HANDSHAKE};
pub use incoming::{ListenSockets, incoming};
pub use limits::{AdmissionFlag, ConnectionLimits, RefusalCounters};
pub use ping::Pinger;
use queue::SendQueue;
use quorate_agent_host::{logging::Throttle, problems::Problems};
use quorate_core::{
    Event,
    types::{Address, ConnId, Loss, Network},
    wire::{Eviction, Frame},
};
pub use refusals::Refusals;
use shared::{ChannelHandle, CloseSignals, ConnectionEvent, InboxMessage, Shared};
pub use shared::{EndedHolder, Traffic};
pub use socket::{LocalAddr, Socket, SocketInfo};
use tokio::{net::TcpListener, sync::mpsc, time::timeout};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
pub use trust_check::{check_trust, handshake};
pub use tunnel::{ByteStream, Duplex, TunnelCall, open_tunnel};

/// Maximum number of messages queued for the driver. Readers wait when the queue is full. With 32, heartbeats of 64
/// agents on two cores waited so long behind reports that members took each other for dead.
const INBOX_CAPACITY: usize = 256;

/// Maximum number of queued requests for a tunnel to the seat.
const MAX_QUEUED_TUNNELS: usize = 64;

/// Maximum number of queued admission requests. Further ones are refused.
const MAX_QUEUED_ADMISSIONS: usize = 32;

/// Maximum number of queued reports of ended services. Further ones wait in their connections.
const MAX_QUEUED_HOLDER_ENDS: usize = 64;

/// The driver's interface to the connections to peers: sockets in the agent, memory in seeded runs.
pub trait Connections: Send {
    /// Opens a connection. The result comes as a `Connected` or `DialFailed` event.
    fn dial(&mut self, conn: ConnId, address: Address);
    /// Queues a frame. When the queue is full the connection is closed and [`Loss::Overflow`] reported.
    fn send(&mut self, conn: ConnId, frame: Frame);
    /// Closes a connection after the queued frames. No event follows.
    fn close(&mut self, conn: ConnId);
    /// Waits for the next event. Cancel safe.
    fn next(&mut self) -> impl Future<Output = Event> + Send;
    /// Returns why the peer at this address was not trusted, or too old, at the last attempt. Returns `None` if it was
    /// accepted, or never tried.
    fn refusal(&self, address: &Address) -> Option<String>;
    /// Takes all evictions that the node knows, so that their certificates are refused.
    fn set_evictions(&mut self, _evictions: &[Eviction]) {}
    /// Sends the queued frames and closes everything, in bounded time.
    fn shutdown(self) -> impl Future<Output = ()> + Send;
}

/// All connections of a node.
#[derive(Debug)]
pub struct Transport {
    channels: HashMap<ConnId, ChannelHandle>,
    inbox: mpsc::Receiver<InboxMessage>,
    overflowed: VecDeque<ConnId>,
    shared: Arc<Shared>,
}

/// The calls of peers that are not for the driver. A call fails when its receiver is dropped.
#[derive(Debug)]
pub struct PeerCalls {
    /// Reports of ended services whose agents were killed.
    pub holder_ends: mpsc::Receiver<EndedHolder>,
    /// Requests for a tunnel to the seat of this cluster.
    pub tunnels: mpsc::Receiver<TunnelCall>,
    /// Requests about admission.
    pub admissions: mpsc::Receiver<AdmissionCall>,
}

impl Transport {
    /// Serves the listeners, each with the given limits. A dialled connection must be open within
    /// `open_timeout`. The TLS of `connector` applies to both ends. Peers that are too old are listed in `problems`.
    #[must_use]
    pub fn start(
        listeners: Vec<(Network, TcpListener)>,
        open_timeout: Duration,
        limits: &ConnectionLimits,
        connector: Connector,
        problems: Problems,
    ) -> (Self, PeerCalls) {
        let (inbox_tx, inbox) = mpsc::channel(INBOX_CAPACITY);
        let (ended, holder_ends) = mpsc::channel(MAX_QUEUED_HOLDER_ENDS);
        let (tunnel, tunnels) = mpsc::channel(MAX_QUEUED_TUNNELS);
        let (admission, admissions) = mpsc::channel(MAX_QUEUED_ADMISSIONS);
        let shared = Arc::new(Shared {
            inbox: inbox_tx,
            next_accepted_id: AtomicU64::new(1),
            open_timeout,
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
            cancel: CancellationToken::new(),
            traffic: Arc::default(),
            connector,
            refusals: Refusals::new("peer", limits.refused.untrusted.clone()),
            problems,
            unreadable: Throttle::default(),
            holder_ends: ended,
            tunnel,
            admission,
        });
        for (network, listener) in listeners {
            tokio::spawn(listener::serve(Arc::clone(&shared), network, listener, limits.clone()));
        }
        let transport = Self { channels: HashMap::new(), inbox, overflowed: VecDeque::new(), shared };
        (transport, PeerCalls { holder_ends, tunnels, admissions })
    }

    /// The counters of frames.
    #[must_use]
    pub fn traffic(&self) -> Arc<Traffic> {
        Arc::clone(&self.shared.traffic)
    }

    /// Turns a message of a connection's task into an event, unless its connection is closed here already.
    fn accept_message(&mut self, message: InboxMessage) -> Option<Event> {
        let conn = message.conn;
        Some(match message.event {
            ConnectionEvent::Accepted { network, remote, channel } => {
                self.channels.insert(conn, channel);
                Event::Accepted { conn, network, remote: Address::new(&remote) }
            }
            _ if !self.channels.contains_key(&conn) => return None,
            ConnectionEvent::Connected => Event::Connected { conn },
            ConnectionEvent::Frame(frame) => Event::Frame { conn, frame },
            ConnectionEvent::DialFailed(loss) => {
                self.channels.remove(&conn);
                Event::DialFailed { conn, loss }
            }
            ConnectionEvent::Closed(loss) => {
                self.channels.remove(&conn);
                Event::Closed { conn, loss }
            }
        })
    }
}

impl Connections for Transport {
    fn set_evictions(&mut self, evictions: &[Eviction]) {
        if let Some(tls) = &self.shared.connector.tls {
            tls.set_evictions(evictions);
        }
    }

    fn refusal(&self, address: &Address) -> Option<String> {
        self.shared.refusals.last_reason(address.as_str())
    }

    fn dial(&mut self, conn: ConnId, address: Address) {
        let (queue, last, frames) = SendQueue::new(self.traffic());
        let control = CloseSignals { closing: CancellationToken::new(), cancel: self.shared.cancel.child_token() };
        let shared = Arc::clone(&self.shared);
        let dial = Dial { conn, address, last, control: control.clone() };
        self.channels.insert(conn, ChannelHandle { queue, control });
        self.shared.tasks.spawn(dialler::run(shared, dial, frames));
    }

    fn send(&mut self, conn: ConnId, frame: Frame) {
        let Some(channel) = self.channels.get(&conn) else { return };
        if channel.queue.push(frame).is_err() {
            channel.control.cancel.cancel();
            self.channels.remove(&conn);
            self.overflowed.push_back(conn);
        }
    }

    fn close(&mut self, conn: ConnId) {
        if let Some(channel) = self.channels.remove(&conn) {
            channel.control.closing.cancel();
        }
    }

    async fn next(&mut self) -> Event {
        loop {
            if let Some(conn) = self.overflowed.pop_front() {
                return Event::Closed { conn, loss: Loss::Overflow };
            }
            // The transport itself holds a sender, so the inbox never ends.
            if let Some(message) = self.inbox.recv().await
                && let Some(event) = self.accept_message(message)
            {
                return event;
            }
        }
    }

    async fn shutdown(mut self) {
        self.shared.stop.cancel();
        for (_, channel) in self.channels.drain() {
            channel.control.closing.cancel();
        }
        self.inbox.close();
        while self.inbox.try_recv().is_ok() {}
        self.shared.tasks.close();
        let _ = timeout(CLOSE_TIMEOUT, self.shared.tasks.wait()).await;
        self.shared.cancel.cancel();
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        self.shared.stop.cancel();
        self.shared.cancel.cancel();
    }
}
