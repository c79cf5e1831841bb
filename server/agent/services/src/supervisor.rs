//! The supervisor of this node's service instances. It runs one task for each instance.

use std::{
    collections::HashMap,
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_agent_definition::{self as definition, context::InstanceContext, program};
use quorate_core::{
    recovery::{FenceEvent, ProcessEvent, ProcessEventKind, ProcessOrder},
    types::{Epoch, Slot, Token, service::Service},
    wire::Request,
};
use quorate_processes::{Event, Instance, Moment, RightToRun, SweepOutcome, sweep};
use quorate_proto::v1;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    end_report::Reporter,
    fencing::{FenceExecutor, TimedWork},
    fencing_file, key_file,
    keys::{self, ServiceKeys},
    launch::StartInputs,
    record::{Record, folder_name},
    strays,
    unit::{Unit, UnitCommand, UnitInputs},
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
}

impl ServiceEnv {
    /// The folder of an instance.
    pub(super) fn folder(&self, service: &str, index: u32) -> PathBuf {
        self.root.join(format!("{service}.{index}"))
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

/// An instance that outlived the agent that started it.
#[derive(Debug)]
pub struct InheritedInstance {
    slot: Slot,
    run: u64,
    service: Arc<Service>,
    generation: u64,
    level: u32,
    /// The runner of the instance, if it responds.
    runner: Option<ConnectedRunner>,
}

/// Searches for instances that earlier starts of the agent have left, and returns all that may still run.
///
/// # Errors
/// Those of the file system. The agent must not start then, since it would report that nothing is left (F1).
pub async fn find_inherited(env: &ServiceEnv) -> io::Result<Vec<InheritedInstance>> {
    let outcome = sweep(&env.root).await.map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("cannot look for services of earlier starts in {}: {error}", env.root.display()),
        )
    })?;
    let mut inherited = Vec::new();
    for (folder, outcome) in outcome {
        // A runner that cannot be reached may be in maintenance, so the primary decides when it ends.
        if matches!(&outcome, SweepOutcome::AdoptFailed(error) if error.unreachable_runner().is_some()) {
            inherited.extend(identify_by_name(&folder));
            continue;
        }
        let runner = match outcome {
            SweepOutcome::Running(instance, events) => Ok((instance, events)),
            SweepOutcome::Gone(_) => continue,
            SweepOutcome::Cleaned(_) => {
                tracing::warn!(folder = %folder.display(), "killed a service that had lost its runner");
                continue;
            }
            SweepOutcome::AdoptFailed(error) => Err(error.to_string()),
            SweepOutcome::CleanupFailed(error) => Err(error.to_string()),
        };
        let runner =
            runner.inspect_err(|error| tracing::error!(folder = %folder.display(), "a service may still run: {error}"));
        inherited.extend(identify(&folder, runner.ok()));
    }
    Ok(inherited)
}

/// A connected runner, and its events.
type ConnectedRunner = (Box<Instance>, mpsc::Receiver<Event>);

/// Returns the instance in a folder.
fn identify(folder: &Path, runner: Option<ConnectedRunner>) -> Option<InheritedInstance> {
    let stored = Record::read(folder).and_then(|record| {
        Some((record.slot()?, definition::decode(record.version, &record.definition()).ok()?, record))
    });
    if let Some((slot, service, Record { run, generation, level, .. })) = stored {
        return Some(InheritedInstance { slot, run, service: Arc::new(service), generation, level, runner });
    }
    identify_by_name(folder)
}

/// Identifies an instance by the name of its folder, and gives it a definition of version 0.
fn identify_by_name(folder: &Path) -> Option<InheritedInstance> {
    tracing::warn!(folder = %folder.display(), "files of an instance are lost or damaged, so it restarts, but not during maintenance");
    let (name, index) = folder.file_name()?.to_str()?.rsplit_once('.')?;
    let kind = Some(v1::service::Kind::Program(v1::Program { command: vec!["false".into()], ..<_>::default() }));
    let unknown = v1::Service { name: name.into(), kind, fencing: v1::Fencing::Required.into(), ..<_>::default() };
    let service = Arc::new(definition::parse(0, &unknown).ok()?);
    let slot = Slot { service: service.name.clone(), index: index.parse().ok()? };
    Some(InheritedInstance { slot, run: 0, service, generation: 0, level: 0, runner: None })
}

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
        // Half of the processors are left to heartbeats, and to running services.
        let start_slots = std::thread::available_parallelism().map_or(1, |count| count.get().div_ceil(2));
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
        let key = key.map(|key| self.env.keys.add(key, slot.service.as_str()));
        let unit = Unit { slot: slot.clone(), run, folder, service, events, _key: key };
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
            ProcessOrder::Launch { slot, run, service, generation, level, token, epoch, requires_fencing } => {
                if service.safeguards.is_resource {
                    fencing_file::reset(&self.folder(&slot), requires_fencing);
                }
                let record = Record::new(&slot, run, service.version, generation, level, &service.body);
                let hook =
                    end_request.zip(self.env.reporter.as_ref()).and_then(|(request, reporter)| reporter.hook(&request));
                let context = self.context(&slot, epoch, token, requires_fencing);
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
                let context = self.context(&slot, Epoch(0), None, requires_fencing);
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
            ProcessOrder::Signal { slot, run } => self.send_order(&slot, run, UnitCommand::Signal),
        }
    }

    fn context(&self, slot: &Slot, epoch: Epoch, token: Option<Token>, requires_fencing: bool) -> InstanceContext {
        let ServiceEnv { node, endpoint, bus, .. } = self.env.clone();
        let token = token.map(|token| token.to_string());
        InstanceContext { slot: slot.clone(), node, epoch: epoch.0, token, endpoint, bus, requires_fencing }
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
        let context = self.context(&slot, Epoch(0), None, requires_fencing);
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
