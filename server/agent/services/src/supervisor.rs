//! The supervisor of this node's service instances. It runs one task for each instance.

use std::{
    collections::HashMap,
    ffi::OsString,
    path::{Path, PathBuf, absolute},
    sync::Arc,
    time::Duration,
};

use quorate_agent_definition::{self as definition, context::InstanceContext, program};
use quorate_core::{
    recovery::{FenceEvent, ProcessEvent, ProcessEventKind, ProcessOrder},
    types::{Epoch, NodeName, Slot, Token, service::Service},
    wire::Request,
};
use quorate_processes::{Moment, RightToRun};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    end_report::Reporter,
    fencing::{FenceExecutor, TimedWork},
    fencing_file,
    inherited::InheritedInstance,
    key_file,
    keys::{self, ServiceKeys},
    launch::StartInputs,
    record::{Record, folder_name, instance_folder_name},
    stand_ins::StandIns,
    strays,
    unit::{ReplicaOrder, Unit, UnitCommand, UnitInputs},
};

/// Maximum number of events queued for the core.
const MAX_QUEUED_EVENTS: usize = 1024;
/// Maximum number of queued orders, for all instances together.
const MAX_QUEUED_ORDERS: usize = 8192;
/// Maximum number of queued orders for one instance.
const MAX_UNIT_ORDERS: usize = 64;
/// Smallest extension of a right that is worth a message.
const MIN_EXTENSION: Duration = Duration::from_millis(150);

/// Maximum number of concurrent probes.
const MAX_PROBES: usize = 8;

/// The environment in which services run on this node.
#[derive(Clone, Default, Debug)]
pub struct ServiceEnv {
    /// The folder that has a folder for each instance.
    pub root: PathBuf,
    /// The command that starts a runner.
    pub runner: Vec<OsString>,
    /// This node's name.
    pub node: String,
    /// The address of this agent's API.
    pub endpoint: String,
    /// The address of the system bus, if the agent was given one.
    pub bus: Option<String>,
    /// Reports the end of a service if this agent was killed.
    pub reporter: Option<Reporter>,
    /// The keys of the instances that run.
    pub keys: ServiceKeys,
    /// The users as which services may run. `None` allows all.
    pub users: Option<Arc<[String]>>,
    /// The stand-ins for Pacemaker's commands.
    pub stand_ins: StandIns,
}

impl ServiceEnv {
    /// The folder of an instance.
    pub(super) fn folder(&self, service: &str, index: u32) -> PathBuf {
        self.root.join(instance_folder_name(service, index))
    }
}

/// An order for the supervisor, with its context.
#[derive(Debug)]
pub struct SupervisorOrder {
    /// The order.
    pub order: ProcessOrder,
    /// For a launch, and for the end of maintenance: until when the instance may run.
    pub right: RightToRun,
    /// For the launch of a single instance: the request that frees its name when both the instance and this agent have
    /// ended.
    pub end_request: Option<Request>,
}

/// The time until which each run may continue.
pub type Rights = Vec<(Slot, u64, RightToRun)>;

/// Executes the process orders of the core.
#[derive(Debug)]
pub struct Supervisor {
    env: ServiceEnv,
    orders: mpsc::Receiver<SupervisorOrder>,
    rights: watch::Receiver<Rights>,
    epoch: watch::Receiver<Option<Epoch>>,
    events: mpsc::Sender<ProcessEvent>,
    units: HashMap<Slot, UnitHandle>,
    start_slots: Arc<Semaphore>,
    probe_slots: Arc<Semaphore>,
    secret_checks: HashMap<Slot, AbortOnDropHandle<()>>,
}

/// The supervisor's ends of the channels to the task of an instance.
#[derive(Debug)]
struct UnitHandle {
    run: u64,
    orders: mpsc::Sender<UnitCommand>,
    right: watch::Sender<RightToRun>,
}

/// The driver's ends of the channels to a supervisor.
#[derive(Debug)]
pub struct SupervisorChannels {
    /// The environment in which services run.
    pub env: ServiceEnv,
    /// The orders for the supervisor.
    pub orders: mpsc::Sender<SupervisorOrder>,
    /// The time until which each run may continue.
    pub rights: watch::Sender<Rights>,
    /// The epoch whose orders are valid. `None` during a transition.
    pub epoch: watch::Sender<Option<Epoch>>,
    /// The events of processes.
    pub events: mpsc::Receiver<ProcessEvent>,
    /// The fencing work.
    pub fence_work: watch::Sender<TimedWork>,
    /// The results of that work.
    pub fence_events: mpsc::Receiver<FenceEvent>,
}

impl SupervisorChannels {
    /// Returns the channels for a node that runs no services. All orders are dropped.
    #[must_use]
    pub fn closed() -> Self {
        let (rights, epoch, fence_work) = <_>::default();
        Self {
            env: ServiceEnv::default(),
            orders: mpsc::channel(1).0,
            rights,
            epoch,
            events: mpsc::channel(1).1,
            fence_work,
            fence_events: mpsc::channel(1).1,
        }
    }
}

impl Supervisor {
    /// Creates a supervisor that takes over the `inherited` instances, and the driver's channels to it.
    pub fn new(env: ServiceEnv, inherited: Vec<InheritedInstance>) -> (Self, SupervisorChannels) {
        let (work, work_rx) = mpsc::channel(MAX_QUEUED_ORDERS);
        let (rights, rights_rx) = watch::channel(Rights::default());
        let (epoch, epoch_rx) = watch::channel(None);
        let (events_tx, events) = mpsc::channel(MAX_QUEUED_EVENTS + inherited.len());
        // A start waits for other processes half of its time, so this leaves processors to heartbeats and running services.
        let start_slots = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let (units, start_slots) = (HashMap::new(), Arc::new(Semaphore::new(start_slots)));
        let (fence_work, (results, fence_events)) = (watch::Sender::default(), mpsc::channel(MAX_QUEUED_EVENTS));
        let allows_root = env.users.as_ref().is_none_or(|users| users.iter().any(|user| user == "root"));
        let executor =
            FenceExecutor { work: fence_work.subscribe(), events: results, root: env.root.clone(), allows_root };
        tokio::spawn(executor.clone().run_jobs());
        tokio::spawn(executor.run_watchdog());
        let channels =
            SupervisorChannels { env: env.clone(), orders: work, rights, epoch, events, fence_work, fence_events };
        let mut supervisor = Self {
            env,
            orders: work_rx,
            rights: rights_rx,
            epoch: epoch_rx,
            events: events_tx,
            units,
            start_slots,
            probe_slots: Arc::new(Semaphore::new(MAX_PROBES)),
            secret_checks: HashMap::new(),
        };
        for instance in inherited {
            supervisor.adopt(instance);
        }
        (supervisor, channels)
    }

    fn adopt(&mut self, inherited: InheritedInstance) {
        let InheritedInstance { slot, run, service, generation, level, runner } = inherited;
        let (instance, events) = match runner {
            Some((instance, events)) if program::may_outlive(service.without_quorum) || instance.snapshot().kept => {
                (*instance, events)
            }
            runner => {
                let kind = ProcessEventKind::Leftover { service: service.clone(), level };
                let _ = self.events.try_send(ProcessEvent { slot: slot.clone(), run, kind });
                if service.version == 0 {
                    return;
                }
                tracing::info!(%slot, "stopping a service of an earlier start");
                let (unit, _) = self.register_unit(slot, run, service, RightToRun::Forever, None);
                tokio::spawn(unit.stop_leftover(runner.map(|(instance, _)| *instance)));
                return;
            }
        };
        let in_maintenance = instance.snapshot().kept;
        // Only a ready instance is kept for maintenance, and the runner does not learn the results of checks.
        let ready = in_maintenance || instance.snapshot().ready;
        let kind = ProcessEventKind::Adopted { service: service.clone(), generation, level, ready, in_maintenance };
        // The channel has room for all found instances.
        let _ = self.events.try_send(ProcessEvent { slot: slot.clone(), run, kind });
        let key = key_file::read(&self.folder(&slot));
        let (unit, inputs) = self.register_unit(slot, run, service, RightToRun::Forever, key.as_deref());
        tokio::spawn(unit.supervise(instance, events, ready, inputs));
    }

    /// Creates and registers a unit. Also returns the receivers of its orders and its right.
    fn register_unit(
        &mut self,
        slot: Slot,
        run: u64,
        service: Arc<Service>,
        right: RightToRun,
        key: Option<&str>,
    ) -> (Unit, UnitInputs) {
        let (orders, orders_rx) = mpsc::channel(MAX_UNIT_ORDERS);
        let (right_tx, right) = watch::channel(right);
        let (folder, events) = (self.folder(&slot), self.events.clone());
        let key = key.map(|key| self.env.keys.add(key, slot.service.without_role()));
        let unit = Unit { slot: slot.clone(), run, node: self.env.node.clone(), folder, service, events, _key: key };
        self.units.insert(slot, UnitHandle { run, orders, right: right_tx });
        (unit, UnitInputs { orders: orders_rx, right })
    }

    fn folder(&self, slot: &Slot) -> PathBuf {
        self.env.folder(slot.service.as_str(), slot.index)
    }

    /// Runs until the driver is gone. After that, each runner does what the definition of its service says.
    pub async fn run(mut self) {
        loop {
            tokio::select! {
                work = self.orders.recv() => match work {
                    Some(work) => self.execute(work),
                    None => return,
                },
                changed = self.rights.changed() => match changed {
                    Ok(()) => self.renew_rights(),
                    Err(_) => return,
                },
            }
        }
    }

    fn renew_rights(&mut self) {
        for (slot, run, right) in self.rights.borrow_and_update().iter() {
            let Some(handle) = self.units.get(slot).filter(|handle| handle.run == *run) else { continue };
            handle.right.send_if_modified(|before| {
                let is_due = is_significant(*before, *right);
                if is_due {
                    *before = *right;
                }
                is_due
            });
        }
    }

    fn execute(&mut self, SupervisorOrder { order, right, end_request }: SupervisorOrder) {
        match order {
            ProcessOrder::Launch {
                slot,
                run,
                service,
                generation,
                level,
                token,
                epoch,
                requires_fencing,
                promoted,
            } => {
                if service.safeguards.is_resource {
                    fencing_file::reset(&self.folder(&slot), requires_fencing);
                }
                let record = Record::new(&slot, run, service.version, generation, level, &service.body);
                let hook =
                    end_request.zip(self.env.reporter.as_ref()).and_then(|(request, reporter)| reporter.hook(&request));
                let context = InstanceContext {
                    promoted_nodes: Vec::from_iter(promoted.iter().map(NodeName::as_str)).join(" "),
                    ..self.prepare_context(&service, &slot, epoch, token, requires_fencing)
                };
                let start = StartInputs { hook, ..self.new_start(context, record) };
                let (unit, inputs) = self.register_unit(slot, run, service, right, Some(&start.key));
                tokio::spawn(unit.start(start, inputs));
            }
            ProcessOrder::Probe { service, is_retry, requires_fencing } => {
                self.probe(service, is_retry, requires_fencing)
            }
            ProcessOrder::RequireFencing { slot } => fencing_file::create(&self.folder(&slot)),
            ProcessOrder::StopStray { slot, run, service, .. } if service.version == 0 => {
                tokio::spawn(self.register_unit(slot, run, service, right, None).0.stop_leftover(None));
            }
            ProcessOrder::StopStray { slot, run, service, requires_fencing } => {
                if requires_fencing {
                    fencing_file::create(&self.folder(&slot));
                }
                let record = Record::new(&slot, run, service.version, 0, 0, &service.body);
                let context = self.prepare_context(&service, &slot, Epoch(0), None, requires_fencing);
                let start = self.new_start(context, record);
                tokio::spawn(self.register_unit(slot, run, service, right, None).0.stop_stray(start));
            }
            ProcessOrder::Dependents { slot, run, dependents } => {
                self.send_order(&slot, run, UnitCommand::Dependents(dependents.iter().map(folder_name).collect()))
            }
            ProcessOrder::StopTimeout { slot, run, timeout } => {
                self.send_order(&slot, run, UnitCommand::StopTimeout(timeout))
            }
            ProcessOrder::Stop { slot, run, timeout } => self.send_order(&slot, run, UnitCommand::Stop(timeout)),
            ProcessOrder::Freeze { slot, run } => self.send_order(&slot, run, UnitCommand::Freeze),
            ProcessOrder::Thaw { slot, run } => self.send_order(&slot, run, UnitCommand::Thaw),
            ProcessOrder::Keep { slot, run, keep: true } => self.send_order(&slot, run, UnitCommand::Maintenance(true)),
            ProcessOrder::Keep { slot, run, keep: false } => {
                // The last renewal before the maintenance may have reached the runner late. That right has long
                // expired.
                self.send_order(&slot, run, UnitCommand::Renew(right));
                self.send_order(&slot, run, UnitCommand::Maintenance(false));
            }
            ProcessOrder::Redefine { slot, run, service } => self.send_order(&slot, run, UnitCommand::Define(service)),
            ProcessOrder::Notify { slot, run, notification } => {
                self.send_order(&slot, run, UnitCommand::Replica(ReplicaOrder::Notify(notification)));
            }
            ProcessOrder::CancelNotification { slot, run } => {
                self.send_order(&slot, run, UnitCommand::Replica(ReplicaOrder::CancelNotification));
            }
            ProcessOrder::Demote { slot, run } => {
                self.send_order(&slot, run, UnitCommand::Replica(ReplicaOrder::Demote))
            }
            ProcessOrder::Signal { slot, run } => self.send_order(&slot, run, UnitCommand::Signal),
        }
    }

    /// Returns the context of an instance, and installs the stand-ins if it needs them.
    fn prepare_context(
        &self,
        service: &Service,
        slot: &Slot,
        epoch: Epoch,
        token: Option<Token>,
        requires_fencing: bool,
    ) -> InstanceContext {
        let ServiceEnv { node, endpoint, bus, stand_ins, .. } = self.env.clone();
        if service.safeguards.is_resource
            && (service.role().is_some() || definition::message(service).pacemaker_commands)
        {
            stand_ins.install();
        }
        let text = |path: &Path| absolute(path).unwrap_or_default().to_string_lossy().into_owned();
        // A node has at most one live instance of a service, which is that of its last run.
        let is_replica = |other: &Slot| service.as_role().is_some_and(|(replicas, _)| *replicas == other.service);
        let replica = self.units.iter().filter(|(other, _)| is_replica(other)).max_by_key(|(_, handle)| handle.run);
        InstanceContext {
            node,
            epoch: epoch.0,
            token: token.map(|token| token.to_string()),
            endpoint,
            bus,
            requires_fencing,
            replica_folder: replica.map(|(slot, _)| text(&self.folder(slot))).unwrap_or_default(),
            stand_ins: text(&stand_ins.folder),
            sockets: Vec::from_iter(stand_ins.sockets.iter().map(|path| text(path))).join("\n"),
            ..InstanceContext::of(slot.clone())
        }
    }

    fn new_start(&self, context: InstanceContext, record: Record) -> StartInputs {
        let (runner, users) = (self.env.runner.clone(), self.env.users.clone());
        StartInputs {
            context,
            key: keys::new_service_key(),
            users,
            record,
            epoch: self.epoch.clone(),
            runner,
            start_permits: self.start_slots.clone(),
            hook: None,
        }
    }

    /// Makes the core repeat the probe of storage whenever this node loses one of its secrets.
    fn watch_secrets(&mut self, slot: Slot, service: Arc<Service>) {
        self.secret_checks.remove(&slot);
        if service.is_storage() && !definition::message(&service).secrets.is_empty() {
            let events = self.events.clone();
            let event = ProcessEvent { slot: slot.clone(), run: 0, kind: ProcessEventKind::ProbeOutdated };
            let check = async move {
                loop {
                    strays::await_loss_of_secret(&service).await;
                    let _ = events.send(event.clone()).await;
                }
            };
            self.secret_checks.insert(slot, AbortOnDropHandle::new(tokio::spawn(check)));
        }
    }

    fn probe(&mut self, service: Arc<Service>, is_retry: bool, requires_fencing: bool) {
        let slot = Slot { service: service.name.clone(), index: 0 };
        self.watch_secrets(slot.clone(), service.clone());
        let context = self.prepare_context(&service, &slot, Epoch(0), None, requires_fencing);
        let (probes, users, events) = (self.probe_slots.clone(), self.env.users.clone(), self.events.clone());
        let root = self.env.root.clone();
        tokio::spawn(async move {
            if is_retry {
                tokio::time::sleep(strays::PROBE_RETRY_DELAY).await;
            }
            let permit = probes.acquire().await;
            let result = strays::probe(service, &context, users.as_deref(), root).await;
            drop(permit);
            let kind = result.map_or_else(ProcessEventKind::ProbeFailed, ProcessEventKind::Probe);
            events.send(ProcessEvent { slot: context.slot, run: 0, kind }).await
        });
    }

    fn send_order(&mut self, slot: &Slot, run: u64, order: UnitCommand) {
        let Some(handle) = self.units.get(slot).filter(|handle| handle.run == run) else { return };
        if handle.orders.try_send(order).is_err_and(|error| matches!(error, mpsc::error::TrySendError::Full(_))) {
            tracing::error!(%slot, "a service instance accepts no orders");
        }
    }
}

fn is_significant(before: RightToRun, after: RightToRun) -> bool {
    match (before, after) {
        (RightToRun::Until(before), RightToRun::Until(after)) => after >= before.after(MIN_EXTENSION) || after < before,
        (before, after) => before != after,
    }
}

/// Returns a right that ends `remaining` after `from`. The caller reads `from` before it computes `remaining`, so that a pause of
/// the agent in between cannot extend the right.
#[must_use]
pub fn right_for(from: Moment, remaining: Option<Duration>) -> RightToRun {
    remaining.map_or(RightToRun::Forever, |remaining| RightToRun::Until(from.after(remaining)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_core::types::ServiceName;

    use super::*;

    #[tokio::test]
    async fn right_is_renewed_before_maintenance_ends() {
        let (mut supervisor, _channels) = Supervisor::new(ServiceEnv::default(), Vec::new());
        let slot = Slot { service: ServiceName::new("web").unwrap(), index: 0 };
        let ((orders, mut received), right_tx) =
            (mpsc::channel(MAX_UNIT_ORDERS), watch::Sender::new(RightToRun::Forever));
        supervisor.units.insert(slot.clone(), UnitHandle { run: 1, orders, right: right_tx });
        let right = right_for(Moment::now(), Some(Duration::from_secs(2)));
        for keep in [true, false] {
            let order = ProcessOrder::Keep { slot: slot.clone(), run: 1, keep };
            supervisor.execute(SupervisorOrder { order, right, end_request: None });
        }
        let received: Vec<_> = std::iter::from_fn(|| received.try_recv().ok()).collect();
        assert!(
            matches!(received[..], [UnitCommand::Maintenance(true), UnitCommand::Renew(new), UnitCommand::Maintenance(false)] if new == right),
            "{received:?}"
        );
    }
}
