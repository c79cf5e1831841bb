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

mod cluster_event;
mod coordination;
mod events;
#[cfg(test)]
pub(crate) mod fake;
mod handle;
mod keep;
mod notes;
mod polling;
mod recovery;
mod reign;
mod requests;
mod seen;
mod timers;
mod writer;

use std::{
    collections::{BTreeSet, HashMap},
    pin::{Pin, pin},
    sync::{Arc, atomic::AtomicU64},
};

use quorate_core::{
    Command, Effect, Event, Node, Outcome, Publication, Readiness, Timer,
    coordination::Update,
    recovery::MAX_PARTICIPANTS,
    status::{ChannelState, NodeStatus, ViewStatus},
    types::{Address, ClusterUid, Features, Identity, Network},
};
use quorate_processes::Moment;
use quorate_proto::store::v1::{AccessRequest, ProgramRequest};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

pub use cluster_event::{Beginning, ClusterEvent, Listing, QuorumNews, Reason, Subscription, What};
pub use coordination::{Access, Call, Committed};
pub use handle::{Departure, Handle, HandleError, Participation};
pub use keep::{Keep, Site};
pub use reign::{Leading, Reign};
pub use requests::Questions;
pub use seen::Seen;
pub use writer::Writer;

use self::{
    coordination::Line,
    events::EventLog,
    handle::Request,
    keep::{Deferred, Told},
    polling::Polling,
    recovery::Desk,
    requests::{Answerer, Asker},
    timers::Timers,
};
use crate::{
    audience::Audience,
    clock::{Clock, wall},
    consensus::{Council, Happened, Served},
    metrics::Metrics,
    problems::Problems,
    requests::Reply,
    services::Ways,
    transport::Connections,
};

/// Maximum number of requests queued for the driver.
const REQUESTS: usize = 1024;
/// Maximum number of commands that wait for their outcome.
const COMMANDS: usize = 1024;

/// The components of a driver.
#[derive(Debug)]
pub struct Parts<T> {
    /// The core.
    pub node: Node,
    /// The identity of the node.
    pub identity: Identity,
    /// The connections.
    pub transport: T,
    /// Storage for the durable state of the node.
    pub keep: Keep,
    /// The interface to consensus.
    pub council: Council,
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
    pub services: Ways,
    /// The current problems of the agent.
    pub problems: Problems,
    /// Whether the driver polls while events follow each other closely.
    pub busy_poll: bool,
}

/// The reason why a driver ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ended {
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
    /// A file of the database or the values is damaged.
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
    keep: Keep,
    council: Council,
    discovered: mpsc::Receiver<(String, Vec<Address>)>,
    carriers: watch::Receiver<BTreeSet<Network>>,
    requests: mpsc::Receiver<Request>,
    log: EventLog,
    notes: notes::Notes,
    /// The log index at which the last logged set of voters took effect.
    voters_at: u64,
    commands: HashMap<u64, oneshot::Sender<Result<Outcome, HandleError>>>,
    /// Pending requests to other nodes, by ticket.
    asks: HashMap<u64, oneshot::Sender<Reply>>,
    recovery: Desk,
    /// Requests about sessions, names and barriers.
    lines: HashMap<u64, Line>,
    forgotten: mpsc::UnboundedReceiver<u64>,
    /// The subscribers to changes of sessions, names and barriers.
    audience: Audience<Update>,
    committed: watch::Sender<Committed>,
    /// The revision of the access rules in the coordination log.
    rules_revision: watch::Sender<u64>,
    access: Answerer<AccessRequest>,
    program: Answerer<ProgramRequest>,
    leading: watch::Sender<Option<Leading>>,
    next_ticket: u64,
    /// The reason why the core cannot go on.
    unfit: Option<Ended>,
    /// Inputs that are deferred until the node may act again.
    deferred: Vec<Deferred>,
    effects: Vec<Effect>,
    view: watch::Sender<ViewStatus>,
    departure: watch::Sender<Departure>,
    quorum: watch::Sender<QuorumNews>,
    readiness: watch::Sender<Readiness>,
    cluster: watch::Sender<Option<ClusterUid>>,
    metrics: Metrics,
    busy_poll: bool,
}

impl<T: Connections> Driver<T> {
    /// Creates a driver that has not started, and its handle.
    #[must_use]
    pub fn new(parts: Parts<T>) -> (Self, Handle) {
        let (ask, requests) = mpsc::channel(REQUESTS);
        let (forget, forgotten) = mpsc::unbounded_channel();
        let (values, rules) = (parts.council.values().cloned(), parts.council.watch_rules());
        let driver = Self {
            view: watch::Sender::new(parts.node.view()),
            cluster: watch::Sender::new(parts.node.cluster()),
            rules_revision: watch::Sender::new(coordination::rules_revision(&parts.node)),
            node: parts.node,
            clock: parts.clock,
            timers: Timers::default(),
            transport: parts.transport,
            notes: notes::Notes::new(parts.problems, matches!(parts.keep, Keep::Site(_))),
            keep: parts.keep,
            council: parts.council,
            discovered: parts.discovered,
            carriers: parts.carriers,
            requests,
            log: EventLog::new(parts.event_buffer),
            voters_at: 0,
            commands: HashMap::new(),
            asks: HashMap::new(),
            recovery: Desk::new(parts.services),
            lines: HashMap::new(),
            forgotten,
            audience: Audience::new(parts.event_buffer, <_>::default()),
            committed: watch::Sender::new(Committed::default()),
            leading: watch::Sender::new(None),
            access: mpsc::channel(1).0,
            program: mpsc::channel(1).0,
            next_ticket: 1,
            unfit: None,
            deferred: Vec::new(),
            effects: Vec::new(),
            departure: watch::Sender::new(Departure::Staying),
            quorum: watch::Sender::new(QuorumNews::default()),
            readiness: watch::Sender::new(Readiness::default()),
            metrics: parts.metrics,
            busy_poll: parts.busy_poll,
        };
        let handle = Handle {
            requests: ask,
            view: driver.view.subscribe(),
            departure: driver.departure.subscribe(),
            quorum: driver.quorum.subscribe(),
            readiness: driver.readiness.subscribe(),
            cluster: driver.cluster.subscribe(),
            committed: driver.committed.subscribe(),
            leading: driver.leading.subscribe(),
            tickets: Arc::new(AtomicU64::new(1)),
            forgotten: forget,
            rules,
            rules_revision: driver.rules_revision.subscribe(),
            recovery: driver.recovery.revision.subscribe(),
            values,
        };
        (driver, handle)
    }

    /// Runs until the node has left the cluster, or `cancel`.
    pub async fn run(mut self, cancel: CancellationToken) -> Ended {
        self.handle(Event::Start);
        self.take_leftovers();
        let (mut cancelled, mut polling) = (pin!(cancel.cancelled()), Polling::new(self.busy_poll));
        let ended = loop {
            if let Departure::Departed(handle::DepartureResult { confirmed, .. }) = *self.departure.borrow() {
                break Ended::Departed { confirmed, is_shutdown: self.node.recovers().shutdown_time().is_some() };
            }
            if let Some(ended) = self.unfit {
                break ended;
            }
            if self.is_paused() {
                match cancel.run_until_cancelled(self.keep.resume()).await {
                    Some(true) => self.catch_up(),
                    Some(false) => break Ended::Over,
                    None => break Ended::Cancelled,
                }
                continue;
            }
            if let Some(ended) = polling.wait(self.step(cancelled.as_mut())).await {
                break ended;
            }
        };
        // Waiting callers learn that no response will come. The last frames and the last write are flushed.
        drop((self.requests, self.commands, self.asks, self.lines));
        match ended {
            Ended::Departed { .. } | Ended::Outdated { .. } | Ended::Unsupported(_) | Ended::Superseded => {
                tokio::join!(self.transport.shutdown(), self.keep.finish(), self.council.close());
            }
            Ended::Cancelled | Ended::StorageFailed | Ended::Damaged | Ended::Over => {
                drop((self.transport, self.council));
                self.keep.abandon().await;
            }
        }
        ended
    }

    /// Waits for one event, and handles it. Returns the reason if the driver ends.
    async fn step(&mut self, cancelled: Pin<&mut WaitForCancellationFuture<'_>>) -> Option<Ended> {
        let due = self.timers.next();
        tokio::select! {
            () = cancelled => return Some(Ended::Cancelled),
            () = self.clock.until(due) => self.fire(),
            event = self.transport.next() => self.handle(event),
            told = self.keep.next() => match told {
                Told::Persisted(number) => self.handle(Event::Persisted { number }),
                Told::Stored(number) => self.stored(number),
                Told::Failed => return Some(Ended::StorageFailed),
                Told::Over => return Some(Ended::Over),
            },
            happened = self.council.next() => match happened {
                Happened::Fact(fact) => self.handle(Event::Consensus(fact)),
                Happened::Served(Served { to, number, body }) => {
                    self.handle(Event::Command(Command::Answer { to, number, body }));
                }
                Happened::Damaged => return Some(Ended::Damaged),
                Happened::Nothing => {}
            },
            Some((source, addresses)) = self.discovered.recv() => {
                self.handle(Event::Discovered { source, addresses });
            }
            Ok(()) = self.carriers.changed() => {
                let dead = self.carriers.borrow_and_update().clone();
                self.handle(Event::Carrier { dead });
            }
            Some(event) = self.recovery.fact() => self.handle(event),
            Some(request) = self.requests.recv() => self.answer(request),
            Some(ticket) = self.forgotten.recv() => {
                if self.lines.remove(&ticket).is_some() {
                    self.handle(Event::Command(Command::Forget { ticket }));
                }
            }
        }
        None
    }

    /// Whether events have to wait: the node is a seat, and its agent is between two grants or has not caught up since.
    fn is_paused(&self) -> bool {
        !self.deferred.is_empty() || !self.keep.may_act()
    }

    fn catch_up(&mut self) {
        for deferred in std::mem::take(&mut self.deferred) {
            match deferred {
                Deferred::Event(event) => self.handle(*event),
                Deferred::Stored(number) => self.stored(number),
            }
        }
    }

    /// Handles the confirmation that the cluster has stored all changes of its seat up to `number`.
    fn stored(&mut self, number: u64) {
        if self.is_paused() {
            return self.deferred.push(Deferred::Stored(number));
        }
        let mut effects = Vec::new();
        let event = self.keep.on_stored(number, &mut effects);
        effects.into_iter().for_each(|effect| self.perform(effect));
        self.tell_committed();
        if let Some(event) = event {
            self.handle(event);
        }
    }

    /// Passes an event to the core, and executes the effects.
    fn handle(&mut self, event: Event) {
        if self.is_paused() {
            return self.deferred.push(Deferred::Event(Box::new(event)));
        }
        let mut effects = std::mem::take(&mut self.effects);
        let now = self.clock.now();
        if matches!(event, Event::Timer(Timer::Beat)) {
            self.node.note_progress(now, self.council.applied_index());
        }
        self.node.handle(now, event, &mut effects);
        // Update readiness before the effects, so that a caller that is notified of a change also sees the new
        // readiness.
        send_if_changed(&self.readiness, self.node.readiness(now, self.council.applied_epoch()));
        self.keep.pass(now, &self.node, &mut effects);
        self.void_orders();
        for effect in effects.drain(..) {
            self.perform(effect);
        }
        self.effects = effects;
        self.answer_recovery();
        let (at, voters) = self.node.voters();
        if std::mem::replace(&mut self.voters_at, at) != at {
            notes::write_voters(voters);
        }
        send_if_changed(&self.cluster, self.node.cluster());
        self.tell_committed();
        self.tell_leading();
        let now = self.node.view();
        self.view.send_if_modified(|view| {
            let changed = *view != now;
            if changed {
                self.metrics.view(&now);
                *view = now;
            }
            changed
        });
    }

    /// Publishes how much of the state readers may see.
    fn tell_committed(&self) {
        send_if_changed(&self.rules_revision, coordination::rules_revision(&self.node));
        send_if_changed(&self.committed, self.keep.limit(coordination::committed(&self.node)));
    }

    /// Publishes until when this node leads. A mere renewal wakes no receiver.
    fn tell_leading(&self) {
        let from = Moment::now();
        let right = self.node.reign(self.clock.now()).map(|(epoch, left)| (epoch, from.after(left)));
        self.leading.send_if_modified(|known| Leading::update(known, right, self.node.is_last_primary()));
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Dial { conn, address } => self.transport.dial(conn, address),
            Effect::Send { conn, frame } => self.transport.send(conn, frame),
            Effect::Close { conn } => self.transport.close(conn),
            Effect::Arm { timer, at } => self.timers.arm(timer, at),
            Effect::Persist { number, durable } => {
                self.transport.set_evictions(&durable.evictions);
                self.keep.write(number, durable);
            }
            Effect::Publish(publication) => {
                notes::write_publication(&publication);
                self.metrics.publication(&publication);
                if let Publication::Quorum { granted, lack } = &publication {
                    self.quorum.send_replace(QuorumNews { granted: granted.clone(), lack: lack.clone() });
                }
                if let Publication::Recovery(quorate_core::recovery::News::Failure(kind, unit)) = &publication {
                    self.recovery.note_failure(*kind, unit);
                }
                if let Publication::Coordination(update) = &publication {
                    self.audience.publish(update);
                }
                self.log.publish(publication, wall(), self.node.history());
            }
            Effect::Note(note) => {
                self.notes.write(&note);
                self.metrics.note(&note);
            }
            Effect::Reply { ticket, outcome } => {
                if let Some(reply) = self.commands.remove(&ticket) {
                    let _ = reply.send(Ok(outcome));
                }
            }
            Effect::Consensus(order) => self.council.order(order),
            Effect::Serve { from, number, body } => self.receive_request(&body, Asker::Node { name: from, number }),
            Effect::Process(order) => self.process(order),
            Effect::Call { id, call } => self.recovery.call(id, call),
            Effect::Directed { ticket, outcome } => self.directed(ticket, outcome),
            Effect::Answered { ticket, answer } => self.receive_reply(ticket, answer),
            Effect::Coordinated { ticket, reply, last } => {
                // The channel has room for all replies that a request can have.
                if let Some(line) = self.lines.get(&ticket) {
                    let _ = line.try_send(reply);
                }
                if last {
                    self.lines.remove(&ticket);
                }
            }
            Effect::Outdated { newest } => self.unfit = Some(Ended::Outdated { newest }),
            Effect::Superseded => self.unfit = Some(Ended::Superseded),
            Effect::Unsupported(features) => self.unfit = Some(Ended::Unsupported(features)),
            Effect::Departed { confirmed } => {
                let failed_stops =
                    self.node.recovers().units().iter().map(|unit| u32::from(unit.safety.is_stuck)).sum();
                self.departure.send_replace(Departure::Departed(handle::DepartureResult { confirmed, failed_stops }));
            }
        }
    }

    fn fire(&mut self) {
        for timer in self.timers.due(self.clock.now().at) {
            self.handle(Event::Timer(timer));
            if timer == Timer::Beat {
                self.renew();
            }
        }
    }

    /// Handles a request. If the caller no longer waits, the response is dropped.
    fn answer(&mut self, request: Request) {
        match request {
            Request::Nodes { names, reply } => {
                let now = self.clock.now();
                let mut nodes = match names {
                    None => self.node.nodes(now),
                    Some(names) => names.iter().filter_map(|name| self.node.node(now, name)).collect(),
                };
                nodes.iter_mut().for_each(|node| self.explain(node));
                let _ = reply.send(nodes);
            }
            Request::Quorum { reply } => drop(reply.send(self.node.quorum_status(self.clock.now()))),
            Request::Explain { failing, leaving, reply } => {
                let _ = reply.send(self.node.explain_quorum(self.clock.now(), &failing, &leaving));
            }
            Request::Ask { to, request, reply } => self.send_request(to, request, reply),
            Request::Database { allows_stale, reply }
                if self.node.keeps_database() || allows_stale && self.node.has_copy() =>
            {
                self.council.copy(reply)
            }
            Request::Database { reply, .. } => drop(reply.send(None)),
            Request::MayRefound { reply } => drop(reply.send(self.node.may_refound(self.clock.now()))),
            Request::Refound { reply } => self.command(reply, |ticket| Command::Refound { ticket }),
            Request::Distrust { reply } => drop(reply.send(self.node.distrust())),
            Request::History { cursor, reply } => drop(reply.send(self.log.list(cursor, self.node.history()))),
            Request::Subscribe { cursor, reply } => {
                let _ = reply.send(self.log.subscribe(cursor, self.node.view(), self.node.history()));
            }
            Request::Coordinate { ticket, request, patience, line } => {
                self.lines.insert(ticket, line);
                self.handle(Event::Command(Command::Coordinate { ticket, request: *request, patience }));
            }
            Request::Look(look) => {
                let (database, values) = (self.council.disk_use(), self.council.values_use());
                look(Access { node: &self.node, now: self.clock.now(), live: &self.audience, database, values });
            }
            Request::Join { about, calls, reply } => {
                if let Some(id) = self.recovery.join(calls) {
                    let _ = reply.send(Ok(id));
                    self.handle(Event::Command(Command::Join { id, about }));
                } else {
                    let _ = reply.send(Err(HandleError::Busy { limit: MAX_PARTICIPANTS }));
                }
            }
            Request::Acknowledge { id, epoch, phase } => {
                self.handle(Event::Command(Command::Acknowledge { id, epoch, phase }));
            }
            Request::Part { id } => {
                self.recovery.part(id);
                self.handle(Event::Command(Command::Part { id }));
            }
            Request::Tickets(tickets) => self.hold_tickets(tickets),
            Request::Site(state) => self.handle(Event::Command(Command::Site(state))),
            Request::Leave => {
                self.departure.send_replace(Departure::Leaving);
                self.handle(Event::Command(Command::Leave));
            }
            Request::Evict { name, reason, reply } => {
                self.command(reply, |ticket| Command::Evict { name, reason, ticket });
            }
            Request::Readmit { name, reply } => self.command(reply, |ticket| Command::Readmit { name, ticket }),
        }
    }

    /// Adds to each channel that is down the reason why it was not trusted. Only the transport knows that reason.
    fn explain(&self, node: &mut NodeStatus) {
        let channels = node.link.iter_mut().flat_map(|link| &mut link.channels);
        for channel in channels.filter(|channel| channel.state == ChannelState::Down) {
            if let Some(why) = channel.remote.as_ref().and_then(|remote| self.transport.refusal(remote)) {
                channel.last_failure = Some(why);
            }
        }
    }

    fn command(&mut self, reply: oneshot::Sender<Result<Outcome, HandleError>>, command: impl FnOnce(u64) -> Command) {
        if self.commands.len() >= COMMANDS {
            self.commands.retain(|_, waiting| !waiting.is_closed());
        }
        if self.commands.len() >= COMMANDS {
            let _ = reply.send(Err(HandleError::Busy { limit: COMMANDS }));
            return;
        }
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.commands.insert(ticket, reply);
        self.handle(Event::Command(command(ticket)));
    }
}

/// Publishes a value. Wakes the receivers only if it differs from the current one.
fn send_if_changed<T: Copy + PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| std::mem::replace(current, value) != value);
}
