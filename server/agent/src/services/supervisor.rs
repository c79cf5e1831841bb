//! The supervisor of this node's service instances. It runs one task for each instance.

use std::{
    collections::HashMap,
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_core::{
    recovery::{FenceFact, ProcessFact, ProcessFactKind, ProcessOrder},
    types::{Epoch, Slot, Token, service::Service},
    wire::Request,
};
use quorate_processes::{Event, Instance, Moment, Right, Swept, sweep};
use quorate_proto::v1;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    fencing::{Executor, TimedWork},
    fencing_file, key_file,
    launch::Start,
    record::{Record, folder_name},
    strays,
    unit::{Order, Told, Unit},
};
use crate::{
    access::keys::{self, ServiceKeys},
    definition::{self, circumstances::Circumstances, program},
    ended::Reporter,
};

/// Maximum number of events queued for the core.
const FACTS: usize = 1024;
/// Maximum number of queued orders, for all instances together.
const WORK: usize = 8192;
/// Maximum number of queued orders for one instance.
const ORDERS: usize = 64;
/// Smallest extension of a right that is worth a message.
const STEP: Duration = Duration::from_millis(150);

/// Maximum number of concurrent probes.
const PROBES: usize = 8;

/// The environment in which services run on this node.
#[derive(Clone, Default, Debug)]
pub struct Place {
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

impl Place {
    /// The folder of an instance.
    pub(super) fn folder(&self, service: &str, index: u32) -> PathBuf {
        self.root.join(format!("{service}.{index}"))
    }
}

/// An order for the supervisor, with its context.
#[derive(Debug)]
pub struct Work {
    /// The order.
    pub order: ProcessOrder,
    /// For a launch, and for the end of maintenance: until when the instance may run.
    pub right: Right,
    /// For the launch of a single instance: the request that frees its name when both the instance and this agent have
    /// ended.
    pub ended: Option<Request>,
}

/// The time until which each run may continue.
pub type Rights = Vec<(Slot, u64, Right)>;

/// An instance that outlived the agent that started it.
#[derive(Debug)]
pub struct Found {
    slot: Slot,
    run: u64,
    service: Arc<Service>,
    generation: u64,
    level: u32,
    /// The runner of the instance, if it responds.
    runner: Option<Connected>,
}

/// Searches for instances that earlier starts of the agent have left, and returns all that may still run.
///
/// # Errors
/// Those of the file system. The agent must not start then, since it would report that nothing is left (F1).
pub async fn look(place: &Place) -> io::Result<Vec<Found>> {
    let swept = sweep(&place.root).await.map_err(|why| {
        io::Error::new(
            why.kind(),
            format!("cannot look for services of earlier starts in {}: {why}", place.root.display()),
        )
    })?;
    let mut found = Vec::new();
    for (folder, swept) in swept {
        // A runner that cannot be reached may be in maintenance, so the primary decides when it ends.
        if matches!(&swept, Swept::Silent(why) if why.unreachable_runner().is_some()) {
            found.extend(unidentified(&folder));
            continue;
        }
        let runner = match swept {
            Swept::Running(instance, events) => Ok((instance, events)),
            Swept::Gone(_) => continue,
            Swept::Cleaned(_) => {
                tracing::warn!(folder = %folder.display(), "killed a service that had lost its runner");
                continue;
            }
            Swept::Silent(why) => Err(why.to_string()),
            Swept::Left(why) => Err(why.to_string()),
        };
        let runner =
            runner.inspect_err(|why| tracing::error!(folder = %folder.display(), "a service may still run: {why}"));
        found.extend(identify(&folder, runner.ok()));
    }
    Ok(found)
}

/// A connected runner, and its events.
type Connected = (Box<Instance>, mpsc::Receiver<Event>);

/// Returns the instance in a folder.
fn identify(folder: &Path, runner: Option<Connected>) -> Option<Found> {
    let known = Record::read(folder).and_then(|record| {
        Some((record.slot()?, definition::stored(record.version, &record.definition()).ok()?, record))
    });
    if let Some((slot, service, Record { run, generation, level, .. })) = known {
        return Some(Found { slot, run, service: Arc::new(service), generation, level, runner });
    }
    unidentified(folder)
}

/// Identifies an instance by the name of its folder, and gives it a definition of version 0.
fn unidentified(folder: &Path) -> Option<Found> {
    tracing::warn!(folder = %folder.display(), "files of an instance are lost or damaged, so it restarts, but not during maintenance");
    let (name, index) = folder.file_name()?.to_str()?.rsplit_once('.')?;
    let kind = Some(v1::service::Kind::Program(v1::Program { command: vec!["false".into()], ..<_>::default() }));
    let unknown = v1::Service { name: name.into(), kind, fencing: v1::Fencing::Required.into(), ..<_>::default() };
    let service = Arc::new(definition::service(0, &unknown).ok()?);
    let slot = Slot { service: service.name.clone(), index: index.parse().ok()? };
    Some(Found { slot, run: 0, service, generation: 0, level: 0, runner: None })
}

/// Executes the process orders of the core.
#[derive(Debug)]
pub struct Supervisor {
    place: Place,
    work: mpsc::Receiver<Work>,
    rights: watch::Receiver<Rights>,
    epoch: watch::Receiver<Option<Epoch>>,
    facts: mpsc::Sender<ProcessFact>,
    units: HashMap<Slot, Known>,
    turns: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    secret_checks: HashMap<Slot, AbortOnDropHandle<()>>,
}

/// The supervisor's ends of the channels to the task of an instance.
#[derive(Debug)]
struct Known {
    run: u64,
    orders: mpsc::Sender<Order>,
    right: watch::Sender<Right>,
}

/// The driver's ends of the channels to a supervisor.
#[derive(Debug)]
pub struct Ways {
    /// The environment in which services run.
    pub place: Place,
    /// The orders for the supervisor.
    pub work: mpsc::Sender<Work>,
    /// The time until which each run may continue.
    pub rights: watch::Sender<Rights>,
    /// The epoch whose orders are valid. `None` during a transition.
    pub epoch: watch::Sender<Option<Epoch>>,
    /// The events of processes.
    pub facts: mpsc::Receiver<ProcessFact>,
    /// The fencing work.
    pub fence_work: watch::Sender<TimedWork>,
    /// The results of that work.
    pub fence_facts: mpsc::Receiver<FenceFact>,
}

impl Ways {
    /// Returns the channels for a node that runs no services. All orders are dropped.
    #[must_use]
    pub fn closed() -> Self {
        let (rights, epoch, fence_work) = <_>::default();
        Self {
            place: Place::default(),
            work: mpsc::channel(1).0,
            rights,
            epoch,
            facts: mpsc::channel(1).1,
            fence_work,
            fence_facts: mpsc::channel(1).1,
        }
    }
}

impl Supervisor {
    /// Creates a supervisor that takes over the `found` instances, and the driver's channels to it.
    pub fn new(place: Place, found: Vec<Found>) -> (Self, Ways) {
        let (work, waiting) = mpsc::channel(WORK);
        let (rights, allowed) = watch::channel(Rights::default());
        let (epoch, obeyed) = watch::channel(None);
        let (tell, facts) = mpsc::channel(FACTS + found.len());
        // Half of the processors are left to heartbeats, and to running services.
        let turns = std::thread::available_parallelism().map_or(1, |all| all.get().div_ceil(2));
        let (units, turns) = (HashMap::new(), Arc::new(Semaphore::new(turns)));
        let (fence_work, (results, fence_facts)) = (watch::Sender::default(), mpsc::channel(FACTS));
        let allows_root = place.users.as_ref().is_none_or(|users| users.iter().any(|user| user == "root"));
        let executor = Executor { work: fence_work.subscribe(), facts: results, root: place.root.clone(), allows_root };
        tokio::spawn(executor.clone().run_jobs());
        tokio::spawn(executor.run_watchdog());
        let ways = Ways { place: place.clone(), work, rights, epoch, facts, fence_work, fence_facts };
        let probes = Arc::new(Semaphore::new(PROBES));
        let mut supervisor = Self {
            place,
            work: waiting,
            rights: allowed,
            epoch: obeyed,
            facts: tell,
            units,
            turns,
            probes,
            secret_checks: HashMap::new(),
        };
        for one in found {
            supervisor.adopt(one);
        }
        (supervisor, ways)
    }

    fn adopt(&mut self, found: Found) {
        let Found { slot, run, service, generation, level, runner } = found;
        let (instance, events) = match runner {
            Some((instance, events)) if program::may_outlive(service.without_quorum) || instance.snapshot().kept => {
                (*instance, events)
            }
            runner => {
                let kind = ProcessFactKind::Leftover { service: service.clone(), level };
                let _ = self.facts.try_send(ProcessFact { slot: slot.clone(), run, kind });
                if service.version == 0 {
                    return;
                }
                tracing::info!(%slot, "stopping a service of an earlier start");
                let (unit, _) = self.unit(slot, run, service, Right::Forever, None);
                tokio::spawn(unit.end_leftover(runner.map(|(instance, _)| *instance)));
                return;
            }
        };
        let kept = instance.snapshot().kept;
        // Only a ready instance is kept for maintenance, and the runner does not learn the results of checks.
        let ready = kept || instance.snapshot().ready;
        let kind = ProcessFactKind::Adopted { service: service.clone(), generation, level, ready, kept };
        // The channel has room for all found instances.
        let _ = self.facts.try_send(ProcessFact { slot: slot.clone(), run, kind });
        let key = key_file::read(&self.folder(&slot));
        let (unit, told) = self.unit(slot, run, service, Right::Forever, key.as_deref());
        tokio::spawn(unit.attend(instance, events, ready, told));
    }

    /// Creates and registers a unit. Also returns the receivers of its orders and its right.
    fn unit(&mut self, slot: Slot, run: u64, service: Arc<Service>, right: Right, key: Option<&str>) -> (Unit, Told) {
        let (orders, waiting) = mpsc::channel(ORDERS);
        let (allow, right) = watch::channel(right);
        let (folder, facts) = (self.folder(&slot), self.facts.clone());
        let key = key.map(|key| self.place.keys.add(key, slot.service.as_str()));
        let unit = Unit { slot: slot.clone(), run, folder, service, facts, _key: key };
        self.units.insert(slot, Known { run, orders, right: allow });
        (unit, Told { orders: waiting, right })
    }

    fn folder(&self, slot: &Slot) -> PathBuf {
        self.place.folder(slot.service.as_str(), slot.index)
    }

    /// Runs until the driver is gone. After that, each runner does what the definition of its service says.
    pub async fn run(mut self) {
        loop {
            tokio::select! {
                work = self.work.recv() => match work {
                    Some(work) => self.take(work),
                    None => return,
                },
                changed = self.rights.changed() => match changed {
                    Ok(()) => self.renew(),
                    Err(_) => return,
                },
            }
        }
    }

    fn renew(&mut self) {
        for (slot, run, right) in self.rights.borrow_and_update().iter() {
            let Some(known) = self.units.get(slot).filter(|known| known.run == *run) else { continue };
            known.right.send_if_modified(|before| {
                let is_worth = is_worth(*before, *right);
                if is_worth {
                    *before = *right;
                }
                is_worth
            });
        }
    }

    fn take(&mut self, Work { order, right, ended }: Work) {
        match order {
            ProcessOrder::Launch { slot, run, service, generation, level, token, epoch, requires_fencing } => {
                if service.safeguards.is_resource {
                    fencing_file::reset(&self.folder(&slot), requires_fencing);
                }
                let record = Record::new(&slot, run, service.version, generation, level, &service.body);
                let hook =
                    ended.zip(self.place.reporter.as_ref()).and_then(|(request, reporter)| reporter.hook(&request));
                let about = Circumstances { requires_fencing, ..self.circumstances(&slot, epoch, token) };
                let start = Start { hook, ..self.start(about, record) };
                let (unit, told) = self.unit(slot, run, service, right, Some(&start.key));
                tokio::spawn(unit.start(start, told));
            }
            ProcessOrder::Probe { service, is_retry, requires_fencing } => {
                self.probe(service, is_retry, requires_fencing)
            }
            ProcessOrder::RequireFencing { slot } => fencing_file::create(&self.folder(&slot)),
            ProcessOrder::Clean { slot, run, service, .. } if service.version == 0 => {
                tokio::spawn(self.unit(slot, run, service, right, None).0.end_leftover(None));
            }
            ProcessOrder::Clean { slot, run, service, requires_fencing } => {
                if requires_fencing {
                    fencing_file::create(&self.folder(&slot));
                }
                let record = Record::new(&slot, run, service.version, 0, 0, &service.body);
                let about = Circumstances { requires_fencing, ..self.circumstances(&slot, Epoch(0), None) };
                let start = self.start(about, record);
                tokio::spawn(self.unit(slot, run, service, right, None).0.clean(start));
            }
            ProcessOrder::Dependents { slot, run, dependents } => {
                self.tell(&slot, run, Order::Dependents(dependents.iter().map(folder_name).collect()))
            }
            ProcessOrder::StopTimeout { slot, run, timeout } => self.tell(&slot, run, Order::StopTimeout(timeout)),
            ProcessOrder::Stop { slot, run, within } => self.tell(&slot, run, Order::Stop(within)),
            ProcessOrder::Freeze { slot, run } => self.tell(&slot, run, Order::Freeze),
            ProcessOrder::Thaw { slot, run } => self.tell(&slot, run, Order::Thaw),
            ProcessOrder::Keep { slot, run, keep: true } => self.tell(&slot, run, Order::Keep(true)),
            ProcessOrder::Keep { slot, run, keep: false } => {
                // The last renewal before the maintenance may have reached the runner late. That right has long
                // expired.
                self.tell(&slot, run, Order::Renew(right));
                self.tell(&slot, run, Order::Keep(false));
            }
            ProcessOrder::Define { slot, run, service } => self.tell(&slot, run, Order::Define(service)),
            ProcessOrder::Signal { slot, run } => self.tell(&slot, run, Order::Signal),
        }
    }

    fn circumstances(&self, slot: &Slot, epoch: Epoch, token: Option<Token>) -> Circumstances {
        let Place { node, endpoint, bus, .. } = self.place.clone();
        Circumstances {
            slot: slot.clone(),
            node,
            epoch: epoch.0,
            token: token.map(|token| token.to_string()),
            endpoint,
            bus,
            requires_fencing: false,
        }
    }

    fn start(&self, about: Circumstances, record: Record) -> Start {
        let (runner, users) = (self.place.runner.clone(), self.place.users.clone());
        Start {
            about,
            key: keys::for_service(),
            users,
            record,
            epoch: self.epoch.clone(),
            runner,
            turns: self.turns.clone(),
            hook: None,
        }
    }

    /// Makes the core repeat the probe of storage whenever this node loses one of its secrets.
    fn watch_secrets(&mut self, slot: Slot, service: Arc<Service>) {
        self.secret_checks.remove(&slot);
        if service.is_storage() && !definition::message(&service).secrets.is_empty() {
            let (facts, fact) =
                (self.facts.clone(), ProcessFact { slot: slot.clone(), run: 0, kind: ProcessFactKind::ProbeOutdated });
            let check = async move {
                loop {
                    strays::await_loss_of_secret(&service).await;
                    let _ = facts.send(fact.clone()).await;
                }
            };
            self.secret_checks.insert(slot, AbortOnDropHandle::new(tokio::spawn(check)));
        }
    }

    fn probe(&mut self, service: Arc<Service>, is_retry: bool, requires_fencing: bool) {
        let slot = Slot { service: service.name.clone(), index: 0 };
        self.watch_secrets(slot.clone(), service.clone());
        let about = Circumstances { requires_fencing, ..self.circumstances(&slot, Epoch(0), None) };
        let (probes, users, facts) = (self.probes.clone(), self.place.users.clone(), self.facts.clone());
        let root = self.place.root.clone();
        tokio::spawn(async move {
            if is_retry {
                tokio::time::sleep(strays::PROBE_PAUSE).await;
            }
            let turn = probes.acquire().await;
            let result = strays::probe(service, &about, users.as_deref(), root).await;
            drop(turn);
            let kind = result.map_or_else(ProcessFactKind::ProbeFailed, ProcessFactKind::Probe);
            facts.send(ProcessFact { slot: about.slot, run: 0, kind }).await
        });
    }

    fn tell(&mut self, slot: &Slot, run: u64, order: Order) {
        let Some(known) = self.units.get(slot).filter(|known| known.run == run) else { return };
        if known.orders.try_send(order).is_err_and(|why| matches!(why, mpsc::error::TrySendError::Full(_))) {
            tracing::error!(%slot, "a service instance accepts no orders");
        }
    }
}

fn is_worth(before: Right, after: Right) -> bool {
    match (before, after) {
        (Right::Until(before), Right::Until(after)) => after >= before.after(STEP) || after < before,
        (before, after) => before != after,
    }
}

/// Returns a right that ends `left` after `from`. The caller reads `from` before it computes `left`, so that a pause of
/// the agent in between cannot extend the right.
#[must_use]
pub fn right(from: Moment, left: Option<Duration>) -> Right {
    left.map_or(Right::Forever, |left| Right::Until(from.after(left)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_core::types::ServiceName;

    use super::*;

    #[tokio::test]
    async fn maintenance_ends_only_after_the_runner_has_a_new_right() {
        let (mut supervisor, _ways) = Supervisor::new(Place::default(), Vec::new());
        let slot = Slot { service: ServiceName::new("web").unwrap(), index: 0 };
        let ((orders, mut told), allow) = (mpsc::channel(ORDERS), watch::Sender::new(Right::Forever));
        supervisor.units.insert(slot.clone(), Known { run: 1, orders, right: allow });
        let right = right(Moment::now(), Some(Duration::from_secs(2)));
        for keep in [true, false] {
            let order = ProcessOrder::Keep { slot: slot.clone(), run: 1, keep };
            supervisor.take(Work { order, right, ended: None });
        }
        let told: Vec<_> = std::iter::from_fn(|| told.try_recv().ok()).collect();
        assert!(
            matches!(told[..], [Order::Keep(true), Order::Renew(new), Order::Keep(false)] if new == right),
            "{told:?}"
        );
    }
}
