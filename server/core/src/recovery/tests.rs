//! Test harness for recovery: the layers of a few nodes, with names that are granted at once and processes that follow
//! all orders.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    string::{String, ToString},
    sync::Arc,
    vec,
    vec::Vec,
};

use super::{
    About, Call, Directive, Effect, NotDirected, ProbeResult, ProcessFact, ProcessFactKind, ProcessOrder, Question,
    Recovery, Site,
};
use crate::{
    coordination::{End, Reply},
    database::{
        ChangeKind,
        catalog::{
            Catalog, Edit, Intent, MAX_SERVICES, Scope,
            tests::{catalog, name, service},
        },
    },
    settings::Settings,
    types::{
        Boot, Duration, Epoch, Grant, Identity, Incarnation, Instant, Networks, NodeId, NodeName, Path, Revision,
        SessionId, Slot, Token, ViewId,
        service::{Count, Failover, InTransition, Service, WithoutQuorum},
    },
    wire::{Act, Answer, Denial, Done, Phase, RecoveryTalk, Request, Stage, StatusReport, UnitState},
};

mod failures;
mod forecasts;
mod probes;
mod seats;
mod services;
mod tickets;

/// Simulated nodes, the names that they hold, and a log of their processes.
#[derive(Default)]
struct Cluster {
    now: Instant,
    epoch: Epoch,
    up: BTreeSet<NodeName>,
    nodes: BTreeMap<NodeName, Recovery>,
    catalog: Arc<Catalog>,
    /// The holder and the queue of each name, each node with its ticket.
    names: BTreeMap<Path, VecDeque<(NodeName, u64)>>,
    /// The tokens of the holders.
    tokens: BTreeMap<Path, Token>,
    revision: u64,
    /// The active runs, and whether each is ready.
    running: BTreeMap<(NodeName, Slot), (u64, bool)>,
    /// Services that do not start on a node: they hang, or fail at once.
    hangs: BTreeSet<(NodeName, String)>,
    fails: BTreeSet<(NodeName, String)>,
    /// Services that are slow to stop when ordered.
    lingers: BTreeSet<String>,
    /// The resources that probes find.
    strays: BTreeSet<(NodeName, Slot)>,
    /// The nodes that receive messages, but whose own messages are lost.
    mute: BTreeSet<NodeName>,
    log: Vec<String>,
    /// Effects to execute, in order.
    queue: VecDeque<(NodeName, Effect)>,
    busy: bool,
    /// The time limit of the last order to stop.
    within: Duration,
}

fn node(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn slot(text: &str) -> Slot {
    Slot { service: name(text), index: 0 }
}

fn identity(name: &NodeName) -> Identity {
    Identity { name: name.clone(), id: NodeId::default(), boot: Boot::default() }
}

/// Returns the layer of a node that has just started.
fn fresh(name: &NodeName) -> Recovery {
    Recovery::new(&Settings::new("test", identity(name), vec![]))
}

impl Cluster {
    fn of(names: &[&str], services: Vec<Service>) -> Self {
        let made = |text: &&str| (node(text), fresh(&node(text)));
        let mut cluster = Self {
            now: Instant::ZERO + Duration::from_secs(1),
            up: names.iter().map(|text| node(text)).collect(),
            nodes: names.iter().map(made).collect(),
            catalog: Arc::new(catalog(services)),
            ..Self::default()
        };
        cluster.form();
        cluster
    }

    /// Returns a cluster whose log lacks the initial starts.
    fn with_empty_log(names: &[&str], services: Vec<Service>) -> Self {
        Self { log: Vec::new(), ..Self::of(names, services) }
    }

    fn primary(&self) -> NodeName {
        self.up.first().unwrap().clone()
    }

    /// Moves all running nodes from their view to the next grant, with the first of them as the primary.
    fn form(&mut self) {
        for name in self.up.clone() {
            self.act(&name, |recovery, now, out| recovery.on_transition(now, out));
        }
        self.lead();
    }

    fn lead(&mut self) {
        self.epoch = self.epoch.next();
        let primary = self.primary();
        let view = ViewId { incarnation: Incarnation(self.epoch.0), controller: primary.clone() };
        let grant = Grant { epoch: self.epoch, view, primary: identity(&primary) };
        // The sessions of lost nodes end.
        for path in self.names.keys().cloned().collect::<Vec<_>>() {
            self.prune(&path);
        }
        let site = |name| Site { name, labels: vec![], runs: true, leaving: false, networks: Networks::new() };
        let sites: Vec<Site> = self.up.iter().cloned().map(site).collect();
        let epoch = self.epoch;
        for name in self.up.clone() {
            self.act(&name, |recovery, _, _| recovery.on_view(&grant.view));
            self.act(&name, |recovery, now, out| recovery.on_named(now, epoch, None, out));
            self.act(&name, |recovery, now, _| recovery.on_right(Some((epoch, now + Duration::from_secs(3600)))));
        }
        for name in self.up.clone() {
            let (grant, catalog) = (grant.clone(), self.catalog.clone());
            let sites = (name == primary).then(|| (sites.clone(), <_>::default()));
            self.act(&name, |recovery, now, out| {
                recovery.on_catalog(now, catalog, out);
                recovery.on_grant(now, Some(&grant), sites, out);
            });
        }
    }

    fn prune(&mut self, path: &Path) {
        let up = self.up.clone();
        let queue = self.names.get_mut(path).unwrap();
        let before = queue.front().cloned();
        queue.retain(|(name, _)| up.contains(name));
        let after = queue.front().cloned();
        if after != before
            && let Some((name, ticket)) = after
        {
            self.assign(path, &name, ticket);
        }
    }

    fn kill(&mut self, text: &str) {
        self.up.remove(&node(text));
        self.running.retain(|(name, _), _| *name != node(text));
    }

    /// Kills the process of a service, and returns its node.
    fn crash(&mut self, service: &str) -> String {
        let host = self.host(service).unwrap();
        self.end(&node(&host), &slot(service), "killed");
        host
    }

    /// Kills the process of a service, and lets all further starts on its node fail. Returns that node.
    fn fail_on_host(&mut self, service: &str) -> String {
        let host = node(&self.host(service).unwrap());
        self.fails.insert((host, service.into()));
        self.crash(service)
    }

    /// Advances time, with a heartbeat every 100 ms.
    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / 100 {
            self.now = self.now + Duration::from_millis(100);
            for name in self.up.clone() {
                self.act(&name, |recovery, now, out| recovery.on_timer(now, out));
            }
        }
    }

    fn edit(&mut self, edits: Vec<Edit>) {
        Arc::make_mut(&mut self.catalog).apply(edits);
        assert_eq!(self.catalog.faults(), []);
        let (catalog, primary) = (self.catalog.clone(), self.primary());
        self.act(&primary, |recovery, now, out| recovery.on_catalog(now, catalog, out));
    }

    fn direct(&mut self, directive: Directive) -> Result<(), NotDirected> {
        let mut outcome = Ok(());
        self.act(&self.primary(), |recovery, now, out| outcome = recovery.direct(now, directive, out));
        outcome
    }

    fn act(&mut self, name: &NodeName, act: impl FnOnce(&mut Recovery, Instant, &mut Vec<Effect>)) {
        let (mut out, now) = (Vec::new(), self.now);
        act(self.nodes.get_mut(name).unwrap(), now, &mut out);
        self.queue.extend(out.into_iter().map(|effect| (name.clone(), effect)));
        if !core::mem::replace(&mut self.busy, true) {
            let mut steps = 0;
            while let Some((name, effect)) = self.queue.pop_front() {
                steps += 1;
                assert!(steps < 10_000, "it never ends: {name} {effect:?}");
                self.carry_out(&name, effect);
            }
            self.busy = false;
        }
    }

    fn carry_out(&mut self, at: &NodeName, effect: Effect) {
        match effect {
            Effect::Say { peer, talk } if self.up.contains(&peer) && !self.mute.contains(at) => {
                self.act(&peer, |recovery, now, out| recovery.on_talk(now, at, talk, out));
            }
            Effect::Ask { ticket, request, .. } => self.ask(at, ticket, request),
            Effect::Order(order) => self.order(at, order),
            Effect::Tell { id, call } => self.log.push(match call {
                Call::Phase { phase, .. } => alloc::format!("{at}: program {id} {phase:?}"),
                Call::Isolated { phase } => alloc::format!("{at}: program {id} isolated in {phase:?}"),
            }),
            Effect::Say { .. } | Effect::Publish(_) => {}
        }
    }

    fn ask(&mut self, at: &NodeName, ticket: u64, request: Request) {
        self.revision += 1;
        let session = SessionId { epoch: Epoch(1), number: 1 };
        let done = match request.act {
            Act::Open(opening) => Done::Opened { session, secret: opening.secret, ttl: opening.ttl },
            Act::Renew => Done::Renewed { ttl: Duration::from_secs(5) },
            Act::Acquire(claim) => {
                let queue = self.names.entry(claim.path.clone()).or_default();
                if let Some(known) = queue.iter_mut().find(|(name, _)| name == at) {
                    known.1 = ticket;
                    let token = self.tokens[&claim.path];
                    return self.answer(at, ticket, Done::Held { token }, false);
                }
                queue.push_back((at.clone(), ticket));
                if queue.len() == 1 {
                    self.assign(&claim.path, at, ticket);
                }
                return;
            }
            Act::Release { path, .. } => {
                let queue = self.names.get_mut(&path).unwrap();
                let at_queue = queue.iter().position(|(name, _)| name == at).unwrap();
                let (_, held) = queue.remove(at_queue).unwrap();
                self.act(at, |recovery, now, out| recovery.on_reply(now, held, Reply::Lost(End::Closed), true, out));
                if let Some((name, ticket)) = self.names[&path].front().cloned() {
                    self.assign(&path, &name, ticket);
                }
                Done::Released
            }
            other => panic!("{other:?}"),
        };
        let last = !matches!(done, Done::Opened { .. } | Done::Renewed { .. });
        self.answer(at, ticket, done, last);
    }

    fn assign(&mut self, path: &Path, at: &NodeName, ticket: u64) {
        let token = Token { epoch: self.epoch, counter: self.revision };
        self.tokens.insert(path.clone(), token);
        self.answer(at, ticket, Done::Held { token }, false);
    }

    fn answer(&mut self, at: &NodeName, ticket: u64, done: Done, last: bool) {
        let answer = Answer { epoch: self.epoch, revision: Revision(self.revision), outcome: Ok(done) };
        self.act(at, |recovery, now, out| recovery.on_reply(now, ticket, Reply::Answer(answer), last, out));
    }

    fn order(&mut self, at: &NodeName, order: ProcessOrder) {
        match order {
            ProcessOrder::Launch { slot, run, service, token, .. } => {
                assert_eq!(token.is_some(), service.is_exclusive());
                self.check_start(&slot, &service);
                self.log.push(alloc::format!("{at}: start {slot}"));
                self.running.insert((at.clone(), slot.clone()), (run, false));
                let key = (at.clone(), slot.service.to_string());
                if self.fails.contains(&key) {
                    self.end(at, &slot, "exit code 1");
                } else if !self.hangs.contains(&key) {
                    self.ready(at, &slot);
                }
            }
            ProcessOrder::Stop { slot, within, .. } => {
                self.within = within;
                self.log.push(alloc::format!("{at}: stop {slot}"));
                if !self.lingers.contains(slot.service.as_str()) {
                    self.end(at, &slot, "asked to");
                }
            }
            ProcessOrder::Probe { service, .. } => {
                let slot = slot(service.name.as_str());
                if self.hangs.contains(&(at.clone(), alloc::format!("probe of {slot}"))) {
                    return;
                }
                let is_present = self.strays.contains(&(at.clone(), slot.clone()));
                let kind = ProcessFactKind::Probe(if is_present { ProbeResult::Present } else { ProbeResult::Absent });
                self.act(at, |recovery, now, out| recovery.on_fact(now, ProcessFact { slot, run: 0, kind }, out));
            }
            ProcessOrder::Clean { slot, run, .. } => {
                self.log.push(alloc::format!("{at}: clean {slot}"));
                self.running.insert((at.clone(), slot.clone()), (run, false));
                self.end(at, &slot, "asked to");
            }
            ProcessOrder::Dependents { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::RequireFencing { .. } => {}
            ProcessOrder::Freeze { slot, .. } => self.log.push(alloc::format!("{at}: freeze {slot}")),
            ProcessOrder::Thaw { slot, .. } => self.log.push(alloc::format!("{at}: thaw {slot}")),
            ProcessOrder::Signal { slot, .. } => self.log.push(alloc::format!("{at}: signal {slot}")),
            ProcessOrder::Define { slot, .. } => self.log.push(alloc::format!("{at}: define {slot}")),
            ProcessOrder::Keep { slot, keep: true, .. } => self.log.push(alloc::format!("{at}: keep {slot}")),
            ProcessOrder::Keep { slot, .. } => self.log.push(alloc::format!("{at}: attend {slot}")),
        }
    }

    /// Checks that no instance starts before its requirements are ready, and that no single instance runs twice.
    fn check_start(&self, slot: &Slot, service: &Service) {
        for on in &service.requires {
            let mut units = self.running.iter().filter(|((_, slot), _)| slot.service == *on);
            let is_ready = units.any(|(_, (_, ready))| *ready);
            let is_over = self.catalog.finished.keys().any(|(slot, _)| slot.service == *on);
            assert!(is_ready || is_over, "{slot} starts before {on} is ready: {:?}", self.log);
        }
        let twice = self.running.keys().any(|(_, other)| other == slot);
        assert!(!service.is_exclusive() || !twice, "{slot} runs twice: {:?}", self.log);
    }

    fn ready(&mut self, at: &NodeName, slot: &Slot) {
        self.running.get_mut(&(at.clone(), slot.clone())).unwrap().1 = true;
        self.fact(at, slot, ProcessFactKind::Ready);
    }

    fn end(&mut self, at: &NodeName, slot: &Slot, why: &str) {
        self.end_by(at, slot, ProcessFactKind::Gone(why.to_string()));
    }

    fn end_by(&mut self, at: &NodeName, slot: &Slot, kind: ProcessFactKind) {
        let Some((run, _)) = self.running.remove(&(at.clone(), slot.clone())) else { return };
        let fact = ProcessFact { slot: slot.clone(), run, kind };
        self.act(at, |recovery, now, out| recovery.on_fact(now, fact, out));
    }

    fn fact(&mut self, at: &NodeName, slot: &Slot, kind: ProcessFactKind) {
        let fact = ProcessFact { slot: slot.clone(), run: self.running[&(at.clone(), slot.clone())].0, kind };
        self.act(at, |recovery, now, out| recovery.on_fact(now, fact, out));
    }

    fn host(&self, service: &str) -> Option<String> {
        self.running.keys().find(|(_, slot)| slot.service == name(service)).map(|(node, _)| node.to_string())
    }

    fn stage(&self) -> Stage {
        self.nodes[&self.primary()].status(self.now).unwrap().stage
    }

    fn take_log(&mut self) -> Vec<String> {
        core::mem::take(&mut self.log)
    }
}

/// Three services, each of which requires the one before.
fn chain() -> Vec<Service> {
    let mut web = service("web", &["db"]);
    web.placement.with = Some(name("db"));
    vec![service("db", &[]), web, service("top", &["web"])]
}
