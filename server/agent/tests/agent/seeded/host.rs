//! A simulated machine: its disks, its clock, and the agent on it.
//!
//! Each agent has a runtime of its own, whose time the world advances. So its clock runs at its own rate, and the agent
//! can be paused while its clock continues. When the runtime is dropped, nothing of the agent is left.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_agent_host::{clock::Clock, problems::Problems};
use quorate_agent_runtime::{
    consensus,
    consensus::{ConsensusHandle, Proposal, StateMachine},
    driver::{Driver, DriverExit, DriverParts, Handle, NodeStorage, Writer},
    metrics::Metrics,
};
use quorate_agent_services::SupervisorChannels;
use quorate_consensus::{Consensus, Options, Voter};
use quorate_core::{
    DurableState, Event, Node, Settings,
    database::{Applied, Change, Database},
    quorum::QuorumStatus,
    types::{Address, Boot, Candidacy, Identity, Instant, NodeId, NodeName, Now, Profile, WallTime},
};
use tokio::{
    runtime::{Builder, Runtime},
    sync::{mpsc, watch},
    task::JoinHandle,
    time::{advance, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;
use tracing::Span;

use crate::seeded::{
    disk::{Disk, Seed},
    network::{Operation, SimTransport, network},
};

/// The wall clock of all machines when a run begins, in milliseconds.
const START_MILLIS: u64 = 1_700_000_000_000;

/// The file of the core's durable state: written as a whole.
#[derive(Debug, Default)]
struct DurableFile {
    durable: DurableState,
    /// The write in progress. After a power loss, it may be on the disk or not.
    in_flight: Option<DurableState>,
}

/// The settings that all agents of a run share.
#[derive(Clone, Debug)]
pub struct ClusterPlan {
    /// The number of machines.
    pub hosts: usize,
    /// The number of voters that form the cluster.
    pub expect: u32,
}

/// One machine.
#[derive(Debug)]
pub struct Host {
    pub number: usize,
    pub has_power: bool,
    pub agent: Option<Agent>,
    pub pause: Option<Pause>,
    /// The time of a scheduled power loss.
    pub power_loss_at: Option<u64>,
    pub disk: Disk,
    plan: ClusterPlan,
    clock_rate: f64,
    boots: u64,
    file: Arc<Mutex<DurableFile>>,
    span: Span,
}

/// A pause of an agent, during which its clock continues.
#[derive(Clone, Copy, Debug)]
pub struct Pause {
    /// When the agent resumes.
    pub until: u64,
    /// Whether the whole machine is suspended. The clock of the runtime then stands still, and only the core's clock
    /// continues.
    pub suspended: bool,
}

/// A running agent. Its parts are dropped before its runtime.
#[derive(Debug)]
pub struct Agent {
    pub handle: Handle,
    consensus: Consensus<StateMachine>,
    driver: JoinHandle<DriverExit>,
    inbox: mpsc::UnboundedSender<Event>,
    outbox: mpsc::UnboundedReceiver<Operation>,
    _discovery: mpsc::Sender<(String, Vec<Address>)>,
    started_at: u64,
    origin: tokio::time::Instant,
    /// Total time for which the machine was suspended, in milliseconds.
    suspended_millis: Arc<AtomicU64>,
    runtime: Runtime,
}

impl Host {
    pub fn new(number: usize, plan: ClusterPlan, seed: &mut Seed) -> Self {
        Self {
            number,
            has_power: true,
            agent: None,
            pause: None,
            power_loss_at: None,
            disk: Disk::default(),
            plan,
            clock_rate: 0.99 + seed.below(2001) as f64 / 100_000.0,
            boots: 0,
            file: Arc::default(),
            span: tracing::info_span!("agent", n = number),
        }
    }

    pub fn name(&self) -> NodeName {
        NodeName::new(&format!("n{}", self.number)).unwrap()
    }

    pub fn is_paused(&self) -> bool {
        self.pause.is_some()
    }

    /// Whether the agent runs and is not paused.
    pub fn is_awake(&self) -> bool {
        self.agent.is_some() && !self.is_paused()
    }

    /// Delivers an event to the agent.
    pub fn deliver(&self, event: Event) {
        if let Some(agent) = &self.agent {
            let _ = agent.inbox.send(event);
        }
    }

    /// Takes everything that the agent has sent.
    pub fn take_operations(&mut self) -> Vec<Operation> {
        let Some(agent) = &mut self.agent else { return Vec::new() };
        std::iter::from_fn(|| agent.outbox.try_recv().ok()).collect()
    }

    /// Starts the agent with the state on the disks.
    pub fn start(&mut self, now: u64, seed: &mut Seed) {
        let _entered = self.span.clone().entered();
        self.has_power = true;
        self.boots += 1;
        let mut builder = Builder::new_current_thread();
        // Tokio wakes the tasks that wait for the same event in a random order.
        #[cfg(tokio_unstable)]
        builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.next().to_le_bytes()));
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        let inside = runtime.enter();
        let (origin, slept) = (tokio::time::Instant::now(), Arc::new(AtomicU64::new(0)));
        let sleeper = slept.clone();

        let identity = self.identity(seed);
        let settings = self.settings(&identity);
        let member = Voter { id: identity.id, name: identity.name.to_string() };
        let write_delay = Duration::from_millis(seed.below(30));
        let options = Options {
            snapshot_every: 20,
            keep: 5,
            journal_bytes: 64 * 1024,
            blocking: false,
            write_delay,
            ..consensus::options(settings.lease)
        };
        let opened = Consensus::open_with_backend(self.disk.clone(), member, StateMachine::default(), options);
        let (consensus, events) = runtime.block_on(opened).unwrap();
        let durable = self.file.lock().unwrap().durable.clone();
        let (inbox_tx, inbox) = mpsc::unbounded_channel();
        let (outbox_tx, outbox) = mpsc::unbounded_channel();
        let (discovery, discovered) = mpsc::channel(1);
        discovery.try_send(("static".to_owned(), (0..self.plan.hosts).map(address).collect())).unwrap();
        let consensus_handle =
            ConsensusHandle::new(&identity, (consensus.clone(), events), runtime.handle(), Problems::default());
        let (driver, handle) = Driver::new(DriverParts {
            node: Node::new(settings, durable, seed.next()).unwrap(),
            transport: SimTransport { outbox: outbox_tx, inbox, open: BTreeSet::new() },
            storage: NodeStorage::Folder(self.writer(seed)),
            consensus: consensus_handle,
            discovered,
            carriers: watch::channel(BTreeSet::new()).1,
            clock: Clock::from_fn(move || {
                let elapsed = origin.elapsed() + Duration::from_millis(sleeper.load(Ordering::Relaxed));
                let wall = WallTime(START_MILLIS + now + elapsed.as_millis() as u64);
                Now { at: Instant::from_nanos(elapsed.as_nanos() as u64), wall }
            }),
            metrics: Metrics::new("seeded", "seeded", &format!("n{}", self.number)),
            event_buffer: 64,
            services: SupervisorChannels::closed(),
            problems: Problems::default(),
            busy_poll: false,
        });
        let driver = tokio::spawn(driver.run(CancellationToken::new()));
        drop(inside);
        self.agent = Some(Agent {
            handle,
            consensus,
            driver,
            inbox: inbox_tx,
            outbox,
            _discovery: discovery,
            started_at: now,
            origin,
            suspended_millis: slept,
            runtime,
        });
    }

    fn identity(&self, seed: &mut Seed) -> Identity {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&seed.next().to_le_bytes());
        Identity { name: self.name(), id: self.id(), boot: Boot { count: self.boots, id } }
    }

    pub fn id(&self) -> NodeId {
        NodeId([self.number as u8 + 1; 16])
    }

    /// Returns settings with short hold-down and wait times, so that the end of a run need not wait for long ones.
    fn settings(&self, identity: &Identity) -> Settings {
        let profile = Profile { candidacy: Candidacy::Auto, bootstrap_expect: self.plan.expect, ..Profile::default() };
        Settings {
            damping_min: Duration::from_secs(1),
            damping_max: Duration::from_secs(4),
            redial_max: Duration::from_secs(1),
            voter_grace: Duration::from_secs(2),
            profile: Arc::new(profile),
            ..Settings::new("seeded", identity.clone(), vec![(network(), address(self.number))])
        }
    }

    /// Returns a writer whose writes take a while, during which the power may fail.
    fn writer(&self, seed: &mut Seed) -> Writer {
        let (file, mut seed) = (self.file.clone(), Seed(seed.next()));
        let write = move |durable: DurableState| {
            let (file, span) = (file.clone(), Duration::from_millis(seed.below(6)));
            async move {
                file.lock().unwrap().in_flight = Some(durable.clone());
                sleep(span).await;
                *file.lock().unwrap() = DurableFile { durable, in_flight: None };
                Ok(Ok::<_, Infallible>(()))
            }
        };
        Writer::start_async(write, |_| {})
    }

    /// Runs the agent until `now`. Asks it for quorum before anything else happens on it.
    pub fn run(&mut self, now: u64) -> Option<QuorumStatus> {
        let _entered = self.span.enter();
        let ended_pause = self.pause.take_if(|pause| pause.until <= now);
        let agent = self.agent.as_ref().filter(|_| self.pause.is_none())?;
        let elapsed = Duration::from_millis(((now - agent.started_at) as f64 * self.clock_rate) as u64);
        let (status, ()) = agent.runtime.block_on(async {
            if ended_pause.is_some_and(|pause| pause.suspended) {
                let slept = (elapsed - agent.origin.elapsed()).as_millis() as u64;
                agent.suspended_millis.store(slept, Ordering::Relaxed);
            }
            let due = agent.origin + elapsed - Duration::from_millis(agent.suspended_millis.load(Ordering::Relaxed));
            let pass = async {
                if ended_pause.is_some() {
                    // All work that was due during the pause is late.
                    advance(due - tokio::time::Instant::now()).await;
                }
                sleep_until(due).await;
            };
            tokio::join!(agent.handle.quorum(), pass)
        });
        status.ok()
    }

    /// Whether the agent has ended by itself.
    pub fn has_ended(&self) -> bool {
        self.agent.as_ref().is_some_and(|agent| agent.driver.is_finished())
    }

    /// Kills the agent, like kill -9. Data that was handed to the operating system stays.
    pub fn kill(&mut self, seed: &mut Seed) {
        let disk = self.disk.copy();
        self.end(seed);
        self.disk = disk;
    }

    /// Cuts the power. Any data that was not synced may survive or not.
    pub fn lose_power(&mut self, seed: &mut Seed) {
        self.disk.cut_power_after(0);
        self.end(seed);
        self.disk.lose_power(seed);
        self.has_power = false;
    }

    fn end(&mut self, seed: &mut Seed) {
        let _entered = self.span.enter();
        (self.agent, self.pause, self.power_loss_at) = (None, None, None);
        let mut file = self.file.lock().unwrap();
        if let Some(written) = file.in_flight.take().filter(|_| seed.below(2) == 0) {
            file.durable = written;
        }
    }
}

impl Agent {
    /// Proposes a change; `done` is called when it is acknowledged.
    pub fn propose(&self, change: Change, done: impl FnOnce() + Send + 'static) {
        let handle = self.handle.clone();
        self.runtime.spawn(async move {
            if handle.request(None, Proposal::from(&change)).await == Ok(Applied::Done) {
                done();
            }
        });
    }

    /// Reads the database of this agent.
    pub fn read<T>(&self, query: impl FnOnce(&Database) -> T) -> T {
        self.consensus.read(|keeper| query(keeper.database()))
    }
}

fn address(number: usize) -> Address {
    Address::new(&format!("n{number}:1"))
}
