//! Test support for a few nodes in one process: a machine that records its changes, and a network that can be cut.

#![allow(dead_code)]

pub mod bulk;
pub mod disk;
pub mod seeds;

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_consensus::{
    Bulk, ClusterUid, Consensus, Event, Machine, NodeId, OpenError, Options, ProposeError, State, Voter,
};
use tokio::{sync::mpsc, task::JoinHandle};

pub const CLUSTER: ClusterUid = ClusterUid([0xC1; 16]);
pub const OTHER_CLUSTER: ClusterUid = ClusterUid([0xC2; 16]);

/// Remembers every change, in order.
#[derive(Default, Clone, Debug)]
pub struct RecordingMachine {
    pub changes: Vec<Vec<u8>>,
    /// Changes wait while this is locked.
    pub pause: Arc<tokio::sync::Mutex<()>>,
    /// The last index in its bulk, if it has one.
    pub bulk_index: Option<u64>,
}

impl Machine for RecordingMachine {
    fn apply(&mut self, _: u64, change: &[u8]) -> std::io::Result<Vec<u8>> {
        if self.pause.try_lock().is_err() {
            tokio::task::block_in_place(|| drop(self.pause.blocking_lock()));
        }
        self.changes.push(change.to_vec());
        Ok(format!("{}", self.changes.len()).into_bytes())
    }

    fn bulk(&self) -> Option<Arc<dyn Bulk>> {
        self.bulk_index.map(|index| Arc::new(bulk::FixedBulk(index)) as _)
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for change in &self.changes {
            bytes.extend_from_slice(&(change.len() as u32).to_le_bytes());
            bytes.extend_from_slice(change);
        }
        bytes
    }

    fn restore(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        let mut changes = Vec::new();
        while !bytes.is_empty() {
            let (size, rest) = bytes.split_first_chunk::<4>().ok_or("no length")?;
            let (change, rest) = rest.split_at_checked(u32::from_le_bytes(*size) as usize).ok_or("too short")?;
            changes.push(change.to_vec());
            bytes = rest;
        }
        self.changes = changes;
        Ok(())
    }
}

pub type Node = Consensus<RecordingMachine>;

pub fn id(number: u8) -> NodeId {
    NodeId([number; 16])
}

pub fn voter(number: u8) -> Voter {
    Voter { id: id(number), name: format!("n{number}") }
}

pub fn voters(numbers: &[u8]) -> Vec<Voter> {
    numbers.iter().copied().map(voter).collect()
}

/// Returns options for nodes that may have to wait for a processor: such a wait ends no leadership, and times out no
/// request.
pub fn options() -> Options {
    Options {
        heartbeat: Duration::from_millis(100),
        lease: Duration::from_secs(1),
        request_timeout: Duration::from_secs(20),
        ..simulated_options()
    }
}

/// Returns options for nodes whose clock is simulated.
pub fn simulated_options() -> Options {
    Options {
        heartbeat: Duration::from_millis(50),
        lease: Duration::from_millis(200),
        journal_bytes: 64 * 1024,
        ..Options::default()
    }
}

/// Waits for a condition, with a timeout. Returns whether it became true.
pub async fn becomes_true(mut condition: impl FnMut() -> bool) -> bool {
    let wait = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), wait).await.is_ok()
}

/// Waits for a condition, and panics at the timeout.
pub async fn wait_until(description: &str, condition: impl FnMut() -> bool) {
    assert!(becomes_true(condition).await, "never: {description}");
}

pub async fn with_timeout<T>(description: &str, work: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(30), work).await.unwrap_or_else(|_| panic!("never: {description}"))
}

/// Campaigns at a single voter. Returns whether it leads in time.
pub async fn try_lead(node: &Node) -> bool {
    for _ in 0..2000 {
        node.campaign();
        tokio::time::sleep(Duration::from_millis(10)).await;
        if node.state().leading {
            return true;
        }
    }
    false
}

#[derive(Default)]
struct NetworkState {
    nodes: BTreeMap<NodeId, Node>,
    cut: BTreeSet<(NodeId, NodeId)>,
    events: BTreeMap<NodeId, EventLog>,
}

/// The events that a node has reported.
#[derive(Default, Clone)]
pub struct EventLog {
    pub state: State,
    pub state_count: usize,
    pub failure: Option<String>,
    pub recoveries: usize,
    pub contradiction: Option<u64>,
}

/// Carries messages between nodes.
#[derive(Clone, Default)]
pub struct Network {
    state: Arc<Mutex<NetworkState>>,
    /// Bytes of the largest message.
    pub max_message_bytes: Arc<AtomicU64>,
    /// A checksum of all that was sent. It is the same for two identical runs.
    pub trace: Arc<AtomicU64>,
    /// Samples of delivered messages, for tests that corrupt them.
    pub samples: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl Network {
    pub fn attach(&self, number: u8, node: &Node, mut events: mpsc::Receiver<Event>) -> JoinHandle<()> {
        let (network, from) = (self.clone(), id(number));
        let mut state = self.state.lock().unwrap();
        state.nodes.insert(from, node.clone());
        state.events.insert(from, EventLog::default());
        drop(state);
        tokio::spawn(async move {
            while let Some(event) = events.recv().await {
                network.on_event(from, event);
            }
        })
    }

    fn on_event(&self, from: NodeId, event: Event) {
        let mut shared = self.state.lock().unwrap();
        let log = shared.events.entry(from).or_default();
        match event {
            Event::State(state) => {
                log.state_count += 1;
                log.state = state;
            }
            Event::Failed { reason } => log.failure = Some(reason),
            Event::Damaged { .. } => {}
            Event::Contradicted { index } => {
                log.contradiction = Some(index);
                log.failure = Some(format!("contradicted at entry {index}"));
            }
            Event::Recovered => log.recoveries += 1,
            Event::Send { to, message } => {
                self.max_message_bytes.fetch_max(message.len() as u64, Ordering::Relaxed);
                self.update_trace(from, to, &message);
                let is_connected = !shared.cut.contains(&(from.min(to), from.max(to)));
                let (sender, receiver) = (shared.nodes.get(&from).cloned(), shared.nodes.get(&to).cloned());
                drop(shared);
                if let Some(receiver) = receiver.filter(|_| is_connected) {
                    self.sample(&message);
                    receiver.deliver(from, message);
                } else if let Some(sender) = sender {
                    sender.unreachable(to);
                }
            }
        }
    }

    fn update_trace(&self, from: NodeId, to: NodeId, message: &[u8]) {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.trace.load(Ordering::Relaxed) as u32);
        [from.0.as_slice(), &to.0, message].iter().for_each(|part| hasher.update(part));
        self.trace.store(u64::from(hasher.finalize()), Ordering::Relaxed);
    }

    fn sample(&self, message: &[u8]) {
        let mut samples = self.samples.lock().unwrap();
        if samples.len() < 200 {
            samples.push(message.to_vec());
        }
    }

    pub fn events(&self, number: u8) -> EventLog {
        self.state.lock().unwrap().events.get(&id(number)).cloned().unwrap_or_default()
    }

    pub fn detach(&self, number: u8) {
        self.state.lock().unwrap().nodes.remove(&id(number));
    }

    pub fn cut(&self, first: u8, second: u8) {
        self.state.lock().unwrap().cut.insert((id(first.min(second)), id(first.max(second))));
    }

    pub fn heal(&self) {
        self.state.lock().unwrap().cut.clear();
    }
}

/// Nodes, their folders and their network.
pub struct Cluster {
    pub network: Network,
    pub options: Options,
    pub nodes: BTreeMap<u8, Node>,
    folder: tempfile::TempDir,
    tasks: BTreeMap<u8, JoinHandle<()>>,
}

impl Cluster {
    pub fn new(options: Options) -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { network: Network::default(), options, nodes: BTreeMap::new(), folder, tasks: BTreeMap::new() }
    }

    /// Nodes 1 to `count`, founded, and led by node 1.
    pub async fn with_leader(count: u8, options: Options) -> Self {
        let mut cluster = Self::new(options);
        let all: Vec<u8> = (1..=count).collect();
        for &number in &all {
            cluster.open(number).await;
            cluster.nodes[&number].found(CLUSTER, voters(&all)).await.unwrap();
        }
        cluster.elect(1).await;
        cluster
    }

    pub fn folder(&self, number: u8) -> PathBuf {
        let folder = self.folder.path().join(format!("n{number}"));
        std::fs::create_dir_all(&folder).unwrap();
        folder
    }

    pub async fn try_open(&mut self, number: u8) -> Result<(), OpenError> {
        self.try_open_with(number, RecordingMachine::default()).await
    }

    pub async fn try_open_with(&mut self, number: u8, machine: RecordingMachine) -> Result<(), OpenError> {
        let folder = self.folder(number);
        let (node, events) = Consensus::open(&folder, voter(number), machine, self.options.clone()).await?;
        self.tasks.insert(number, self.network.attach(number, &node, events));
        self.nodes.insert(number, node);
        Ok(())
    }

    pub async fn open(&mut self, number: u8) {
        self.try_open(number).await.unwrap();
    }

    /// Drops a node as if it had been killed, as far as that goes in one process.
    pub fn kill(&mut self, number: u8) {
        self.network.detach(number);
        if let Some(task) = self.tasks.remove(&number) {
            task.abort();
        }
        self.nodes.remove(&number);
    }

    /// Removes a node, and closes its files in good order.
    pub async fn close(&mut self, number: u8) {
        let node = self.nodes[&number].clone();
        self.kill(number);
        node.close().await;
    }

    /// Campaigns at a node until it leads.
    pub async fn elect(&self, number: u8) {
        let node = &self.nodes[&number];
        let mut polls = 0_u32;
        wait_until("the node leads", || {
            polls += 1;
            // Each campaign ends the one before it, which may need longer on a slow machine.
            if polls.is_power_of_two() {
                node.campaign();
            }
            node.state().leading
        })
        .await;
    }

    /// Waits until one of these nodes leads, and returns it.
    pub async fn wait_for_leader(&self, numbers: &[u8]) -> u8 {
        let mut leader = None;
        wait_until("one leads", || {
            leader = numbers.iter().copied().find(|number| self.nodes[number].state().leading);
            leader.is_some()
        })
        .await;
        leader.unwrap()
    }

    /// Campaigns at the node with the longest log: another one might not get the votes.
    pub async fn elect_any(&self) -> u8 {
        let longest = self.nodes.keys().copied().max_by_key(|number| self.nodes[number].state().last).unwrap();
        self.elect(longest).await;
        longest
    }

    pub fn changes(&self, number: u8) -> Vec<Vec<u8>> {
        self.nodes[&number].read(|machine| machine.changes.clone())
    }

    pub async fn propose(&self, number: u8, change: &str) -> Result<Vec<u8>, ProposeError> {
        with_timeout("a proposal ends", self.nodes[&number].propose(change.as_bytes().to_vec())).await
    }

    /// Waits until some nodes have applied the same changes as this one.
    pub async fn wait_replicated(&self, number: u8, others: &[u8]) {
        let changes = self.changes(number);
        for &other in others {
            wait_until("the others have it too", || self.changes(other) == changes).await;
        }
    }
}
