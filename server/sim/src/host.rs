//! A simulated host: its core, its clock, its disk, and whether its agent runs.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use quorate_core::{
    Effect, Event, Node, Settings,
    status::MembershipState,
    types::{
        Address, Boot, ConnId, Duration, Identity, Instant, Network, NodeId, NodeName, Now, Profile, Secret, WallTime,
    },
};

use crate::{disk::Disk, site::Site};

/// Virtual time since the start of the run.
pub type Time = Instant;

/// A function that adjusts an agent's settings. All hosts of a run get the same settings, except for the identity.
pub type Tune = fn(&mut Settings);

/// A simulated host.
#[derive(Clone, Debug)]
pub struct Host {
    /// Its number.
    pub number: usize,
    /// The core, while the agent runs.
    pub node: Option<Node>,
    /// The identity of the agent at its latest start.
    pub identity: Identity,
    /// How often its agent was started.
    pub starts: u64,
    /// Whether the agent was asked to leave. It may hand over for a while before it does.
    pub is_departing: bool,
    /// Its disk.
    pub disk: Disk,
    /// The site, in a cluster of clusters.
    pub site: Option<Site>,
    /// When the last write of the site ends.
    pub writes_end: Time,
    /// The number of its current disk, and how many disks it has had.
    disk_id: u64,
    disks: u64,
    /// Its disk was restored from a backup.
    pub is_restored: bool,
    /// How fast its monotonic clock runs.
    pub clock_rate: f64,
    /// The whole machine is suspended.
    pub suspended: bool,
    /// The end of the process's pause, and the events that wait for it.
    pub paused: Option<(Time, Vec<Event>)>,
    /// The events that wait for a processor.
    pub backlog: VecDeque<Event>,
    /// The processor time that the last event still takes.
    pub work_left: Duration,
    /// Maps the agent's connection ids to the connections of the world.
    pub conns: BTreeMap<ConnId, u64>,
    /// Minimum and maximum duration of a sync.
    pub sync_time: (Duration, Duration),
    /// The profile that the agent announces.
    pub profile: Arc<Profile>,
    /// Maximum number of views that the agent may keep.
    pub max_history: usize,
    next_accepted: u64,
}

impl Host {
    /// A host whose agent was never started.
    #[must_use]
    pub fn new(number: usize, rate: f64) -> Self {
        Self {
            number,
            node: None,
            identity: identity(number, 0, (0, 0)),
            starts: 0,
            is_departing: false,
            disk: Disk::default(),
            site: None,
            writes_end: Time::ZERO,
            disk_id: 0,
            disks: 0,
            is_restored: false,
            clock_rate: rate,
            suspended: false,
            paused: None,
            backlog: VecDeque::new(),
            work_left: Duration::ZERO,
            conns: BTreeMap::new(),
            sync_time: (Duration::from_micros(200), Duration::from_millis(3)),
            profile: Arc::default(),
            max_history: 0,
            next_accepted: 0,
        }
    }

    /// Starts the agent with the state on its disk.
    ///
    /// # Panics
    /// When the settings are out of range: the run is set up wrongly.
    pub fn start(&mut self, networks: usize, tune: Tune, seed: u64) {
        let (durable, count) = self.disk.start();
        self.starts += 1;
        self.identity = identity(self.number, self.disk_id, (count, self.starts));
        if self.site.is_some() {
            // All seats of a site are one start of one node.
            self.identity = identity(self.number, 0, (1, 1));
        }
        let machine = self.site.as_ref().map_or(0, |site| site.machine);
        let endpoint = |network| (network_name(network), address_at(self.number, network, machine));
        let endpoints = (0..networks).map(endpoint).collect();
        let mut settings = Settings::new("sim", self.identity.clone(), endpoints);
        settings.profile = self.profile.clone();
        settings.secret = Secret((u128::from(seed) << 64 | u128::from(count)).to_be_bytes());
        tune(&mut settings);
        self.max_history = settings.history;
        let node = match &mut self.site {
            Some(site) => {
                let state = site.take_seat();
                settings.seat = Some(site.number);
                settings.secret = Secret((self.number as u128).to_be_bytes());
                Node::resume(settings, state, seed)
            }
            None => Node::new(settings, durable, seed),
        };
        self.node = Some(node.unwrap_or_else(|error| panic!("settings of the run: {error}")));
        self.is_departing = false;
        self.conns.clear();
        self.next_accepted = 0;
    }

    /// Replaces the disk with an empty one, so that the next agent is a new node with the same name.
    pub fn replace(&mut self) {
        self.disk.replace();
        self.disks += 1;
        self.disk_id = self.disks;
        self.is_restored = false;
    }

    /// Returns a backup of the disk.
    #[must_use]
    pub fn back_up(&self) -> (Disk, u64) {
        (self.disk.clone(), self.disk_id)
    }

    /// Restores the disk from a backup.
    pub fn restore(&mut self, (disk, number): (Disk, u64)) {
        // A backup that lacks no promise or start is as good as the disk itself.
        self.is_restored = number != self.disk_id || !disk.has_all_of(&self.disk);
        (self.disk, self.disk_id) = (disk, number);
    }

    /// The host's clocks at a time of the run.
    #[must_use]
    pub fn now(&self, time: Time) -> Now {
        let at = (time.as_nanos() as f64 * self.clock_rate) as u64;
        Now { at: Instant::from_nanos(at), wall: WallTime(1_700_000_000_000 + time.as_nanos() / 1_000_000) }
    }

    /// Returns the time of the run at which the host's monotonic clock shows `at`, or slightly more.
    #[must_use]
    pub fn to_sim_time(&self, at: Instant) -> Time {
        let time = Time::from_nanos((at.as_nanos() as f64 / self.clock_rate) as u64 + 1);
        // Rounding may give one nanosecond too little, and a timer that always fires early would stall the simulation.
        if self.now(time).at < at { time + Duration::from_nanos(1) } else { time }
    }

    /// Hands an event to the agent. Nothing happens when it does not run.
    pub fn handle(&mut self, time: Time, event: Event) -> Vec<Effect> {
        let mut out = Vec::new();
        let now = self.now(time);
        if let Some(node) = &mut self.node {
            node.handle(now, event, &mut out);
        }
        out
    }

    /// Whether the agent runs, and is not paused.
    #[must_use]
    pub fn is_awake(&self) -> bool {
        self.node.is_some() && self.paused.is_none()
    }

    /// Whether the agent is leaving.
    #[must_use]
    pub fn is_leaving(&self, time: Time) -> bool {
        let status = self.node.as_ref().and_then(|node| node.node(self.now(time), &self.identity.name));
        status.is_some_and(|status| status.membership == MembershipState::Leaving)
    }

    /// Returns the id for a connection that the agent accepts.
    pub fn accept(&mut self, conn: u64) -> ConnId {
        self.next_accepted += 1;
        let id = ConnId(self.next_accepted * 2 - 1);
        self.conns.insert(id, conn);
        id
    }
}

/// Name of a host's node.
#[must_use]
pub fn name(number: usize) -> NodeName {
    NodeName::new(&format!("n{number}")).unwrap_or_else(|error| panic!("{error}"))
}

/// The number of a host, by its name.
#[must_use]
pub fn number(name: &NodeName) -> usize {
    name.as_str().get(1..).and_then(|number| number.parse().ok()).unwrap_or(usize::MAX)
}

/// Returns the identity of an agent start. `count` is the disk's start count, and `start` is the host's.
fn identity(number: usize, disk: u64, (count, start): (u64, u64)) -> Identity {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&(number as u64).to_be_bytes());
    let mut boot = id;
    id[8..].copy_from_slice(&disk.to_be_bytes());
    boot[8..].copy_from_slice(&start.to_be_bytes());
    Identity { name: name(number), id: NodeId(id), boot: Boot { count, id: boot } }
}

/// Name of a network.
#[must_use]
pub fn network_name(network: usize) -> Network {
    Network::new(&format!("net{network}")).unwrap_or_else(|error| panic!("{error}"))
}

/// Address of a host on a network.
#[must_use]
pub fn address(host: usize, network: usize) -> Address {
    Address::new(&format!("{host}:{network}"))
}

/// Address of a machine of a site.
#[must_use]
pub fn address_at(host: usize, network: usize, machine: usize) -> Address {
    if machine == 0 { address(host, network) } else { Address::new(&format!("{host}:{network}:{machine}")) }
}

/// The host and network of an address.
#[must_use]
pub fn parse_address(address: &Address) -> Option<(usize, usize)> {
    let mut parts = address.as_str().split(':');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// Returns the machine of a site that an address leads to.
#[must_use]
pub fn machine(address: &Address) -> usize {
    address.as_str().split(':').nth(2).and_then(|machine| machine.parse().ok()).unwrap_or_default()
}
