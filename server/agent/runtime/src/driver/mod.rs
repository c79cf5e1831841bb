//! The driver: the event loop of the agent, and the only task that owns the core.
//!
//! The driver takes events from connections, timers, the disk, discovery and callers, and passes them to the core. It
//! executes the resulting effects in their order, and decides nothing itself.
//!
//! ```text
//!   transport --+                                +--> transport, timers, writer
//!   consensus --+                                +--> consensus
//!   timers -----+                                +--> events (watchers)
//!   writer -----+--> Node::handle --> effects ---+--> replies
//!   discovery --+                                +--> log, metrics
//!   handles ----+
//! ```

mod abandon;
mod cluster_event;
mod coordination;
mod cursor;
mod events;
#[cfg(any(test, feature = "fake"))]
pub mod fake;
mod handle;
mod leadership;
mod logger;
mod polling;
mod recovery;
mod requests;
mod storage;
mod timers;
mod writer;

use std::{
    collections::{BTreeSet, HashMap},
    pin::{Pin, pin},
    sync::{Arc, atomic::AtomicU64},
};

pub use cluster_event::{
    ClusterEvent, ClusterEventKind, QuorumState, StartReason, StreamStart, Subscription, ViewHistory,
};
pub use coordination::{CommitPosition, NodeReader, PendingCall};
pub use cursor::ViewCursor;
use futures_util::FutureExt as _;
pub use handle::{Departure, Handle, HandleError, Participation};
pub use leadership::{Leadership, PrimaryLease};
use quorate_agent_host::{
    clock::{Clock, wall},
    problems::Problems,
};
use quorate_agent_services::SupervisorChannels;
use quorate_agent_transport::Connections;
use quorate_core::{
    Command, Effect, Event, Node, Outcome, Publication, Readiness, Timer,
    coordination::Update,
    recovery::MAX_PARTICIPANTS,
    status::{ChannelState, NodeStatus, ViewStatus},
    types::{Address, ClusterUid, Duration, Features, Instant, Network},
};
use quorate_processes::Moment;
use quorate_proto::store::v1::{AccessRequest, ProgramRequest};
pub use requests::RequestReceiver;
pub use storage::{NodeStorage, SeatStorage};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};
pub use writer::Writer;

use self::{
    coordination::ReplySender,
    events::EventLog,
    handle::Request,
    polling::Polling,
    recovery::RecoveryState,
    requests::{RequestSender, Requester},
    storage::{DeferredInput, StorageEvent},
    timers::Timers,
};
use crate::{
    consensus::{ConsensusHandle, ConsensusOutput, PeerResponse},
    metrics::Metrics,
    requests::Reply,
    subscribers::Subscribers,
};

/// Maximum number of requests queued for the driver.
const MAX_QUEUED_REQUESTS: usize = 1024;
/// Maximum number of commands that wait for their outcome.
const MAX_PENDING_COMMANDS: usize = 1024;
/// Working time after which the driver lets the connections on its thread run. They carry the heartbeats (L2).
const MAX_BUSY_TIME: Duration = Duration::from_millis(2);

/// The components of a driver.
#[derive(Debug)]
pub struct DriverParts<T> {
    /// The core.
    pub node: Node,
    /// The connections.
    pub transport: T,
    /// Storage for the durable state of the node.
    pub storage: NodeStorage,
    /// The interface to consensus.
    pub consensus: ConsensusHandle,
    /// The addresses that discovery finds, by source.
    pub discovered: mpsc::Receiver<(String, Vec<Address>)>,
    /// The networks without a carrier.
    pub carriers: watch::Receiver<BTreeSet<Network>>,
    /// The clock.
    pub clock: Clock,
    /// The metrics to update.
    pub metrics: Metrics,
    /// Maximum number of events that a watcher may lag behind.
    pub event_buffer: usize,
    /// The channels to the services of this node.
    pub services: SupervisorChannels,
    /// The current problems of the agent.
    pub problems: Problems,
    /// Whether the driver polls while events follow each other closely.
    pub busy_poll: bool,
}

/// The reason why a driver ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DriverExit {
    /// The node has left the cluster.
    Departed {
        /// Whether the others agreed in time.
        confirmed: bool,
        /// Whether the whole cluster shuts down.
        is_shutdown: bool,
    },
    /// The cluster knows a newer start of this node than that of its data folder.
    Outdated {
        /// The number of the newer start.
        newest: u64,
    },
    /// The cluster uses these features, which the node does not support.
    Unsupported(Features),
    /// A forced cluster has replaced the cluster of this node.
    Superseded,
    /// The driver was cancelled.
    Cancelled,
    /// Nothing can be made durable any more.
    StorageFailed,
    /// A file of the database or the values is damaged, or the cluster [contradicts](ConsensusHandle::contradiction) it.
    Damaged,
    /// The node was the seat of a cluster, and this agent no longer leads that cluster.
    Over,
}

/// The task that owns the core.
#[derive(Debug)]
pub struct Driver<T> {
    node: Node,
    clock: Clock,
    timers: Timers,
    transport: T,
    storage: NodeStorage,
    consensus: ConsensusHandle,
    discovered: mpsc::Receiver<(String, Vec<Address>)>,
    carriers: watch::Receiver<BTreeSet<Network>>,
    requests: mpsc::Receiver<Request>,
    event_log: EventLog,
    logger: logger::EventLogger,
    /// The log index at which the last logged set of voters took effect.
    voters_index: u64,
    commands: HashMap<u64, oneshot::Sender<Result<Outcome, HandleError>>>,
    /// Pending requests to other nodes, by caller id.
    sent_requests: HashMap<u64, oneshot::Sender<Reply>>,
    recovery: RecoveryState,
    /// Requests about sessions, names and barriers.
    coordination_calls: HashMap<u64, ReplySender>,
    cancellations: mpsc::UnboundedReceiver<u64>,
    /// The subscribers to changes of sessions, names and barriers.
    subscribers: Subscribers<Update>,
    committed: watch::Sender<CommitPosition>,
    /// The revision of the access rules in the coordination log.
    rules_revision: watch::Sender<u64>,
    access: RequestSender<AccessRequest>,
    program: RequestSender<ProgramRequest>,
    primary_lease: watch::Sender<Option<PrimaryLease>>,
    next_request_id: u64,
    /// The reason why the core cannot go on.
    fatal_exit: Option<DriverExit>,
    /// Inputs that are deferred until the node may act again.
    deferred: Vec<DeferredInput>,
    effects: Vec<Effect>,
    view: watch::Sender<ViewStatus>,
    departure: watch::Sender<Departure>,
    quorum: watch::Sender<QuorumState>,
    readiness: watch::Sender<Readiness>,
    cluster: watch::Sender<Option<ClusterUid>>,
    features: watch::Sender<Features>,
    metrics: Metrics,
    busy_poll: bool,
    /// Working time since the driver last gave way.
    busy_time: Duration,
}

impl<T: Connections> Driver<T> {
    /// Creates a driver that has not started, and its handle.
    #[must_use]
    pub fn new(parts: DriverParts<T>) -> (Self, Handle) {
        let (sender, requests) = mpsc::channel(MAX_QUEUED_REQUESTS);
        let (cancel, cancellations) = mpsc::unbounded_channel();
        let (values, rules) = (parts.consensus.values().cloned(), parts.consensus.watch_rules());
        let driver = Self {
            view: watch::Sender::new(parts.node.view()),
            cluster: watch::Sender::new(parts.node.cluster()),
            features: watch::Sender::new(parts.node.features_used()),
            rules_revision: watch::Sender::new(coordination::rules_revision(&parts.node)),
            node: parts.node,
            clock: parts.clock,
            timers: Timers::default(),
            transport: parts.transport,
            logger: logger::EventLogger::new(parts.problems, matches!(parts.storage, NodeStorage::Seat(_))),
            storage: parts.storage,
            consensus: parts.consensus,
            discovered: parts.discovered,
            carriers: parts.carriers,
            requests,
            event_log: EventLog::new(parts.event_buffer),
            voters_index: 0,
            commands: HashMap::new(),
            sent_requests: HashMap::new(),
            recovery: RecoveryState::new(parts.services),
            coordination_calls: HashMap::new(),
            cancellations,
            subscribers: Subscribers::new(parts.event_buffer, <_>::default()),
            committed: watch::Sender::new(CommitPosition::default()),
            primary_lease: watch::Sender::new(None),
            access: mpsc::channel(1).0,
            program: mpsc::channel(1).0,
            next_request_id: 1,
            fatal_exit: None,
            deferred: Vec::new(),
            effects: Vec::new(),
            departure: watch::Sender::new(Departure::Staying),
            quorum: watch::Sender::new(QuorumState::default()),
            readiness: watch::Sender::new(Readiness::default()),
            metrics: parts.metrics,
            busy_poll: parts.busy_poll,
            busy_time: Duration::ZERO,
        };
        let handle = Handle {
            requests: sender,
            notices: <_>::default(),
            view: driver.view.subscribe(),
            departure: driver.departure.subscribe(),
            quorum: driver.quorum.subscribe(),
            readiness: driver.readiness.subscribe(),
            cluster: driver.cluster.subscribe(),
            features: driver.features.subscribe(),
            committed: driver.committed.subscribe(),
            primary_lease: driver.primary_lease.subscribe(),
            next_request_id: Arc::new(AtomicU64::new(1)),
            cancellations: cancel,
            rules,
            rules_revision: driver.rules_revision.subscribe(),
            recovery: driver.recovery.revision.subscribe(),
            values,
        };
        (driver, handle)
    }

    /// Runs until the node has left the cluster, or `cancel`.
    pub async fn run(mut self, cancel: CancellationToken) -> DriverExit {
        self.handle(Event::Start);
        self.report_adopted();
        let (mut cancelled, mut polling) = (pin!(cancel.cancelled()), Polling::new(self.busy_poll));
        let exit = loop {
            if let Departure::Departed(handle::DepartureResult { confirmed, .. }) = *self.departure.borrow() {
                break DriverExit::Departed {
                    confirmed,
                    is_shutdown: self.node.recovery_layer().shutdown_time().is_some(),
                };
            }
            if let Some(exit) = self.fatal_exit {
                break exit;
            }
            if self.is_paused() {
                match cancel.run_until_cancelled(self.storage.resume()).await {
                    Some(true) => self.replay_deferred(),
                    Some(false) => break DriverExit::Over,
                    None => break DriverExit::Cancelled,
                }
                continue;
            }
            if let Some(exit) = polling.wait(self.step(cancelled.as_mut())).await {
                break exit;
            }
            if self.busy_time >= MAX_BUSY_TIME {
                self.busy_time = Duration::ZERO;
                tokio::task::yield_now().await;
            }
        };
        // Waiting callers learn that no response will come. The last frames and the last write are flushed.
        drop((self.requests, self.commands, self.sent_requests, self.coordination_calls));
        match exit {
            DriverExit::Departed { .. }
            | DriverExit::Outdated { .. }
            | DriverExit::Unsupported(_)
            | DriverExit::Superseded => {
                tokio::join!(self.transport.shutdown(), self.storage.finish(), self.consensus.close());
            }
            DriverExit::Cancelled | DriverExit::StorageFailed | DriverExit::Damaged | DriverExit::Over => {
                drop((self.transport, self.consensus));
                self.storage.abandon().await;
            }
        }
        exit
    }

    /// Waits for one event, and handles it. Returns the reason if the driver ends.
    async fn step(&mut self, cancelled: Pin<&mut WaitForCancellationFuture<'_>>) -> Option<DriverExit> {
        let deadline = self.timers.next_deadline();
        tokio::select! {
            () = cancelled => return Some(DriverExit::Cancelled),
            () = self.clock.sleep_until(deadline) => self.fire_timers(),
            event = self.transport.next() => self.handle(event),
            notification = self.storage.next() => match notification {
                StorageEvent::Persisted(number) => self.handle(Event::Persisted { number }),
                StorageEvent::Stored(number) => self.on_stored(number),
                StorageEvent::Failed => return Some(DriverExit::StorageFailed),
                StorageEvent::LeadershipEnded => return Some(DriverExit::Over),
            },
            output = self.consensus.next() => match output {
                ConsensusOutput::Fact(fact) => self.handle(Event::Consensus(fact)),
                ConsensusOutput::Response(PeerResponse { to, number, body }) => {
                    self.handle(Event::Command(Command::SendResponse { to, number, body }));
                }
                ConsensusOutput::Damaged => return Some(DriverExit::Damaged),
                // A seat has no folder to set aside. It keeps its copy in place, and no longer votes on changes.
                ConsensusOutput::Contradicted if matches!(self.storage, NodeStorage::Folder(_)) => {
                    return Some(DriverExit::Damaged);
                }
                ConsensusOutput::Contradicted | ConsensusOutput::Nothing => {}
            },
            Some((source, addresses)) = self.discovered.recv() => {
                self.handle(Event::Discovered { source, addresses });
            }
            Ok(()) = self.carriers.changed() => {
                let dead = self.carriers.borrow_and_update().clone();
                self.handle(Event::Carrier { dead });
            }
            Some(event) = self.recovery.next_event() => self.handle(event),
            Some(request) = self.requests.recv() => self.on_request(request),
            Some(caller_id) = self.cancellations.recv() => {
                if self.coordination_calls.remove(&caller_id).is_some() {
                    self.handle(Event::Command(Command::Cancel { caller_id }));
                }
            }
        }
        None
    }

    /// Whether events have to wait: the node is a seat, and its agent is between two grants or has not caught up since.
    fn is_paused(&self) -> bool {
        !self.deferred.is_empty() || !self.storage.may_act()
    }

    fn replay_deferred(&mut self) {
        for deferred in std::mem::take(&mut self.deferred) {
            match deferred {
                DeferredInput::Event(event) => self.handle(*event),
                DeferredInput::Stored(number) => self.on_stored(number),
            }
        }
    }

    /// Handles the confirmation that the cluster has stored all changes of its seat up to `number`.
    fn on_stored(&mut self, number: u64) {
        if self.is_paused() {
            return self.deferred.push(DeferredInput::Stored(number));
        }
        let mut effects = Vec::new();
        let event = self.storage.on_stored(number, &mut effects);
        effects.into_iter().for_each(|effect| self.execute(effect));
        self.publish_committed();
        if let Some(event) = event {
            self.handle(event);
        }
    }

    /// Passes an event to the core, and executes the effects.
    fn handle(&mut self, event: Event) {
        if self.is_paused() {
            return self.deferred.push(DeferredInput::Event(Box::new(event)));
        }
        let mut effects = std::mem::take(&mut self.effects);
        let now = self.clock.now();
        if matches!(event, Event::Timer(Timer::Heartbeat)) {
            self.node.update_progress(now, self.consensus.applied_index());
        }
        self.node.handle(now, event, &mut effects);
        // Update readiness before the effects, so that a caller that is notified of a change also sees the new
        // readiness.
        send_if_changed(&self.readiness, self.node.readiness(now, self.consensus.applied_epoch()));
        self.storage.filter_effects(now, &self.node, &mut effects);
        self.publish_order_epoch();
        for effect in effects.drain(..) {
            self.execute(effect);
        }
        self.effects = effects;
        self.wake_status_waiters();
        let (index, voters) = self.node.voters();
        if std::mem::replace(&mut self.voters_index, index) != index {
            logger::write_voters(voters);
        }
        send_if_changed(&self.cluster, self.node.cluster());
        self.publish_committed();
        self.publish_primary_lease();
        let current = self.node.view();
        self.view.send_if_modified(|view| {
            let changed = *view != current;
            if changed {
                self.metrics.record_view(&current);
                *view = current;
            }
            changed
        });
        self.end_step(now.at);
    }

    /// Records the duration of a step.
    fn end_step(&mut self, start: Instant) {
        let duration = self.clock.now().at.since(start);
        self.busy_time += duration;
        self.metrics.record_step(duration);
    }

    /// Publishes how much of the state readers may see.
    fn publish_committed(&self) {
        send_if_changed(&self.rules_revision, coordination::rules_revision(&self.node));
        send_if_changed(&self.committed, self.storage.visible_position(coordination::commit_position(&self.node)));
    }

    /// Publishes until when this node leads. A mere renewal wakes no receiver.
    fn publish_primary_lease(&self) {
        let from = Moment::now();
        let lease = self.node.primary_lease(self.clock.now()).map(|(epoch, remaining)| (epoch, from.after(remaining)));
        self.primary_lease
            .send_if_modified(|current| PrimaryLease::update(current, lease, self.node.is_last_primary()));
    }

    fn execute(&mut self, effect: Effect) {
        match effect {
            Effect::Dial { conn, address } => self.transport.dial(conn, address),
            Effect::Send { conn, frame } => self.transport.send(conn, frame),
            Effect::Close { conn } => self.transport.close(conn),
            Effect::Arm { timer, at } => self.timers.arm(timer, at),
            Effect::Persist { number, durable } => {
                self.transport.set_evictions(&durable.evictions);
                self.storage.write(number, durable);
            }
            Effect::Publish(publication) => {
                logger::write_publication(&publication);
                self.metrics.record_publication(&publication);
                if matches!(publication, Publication::View { installed: true, .. } | Publication::Stable { .. }) {
                    send_if_changed(&self.features, self.node.wanted_features());
                }
                if let Publication::Quorum { granted, lack } = &publication {
                    self.quorum.send_replace(QuorumState { granted: granted.clone(), lack: lack.clone() });
                    if let Some(grant) = granted.as_ref().and_then(|_| self.node.quorum_status(self.clock.now()).grant)
                    {
                        self.consensus.compare_with(grant.primary.id);
                    }
                }
                if let Publication::Recovery(quorate_core::recovery::RecoveryUpdate::Failure(kind, unit)) = &publication
                {
                    self.recovery.record_failure(*kind, unit);
                }
                if let Publication::Coordination(update) = &publication {
                    self.subscribers.publish(update);
                }
                self.event_log.publish(publication, wall(), self.node.history());
            }
            Effect::Log(event) => {
                self.logger.write(&event);
                self.metrics.record_log_event(&event);
            }
            Effect::Reply { caller_id, outcome } => {
                if let Some(reply) = self.commands.remove(&caller_id) {
                    let _ = reply.send(Ok(outcome));
                }
            }
            Effect::Consensus(order) => self.consensus.execute(order),
            Effect::Serve { from, number, body } => self.receive_request(&body, Requester::Node { name: from, number }),
            Effect::Process(order) => self.send_process_order(order),
            Effect::Call { id, call } => self.recovery.call(id, call),
            Effect::DirectiveResult { caller_id, outcome } => self.on_directive_result(caller_id, outcome),
            Effect::Response { caller_id, result } => self.receive_reply(caller_id, result),
            Effect::CoordinationReply { caller_id, reply, last } => {
                // The channel has room for all replies that a request can have.
                if let Some(replies) = self.coordination_calls.get(&caller_id) {
                    let _ = replies.try_send(Box::new(reply));
                }
                if last {
                    self.coordination_calls.remove(&caller_id);
                }
            }
            Effect::Outdated { newest } => self.fatal_exit = Some(DriverExit::Outdated { newest }),
            Effect::Superseded => self.fatal_exit = Some(DriverExit::Superseded),
            Effect::Unsupported(features) => self.fatal_exit = Some(DriverExit::Unsupported(features)),
            Effect::Departed { confirmed } => {
                let failed_stops =
                    self.node.recovery_layer().units().iter().map(|unit| u32::from(unit.safety.is_stuck)).sum();
                self.departure.send_replace(Departure::Departed(handle::DepartureResult { confirmed, failed_stops }));
            }
        }
    }

    /// Fires the due timers, after the frames that have arrived. So no peer counts as silent while its answer waits here, and
    /// the wait counts as lateness of this node.
    fn fire_timers(&mut self) {
        while let Some(event) = self.transport.next().now_or_never() {
            self.handle(event);
        }
        for timer in self.timers.take_due(self.clock.now().at) {
            self.handle(Event::Timer(timer));
            if timer == Timer::Heartbeat {
                self.renew_rights();
            }
        }
    }

    /// Handles a request. If the caller no longer waits, the response is dropped.
    fn on_request(&mut self, request: Request) {
        match request {
            Request::Nodes { names, reply } => {
                let now = self.clock.now();
                let mut nodes = match names {
                    None => self.node.nodes(now),
                    Some(names) => names.iter().filter_map(|name| self.node.node(now, name)).collect(),
                };
                nodes.iter_mut().for_each(|node| self.add_refusal_reasons(node));
                let _ = reply.send(nodes);
                self.end_step(now.at);
            }
            Request::Send { to, request, reply } => self.send_request(to, request, reply),
            Request::Database { is_usable, reply } if is_usable(&self.node) => self.consensus.copy_database(reply),
            Request::Database { reply, .. } => drop(reply.send(None)),
            Request::Form => self.handle(Event::Command(Command::Form)),
            Request::Refound { reply } => self.start_command(reply, |caller_id| Command::Refound { caller_id }),
            Request::PromiseQuorum { reply } => drop(reply.send(self.node.promised_status(self.clock.now()))),
            Request::Distrust { reply } => drop(reply.send(self.node.distrust())),
            Request::History { cursor, reply } => drop(reply.send(self.event_log.list(cursor, self.node.history()))),
            Request::Subscribe { cursor, reply } => {
                let _ = reply.send(self.event_log.subscribe(cursor, self.node.view(), self.node.history()));
            }
            Request::Coordinate { request_id: caller_id, request, wait_for, replies } => {
                self.coordination_calls.insert(caller_id, replies);
                self.handle(Event::Command(Command::Coordinate { caller_id, request: *request, wait_for }));
            }
            Request::Inspect(read) => {
                let (database, values) = (self.consensus.disk_stats(), self.consensus.values_usage());
                let (node, now, subscribers) = (&self.node, self.clock.now(), &self.subscribers);
                read(NodeReader { node, now, subscribers, database, values });
                self.end_step(now.at);
            }
            Request::Register { spec, calls, reply } => {
                if let Some(id) = self.recovery.register(calls) {
                    let _ = reply.send(Ok(id));
                    self.handle(Event::Command(Command::Register { id, spec }));
                } else {
                    let _ = reply.send(Err(HandleError::Busy { limit: MAX_PARTICIPANTS }));
                }
            }
            Request::Acknowledge { id, epoch, phase } => {
                self.handle(Event::Command(Command::Acknowledge { id, epoch, phase }));
            }
            Request::Unregister { id } => {
                self.recovery.unregister(id);
                self.handle(Event::Command(Command::Unregister { id }));
            }
            Request::Tickets(tickets) => self.hold_tickets(tickets),
            Request::Site(state) => self.handle(Event::Command(Command::Site(state))),
            Request::Disk { fault, is_present } => self.handle(Event::Disk { fault, is_present }),
            Request::Leave => {
                self.departure.send_replace(Departure::Leaving);
                self.handle(Event::Command(Command::Leave));
            }
            Request::Evict { name, reason, reply } => {
                self.start_command(reply, |caller_id| Command::Evict { name, reason, caller_id });
            }
            Request::Readmit { name, reply } => {
                self.start_command(reply, |caller_id| Command::Readmit { name, caller_id })
            }
        }
    }

    /// Adds to each channel that is down the reason why its peer was refused. Only the transport knows that reason.
    fn add_refusal_reasons(&self, node: &mut NodeStatus) {
        let channels = node.link.iter_mut().flat_map(|link| &mut link.channels);
        for channel in channels.filter(|channel| channel.state == ChannelState::Down) {
            if let Some(reason) = channel.remote.as_ref().and_then(|remote| self.transport.refusal(remote)) {
                channel.last_failure = Some(reason);
            }
        }
    }

    fn start_command(
        &mut self,
        reply: oneshot::Sender<Result<Outcome, HandleError>>,
        command: impl FnOnce(u64) -> Command,
    ) {
        if self.commands.len() >= MAX_PENDING_COMMANDS {
            self.commands.retain(|_, sender| !sender.is_closed());
        }
        if self.commands.len() >= MAX_PENDING_COMMANDS {
            let _ = reply.send(Err(HandleError::Busy { limit: MAX_PENDING_COMMANDS }));
            return;
        }
        let caller_id = self.next_request_id;
        self.next_request_id += 1;
        self.commands.insert(caller_id, reply);
        self.handle(Event::Command(command(caller_id)));
    }
}

/// Publishes a value. Wakes the receivers only if it differs from the current one.
fn send_if_changed<T: Copy + PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| std::mem::replace(current, value) != value);
}
