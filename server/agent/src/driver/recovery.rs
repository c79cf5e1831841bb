//! Connects the recovery layer to the services of this node, to participants, and to callers that ask the leader for
//! the status of recovery.

use std::{collections::HashMap, sync::Arc, time::Duration};

use prost::Message;
use quorate_core::{
    Command, Event,
    recovery::{Call, Directive, FailureKind, MAX_PARTICIPANTS, NotDirected, ProcessOrder, Question, TicketRights},
    types::{Epoch, Instant, NodeName, ServiceName, Slot},
    wire::UnitReport,
};
use quorate_processes::Moment;
use quorate_proto::store::v1::{self as pb, recovery_answer::Kind, recovery_request::Kind as Request};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    task::spawn_blocking,
};

use super::{Driver, requests::Asker, send_if_changed};
use crate::{
    definition, recovery_status,
    requests::{self, Obstacle, RequestError, Response},
    services::{TimedWork, Ways, Work, output, right},
    transport::Connections,
};

/// Timeout of a status request that waits for a change.
const PATIENCE: Duration = Duration::from_secs(1);
/// Pause between two responses to waiting callers, for each instance beyond the first few. Each response has the status
/// of all instances.
const PAUSE: Duration = Duration::from_micros(250);
/// Number of instances that add no pause.
const FEW: usize = 40;
/// Maximum number of status requests that wait for a change (L1).
const WAITING: usize = 256;

/// Maximum number of concurrent reads of the logs and links of services (L1).
const READING: usize = 4;

/// The driver's state for recovery: participants, waiting callers and pending directives.
#[derive(Debug)]
pub(super) struct Desk {
    services: Ways,
    /// The participants, by id.
    programs: HashMap<u64, mpsc::Sender<Call>>,
    next: u64,
    /// Waiting status requests: the caller, the revision that it knows, and its deadline.
    waiting: Vec<(Asker, u64, Instant)>,
    /// Directives under way.
    directives: HashMap<u64, Asker>,
    /// Limits the concurrent reads of service output.
    reading: Arc<Semaphore>,
    /// Waiting callers get no further response before this time.
    quiet_until: Instant,
    failures: mpsc::Sender<(FailureKind, UnitReport)>,
    /// The revision of the status, while this node is the primary.
    pub revision: watch::Sender<Option<(Epoch, u64)>>,
}

impl Desk {
    pub fn new(services: Ways) -> Self {
        let (programs, directives) = (HashMap::new(), HashMap::new());
        let reading = Arc::new(Semaphore::new(READING));
        Self {
            services,
            programs,
            next: 1,
            waiting: Vec::new(),
            directives,
            reading,
            quiet_until: Instant::ZERO,
            failures: mpsc::channel(1).0,
            revision: watch::Sender::new(None),
        }
    }

    /// Waits for the next event of processes or of fencing.
    pub async fn fact(&mut self) -> Option<Event> {
        tokio::select! {
            Some(fact) = self.services.facts.recv() => Some(Event::Process(fact)),
            Some(fact) = self.services.fence_facts.recv() => Some(Event::Command(Command::Fencing(fact))),
            else => None,
        }
    }

    /// Passes a failure on to the history, if there is room.
    pub fn note_failure(&self, kind: FailureKind, unit: &UnitReport) {
        let _ = self.failures.try_send((kind, unit.clone()));
    }

    /// Registers a participant, and returns its id. Returns `None` at the limit.
    pub fn join(&mut self, calls: mpsc::Sender<Call>) -> Option<u64> {
        if self.programs.len() >= MAX_PARTICIPANTS {
            return None;
        }
        self.next += 1;
        self.programs.insert(self.next, calls);
        Some(self.next)
    }

    /// Unregisters a participant.
    pub fn part(&mut self, id: u64) {
        self.programs.remove(&id);
    }

    /// Sends a call to a participant. A participant that does not read its calls is dropped, and its stream ends.
    pub fn call(&mut self, id: u64, call: Call) {
        if self.programs.get(&id).is_some_and(|program| program.try_send(call).is_err()) {
            self.programs.remove(&id);
        }
    }
}

impl<T: Connections> Driver<T> {
    /// Returns the failures of instances from now on.
    pub fn failures(&mut self) -> mpsc::Receiver<(FailureKind, UnitReport)> {
        let failures;
        (self.recovery.failures, failures) = mpsc::channel(WAITING);
        failures
    }

    /// Reports to the core the processes that earlier starts of the agent have left. The core's first report must
    /// include them all (F1).
    pub(super) fn take_leftovers(&mut self) {
        while let Ok(fact) = self.recovery.services.facts.try_recv() {
            self.handle(Event::Process(fact));
        }
    }

    /// Sends a process order to the supervisor of services.
    pub(super) fn process(&mut self, order: ProcessOrder) {
        let from = Moment::now();
        let (left, ended) = match &order {
            ProcessOrder::Launch { slot, run, .. } => (self.left(slot, *run), self.node.recovers().ended(slot)),
            ProcessOrder::Keep { slot, run, .. } => (self.left(slot, *run), None),
            _ => (None, None),
        };
        let work = Work { order, right: right(from, left), ended };
        if self.recovery.services.work.try_send(work).is_err() {
            tracing::error!("the supervisor of services accepts no orders");
        }
    }

    /// Returns how long a run may continue, as far as is known now.
    fn left(&self, slot: &Slot, run: u64) -> Option<Duration> {
        let now = self.clock.now().at;
        let mut rights = self.node.recovers().rights();
        let known = rights.find(|(other, of, _)| *other == slot && *of == run);
        known.and_then(|(_, _, until)| until).map(|until| until.since(now))
    }

    /// Sends the services the time for which they may continue.
    pub(super) fn renew(&mut self) {
        let (from, now) = (Moment::now(), self.clock.now().at);
        let rights: Vec<_> = self
            .node
            .recovers()
            .rights()
            .map(|(slot, run, until)| (slot.clone(), run, right(from, until.map(|until| until.since(now)))))
            .collect();
        if !rights.is_empty() || !self.recovery.services.rights.borrow().is_empty() {
            self.recovery.services.rights.send_replace(rights);
        }
        let timed = TimedWork { work: self.node.recovers().fence_work(now), clocks: Some((from, now)) };
        let is_busy = |timed: &TimedWork| !timed.work.jobs.is_empty() || timed.work.watchdog.is_some();
        self.recovery
            .services
            .fence_work
            .send_if_modified(|known| is_busy(&std::mem::replace(known, timed)) || is_busy(known));
    }

    /// Passes the tickets of the seat on this node to the core. The clocks are read in this order so that a pause
    /// between the two reads shortens the rights.
    pub(super) fn hold_tickets(&mut self, mut tickets: TicketRights) {
        let (now, from) = (self.clock.now().at, Moment::now());
        tickets.retain(|_, right| right.until.as_nanos() > from.0);
        tickets.values_mut().for_each(|right| right.until = now + Moment(right.until.as_nanos()).until(from));
        self.handle(Event::Command(Command::Tickets(tickets)));
    }

    /// Publishes the epoch whose orders are valid to the starts that wait for their turn.
    pub(super) fn void_orders(&self) {
        send_if_changed(&self.recovery.services.epoch, self.node.recovers().stage().map(|(epoch, _)| epoch));
    }

    /// Handles a request to recovery.
    pub(super) fn serve_recovery(&mut self, request: Request, asker: Asker) {
        // The reply to a change does not pass the core, so the next request of its caller may come before the new catalog.
        if let Some(rules) = self.council.changed_rules() {
            self.handle(Event::Consensus(rules));
        }
        let now = self.clock.now().at;
        let slot = |service: &str, index: u32| ServiceName::new(service).ok().map(|service| Slot { service, index });
        match request {
            Request::StatusAfter(after) => {
                let known =
                    self.node.recovers().revision().map(|(epoch, revision)| recovery_status::revision(epoch, revision));
                let waits = known == Some(after) || after != 0 && now < self.recovery.quiet_until;
                if waits && self.recovery.waiting.len() < WAITING {
                    self.recovery.waiting.push((asker, after, now + PATIENCE));
                } else {
                    self.tell(asker, self.standing().0);
                }
            }
            Request::Restart(service) => self.direct(ServiceName::new(&service).ok().map(Directive::Restart), asker),
            Request::Move(from) => {
                let target = slot(&from.service, from.index).zip(NodeName::new(&from.node).ok());
                self.direct(target.map(|(slot, node)| Directive::Move(slot, node)), asker);
            }
            Request::RestartInstance(from) => {
                let node = NodeName::new(&from.node).ok();
                self.direct(slot(&from.service, from.index).map(|slot| Directive::RestartInstance(slot, node)), asker);
            }
            Request::CheckDevices(_) => self.direct(Some(Directive::CheckDevices), asker),
            Request::ShutDown(_) => self.direct(Some(Directive::ShutDown), asker),
            Request::Explain(bytes) => self.tell_shifts(asker, recovery_status::question(&bytes)),
            Request::Output(bytes) => self.tell_output(asker, bytes),
            Request::Storage(request) => self.tell_storage(asker, request),
            Request::Connection(request) => self.tell_connection(asker, request),
            Request::Plan(change) => {
                let catalog = self.node.recovers().catalog();
                self.tell_shifts(asker, recovery_status::plan(catalog, change));
            }
        }
    }

    /// Passes a directive to the core. `None` stands for a request with an invalid name, which is refused.
    fn direct(&mut self, directive: Option<Directive>, asker: Asker) {
        let Some(directive) = directive else { return self.tell(asker, refusal(&NotDirected::Unknown)) };
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        self.recovery.directives.insert(ticket, asker);
        self.handle(Event::Command(Command::Direct { ticket, directive }));
    }

    /// Replies with the outcome of a directive.
    pub(super) fn directed(&mut self, ticket: u64, outcome: Result<(), NotDirected>) {
        let Some(asker) = self.recovery.directives.remove(&ticket) else { return };
        self.tell(asker, outcome.map_or_else(|why| refusal(&why), |()| Some(Kind::Done(true))));
    }

    /// Responds to the status requests that waited for a change.
    pub(super) fn answer_recovery(&mut self) {
        let revision = self.node.recovers().revision();
        send_if_changed(&self.recovery.revision, revision);
        if self.recovery.waiting.is_empty() {
            return;
        }
        let now = self.clock.now().at;
        if now < self.recovery.quiet_until {
            return;
        }
        let known = revision.map(|(epoch, revision)| recovery_status::revision(epoch, revision));
        let waiting = std::mem::take(&mut self.recovery.waiting);
        let (due, later): (Vec<_>, Vec<_>) =
            waiting.into_iter().partition(|(_, after, until)| known != Some(*after) || *until <= now);
        self.recovery.waiting = later;
        if !due.is_empty() {
            let (kind, instances) = self.standing();
            let many = u32::try_from(instances.saturating_sub(FEW)).unwrap_or(u32::MAX);
            self.recovery.quiet_until = now + PAUSE * many;
            due.into_iter().for_each(|(asker, ..)| self.tell(asker, kind.clone()));
        }
    }

    /// Responds with the instances that would move, if the forecast input is valid.
    fn tell_shifts(&mut self, asker: Asker, question: Option<Question>) {
        let shifts = question.and_then(|question| self.node.forecast(self.clock.now(), &question));
        self.tell(asker, shifts.map(|shifts| Kind::Shifts(recovery_status::shifts_out(shifts).encode_to_vec())));
    }

    /// Reads the output of services on this node, and responds with it.
    fn tell_output(&self, asker: Asker, request: Vec<u8>) {
        let (place, reading) = (self.recovery.services.place.clone(), self.recovery.reading.clone());
        let answer = async move {
            let _turn = reading.acquire().await;
            let read = spawn_blocking(move || output::printed(&place, &request)).await.unwrap_or_default();
            Ok(Response::Recovery(Kind::Output(read.encode_to_vec())))
        };
        self.reply_later(asker, answer);
    }

    /// Responds with the storage that services open on this node, or forwards the request to the member that it names.
    fn tell_storage(&mut self, asker: Asker, mut request: pb::StorageRequest) {
        if let Ok(member) = NodeName::new(&std::mem::take(&mut request.for_node)) {
            return self.pass_on(asker, member, Request::Storage(request));
        }
        let reading = self.recovery.reading.clone();
        self.reply_later(asker, async move {
            let _turn = reading.acquire().await;
            let list = spawn_blocking(move || definition::storage_list(&request.definitions)).await;
            list.map(|list| Response::Recovery(Kind::Storage(list))).map_err(|_| RequestError::OutcomeUnknown)
        });
    }

    /// Responds whether a node is connected to this one, or forwards the request to the member that it names.
    fn tell_connection(&mut self, asker: Asker, mut request: pb::ConnectionRequest) {
        if let Ok(member) = NodeName::new(&std::mem::take(&mut request.for_node)) {
            return self.pass_on(asker, member, Request::Connection(request));
        }
        let is_connected = NodeName::new(&request.node).is_ok_and(|node| self.node.is_connected(&node));
        self.tell(asker, Some(Kind::IsConnected(is_connected)));
    }

    fn pass_on(&mut self, asker: Asker, member: NodeName, request: Request) {
        let (sender, reply) = oneshot::channel();
        self.send_request(Some(member), requests::Request::Recovery(request), sender);
        self.reply_later(asker, async { reply.await.unwrap_or(Err(RequestError::OutcomeUnknown)) });
    }

    /// Returns the status of recovery, if this node leads it, and the number of instances in that status.
    fn standing(&self) -> (Option<Kind>, usize) {
        let recovers = self.node.recovers();
        let Some((status, (epoch, revision))) = recovers.status(self.clock.now().at).zip(recovers.revision()) else {
            return (None, 0);
        };
        let recovery = recovery_status::recovery_out(&status, self.node.name().to_string()).encode_to_vec();
        let snapshot = pb::RecoverySnapshot { revision: recovery_status::revision(epoch, revision), recovery };
        (Some(Kind::Status(snapshot)), status.units.len())
    }

    /// Sends the response. `None` means that this node is not the leader.
    fn tell(&mut self, asker: Asker, kind: Option<Kind>) {
        self.reply(asker, kind.map(Response::Recovery).ok_or(RequestError::NotDone(Obstacle::NotLeader)));
    }
}

/// Returns the response for a refused directive, or `None` if the caller must ask another node.
fn refusal(why: &NotDirected) -> Option<Kind> {
    use pb::RecoveryRefusalKind as R;
    let (kind, text) = match why {
        NotDirected::NotLeader => return None,
        NotDirected::Unknown => (R::UnknownService, "there is no such service or instance".to_owned()),
        NotDirected::Stopped => (R::CannotMove, "the service is stopped or disabled".to_owned()),
        NotDirected::NotMember => (R::UnknownNode, "the node is not a member of the cluster".to_owned()),
        NotDirected::Unfenced(node) => {
            (R::CannotMove, format!("the instance may still run on {node}, which is absent"))
        }
        NotDirected::NoStart(why) => (R::CannotMove, format!("the instance would stop and start nowhere, since {why}")),
        NotDirected::Obstacle(obstacle) => (R::CannotMove, format!("the instance cannot run on that node: {obstacle}")),
        NotDirected::WouldReturn => {
            (R::CannotMove, "the instance would move back at once: its definition places it on another node".to_owned())
        }
        NotDirected::Follows(first) => {
            (R::CannotMove, format!("the instance runs with its group: move {first}, and the other members follow"))
        }
    };
    Some(Kind::Refused(pb::RecoveryRefusal { kind: kind.into(), text }))
}
