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
    Directive, DirectiveError, Effect, FailureKind, ForecastScenario, ParticipantCall, ParticipantSpec, PlacementHost,
    PrimaryConfig, ProbeResult, ProcessEvent, ProcessEventKind, ProcessOrder, Recovery, RecoveryUpdate,
};
use crate::{
    coordination::{EndCause, Reply},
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
    wire::{Act, Answer, Denial, Done, Phase, RecoveryMessage, Request, Stage, StatusReport, UnitState},
};

mod failures;
mod forecasts;
mod probes;
mod roles;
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
    slow_stops: BTreeSet<String>,
    /// The resources that probes find.
    strays: BTreeSet<(NodeName, Slot)>,
    /// The replicas whose notification is under way.
    notifications: Vec<(NodeName, Slot)>,
    /// The nodes that receive messages, but whose own messages are lost.
    muted: BTreeSet<NodeName>,
    log: Vec<String>,
    /// The published failures, with their reasons.
    failures: Vec<(FailureKind, String)>,
    /// Effects to execute, in order.
    queue: VecDeque<(NodeName, Effect)>,
    is_executing: bool,
    /// The time limit of the last order to stop.
    stop_timeout: Duration,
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
fn new_recovery(name: &NodeName) -> Recovery {
    // Nothing records duties here. The simulator's scenarios have them.
    Recovery { has_duties: false, ..Recovery::new(&Settings::new("test", identity(name), vec![])) }
}

impl Cluster {
    fn new(names: &[&str], services: Vec<Service>) -> Self {
        let new_node = |text: &&str| (node(text), new_recovery(&node(text)));
        let mut cluster = Self {
            now: Instant::ZERO + Duration::from_secs(1),
            up: names.iter().map(|text| node(text)).collect(),
            nodes: names.iter().map(new_node).collect(),
            catalog: Arc::new(catalog(services)),
            ..Self::default()
        };
        cluster.run_transition();
        cluster
    }

    /// Returns a cluster whose log lacks the initial starts.
    fn with_empty_log(names: &[&str], services: Vec<Service>) -> Self {
        Self { log: Vec::new(), ..Self::new(names, services) }
    }

    fn primary(&self) -> NodeName {
        self.up.first().unwrap().clone()
    }

    /// Moves all running nodes from their view to the next grant, with the first of them as the primary.
    fn run_transition(&mut self) {
        for name in self.up.clone() {
            self.with_node(&name, |recovery, now, out| recovery.on_transition(now, out));
        }
        self.grant_next_epoch();
    }

    fn grant_next_epoch(&mut self) {
        self.epoch = self.epoch.next();
        let primary = self.primary();
        let view = ViewId { incarnation: Incarnation(self.epoch.0), controller: primary.clone() };
        let grant = Grant { epoch: self.epoch, view, primary: identity(&primary) };
        // The sessions of lost nodes end.
        for path in self.names.keys().cloned().collect::<Vec<_>>() {
            self.drop_lost_holders(&path);
        }
        let site = |name| PlacementHost {
            name,
            labels: vec![],
            runs_services: true,
            leaving: false,
            networks: Networks::new(),
        };
        let sites: Vec<PlacementHost> = self.up.iter().cloned().map(site).collect();
        let epoch = self.epoch;
        for name in self.up.clone() {
            self.with_node(&name, |recovery, _, _| recovery.on_view(&grant.view));
            self.with_node(&name, |recovery, now, out| recovery.on_names_synced(now, epoch, None, out));
            self.with_node(&name, |recovery, now, _| recovery.on_right(Some((epoch, now + Duration::from_secs(3600)))));
        }
        for name in self.up.clone() {
            let (grant, catalog) = (grant.clone(), self.catalog.clone());
            let config = PrimaryConfig { hosts: sites.clone(), recorded: <_>::default(), exclusive_since: self.now };
            let config = (name == primary).then_some(config);
            self.with_node(&name, |recovery, now, out| {
                recovery.on_catalog(now, catalog, out);
                recovery.on_grant(now, Some(&grant), config, out);
            });
        }
    }

    fn drop_lost_holders(&mut self, path: &Path) {
        let up = self.up.clone();
        let queue = self.names.get_mut(path).unwrap();
        let before = queue.front().cloned();
        queue.retain(|(name, _)| up.contains(name));
        let after = queue.front().cloned();
        if after != before
            && let Some((name, ticket)) = after
        {
            self.grant_name(path, &name, ticket);
        }
    }

    fn kill_node(&mut self, text: &str) {
        self.up.remove(&node(text));
        self.running.retain(|(name, _), _| *name != node(text));
    }

    /// Kills the process of a service, and returns its node.
    fn crash(&mut self, service: &str) -> String {
        let host = self.host(service).unwrap();
        self.end_process(&node(&host), &slot(service), "killed");
        host
    }

    /// Kills the process of a service, and lets all further starts on its node fail. Returns that node.
    fn fail_on_host(&mut self, service: &str) -> String {
        let host = node(&self.host(service).unwrap());
        self.fails.insert((host, service.into()));
        self.crash(service)
    }

    /// Advances time, with a heartbeat every 100 ms.
    fn advance(&mut self, millis: u64) {
        for _ in 0..millis / 100 {
            self.now = self.now + Duration::from_millis(100);
            for name in self.up.clone() {
                self.with_node(&name, |recovery, now, out| recovery.on_timer(now, out));
            }
        }
    }

    fn edit(&mut self, edits: Vec<Edit>) {
        Arc::make_mut(&mut self.catalog).apply(edits);
        assert_eq!(self.catalog.errors(), []);
        let (catalog, primary) = (self.catalog.clone(), self.primary());
        self.with_node(&primary, |recovery, now, out| recovery.on_catalog(now, catalog, out));
    }

    fn direct(&mut self, directive: Directive) -> Result<(), DirectiveError> {
        let mut outcome = Ok(());
        self.with_node(&self.primary(), |recovery, now, out| outcome = recovery.execute(now, directive, out));
        outcome
    }

    fn with_node(&mut self, name: &NodeName, action: impl FnOnce(&mut Recovery, Instant, &mut Vec<Effect>)) {
        let (mut out, now) = (Vec::new(), self.now);
        action(self.nodes.get_mut(name).unwrap(), now, &mut out);
        self.queue.extend(out.into_iter().map(|effect| (name.clone(), effect)));
        if !core::mem::replace(&mut self.is_executing, true) {
            let mut steps = 0;
            while let Some((name, effect)) = self.queue.pop_front() {
                steps += 1;
                assert!(steps < 10_000, "it never ends: {name} {effect:?}");
                self.execute(&name, effect);
            }
            self.is_executing = false;
        }
    }

    fn execute(&mut self, host: &NodeName, effect: Effect) {
        match effect {
            Effect::Send { peer, message } if self.up.contains(&peer) && !self.muted.contains(host) => {
                self.with_node(&peer, |recovery, now, out| recovery.on_message(now, host, message, out));
            }
            Effect::Request { request_id: ticket, request, .. } => self.on_request(host, ticket, request),
            Effect::Order(order) => self.on_order(host, order),
            Effect::CallParticipant { id, call } => self.log.push(match call {
                ParticipantCall::Phase { phase, .. } => alloc::format!("{host}: program {id} {phase:?}"),
                ParticipantCall::Isolated { phase } => alloc::format!("{host}: program {id} isolated in {phase:?}"),
            }),
            Effect::Publish(RecoveryUpdate::Failure(kind, report)) => {
                self.failures.push((kind, report.reason.to_string()))
            }
            Effect::Send { .. } | Effect::Publish(_) => {}
        }
    }

    fn on_request(&mut self, host: &NodeName, ticket: u64, request: Request) {
        self.revision += 1;
        let session = SessionId { epoch: Epoch(1), number: 1 };
        let done = match request.act {
            Act::Open(opening) => Done::Opened { session, secret: opening.secret, ttl: opening.ttl },
            Act::Renew => Done::Renewed { ttl: Duration::from_secs(5) },
            Act::Acquire(claim) => {
                let queue = self.names.entry(claim.path.clone()).or_default();
                if let Some(entry) = queue.iter_mut().find(|(name, _)| name == host) {
                    entry.1 = ticket;
                    let token = self.tokens[&claim.path];
                    return self.respond(host, ticket, Done::Held { token }, false);
                }
                queue.push_back((host.clone(), ticket));
                if queue.len() == 1 {
                    self.grant_name(&claim.path, host, ticket);
                }
                return;
            }
            Act::Release { path, .. } => {
                let queue = self.names.get_mut(&path).unwrap();
                // A node that returns releases a name that has ended with its session.
                let Some(position) = queue.iter().position(|(name, _)| name == host) else {
                    return self.respond(host, ticket, Done::Released, true);
                };
                let (_, held) = queue.remove(position).unwrap();
                self.with_node(host, |recovery, now, out| {
                    recovery.on_reply(now, held, Reply::Lost(EndCause::Closed), true, out)
                });
                if let Some((name, ticket)) = self.names[&path].front().cloned() {
                    self.grant_name(&path, &name, ticket);
                }
                Done::Released
            }
            other => panic!("{other:?}"),
        };
        let last = !matches!(done, Done::Opened { .. } | Done::Renewed { .. });
        self.respond(host, ticket, done, last);
    }

    fn grant_name(&mut self, path: &Path, host: &NodeName, ticket: u64) {
        let token = Token { epoch: self.epoch, counter: self.revision };
        self.tokens.insert(path.clone(), token);
        self.respond(host, ticket, Done::Held { token }, false);
    }

    fn respond(&mut self, host: &NodeName, ticket: u64, done: Done, last: bool) {
        let answer = Answer { epoch: self.epoch, revision: Revision(self.revision), outcome: Ok(done) };
        self.with_node(host, |recovery, now, out| recovery.on_reply(now, ticket, Reply::Answer(answer), last, out));
    }

    fn on_order(&mut self, host: &NodeName, order: ProcessOrder) {
        match order {
            ProcessOrder::Launch { slot, run, service, token, .. } => {
                assert_eq!(token.is_some(), service.is_exclusive());
                self.check_start(&slot, &service);
                self.log.push(alloc::format!("{host}: start {slot}"));
                self.running.insert((host.clone(), slot.clone()), (run, false));
                let key = (host.clone(), slot.service.to_string());
                if self.fails.contains(&key) {
                    self.end_process(host, &slot, "exit code 1");
                } else if !self.hangs.contains(&key) {
                    self.mark_ready(host, &slot);
                }
            }
            ProcessOrder::Stop { slot, timeout: within, .. } => {
                self.stop_timeout = within;
                self.log.push(alloc::format!("{host}: stop {slot}"));
                if !self.slow_stops.contains(slot.service.as_str()) {
                    self.end_process(host, &slot, "asked to");
                }
            }
            ProcessOrder::Probe { service, .. } => {
                let slot = slot(service.name.as_str());
                if self.hangs.contains(&(host.clone(), alloc::format!("probe of {slot}"))) {
                    return;
                }
                let is_present = self.strays.contains(&(host.clone(), slot.clone()));
                let kind = ProcessEventKind::Probe(if is_present { ProbeResult::Present } else { ProbeResult::Absent });
                self.with_node(host, |recovery, now, out| {
                    recovery.on_process_event(now, ProcessEvent { slot, run: 0, kind }, out)
                });
            }
            ProcessOrder::StopStray { slot, run, .. } => {
                self.log.push(alloc::format!("{host}: clean {slot}"));
                self.running.insert((host.clone(), slot.clone()), (run, false));
                self.end_process(host, &slot, "asked to");
            }
            ProcessOrder::Dependents { .. }
            | ProcessOrder::CancelNotification { .. }
            | ProcessOrder::StopTimeout { .. }
            | ProcessOrder::RequireFencing { .. } => {}
            ProcessOrder::Demote { .. } => self.log.push(alloc::format!("{host}: demote")),
            ProcessOrder::Notify { slot, notification, .. } => {
                self.log.extend(notification.is_done.then(|| alloc::format!("{host}: follow")));
                self.notifications.push((host.clone(), slot));
            }
            ProcessOrder::Freeze { slot, .. } => self.log.push(alloc::format!("{host}: freeze {slot}")),
            ProcessOrder::Thaw { slot, .. } => self.log.push(alloc::format!("{host}: thaw {slot}")),
            ProcessOrder::Signal { slot, .. } => self.log.push(alloc::format!("{host}: signal {slot}")),
            ProcessOrder::Redefine { slot, .. } => self.log.push(alloc::format!("{host}: define {slot}")),
            ProcessOrder::Keep { slot, keep: true, .. } => self.log.push(alloc::format!("{host}: keep {slot}")),
            ProcessOrder::Keep { slot, .. } => self.log.push(alloc::format!("{host}: attend {slot}")),
        }
    }

    /// Checks that no instance starts before its requirements are ready, and that no single instance runs twice.
    fn check_start(&self, slot: &Slot, service: &Service) {
        for requirement in &service.requires {
            let mut units = self.running.iter().filter(|((_, slot), _)| slot.service == *requirement);
            let is_ready = units.any(|(_, (_, ready))| *ready);
            let is_finished = self.catalog.finished.keys().any(|(slot, _)| slot.service == *requirement);
            assert!(is_ready || is_finished, "{slot} starts before {requirement} is ready: {:?}", self.log);
        }
        let is_duplicate = self.running.keys().any(|(_, other)| other == slot);
        assert!(!service.is_exclusive() || !is_duplicate, "{slot} runs twice: {:?}", self.log);
    }

    fn mark_ready(&mut self, host: &NodeName, slot: &Slot) {
        self.running.get_mut(&(host.clone(), slot.clone())).unwrap().1 = true;
        self.report_fact(host, slot, ProcessEventKind::Ready);
    }

    fn end_process(&mut self, host: &NodeName, slot: &Slot, reason: &str) {
        self.end_process_with(host, slot, ProcessEventKind::Exited(reason.to_string()));
    }

    fn end_process_with(&mut self, host: &NodeName, slot: &Slot, kind: ProcessEventKind) {
        let Some((run, _)) = self.running.remove(&(host.clone(), slot.clone())) else { return };
        let fact = ProcessEvent { slot: slot.clone(), run, kind };
        self.with_node(host, |recovery, now, out| recovery.on_process_event(now, fact, out));
    }

    fn report_fact(&mut self, host: &NodeName, slot: &Slot, kind: ProcessEventKind) {
        let fact = ProcessEvent { slot: slot.clone(), run: self.running[&(host.clone(), slot.clone())].0, kind };
        self.with_node(host, |recovery, now, out| recovery.on_process_event(now, fact, out));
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
