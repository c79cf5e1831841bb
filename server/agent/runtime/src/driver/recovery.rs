//! Connects the recovery layer to the services of this node, to participants, and to callers that ask the leader for
//! the status of recovery.

use std::{collections::HashMap, sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_definition as definition;
use quorate_agent_services::{SupervisorChannels, SupervisorOrder, TimedWork, output, right_for};
use quorate_agent_transport::Connections;
use quorate_core::{
    Command, Event,
    recovery::{
        Directive, DirectiveError, FailureKind, ForecastScenario, MAX_PARTICIPANTS, ParticipantCall, ProcessOrder,
        TicketRights,
    },
    types::{Epoch, Instant, NodeName, ServiceName, Slot},
    wire::UnitReport,
};
use quorate_processes::Moment;
use quorate_proto::store::v1::{self as pb, recovery_answer::Kind, recovery_request::Kind as Request};
use tokio::{
    sync::{Semaphore, mpsc, oneshot, watch},
    task::spawn_blocking,
};

use super::{Driver, requests::Requester, send_if_changed};
use crate::{
    recovery_status,
    requests::{self, Obstacle, RequestError, Response},
};

/// Timeout of a status request that waits for a change.
const STATUS_WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two responses to waiting callers, for each instance beyond the first few. Each response has the status
/// of all instances.
const PAUSE_PER_INSTANCE: Duration = Duration::from_micros(250);
/// Number of instances that add no pause.
const INSTANCES_WITHOUT_PAUSE: usize = 40;
/// Maximum number of status requests that wait for a change (L1).
const MAX_STATUS_WAITERS: usize = 256;

/// Maximum number of concurrent reads of the logs and links of services (L1).
const MAX_CONCURRENT_READS: usize = 4;

/// The driver's state for recovery: participants, waiting callers and pending directives.
#[derive(Debug)]
pub(super) struct RecoveryState {
    services: SupervisorChannels,
    /// The participants, by id.
    participants: HashMap<u64, mpsc::Sender<ParticipantCall>>,
    last_id: u64,
    /// Waiting status requests: the caller, the revision that it knows, and its deadline.
    status_waiters: Vec<(Requester, u64, Instant)>,
    /// Directives under way.
    directives: HashMap<u64, Requester>,
    /// Limits the concurrent reads of service output.
    read_permits: Arc<Semaphore>,
    /// Waiting callers get no further response before this time.
    next_status_at: Instant,
    failures: mpsc::Sender<(FailureKind, UnitReport)>,
    /// The revision of the status, while this node is the primary.
    pub revision: watch::Sender<Option<(Epoch, u64)>>,
}

impl RecoveryState {
    pub fn new(services: SupervisorChannels) -> Self {
        let (participants, directives) = (HashMap::new(), HashMap::new());
        let read_permits = Arc::new(Semaphore::new(MAX_CONCURRENT_READS));
        Self {
            services,
            participants,
            last_id: 1,
            status_waiters: Vec::new(),
            directives,
            read_permits,
            next_status_at: Instant::ZERO,
            failures: mpsc::channel(1).0,
            revision: watch::Sender::new(None),
        }
    }

    /// Waits for the next event of processes or of fencing.
    pub async fn next_event(&mut self) -> Option<Event> {
        tokio::select! {
            Some(event) = self.services.events.recv() => Some(Event::Process(event)),
            Some(event) = self.services.fence_events.recv() => Some(Event::Command(Command::Fencing(event))),
            else => None,
        }
    }

    /// Passes a failure on to the history, if there is room.
    pub fn record_failure(&self, kind: FailureKind, unit: &UnitReport) {
        let _ = self.failures.try_send((kind, unit.clone()));
    }

    /// Registers a participant, and returns its id. Returns `None` at the limit.
    pub fn register(&mut self, calls: mpsc::Sender<ParticipantCall>) -> Option<u64> {
        if self.participants.len() >= MAX_PARTICIPANTS {
            return None;
        }
        self.last_id += 1;
        self.participants.insert(self.last_id, calls);
        Some(self.last_id)
    }

    /// Unregisters a participant.
    pub fn unregister(&mut self, id: u64) {
        self.participants.remove(&id);
    }

    /// Sends a call to a participant. A participant that does not read its calls is dropped, and its stream ends.
    pub fn call(&mut self, id: u64, call: ParticipantCall) {
        if self.participants.get(&id).is_some_and(|participant| participant.try_send(call).is_err()) {
            self.participants.remove(&id);
        }
    }
}

impl<T: Connections> Driver<T> {
    /// Returns the failures of instances from now on.
    pub fn failures(&mut self) -> mpsc::Receiver<(FailureKind, UnitReport)> {
        let failures;
        (self.recovery.failures, failures) = mpsc::channel(MAX_STATUS_WAITERS);
        failures
    }

    /// Reports to the core the processes that earlier starts of the agent have left. The core's first report must
    /// include them all (F1).
    pub(super) fn report_adopted(&mut self) {
        while let Ok(event) = self.recovery.services.events.try_recv() {
            self.handle(Event::Process(event));
        }
    }

    /// Sends a process order to the supervisor of services.
    pub(super) fn send_process_order(&mut self, order: ProcessOrder) {
        let from = Moment::now();
        let (remaining, ended) = match &order {
            ProcessOrder::Launch { slot, run, .. } => {
                (self.remaining_right(slot, *run), self.node.recovery_layer().holder_ended_request(slot))
            }
            ProcessOrder::Keep { slot, run, .. } => (self.remaining_right(slot, *run), None),
            _ => (None, None),
        };
        let work = SupervisorOrder { order, right: right_for(from, remaining), end_request: ended };
        if self.recovery.services.orders.try_send(work).is_err() {
            tracing::error!("the supervisor of services accepts no orders");
        }
    }

    /// Returns how long a run may continue, as far as is known now.
    fn remaining_right(&self, slot: &Slot, run: u64) -> Option<Duration> {
        let now = self.clock.now().at;
        let mut rights = self.node.recovery_layer().rights();
        let entry = rights.find(|(other, other_run, _)| *other == slot && *other_run == run);
        entry.and_then(|(_, _, until)| until).map(|until| until.since(now))
    }

    /// Sends the services the time for which they may continue.
    pub(super) fn renew_rights(&mut self) {
        let (from, now) = (Moment::now(), self.clock.now().at);
        let right = |until: Option<Instant>| right_for(from, until.map(|until| until.since(now)));
        let (layer, services) = (self.node.recovery_layer(), &self.recovery.services);
        let rights: Vec<_> = layer.rights().map(|(slot, run, until)| (slot.clone(), run, right(until))).collect();
        if !rights.is_empty() || !services.rights.borrow().is_empty() {
            services.rights.send_replace(rights);
        }
        let timed = TimedWork { work: layer.fence_work(now), clocks: Some((from, now)) };
        let is_busy = |timed: &TimedWork| !timed.work.jobs.is_empty() || timed.work.watchdog.is_some();
        services.fence_work.send_if_modified(|current| is_busy(&std::mem::replace(current, timed)) || is_busy(current));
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
    pub(super) fn publish_order_epoch(&self) {
        send_if_changed(&self.recovery.services.epoch, self.node.recovery_layer().stage().map(|(epoch, _)| epoch));
    }

    /// Handles a request to recovery.
    pub(super) fn serve_recovery(&mut self, request: Request, requester: Requester) {
        // The reply to a change does not pass the core, so the next request of its caller may come before the new catalog.
        if let Some(rules) = self.consensus.changed_rules() {
            self.handle(Event::Consensus(rules));
        }
        let now = self.clock.now().at;
        let slot =
            |service: &str, index: u32| ServiceName::or_role(service).ok().map(|service| Slot { service, index });
        match request {
            Request::StatusAfter(after) => {
                let current = self.node.recovery_layer().revision();
                let current = current.map(|(epoch, revision)| recovery_status::revision(epoch, revision));
                let must_wait = current == Some(after) || after != 0 && now < self.recovery.next_status_at;
                if must_wait && self.recovery.status_waiters.len() < MAX_STATUS_WAITERS {
                    self.recovery.status_waiters.push((requester, after, now + STATUS_WAIT_TIMEOUT));
                } else {
                    self.respond(requester, self.status_response().0);
                }
            }
            Request::Restart(service) => {
                self.start_directive(ServiceName::or_role(&service).ok().map(Directive::Restart), requester)
            }
            Request::Move(from) => {
                let target = slot(&from.service, from.index).zip(NodeName::new(&from.node).ok());
                self.start_directive(target.map(|(slot, node)| Directive::Move(slot, node)), requester);
            }
            Request::RestartInstance(from) => {
                let node = NodeName::new(&from.node).ok();
                let directive = slot(&from.service, from.index).map(|slot| Directive::RestartInstance(slot, node));
                self.start_directive(directive, requester);
            }
            Request::SwitchOver(bytes) => {
                self.start_directive(recovery_status::decode_switchover(&bytes).map(Directive::SwitchOver), requester);
            }
            Request::PlanSwitchover(bytes) => {
                let request = recovery_status::decode_switchover(&bytes).ok_or(DirectiveError::Unknown);
                let plan = request.and_then(|request| self.node.recovery_layer().plan_switchover(&request));
                let encode = |plan| Some(Kind::Switchover(recovery_status::switchover_to_pb(plan).encode_to_vec()));
                self.respond(requester, plan.map_or_else(|error| refusal(&error), encode));
            }
            Request::Attributes(query) => {
                let list = recovery_status::attributes_to_pb(self.node.recovery_layer(), &query);
                self.respond(requester, list.map(Kind::Attributes));
            }
            Request::CheckDevices(_) => self.start_directive(Some(Directive::CheckDevices), requester),
            Request::ShutDown(_) => self.start_directive(Some(Directive::ShutDown), requester),
            Request::Explain(bytes) => self.serve_forecast(requester, recovery_status::decode_forecast_input(&bytes)),
            Request::Output(bytes) => self.serve_output(requester, bytes),
            Request::Storage(request) => self.serve_storage(requester, request),
            Request::Connection(request) => self.serve_connection(requester, request),
            Request::Plan(change) => {
                let catalog = self.node.recovery_layer().catalog();
                self.serve_forecast(requester, recovery_status::forecast_input_for(catalog, change));
            }
        }
    }

    /// Passes a directive to the core. `None` stands for a request with an invalid name, which is refused.
    fn start_directive(&mut self, directive: Option<Directive>, requester: Requester) {
        let Some(directive) = directive else { return self.respond(requester, refusal(&DirectiveError::Unknown)) };
        let ticket = self.next_request_id;
        self.next_request_id += 1;
        self.recovery.directives.insert(ticket, requester);
        self.handle(Event::Command(Command::Direct { caller_id: ticket, directive }));
    }

    /// Replies with the outcome of a directive.
    pub(super) fn on_directive_result(&mut self, ticket: u64, outcome: Result<(), DirectiveError>) {
        let Some(requester) = self.recovery.directives.remove(&ticket) else { return };
        self.respond(requester, outcome.map_or_else(|error| refusal(&error), |()| Some(Kind::Done(true))));
    }

    /// Responds to the status requests that waited for a change.
    pub(super) fn wake_status_waiters(&mut self) {
        let revision = self.node.recovery_layer().revision();
        send_if_changed(&self.recovery.revision, revision);
        if self.recovery.status_waiters.is_empty() {
            return;
        }
        let now = self.clock.now().at;
        if now < self.recovery.next_status_at {
            return;
        }
        let current = revision.map(|(epoch, revision)| recovery_status::revision(epoch, revision));
        let waiters = std::mem::take(&mut self.recovery.status_waiters);
        let (due, later): (Vec<_>, Vec<_>) =
            waiters.into_iter().partition(|(_, after, until)| current != Some(*after) || *until <= now);
        self.recovery.status_waiters = later;
        if !due.is_empty() {
            let (kind, instances) = self.status_response();
            let extra = u32::try_from(instances.saturating_sub(INSTANCES_WITHOUT_PAUSE)).unwrap_or(u32::MAX);
            self.recovery.next_status_at = now + PAUSE_PER_INSTANCE * extra;
            due.into_iter().for_each(|(requester, ..)| self.respond(requester, kind.clone()));
        }
    }

    /// Responds with the instances that would move, if the forecast input is valid.
    fn serve_forecast(&mut self, requester: Requester, input: Option<ForecastScenario>) {
        let shifts = input.and_then(|input| self.node.forecast(self.clock.now(), &input));
        self.respond(
            requester,
            shifts.map(|shifts| Kind::Shifts(recovery_status::shifts_to_pb(shifts).encode_to_vec())),
        );
    }

    /// Reads the output of services on this node, and responds with it.
    fn serve_output(&self, requester: Requester, request: Vec<u8>) {
        let (env, read_permits) = (self.recovery.services.env.clone(), self.recovery.read_permits.clone());
        let response = async move {
            let _permit = read_permits.acquire().await;
            let read = spawn_blocking(move || output::read_output(&env, &request)).await.unwrap_or_default();
            Ok(Response::Recovery(Kind::Output(read.encode_to_vec())))
        };
        self.reply_later(requester, response);
    }

    /// Responds with the storage that services open on this node, or forwards the request to the member that it names.
    fn serve_storage(&mut self, requester: Requester, mut request: pb::StorageRequest) {
        if let Ok(member) = NodeName::new(&std::mem::take(&mut request.for_node)) {
            return self.forward(requester, member, Request::Storage(request));
        }
        let read_permits = self.recovery.read_permits.clone();
        self.reply_later(requester, async move {
            let _permit = read_permits.acquire().await;
            let list = spawn_blocking(move || definition::storage_list(&request.definitions)).await;
            list.map(|list| Response::Recovery(Kind::Storage(list))).map_err(|_| RequestError::OutcomeUnknown)
        });
    }

    /// Responds whether a node is connected to this one, or forwards the request to the member that it names.
    fn serve_connection(&mut self, requester: Requester, mut request: pb::ConnectionRequest) {
        if let Ok(member) = NodeName::new(&std::mem::take(&mut request.for_node)) {
            return self.forward(requester, member, Request::Connection(request));
        }
        let is_connected = NodeName::new(&request.node).is_ok_and(|node| self.node.is_connected(&node));
        self.respond(requester, Some(Kind::IsConnected(is_connected)));
    }

    fn forward(&mut self, requester: Requester, member: NodeName, request: Request) {
        let (sender, reply) = oneshot::channel();
        self.send_request(Some(member), requests::Request::Recovery(request), sender);
        self.reply_later(requester, async { reply.await.unwrap_or(Err(RequestError::OutcomeUnknown)) });
    }

    /// Returns the status of recovery, if this node leads it, and the number of instances in that status.
    fn status_response(&self) -> (Option<Kind>, usize) {
        let layer = self.node.recovery_layer();
        let Some((status, (epoch, revision))) = layer.status(self.clock.now().at).zip(layer.revision()) else {
            return (None, 0);
        };
        let recovery = recovery_status::recovery_to_pb(&status, self.node.name().to_string()).encode_to_vec();
        let snapshot = pb::RecoverySnapshot { revision: recovery_status::revision(epoch, revision), recovery };
        (Some(Kind::Status(snapshot)), status.units.len())
    }

    /// Sends the response. `None` means that this node is not the leader.
    fn respond(&mut self, requester: Requester, kind: Option<Kind>) {
        self.reply(requester, kind.map(Response::Recovery).ok_or(RequestError::NotDone(Obstacle::NotLeader)));
    }
}

/// Returns the response for a refused directive, or `None` if the caller must ask another node.
fn refusal(error: &DirectiveError) -> Option<Kind> {
    use pb::RecoveryRefusalKind as R;
    let (kind, text) = match error {
        DirectiveError::NotLeader => return None,
        DirectiveError::Unknown => (R::UnknownService, "there is no such service or instance".to_owned()),
        DirectiveError::Stopped => (R::CannotMove, "the service is stopped or disabled".to_owned()),
        DirectiveError::NotMember => (R::UnknownNode, "the node is not a member of the cluster".to_owned()),
        DirectiveError::Unfenced(node) => {
            (R::CannotMove, format!("the instance may still run on {node}, which is absent"))
        }
        DirectiveError::NoStart(error) => {
            (R::CannotMove, format!("the instance would stop and start nowhere, since {error}"))
        }
        DirectiveError::Obstacle(obstacle) => {
            (R::CannotMove, format!("the instance cannot run on that node: {obstacle}"))
        }
        DirectiveError::RoleObstacle(reason) => (R::CannotMove, reason.clone()),
        DirectiveError::WouldReturn => {
            (R::CannotMove, "the instance would move back at once: its definition places it on another node".to_owned())
        }
        DirectiveError::Follows(first) => {
            let action = match first.is_role() {
                true => format!("run `quorate service switchover {}`", first.without_role()),
                false => format!("move {first}"),
            };
            (R::CannotMove, format!("the instance runs with its group: {action}, and the other members follow"))
        }
    };
    Some(Kind::Refused(pb::RecoveryRefusal { kind: kind.into(), text }))
}
