//! The handle through which other tasks call the driver. It is cheap to clone, and hides the channels.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_core::{
    Node, Outcome, Readiness,
    access::AccessState,
    coordination::WaitUntil,
    database::{Database, Rules},
    quorum::{Explanation, NotRefounded, QuorumStatus},
    recovery::{ParticipantCall as RecoveryCall, ParticipantSpec, TicketRights},
    status::{NodeStatus, ViewStatus},
    types::{ClusterUid, DiskFault, Epoch, Features, NodeName},
    wire::{Phase, SiteState},
};
use quorate_proto::store::v1::Author;
use quorate_values::Store;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};

use super::{
    abandon::{AbandonNotice, PendingNotices},
    cluster_event::{QuorumState, Subscription, ViewHistory},
    coordination::{CommitPosition, NodeReader, PendingCall, ReplySender},
    cursor::ViewCursor,
    events::{RawHistory, RawSubscription},
    leadership::PrimaryLease,
};
use crate::{
    consensus::Values,
    requests::{self, Obstacle, Reply, RequestError, TypedRequest, ValuesRequest},
};

/// Maximum number of calls queued for a participant: successive phases, and the notice that it is isolated.
const MAX_QUEUED_CALLS: usize = 64;

/// Error of a call to the driver.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum HandleError {
    /// The driver has stopped, or is stopping.
    #[error("the agent is stopping")]
    Stopping,
    /// Too many commands are pending.
    #[error("{limit} commands wait for their end")]
    Busy {
        /// The maximum number.
        limit: usize,
    },
}

/// Whether the node stays in the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Departure {
    /// The node stays.
    Staying,
    /// The node was asked to leave.
    Leaving,
    /// The node has left.
    Departed(DepartureResult),
}

/// The result of a departure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DepartureResult {
    /// Whether the others agreed in time.
    pub confirmed: bool,
    /// The number of instances that have failed to stop.
    pub failed_stops: u32,
}

/// A request to the driver.
pub(super) enum Request {
    /// Get the status of all nodes, or of the known nodes with these names.
    Nodes { names: Option<Vec<NodeName>>, reply: oneshot::Sender<Vec<NodeStatus>> },
    /// Get the status of quorum, as a promise to a client.
    PromiseQuorum { reply: oneshot::Sender<QuorumStatus> },
    /// Get the level of the node's distrust of its own timers.
    Distrust { reply: oneshot::Sender<u32> },
    /// Send a request to a node, or to the leader.
    Send { to: Option<NodeName>, request: requests::Request, reply: oneshot::Sender<Reply> },
    /// Get the database, if `is_usable` accepts this node's copy.
    Database { is_usable: fn(&Node) -> bool, reply: oneshot::Sender<Option<Database>> },
    /// Form the cluster for the first time.
    Form,
    /// Form the cluster anew.
    Refound { reply: oneshot::Sender<Result<Outcome, HandleError>> },
    /// Get the history of views after a cursor.
    History { cursor: Option<ViewCursor>, reply: oneshot::Sender<RawHistory> },
    /// Subscribe to the event stream.
    Subscribe { cursor: Option<ViewCursor>, reply: oneshot::Sender<RawSubscription> },
    /// Execute a request about sessions, names or barriers.
    Coordinate { request_id: u64, request: Box<quorate_core::wire::Request>, wait_for: WaitUntil, replies: ReplySender },
    /// Read the node's state.
    Inspect(Box<dyn FnOnce(NodeReader<'_>) + Send>),
    /// Register a participant in recovery. It receives its instructions over `calls`.
    Register {
        spec: ParticipantSpec,
        calls: mpsc::Sender<RecoveryCall>,
        reply: oneshot::Sender<Result<u64, HandleError>>,
    },
    /// A participant has completed a phase.
    Acknowledge { id: u64, epoch: Epoch, phase: Phase },
    /// Unregister a participant.
    Unregister { id: u64 },
    /// Set all tickets that the cluster holds.
    Tickets(TicketRights),
    /// Report the state of this seat's site.
    Site(SiteState),
    /// Report whether the disk has a fault.
    Disk { fault: DiskFault, is_present: bool },
    /// Leave the cluster.
    Leave,
    /// Evict a node.
    Evict { name: NodeName, reason: String, reply: oneshot::Sender<Result<Outcome, HandleError>> },
    /// Lift an eviction.
    Readmit { name: NodeName, reply: oneshot::Sender<Result<Outcome, HandleError>> },
}

/// A program that takes part in recovery.
#[derive(Debug)]
pub struct Participation {
    id: u64,
    calls: mpsc::Receiver<RecoveryCall>,
    requests: mpsc::Sender<Request>,
}

impl Participation {
    /// Waits for the next call to the participant. Returns `None` when the agent stops.
    pub async fn next(&mut self) -> Option<RecoveryCall> {
        self.calls.recv().await
    }

    /// Reports that the participant has completed a phase.
    pub async fn acknowledge(&self, epoch: Epoch, phase: Phase) {
        // A stopped driver needs no acknowledgement.
        let _ = self.requests.send(Request::Acknowledge { id: self.id, epoch, phase }).await;
    }
}

impl Drop for Participation {
    fn drop(&mut self) {
        let (requests, id) = (self.requests.clone(), self.id);
        if requests.try_send(Request::Unregister { id }).is_err() {
            // The driver's queue is full, or the driver has stopped.
            tokio::spawn(async move { requests.send(Request::Unregister { id }).await });
        }
    }
}

/// A handle for calls to the driver.
#[derive(Clone, Debug)]
pub struct Handle {
    pub(super) requests: mpsc::Sender<Request>,
    pub(super) notices: PendingNotices,
    pub(super) view: watch::Receiver<ViewStatus>,
    pub(super) departure: watch::Receiver<Departure>,
    pub(super) quorum: watch::Receiver<QuorumState>,
    pub(super) readiness: watch::Receiver<Readiness>,
    pub(super) cluster: watch::Receiver<Option<ClusterUid>>,
    pub(super) features: watch::Receiver<Features>,
    pub(super) committed: watch::Receiver<CommitPosition>,
    pub(super) primary_lease: watch::Receiver<Option<PrimaryLease>>,
    pub(super) next_request_id: Arc<AtomicU64>,
    pub(super) cancellations: mpsc::UnboundedSender<u64>,
    pub(super) values: Option<Values>,
    pub(super) rules: watch::Receiver<Rules>,
    pub(super) rules_revision: watch::Receiver<u64>,
    pub(super) recovery: watch::Receiver<Option<(Epoch, u64)>>,
}

impl Handle {
    /// Sends a request of the agent itself to a node, or to the leader, once.
    ///
    /// # Errors
    /// The failure of this attempt.
    pub async fn request<R: TypedRequest>(
        &self,
        to: Option<NodeName>,
        request: R,
    ) -> Result<R::Response, RequestError> {
        self.request_as(None, to, request).await
    }

    /// Sends a request on behalf of a caller, once.
    ///
    /// # Errors
    /// The failure of this attempt.
    pub async fn request_as<R: TypedRequest>(
        &self,
        author: Option<Author>,
        to: Option<NodeName>,
        request: R,
    ) -> Result<R::Response, RequestError> {
        let reply = timeout(request.time_limit(), self.send(to, request.is_change(), request.wrap(author))).await;
        R::response(reply.unwrap_or(Err(RequestError::OutcomeUnknown))?)
    }

    async fn send(&self, to: Option<NodeName>, is_change: bool, request: requests::Request) -> Reply {
        // Only a fenced write needs the leader's driver, which knows the holders of names. No request may overtake
        // the notice that such a write was abandoned.
        let is_fenced =
            |request: &ValuesRequest| matches!(request, ValuesRequest::Change(write) if !write.held.is_empty());
        match (request, &self.values) {
            (requests::Request::Values(request, author), Some(values))
                if to.is_none() && !is_fenced(&request) && values.is_leader() && self.notices.is_empty() =>
            {
                Box::pin(values.serve(*request, author, None)).await
            }
            (request, _) => {
                let (reply, response) = oneshot::channel();
                let stopping = || RequestError::NotDone(Obstacle::Stopping);
                let is_for_log = is_change && to.is_none();
                self.requests.send(Request::Send { to, request, reply }).await.map_err(|_| stopping())?;
                let notice = AbandonNotice(is_for_log.then_some(self));
                let response = response.await;
                notice.cancel();
                // The driver may have passed the request on before it stopped.
                response.unwrap_or(Err(if is_change { RequestError::OutcomeUnknown } else { stopping() }))
            }
        }
    }

    /// Returns this node's store of durable values, if the node keeps it up to date. Only voters do.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn store(&self) -> Result<Option<Store>, HandleError> {
        let is_current = self.inspect(|node| node.has_current_database()).await?;
        Ok(self.values.as_ref().filter(|_| is_current).map(|values| values.store().clone()))
    }

    /// Sends a request about sessions, names or barriers. Dropping the returned call abandons the wait.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn coordinate(
        &self,
        request: quorate_core::wire::Request,
        wait_for: WaitUntil,
    ) -> Result<PendingCall, HandleError> {
        let request_id = self.next_request_id.fetch_add(1, Ordering::Relaxed);
        let (replies, call) = PendingCall::new(request_id, self.cancellations.clone());
        let request = Request::Coordinate { request_id, request: Box::new(request), wait_for, replies };
        self.requests.send(request).await.map_err(|_| HandleError::Stopping)?;
        Ok(call)
    }

    /// Reads the node's state, such as its sessions, names and barriers, in one step of the driver.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn inspect<T: Send + 'static>(
        &self,
        read: impl FnOnce(NodeReader<'_>) -> T + Send + 'static,
    ) -> Result<T, HandleError> {
        self.call(|reply| Request::Inspect(Box::new(move |node: NodeReader<'_>| drop(reply.send(read(node)))))).await
    }

    /// Watches the position up to which sessions, names and barriers are committed on this node.
    #[must_use]
    pub fn watch_committed(&self) -> watch::Receiver<CommitPosition> {
        self.committed.clone()
    }

    /// Registers a participant in recovery, until the returned value is dropped.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn register_participant(&self, spec: ParticipantSpec) -> Result<Participation, HandleError> {
        let (calls, receiver) = mpsc::channel(MAX_QUEUED_CALLS);
        let id = self.call(|reply| Request::Register { spec, calls, reply }).await??;
        Ok(Participation { id, calls: receiver, requests: self.requests.clone() })
    }

    /// Reports the state of a site to the recovery layer of its seat.
    pub async fn report_site(&self, state: SiteState) {
        // A seat that has stopped reports nothing.
        let _ = self.requests.send(Request::Site(state)).await;
    }

    /// Reports whether the disk has a fault, with which this node lets another voter lead.
    pub async fn report_disk(&self, fault: DiskFault, is_present: bool) {
        // A driver that has stopped does not lead.
        let _ = self.requests.send(Request::Disk { fault, is_present }).await;
    }

    /// Returns a receiver that is notified whenever the status of recovery changes, while this node is the primary.
    #[must_use]
    pub fn watch_recovery(&self) -> watch::Receiver<Option<(Epoch, u64)>> {
        self.recovery.clone()
    }

    /// Reports to recovery all tickets that the cluster holds. Their times use the clock of `Moment`.
    pub async fn hold_tickets(&self, tickets: TicketRights) {
        // A driver that has stopped gives no leases.
        let _ = self.requests.send(Request::Tickets(tickets)).await;
    }

    /// Returns the current view and its state on this node.
    #[must_use]
    pub fn view(&self) -> ViewStatus {
        self.view.borrow().clone()
    }

    /// Watches the view and its state.
    #[must_use]
    pub fn watch_view(&self) -> watch::Receiver<ViewStatus> {
        self.view.clone()
    }

    /// Returns all known nodes, members first, then by name.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn nodes(&self) -> Result<Vec<NodeStatus>, HandleError> {
        self.call(|reply| Request::Nodes { names: None, reply }).await
    }

    /// Returns the known nodes with these names.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn nodes_named(&self, names: Vec<NodeName>) -> Result<Vec<NodeStatus>, HandleError> {
        self.call(|reply| Request::Nodes { names: Some(names), reply }).await
    }

    /// Returns the status of a node, if the node is known.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn node(&self, name: NodeName) -> Result<Option<NodeStatus>, HandleError> {
        Ok(self.nodes_named(vec![name]).await?.pop())
    }

    /// Returns how far the node distrusts its own timers, 0 to 8. A response also shows that the driver is alive.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn distrust(&self) -> Result<u32, HandleError> {
        self.call(|reply| Request::Distrust { reply }).await
    }

    /// Returns the current status of quorum.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn quorum(&self) -> Result<QuorumStatus, HandleError> {
        self.inspect(|node| node.quorum_status(node.now())).await
    }

    /// Returns the status of quorum for a client that relies on its remaining time (M3).
    ///
    /// # Errors
    /// [`HandleError::Stopping`] when the driver has stopped.
    pub async fn promise_quorum(&self) -> Result<QuorumStatus, HandleError> {
        self.call(|reply| Request::PromiseQuorum { reply }).await
    }

    /// Predicts the effect on quorum if the `failing` nodes failed and the `leaving` nodes left.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn explain(
        &self,
        failing: BTreeSet<NodeName>,
        leaving: BTreeSet<NodeName>,
    ) -> Result<Explanation, HandleError> {
        self.inspect(move |node| node.explain_quorum(node.now(), &failing, &leaving)).await
    }

    /// Returns this node's copy of the cluster database, if it keeps that up to date.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn database(&self) -> Result<Option<Database>, HandleError> {
        self.call(|reply| Request::Database { is_usable: Node::has_current_database, reply }).await
    }

    /// Returns this node's copy of the database, also if the node does not vote.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn stale_database(&self) -> Result<Option<Database>, HandleError> {
        self.call(|reply| Request::Database { is_usable: |node| node.has_current_database() || node.has_copy(), reply })
            .await
    }

    /// Returns this node's copy of the database, also if that ends where the node has lost its vote.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn last_database(&self) -> Result<Option<Database>, HandleError> {
        self.call(|reply| Request::Database { is_usable: |_| true, reply }).await
    }

    /// Watches the rules in this node's copy of the database. Only voters keep that copy up to date.
    #[must_use]
    pub fn watch_rules(&self) -> watch::Receiver<Rules> {
        self.rules.clone()
    }

    /// Returns the access rules in this node's copy of the database.
    #[must_use]
    pub fn database_access(&self) -> Arc<AccessState> {
        self.rules.borrow().access.clone()
    }

    /// The revision of the access rules in the coordination log.
    #[must_use]
    pub fn rules_revision(&self) -> u64 {
        *self.rules_revision.borrow()
    }

    /// Watches the revision of the access rules in the coordination log.
    #[must_use]
    pub fn watch_rules_revision(&self) -> watch::Receiver<u64> {
        self.rules_revision.clone()
    }

    /// Whether the cluster could be formed anew from this node's copy of the database.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn may_refound(&self) -> Result<Result<(), NotRefounded>, HandleError> {
        self.inspect(|node| node.may_refound(node.now())).await
    }

    /// Watches the id of the cluster that this node has joined.
    #[must_use]
    pub fn watch_cluster(&self) -> watch::Receiver<Option<ClusterUid>> {
        self.cluster.clone()
    }

    /// Watches the features that the cluster uses, or that all members support.
    #[must_use]
    pub fn watch_features(&self) -> watch::Receiver<Features> {
        self.features.clone()
    }

    /// Returns the id of the cluster that this node has joined.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterUid> {
        *self.cluster.borrow()
    }

    /// Has the node form a cluster, as soon as enough nodes without one have met.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn form(&self) -> Result<(), HandleError> {
        self.requests.send(Request::Form).await.map_err(|_| HandleError::Stopping)
    }

    /// Forms the cluster anew from this node's copy of the database.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn refound(&self) -> Result<Outcome, HandleError> {
        self.call(|reply| Request::Refound { reply }).await?
    }

    /// Watches this node's right to lead its cluster. The receiver is notified when the node starts or stops leading,
    /// or leads under another grant. Renewals in between only update the time.
    #[must_use]
    pub fn watch_primary_lease(&self) -> watch::Receiver<Option<PrimaryLease>> {
        self.primary_lease.clone()
    }

    /// The durable values of this node, whether or not it keeps them up to date.
    #[must_use]
    pub fn local_values(&self) -> Option<&Values> {
        self.values.as_ref()
    }

    /// Watches whether this node has quorum.
    #[must_use]
    pub fn watch_quorum(&self) -> watch::Receiver<QuorumState> {
        self.quorum.clone()
    }

    /// Returns whether the data of this node is current, and whether the node is ready.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        *self.readiness.borrow()
    }

    /// Watches the readiness of this node.
    #[must_use]
    pub fn watch_readiness(&self) -> watch::Receiver<Readiness> {
        self.readiness.clone()
    }

    /// Returns the current epoch, or 0 without quorum.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        self.quorum.borrow().granted.as_ref().map_or(0, |(epoch, _)| epoch.0)
    }

    /// Returns the retained views, after `cursor` if there is one.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn history(&self, cursor: Option<ViewCursor>) -> Result<ViewHistory, HandleError> {
        self.call(|reply| Request::History { cursor, reply }).await.map(RawHistory::finish)
    }

    /// Subscribes to the event stream, after `cursor` or at its current end.
    ///
    /// # Errors
    /// [`HandleError::Stopping`].
    pub async fn subscribe(&self, cursor: Option<ViewCursor>) -> Result<Subscription, HandleError> {
        self.call(|reply| Request::Subscribe { cursor, reply }).await.map(RawSubscription::finish)
    }

    /// Leaves the cluster; the driver then stops. Returns whether the others confirmed it in time. A second call waits
    /// for the same departure.
    ///
    /// # Errors
    /// [`HandleError::Stopping`] when the driver was stopped otherwise.
    pub async fn leave(&self) -> Result<DepartureResult, HandleError> {
        let mut departure = self.departure.clone();
        // A driver that no longer listens has departed already, or never will.
        let _ = self.requests.send(Request::Leave).await;
        let departed = departure.wait_for(|state| matches!(state, Departure::Departed(_))).await;
        match *departed.map_err(|_| HandleError::Stopping)? {
            Departure::Departed(result) => Ok(result),
            Departure::Staying | Departure::Leaving => Err(HandleError::Stopping),
        }
    }

    /// Watches whether the node stays in the cluster.
    #[must_use]
    pub fn watch_departure(&self) -> watch::Receiver<Departure> {
        self.departure.clone()
    }

    /// Evicts a node. Returns when the eviction is durable on this node.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn evict(&self, name: NodeName, reason: String) -> Result<Outcome, HandleError> {
        self.call(|reply| Request::Evict { name, reason, reply }).await?
    }

    /// Lifts an eviction. Returns when the change is durable on this node.
    ///
    /// # Errors
    /// [`HandleError`].
    pub async fn readmit(&self, name: NodeName) -> Result<Outcome, HandleError> {
        self.call(|reply| Request::Readmit { name, reply }).await?
    }

    async fn call<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> Request) -> Result<T, HandleError> {
        let (reply, response) = oneshot::channel();
        self.requests.send(request(reply)).await.map_err(|_| HandleError::Stopping)?;
        response.await.map_err(|_| HandleError::Stopping)
    }
}
