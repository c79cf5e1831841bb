//! Adapter between the core and the consensus library: executes the core's orders, and turns events and outcomes into
//! facts.
//!
//! ```text
//!   core  --Order-->  ConsensusHandle  --> quorate_consensus::Consensus  --> database.redb, messages
//!   core  <--Fact---  ConsensusHandle  <-- events, outcomes
//! ```
//!
//! This module makes no decisions. Work that waits for other nodes or for the disk runs in separate tasks, so the
//! driver never waits.

pub mod backup;
mod leader;
mod machine;
mod registry;
mod request;

use std::{
    io,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{FutureExt, future::BoxFuture};
use quorate_agent_host::{
    clock::wall,
    problems::{Problems, Subject},
};
use quorate_agent_wire::database as records;
use quorate_consensus::{
    Consensus, DiskStats, Error, Event, NodeId, OpenError, Options, Position, State, Voter as Member, VoterTerm,
};
use quorate_core::{
    database::{Database, Rules},
    quorum::consensus::{Fact, Order, State as CoreState},
    types::{Epoch, Identity, NodeName, Voter},
    values::Usage,
};
use quorate_paged_store::Files;
use quorate_values::Store;
use tokio::{
    runtime::Handle as Runtime,
    sync::{mpsc, oneshot, watch},
    task::spawn_blocking,
};
use tokio_util::task::AbortOnDropHandle;

use self::leader::LeaderHandler;
pub use self::{
    machine::StateMachine,
    records::{edit, edit_to_pb},
    request::{Proposal, fetch},
};
use crate::{
    requests::{Reply, admission::AdmissionHandler, encode_reply},
    values::LocalValues,
};

/// Capacity of the queue of orders. The core gives few orders, and none before the last order of the same kind is done.
const ORDER_CAPACITY: usize = 64;
/// Capacity of the queue of outcomes for the core.
const OUTCOME_CAPACITY: usize = 64;

/// The durable values of this node.
pub type Values = Arc<LocalValues<StateMachine>>;

/// The driver's interface to consensus.
#[derive(Debug)]
pub struct ConsensusHandle {
    consensus: Consensus<StateMachine>,
    events: mpsc::Receiver<Event>,
    orders: mpsc::Sender<Order>,
    outcomes: mpsc::Receiver<Fact>,
    leader: LeaderHandler,
    runtime: Runtime,
    responses: (mpsc::Sender<PeerResponse>, mpsc::Receiver<PeerResponse>),
    /// The operators' decisions, as they change.
    rules: watch::Receiver<Rules>,
    epoch: watch::Receiver<Epoch>,
    /// Whether the disk under the database fails.
    is_failing: bool,
    contradiction: Arc<OnceLock<u64>>,
    /// A fact that is held back until the changed rules are delivered.
    held_back: Option<Fact>,
    problems: Problems,
    values: Option<Values>,
    /// Notifies when the role of this node in the log changes.
    role: watch::Sender<()>,
    _maintenance: Option<AbortOnDropHandle<()>>,
}

/// The response to another node's request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerResponse {
    /// The node that sent the request.
    pub to: NodeName,
    /// Number of the request.
    pub number: u64,
    /// The answer.
    pub body: Vec<u8>,
}

/// An event of consensus, for the driver.
#[derive(Debug)]
pub enum ConsensusOutput {
    /// Another node's request was served.
    Response(PeerResponse),
    /// A fact for the core.
    Fact(Fact),
    /// A file is damaged, so the node must start again and set it aside.
    Damaged,
    /// The cluster has lost changes that this node has.
    Contradicted,
    /// Nothing that the core needs to know.
    Nothing,
}

impl ConsensusHandle {
    /// Opens the database and the values among these files. A node that was part of a cluster gives a `watermark`: its
    /// database must exist and reach that position. Work runs on `runtime`.
    ///
    /// # Errors
    /// [`OpenError`] when the folder cannot be used; nothing in it was changed.
    pub async fn open(
        files: impl Into<Files>,
        me: &Identity,
        watermark: Option<Position>,
        lease: Duration,
        cache_bytes: usize,
        runtime: &Runtime,
        problems: Problems,
    ) -> Result<Self, OpenError> {
        let member = Member { id: me.id, name: me.name.to_string() };
        let files = files.into();
        let (was_member, watermark) = (watermark.is_some(), watermark.unwrap_or_default());
        let options = Options { must_exist: was_member, watermark, cache_bytes: cache_bytes / 4, ..options(lease) };
        let opened = runtime.spawn(async move {
            let task_files = files.clone();
            let values = spawn_blocking(move || open_values(&task_files, was_member, cache_bytes / 4 * 3))
                .await
                .map_err(|join_error| values_error(&files, join_error.into()))??;
            Consensus::open(files, member, StateMachine::with_values(values), options).await
        });
        let opened = opened.await.unwrap_or_else(|join_error| std::panic::resume_unwind(join_error.into_panic()))?;
        let handle = Self::new(me, opened, runtime, problems);
        let maintenance = handle.values.clone().map(|values| runtime.spawn(values.maintain(handle.role.subscribe())));
        Ok(Self { _maintenance: maintenance.map(AbortOnDropHandle::new), ..handle })
    }

    /// Creates the adapter for a consensus that is already open.
    #[must_use]
    pub fn new(
        me: &Identity,
        (consensus, events): (Consensus<StateMachine>, mpsc::Receiver<Event>),
        runtime: &Runtime,
        problems: Problems,
    ) -> Self {
        let (orders, order_receiver) = mpsc::channel(ORDER_CAPACITY);
        let (facts, outcomes) = mpsc::channel(OUTCOME_CAPACITY);
        runtime.spawn(run_orders(consensus.clone(), me.name.clone(), order_receiver, facts));
        let (leader, runtime, responses) =
            (LeaderHandler::new(consensus.clone()), runtime.clone(), mpsc::channel(OUTCOME_CAPACITY));
        let (values, mut rules) = consensus.read(|machine| (machine.values().cloned(), machine.watch_rules()));
        rules.mark_changed();
        let epoch = consensus.read(StateMachine::watch_epoch);
        let values = values.map(|store| Arc::new(LocalValues::new(&consensus, store, rules.clone())));
        Self {
            consensus,
            events,
            orders,
            outcomes,
            leader,
            runtime,
            responses,
            rules,
            epoch,
            is_failing: false,
            contradiction: Arc::default(),
            held_back: None,
            problems,
            values,
            role: watch::Sender::default(),
            _maintenance: None,
        }
    }

    /// Returns this node's durable values.
    #[must_use]
    pub fn values(&self) -> Option<&Values> {
        self.values.as_ref()
    }

    /// Subscribes to the rules in this node's copy of the database.
    #[must_use]
    pub fn watch_rules(&self) -> watch::Receiver<Rules> {
        self.rules.clone()
    }

    /// Returns the last epoch in this node's copy of the database; none while its disk fails.
    #[must_use]
    pub fn applied_epoch(&self) -> Option<Epoch> {
        (!self.is_failing).then(|| *self.epoch.borrow())
    }

    /// Returns the index of the last entry of the log that this node has applied.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.consensus.applied_index()
    }

    /// Returns the cell for the index of an entry at which the cluster contradicts this node (D8). It outlives the driver.
    #[must_use]
    pub fn contradiction(&self) -> Arc<OnceLock<u64>> {
        self.contradiction.clone()
    }

    /// Has the log compared with that of the primary, unless a leader continues it.
    pub fn compare_with(&self, primary: NodeId) {
        self.consensus.compare_with(primary);
    }

    /// Makes later reads wait for the changes that this node holds now.
    pub fn abandon_attempts(&self) {
        self.consensus.abandon_attempts();
    }

    /// Installs the issuer that answers admission requests.
    pub fn install_issuer<H: AdmissionHandler>(&self, make: impl FnOnce(&Consensus<StateMachine>) -> H) -> Arc<H> {
        let issuer = Arc::new(make(&self.consensus));
        self.leader.issuer.set(issuer.clone()).expect("an agent prepares admission once");
        issuer
    }

    /// Returns the usage of this node's durable values.
    #[must_use]
    pub fn values_usage(&self) -> Usage {
        self.values.as_ref().map(|values| values.store().usage()).unwrap_or_default()
    }

    /// Sends a copy of this node's database to `reply`.
    pub fn copy_database(&self, reply: oneshot::Sender<Option<Database>>) {
        let leader = self.leader.clone();
        self.runtime.spawn(async move {
            // The caller may have given up.
            let _ = reply.send(Some(leader.database()));
        });
    }

    /// Returns how long writes to the database take.
    #[must_use]
    pub fn disk_stats(&self) -> DiskStats {
        self.consensus.disk_stats()
    }

    /// Executes an order, or queues it for a task.
    pub fn execute(&mut self, order: Order) {
        match order {
            Order::Deliver { from, message } => self.consensus.deliver(from, message),
            Order::Unreachable { peer } => {
                // The callers of that node get no outcome any more.
                self.abandon_attempts();
                self.consensus.unreachable(peer);
            }
            Order::Campaign => self.consensus.campaign(),
            Order::Transfer { to } => self.consensus.transfer(to),
            order => {
                if let Err(error) = self.orders.try_send(order) {
                    tracing::warn!("consensus is overloaded: {error}");
                }
            }
        }
    }

    /// Returns the handler of requests about the database.
    pub fn leader(&self) -> LeaderHandler {
        self.leader.clone()
    }

    /// Returns the highest term that this node knows.
    #[must_use]
    pub fn voter_term(&self) -> Option<VoterTerm> {
        self.consensus.voter_term()
    }

    /// Returns a task that computes the reply to another node, which comes as [`ConsensusOutput::Response`].
    pub fn reply_to_peer(&self, to: NodeName, number: u64, reply: BoxFuture<'static, Reply>) -> BoxFuture<'static, ()> {
        let sender = self.responses.0.clone();
        async move { drop(sender.send(PeerResponse { to, number, body: encode_reply(reply.await) }).await) }.boxed()
    }

    /// Runs a task on the thread of consensus.
    pub fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.runtime.spawn(task);
    }

    /// Waits for the next event.
    pub async fn next(&mut self) -> ConsensusOutput {
        if let Some(fact) = self.held_back.take() {
            return ConsensusOutput::Fact(fact);
        }
        tokio::select! {
            Some(event) = self.events.recv() => match event {
                Event::State(state) => { self.role.send_replace(()); self.after_rules(Fact::State(core_state(&state))) }
                Event::Send { to, message } => ConsensusOutput::Fact(Fact::Send { to, message }),
                Event::Failed { reason } => {
                    let text = format!(
                        "the cluster database fails: {reason}; until the database can be written, this node does not vote on changes"
                    );
                    self.problems.begin(Subject::Database, "", text);
                    self.is_failing = true;
                    ConsensusOutput::Nothing
                }
                Event::Damaged { reason } => {
                    tracing::error!("{reason}; the agent starts again to repair it");
                    ConsensusOutput::Damaged
                }
                Event::Contradicted { index } => self.on_contradicted(index),
                Event::Recovered => {
                    self.problems.end(Subject::Database, "");
                    self.is_failing = false;
                    ConsensusOutput::Nothing
                }
            },
            Ok(()) = self.rules.changed() => ConsensusOutput::Fact(self.take_rules()),
            Some(fact) = self.outcomes.recv() => self.after_rules(fact),
            Some(response) = self.responses.1.recv() => ConsensusOutput::Response(response),
            else => std::future::pending().await,
        }
    }

    fn on_contradicted(&self, index: u64) -> ConsensusOutput {
        let index = self.contradiction.get_or_init(|| index);
        let text = format!(
            "the cluster has lost confirmed changes that this node has: their logs differ at entry {index}. The node keeps its copy, \
             and does not vote with it"
        );
        self.problems.begin(Subject::Database, "contradicted", text);
        ConsensusOutput::Contradicted
    }

    /// Delivers changed rules before a fact, so that a new primary knows all duties and decisions before its grant.
    fn after_rules(&mut self, fact: Fact) -> ConsensusOutput {
        let Some(rules) = self.changed_rules() else { return ConsensusOutput::Fact(fact) };
        self.held_back = Some(fact);
        ConsensusOutput::Fact(rules)
    }

    /// Returns the rules if they have changed since the core got them.
    pub fn changed_rules(&mut self) -> Option<Fact> {
        self.rules.has_changed().unwrap_or(false).then(|| self.take_rules())
    }

    /// Returns the published rules. The database itself may be waiting for the disk, and the driver must not wait for
    /// it.
    fn take_rules(&mut self) -> Fact {
        Fact::Rules(self.rules.borrow_and_update().clone())
    }

    /// Closes consensus. All acknowledged changes are on the disk.
    pub async fn close(self) {
        self.consensus.close().await;
    }
}

/// Opens the values. Refuses values without the database of their cluster, because another cluster would erase them.
fn open_values(files: &Files, was_member: bool, cache_bytes: usize) -> Result<Store, OpenError> {
    let values = Store::open(files.clone(), cache_bytes).map_err(|error| values_error(files, error))?;
    if values.usage().total_count() == 0 {
        return Ok(values);
    }
    let owners = values.clusters().map_err(|error| values_error(files, error))?;
    match quorate_consensus::cluster_in(files.clone()) {
        None if !was_member => Err(OpenError::Missing { path: files.path(quorate_consensus::FILE) }),
        Some(cluster)
            if !owners.into_iter().any(|owner| cluster.has_origin_of(quorate_core::types::ClusterUid(owner))) =>
        {
            let reason = "it has the values of another cluster".to_owned();
            Err(OpenError::Damaged { path: files.path(quorate_values::FILE), reason })
        }
        _ => Ok(values),
    }
}

/// Returns the error for values that cannot be opened.
fn values_error(files: &Files, source: io::Error) -> OpenError {
    let path = files.path(quorate_values::FILE);
    match source.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
            let reason = std::error::Error::source(&source).map_or_else(|| source.to_string(), ToString::to_string);
            OpenError::Damaged { path, reason }
        }
        _ => OpenError::Io { action: "open", path, source },
    }
}

/// Returns the library's options. Its lease ends before the core's lease, so that the next leader never waits for it.
#[must_use]
pub fn options(lease: Duration) -> Options {
    let heartbeat = (lease / 4).max(Duration::from_millis(10));
    Options { heartbeat, lease: heartbeat * 3, ..Options::default() }
}

/// Executes the orders that wait for the disk or for other nodes. Orders that found, join or forget a cluster run one
/// after the other.
async fn run_orders(
    consensus: Consensus<StateMachine>,
    me: NodeName,
    mut orders: mpsc::Receiver<Order>,
    facts: mpsc::Sender<Fact>,
) {
    while let Some(order) = orders.recv().await {
        // An order that fails because of the disk is retried when the disk works again.
        while let Err(error) = run_order(&consensus, &me, &order, &facts).await {
            let Error::Failed(why) = error else {
                tracing::warn!("consensus: {error}");
                break;
            };
            tracing::debug!(why, "consensus waits for the disk");
            consensus.recovered().await;
        }
    }
}

async fn run_order(
    consensus: &Consensus<StateMachine>,
    me: &NodeName,
    order: &Order,
    facts: &mpsc::Sender<Fact>,
) -> Result<(), Error> {
    match order.clone() {
        Order::Bootstrap { cluster, voters } => consensus.found(cluster, members(voters)).await,
        Order::Join { cluster } => consensus.join(cluster).await,
        Order::DeleteLog => consensus.forget().await,
        Order::Refound { cluster } => {
            let voters =
                consensus.state().voters.iter().flatten().filter_map(|(_, name)| NodeName::new(name).ok()).collect();
            consensus.refound(cluster, |machine| machine.force_new_cluster(me, voters, wall())).await
        }
        Order::Propose { number, change } => {
            let (consensus, facts) = (consensus.clone(), facts.clone());
            tokio::spawn(async move {
                let response = consensus.propose(records::change_to_pb(&change)).await;
                let applied = response.ok().and_then(|bytes| records::applied(&bytes).ok());
                let _ = facts.send(Fact::Done { number, applied }).await;
            });
            Ok(())
        }
        Order::SetVoters { number, voters } => {
            let (consensus, facts) = (consensus.clone(), facts.clone());
            tokio::spawn(async move {
                let result = consensus.set_voters(members(voters)).await;
                report_member_change(number, "voters", result, &facts).await;
            });
            Ok(())
        }
        Order::SetLearners { number, learners } => {
            let (consensus, facts) = (consensus.clone(), facts.clone());
            tokio::spawn(async move {
                let result = consensus.set_learners(members(learners)).await;
                report_member_change(number, "copies of the database", result, &facts).await;
            });
            Ok(())
        }
        Order::Deliver { .. } | Order::Unreachable { .. } | Order::Campaign | Order::Transfer { .. } => Ok(()),
    }
}

/// Reports the outcome of a change of the log's members.
async fn report_member_change(
    number: u64,
    subject: &str,
    result: Result<(), impl std::fmt::Display>,
    facts: &mpsc::Sender<Fact>,
) {
    if let Err(error) = &result {
        tracing::info!("the {subject} were not changed: {error}");
    }
    let applied = result.ok().map(|()| quorate_core::database::Applied::Done);
    let _ = facts.send(Fact::Done { number, applied }).await;
}

fn members(voters: Vec<Voter>) -> Vec<Member> {
    voters.into_iter().map(|voter| Member { id: voter.id, name: voter.name.to_string() }).collect()
}

fn core_state(state: &State) -> CoreState {
    // Names were checked when they were put into the log.
    let with_names = |set: &std::collections::BTreeMap<NodeId, String>| {
        set.iter().filter_map(|(id, name)| Some((*id, NodeName::new(name).ok()?))).collect()
    };
    CoreState {
        cluster: state.cluster,
        confirmed: state.leader.is_some() || state.last.1 > 0,
        term: state.term,
        leader: state.leader,
        leading: state.leading,
        voters: state.voters.iter().map(with_names).collect(),
        voters_index: state.voters_index,
        learners: with_names(&state.learners),
    }
}
