//! One start of one instance: launched, looked at, and ended.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use quorate_core::{
    recovery::{MAX_WHY, ProcessFact, ProcessFactKind},
    types::{Epoch, Slot, service::Service},
};
use quorate_processes::{
    AdoptError, CONFIRMATION_FILE, End, Event, Exit, Found, Health, Hook, Instance, InstanceError, Kind as RunKind,
    Launch, LaunchError, Notice, Program, Refusal, Right, RunId, SignalName, StopOutcome, UNAVAILABLE, Why, adopt,
    check::Check, kept_out,
};
use quorate_proto::v1::{self, service::Kind};
use tokio::{
    sync::{Semaphore, mpsc, watch},
    task::spawn_blocking,
    time::{Sleep, sleep},
};

use super::{fencing_file, installation::check_installation, key_file, metadata, record::Record};
use crate::{
    access::keys::ValidKey,
    definition::{
        self,
        circumstances::Circumstances,
        ocf,
        program::{self, Looks, Ready},
        secrets,
    },
};

/// How long what was left without its runner may take to go.
const CLEAN: Duration = Duration::from_secs(10);
/// Pause before it is looked again for a runner that does not answer.
pub(super) const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// Pause before a runner that does not keep up is told again.
const TELL_AGAIN: Duration = Duration::from_millis(50);

/// Longest interval of a health check for whose first success a rolling change waits.
const HEALTH_WAIT: Duration = Duration::from_secs(60);

/// Reason of an instance whose runner has died.
const RUNNER_KILLED: &str = "its runner was killed";
/// What is said while an instance cannot be started for that.
const EARLIER: &str = "an earlier run of it has not ended";

/// What is to be done with an instance.
#[derive(Clone, Debug)]
pub(super) enum Order {
    Stop(Duration),
    Freeze,
    Thaw,
    Signal,
    /// It has this right, before the next order.
    Renew(Right),
    /// It runs on in maintenance, and is not looked at; or that is over.
    Keep(bool),
    /// The folders of the instances that end first when the agent is gone.
    Dependents(Vec<String>),
    /// Its stop has at least this time.
    StopTimeout(Duration),
    /// The runner takes the stop command and the stop timeout of this program, if that is longer.
    ExtendStop(Box<Program>),
    /// The runner takes the monitor command of this program.
    Monitor(RunKind),
    /// It is looked at by this definition from now on.
    Define(Arc<Service>),
}

/// One start of one instance.
#[derive(Debug)]
pub(super) struct Unit {
    pub slot: Slot,
    pub run: u64,
    pub folder: PathBuf,
    pub service: Arc<Service>,
    pub facts: mpsc::Sender<ProcessFact>,
    /// Its key is valid for as long as the agent attends to it.
    pub _key: Option<ValidKey>,
}

/// What an instance's task is told.
#[derive(Debug)]
pub(super) struct Told {
    pub orders: mpsc::Receiver<Order>,
    /// For how long it may run.
    pub right: watch::Receiver<Right>,
}

/// What a start needs.
#[derive(Debug)]
pub(super) struct Start {
    pub about: Circumstances,
    pub record: Record,
    /// The epoch whose orders count: those of any other are void.
    pub epoch: watch::Receiver<Option<Epoch>>,
    pub runner: Vec<OsString>,
    /// Starts are made one after the other, so that many at once do not starve the node.
    pub turns: Arc<Semaphore>,
    /// What reports its end when the agent was killed.
    pub hook: Option<Hook>,
    /// Its access key.
    pub key: String,
    /// The users as which services may run on this node; all if none.
    pub users: Option<Arc<[String]>>,
}

/// What is looked at next, and what came of earlier looks.
struct Watch {
    looks: Looks,
    signal: SignalName,
    ready: bool,
    /// Whether it is in maintenance: then it is not looked at.
    kept: bool,
    /// The next look, when it is due.
    look: Option<Look>,
    failures: u32,
    /// Whether the core waits for the first success of the health check.
    awaits_health: bool,
    /// The time by which the program must have sent its first message to the watchdog. The runner checks all later ones.
    first_sign: Option<Pin<Box<Sleep>>>,
    /// Whether the program has sent such a message.
    has_sign: bool,
    /// Failed `monitor` actions in a row.
    monitor_failures: u32,
    /// Why it is not ready, as the core was told last.
    unready: String,
}

/// A look at the instance, and what came of it. It is made beside everything else: orders do not wait for it.
type Look = Pin<Box<dyn Future<Output = Result<(), String>> + Send>>;

impl Unit {
    /// Starts it and attends to it until nothing is left of it.
    pub async fn start(self, start: Start, mut told: Told) {
        match self.launch(start, &mut told).await {
            Ok((instance, events)) => self.attend(instance, events, false, told).await,
            Err(over) => self.tell(over).await,
        }
    }

    async fn launch(
        &self,
        start: Start,
        told: &mut Told,
    ) -> Result<(Instance, mpsc::Receiver<Event>), ProcessFactKind> {
        let Start { about, record, epoch, runner, turns, hook, key, users } = start;
        let failed = |why: String| ProcessFactKind::Gone(why);
        let mut program = told.unless_stopped(prepare(&self.service, &about, users.as_deref())).await??;
        told.unless_stopped(check_installation(&self.service, &program)).await??;
        if let Err(why) = key_file::write(&self.folder, &key, &mut program) {
            tracing::warn!(service = %self.slot.service, "the service starts without an access key: {why}");
        }
        if matches!(definition::message(&self.service).kind, Some(Kind::Systemd(_))) {
            fencing_file::announce(&self.folder, &mut program);
        }
        loop {
            let turn = told.unless_stopped(turns.acquire()).await?;
            if *epoch.borrow() != Some(Epoch(about.epoch)) {
                // The next primary starts it at its level, or does not.
                return Err(ProcessFactKind::Lapsed);
            }
            let unwritten = |why| failed(format!("cannot write into {}: {why}", self.folder.display()));
            record.write(&self.folder).map_err(unwritten)?;
            let right = *told.right.borrow_and_update();
            let launch = Launch { run: RunId::new(), program: program.clone(), right, hook: hook.clone() };
            match Instance::launch(&self.folder, &runner, launch).await {
                Ok(launched) => return Ok(launched),
                Err(LaunchError::Refused(Refusal::RightOver)) => return Err(ProcessFactKind::Lapsed),
                Err(why @ LaunchError::Silent(_)) => {
                    // What it may have started runs, or is killed now.
                    self.tell(ProcessFactKind::Stuck(why.to_string())).await;
                    return self.find(false).await;
                }
                Err(why @ (LaunchError::InUse(_) | LaunchError::Folder(_))) => {
                    // What an earlier start of the agent has left ends still: that is no failure of this one. Nor is this
                    // one gone before that, if it is to end.
                    drop(turn);
                    let why = if let LaunchError::Folder(why) = why { why.to_string() } else { EARLIER.to_owned() };
                    self.tell(ProcessFactKind::Stuck(why)).await;
                    self.make_room().await;
                }
                Err(why) => return Err(failed(why.to_string())),
            }
        }
    }

    /// Attends to it until nothing is left of it. `ready` says whether the core knows that it is ready.
    pub async fn attend(self, mut instance: Instance, mut events: mpsc::Receiver<Event>, ready: bool, mut told: Told) {
        let message = definition::message(&self.service);
        let (Ok(looks), Ok(signal)) = (program::looks(&message), program::transition_signal(&message)) else {
            // It was checked when it was defined.
            let _ = instance.stop(None);
            return;
        };
        let mut told_kept = instance.kept();
        let kept = *told_kept.borrow_and_update();
        let mut watch = Watch {
            first_sign: None,
            has_sign: false,
            looks,
            signal,
            ready,
            kept,
            look: None,
            failures: 0,
            awaits_health: false,
            monitor_failures: 0,
            unready: String::new(),
        };
        watch.plan();
        if let (false, Ready::Told, Some(Kind::Program(program))) = (ready, &watch.looks.readiness, &message.kind)
            && let Some(why) = kept_out(&self.folder, &program.user).filter(|_| !program.user.is_empty())
        {
            self.tell(ProcessFactKind::Unready(why)).await;
        }
        // Reading the metadata of a resource agent takes time, and renewals must not wait for that.
        let mut new_monitor = None;
        loop {
            tokio::select! {
                order = told.orders.recv() => match order {
                    Some(Order::Define(service)) => {
                        watch.define(&service);
                        new_monitor = service.safeguards.is_resource.then(|| Box::pin(monitor_order(service)));
                    }
                    Some(Order::StopTimeout(timeout)) => {
                        let message = v1::Service { stop_timeout: timeout.try_into().ok(), ..message.clone() };
                        if let Ok(program) = program::as_run(&message, ocf::Times::default()) {
                            obey(&instance, Order::ExtendStop(Box::new(program)), watch.signal).await;
                        }
                    }
                    Some(order) => {
                        if let Order::Keep(keep) = order {
                            watch.kept = keep;
                            watch.plan();
                        }
                        obey(&instance, order, watch.signal).await;
                    }
                    // The driver is gone, and with it the connection.
                    None => return,
                },
                // When the runner does not keep up, the next renewal makes that good.
                Ok(()) = told.right.changed() => drop(instance.renew(*told.right.borrow_and_update())),
                event = events.recv() => match event.unwrap_or(Event::Lost) {
                    Event::Gone(end) => {
                        let _ = instance.bye();
                        if was_killed(&end, &message) {
                            self.tell(ProcessFactKind::Killed).await;
                        }
                        return self.tell(end_fact(&end)).await;
                    }
                    Event::Lost => match self.reconnect(&instance).await {
                        Ok(found) => {
                            (instance, events) = found;
                            told_kept = instance.kept();
                            if instance.snapshot().kept != watch.kept {
                                if !watch.kept {
                                    let right = *told.right.borrow();
                                    obey(&instance, Order::Renew(right), watch.signal).await;
                                }
                                obey(&instance, Order::Keep(watch.kept), watch.signal).await;
                            }
                        }
                        Err(over) => return self.tell(over).await,
                    },
                    event => self.on_event(&mut watch, event).await,
                },
                Ok(()) = told_kept.changed() => {
                    let kept = *told_kept.borrow_and_update();
                    self.tell(ProcessFactKind::Kept(kept)).await;
                }
                () = result_of(&mut watch.first_sign) => {
                    watch.first_sign = None;
                    self.unwell("it has sent no WATCHDOG=1 since its start".to_owned()).await;
                }
                seen = result_of(&mut watch.look) => self.on_seen(&mut watch, seen).await,
                order = result_of(&mut new_monitor) => {
                    new_monitor = None;
                    match order {
                        Ok(order) => obey(&instance, order, watch.signal).await,
                        Err(why) => tracing::warn!(instance = %self.slot, why, "`monitor` keeps its times until the next start"),
                    }
                }
            }
        }
    }

    async fn reconnect(&self, instance: &Instance) -> Result<(Instance, mpsc::Receiver<Event>), ProcessFactKind> {
        if let Err(why) = instance.repair_folder(&self.folder) {
            tracing::error!(folder = %self.folder.display(), "cannot make the folder of an instance again: {why}");
        }
        self.find(true).await
    }

    /// The connection to its runner broke: it is there still, or what it left is killed. `has_started` says that the runner is that of this start.
    async fn find(&self, has_started: bool) -> Result<(Instance, mpsc::Receiver<Event>), ProcessFactKind> {
        loop {
            let found = adopt(&self.folder).await;
            // The clean-up takes time, and dependents must not count on the instance meanwhile.
            if has_started && matches!(found, Ok(Found::Remains(_))) {
                self.unwell(RUNNER_KILLED.to_owned()).await;
            }
            match found {
                Ok(Found::Running(instance, events)) => return Ok((*instance, events)),
                Ok(Found::Gone(end)) => return Err(end_fact(&end)),
                Ok(Found::Nothing) => return Err(ProcessFactKind::Gone("its runtime folder is gone".to_owned())),
                Ok(Found::Remains(remains)) => match remains.clean(CLEAN).await {
                    Ok(end) => return Err(end_fact(&end)),
                    Err(why) => self.tell(ProcessFactKind::Stuck(why.to_string())).await,
                },
                Err(why) if why.terminate_unreachable() => {
                    self.unwell("the socket of its runner was deleted".into()).await
                }
                Err(why @ AdoptError::Silent { .. }) => self.tell(ProcessFactKind::Stuck(why.to_string())).await,
                Err(why @ AdoptError::Folder(_)) => {
                    self.tell(ProcessFactKind::Stuck(with_hint(why.to_string(), &self.folder))).await;
                }
            }
            sleep(LOOK_AGAIN).await;
        }
    }

    /// Has what an earlier start of the agent left here end, and waits for that.
    pub(super) async fn make_room(&self) {
        while let Ok((instance, mut events)) = self.find(false).await {
            let _ = instance.stop(None);
            while let Some(event) = events.recv().await {
                if matches!(event, Event::Gone(_) | Event::Lost) {
                    break;
                }
                if let Some(why) = stop_failure(&event, &self.folder) {
                    self.tell(ProcessFactKind::Stuck(format!("{EARLIER}: {why}"))).await;
                }
            }
            let _ = instance.bye();
        }
    }

    async fn on_event(&self, watch: &mut Watch, event: Event) {
        match event {
            Event::Started { .. } if watch.looks.readiness == Ready::Started => self.ready(watch).await,
            Event::Ready if watch.looks.readiness == Ready::Told => self.ready(watch).await,
            Event::Monitor(Health::NotRunning) => self.unwell("the program does not run".to_owned()).await,
            Event::Monitor(Health::Good) | Event::Notify(Notice::Watchdog) => {
                (watch.monitor_failures, watch.first_sign, watch.has_sign) = (0, None, true);
                if watch.looks.health.is_none() {
                    self.await_health(watch, false).await;
                }
            }
            Event::Notify(Notice::Ready) => watch.first_sign = None,
            Event::Notify(Notice::WatchdogEvery(every)) => {
                (watch.first_sign, watch.has_sign) = (None, true);
                if every.is_zero() && watch.looks.health.is_none() {
                    self.await_health(watch, false).await;
                }
            }
            Event::Monitor(Health::Failed(why)) => {
                watch.monitor_failures = watch.monitor_failures.saturating_add(1);
                if watch.monitor_failures < watch.looks.monitor_failures {
                    tracing::warn!(instance = %self.slot, failures = watch.monitor_failures, why, "`monitor` has failed");
                } else {
                    self.unwell(why).await;
                }
            }
            Event::Unhealthy { silent } => {
                self.unwell(format!("its watchdog was silent for {}", humantime::format_duration(silent))).await;
            }
            Event::Notify(Notice::Extend(more)) => self.tell(ProcessFactKind::Extended(more)).await,
            event => {
                if let Some(why) = stop_failure(&event, &self.folder) {
                    self.tell(ProcessFactKind::Stuck(why)).await;
                }
            }
        }
    }

    async fn ready(&self, watch: &mut Watch) {
        if !std::mem::replace(&mut watch.ready, true) {
            watch.plan();
            let Looks { readiness, health, report_interval, .. } = &watch.looks;
            // READY=1 starts the watchdog of the runner.
            if let Some(interval) = report_interval.filter(|_| *readiness != Ready::Told && !watch.has_sign) {
                watch.first_sign = Some(Box::pin(sleep(self.service.start_timeout + interval)));
            }
            let interval = health.as_ref().map(|(_, _, interval, _)| *interval).or(*report_interval);
            let has_check = interval.is_some_and(|interval| interval <= HEALTH_WAIT);
            self.await_health(watch, has_check && self.service.rolls()).await;
            self.tell(ProcessFactKind::Ready).await;
        }
    }

    /// It was looked at whether it is ready, or well.
    async fn on_seen(&self, watch: &mut Watch, seen: Result<(), String>) {
        match seen {
            Ok(()) if !watch.ready => return self.ready(watch).await,
            Ok(()) => {
                watch.failures = 0;
                self.await_health(watch, false).await;
            }
            Err(why) if !watch.ready => {
                if why != watch.unready {
                    watch.unready.clone_from(&why);
                    self.tell(ProcessFactKind::Unready(format!("its readiness check fails: {why}"))).await;
                }
            }
            Err(why) => {
                watch.failures += 1;
                if watch.looks.health.as_ref().is_some_and(|(.., most)| *most <= watch.failures) {
                    self.unwell(format!("its health check failed: {why}")).await;
                }
            }
        }
        watch.plan();
    }

    async fn await_health(&self, watch: &mut Watch, is_pending: bool) {
        if std::mem::replace(&mut watch.awaits_health, is_pending) != is_pending {
            self.tell(ProcessFactKind::HealthPending(is_pending)).await;
        }
    }

    async fn unwell(&self, why: String) {
        self.tell(ProcessFactKind::Unwell(why)).await;
    }

    pub(super) async fn tell(&self, mut kind: ProcessFactKind) {
        use ProcessFactKind::{Gone, Stuck, Unfit, Unwell};
        // Reasons quote resource agents, and go into the history.
        if let Gone(why) | Stuck(why) | Unfit(why) | Unwell(why) = &mut kind
            && let message = definition::message(&self.service)
            && matches!(message.kind, Some(Kind::Ocf(_)))
            && !message.secrets.is_empty()
            && let Ok(Ok(values)) = spawn_blocking(move || secrets::read(&message)).await
        {
            *why = secrets::mask(why, values.values());
        }
        // A driver that is gone needs no facts.
        let _ = self.facts.send(ProcessFact { slot: self.slot.clone(), run: self.run, kind }).await;
    }
}

impl Told {
    /// Waits for something, but no longer than until the instance is to end.
    async fn unless_stopped<T>(&mut self, wait: impl Future<Output = T>) -> Result<T, ProcessFactKind> {
        let stopped = async {
            // It is too early for all other orders.
            while !matches!(self.orders.recv().await, Some(Order::Stop(_)) | None) {}
        };
        tokio::select! {
            done = wait => Ok(done),
            () = stopped => Err(ProcessFactKind::Gone("stopped on request".to_owned())),
        }
    }
}

impl Watch {
    /// Goes by another definition.
    fn define(&mut self, service: &Service) {
        let message = definition::message(service);
        if let (Ok(looks), Ok(signal)) = (program::looks(&message), program::transition_signal(&message)) {
            (self.looks, self.signal, self.failures) = (looks, signal, 0);
            self.plan();
        }
    }

    /// Plans the next look: whether it is ready, and from then on whether it is well.
    fn plan(&mut self) {
        let (check, limit, every) = match (&self.looks.readiness, &self.looks.health) {
            _ if self.kept => return self.look = None,
            (Ready::Check(check, limit, every), _) if !self.ready => (check, *limit, *every),
            (_, Some((check, limit, every, _))) if self.ready => (check, *limit, *every),
            _ => return self.look = None,
        };
        self.look = Some(Box::pin(look(check.clone(), limit, every)));
    }
}

async fn look(check: Check, limit: Duration, every: Duration) -> Result<(), String> {
    sleep(every).await;
    check.probe(limit).await.map_err(|why| format!("{check}: {why}"))
}

/// Waits for a future, or for ever if there is none.
async fn result_of<F: Future + Unpin>(future: &mut Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

/// Tells the runner, as soon as it keeps up. What became of it is told by events, also that the connection is lost.
async fn obey(instance: &Instance, order: Order, signal: SignalName) {
    let told = || match order {
        Order::Stop(within) => instance.stop(Some(within)),
        Order::Freeze => instance.freeze(),
        Order::Thaw => instance.thaw(),
        Order::Signal => instance.signal(signal),
        Order::Renew(right) => instance.renew(right),
        Order::Keep(keep) => instance.keep(keep),
        Order::Dependents(ref folders) => instance.set_dependents(folders),
        Order::Monitor(ref kind) => instance.set_monitor(kind),
        Order::ExtendStop(ref program) => instance.extend_stop(program),
        // The unit turns these into other orders.
        Order::Define(_) | Order::StopTimeout(_) => Ok(()),
    };
    while told() == Err(InstanceError::Busy) {
        sleep(TELL_AGAIN).await;
    }
}

async fn advice(service: &v1::Service) -> Result<ocf::Times, String> {
    match &service.kind {
        Some(Kind::Ocf(agent)) => metadata::advice(&agent.agent).await,
        _ => Ok(ocf::Times::default()),
    }
}

/// Returns the order that gives a runner the monitor command of a definition.
async fn monitor_order(service: Arc<Service>) -> Result<Order, String> {
    let message = definition::message(&service);
    let program = program::as_run(&message, advice(&message).await?).map_err(|(_, why)| why)?;
    Ok(Order::Monitor(program.kind))
}

/// Returns the program of an instance with the advice of its resource agent.
pub(super) async fn prepare_without_secrets(
    service: &Service,
    about: &Circumstances,
    users: Option<&[String]>,
) -> Result<Program, ProcessFactKind> {
    let message = definition::message(service);
    program::check_user(&message, users).map_err(ProcessFactKind::Unfit)?;
    let program = program::program(&message, about, advice(&message).await.map_err(ProcessFactKind::Unfit)?);
    program.map_err(|(field, why)| ProcessFactKind::Gone(format!("{field}: {why}")))
}

/// Returns that program with its secrets.
pub(super) async fn prepare(
    service: &Service,
    about: &Circumstances,
    users: Option<&[String]>,
) -> Result<Program, ProcessFactKind> {
    let (mut program, message) = (prepare_without_secrets(service, about, users).await?, definition::message(service));
    if !message.secrets.is_empty() {
        let read = spawn_blocking(move || secrets::read(&message))
            .await
            .map_err(|why| ProcessFactKind::Gone(why.to_string()))?;
        program.environment.variables.extend(read.map_err(ProcessFactKind::Unfit)?);
    }
    Ok(program)
}

/// Returns the reason why an instance does not end, if the event gives one.
fn stop_failure(event: &Event, folder: &Path) -> Option<String> {
    match event {
        Event::NotKilled(why) => Some(with_hint(format!("it cannot be stopped: {why}"), folder)),
        Event::Stuck { pid } => Some(format!("process {pid} is still there although it was killed")),
        _ => None,
    }
}

/// Adds the remedy to the text of a failed stop, if a report has room for all of it.
fn with_hint(text: String, folder: &Path) -> String {
    let long = format!("{text}; after a stop by hand, create {} there", folder.join(CONFIRMATION_FILE).display());
    if EARLIER.len() + ": ".len() + long.len() <= MAX_WHY { long } else { text }
}

/// Translates the end of an instance for the core.
fn end_fact(end: &End) -> ProcessFactKind {
    let unfit = [i32::from(UNAVAILABLE), ocf::NOT_INSTALLED].map(|code| Some(Exit::Code(code)));
    match end.why {
        Why::Lapsed => ProcessFactKind::Lapsed,
        Why::StartFailed(_) if unfit.contains(&end.exit) => ProcessFactKind::Unfit(in_words(end)),
        _ => ProcessFactKind::Gone(in_words(end)),
    }
}

/// Returns whether the runner has killed a program that it had asked to stop.
fn was_killed(end: &End, service: &v1::Service) -> bool {
    const SIGKILL: i32 = 9;
    matches!(service.kind, Some(Kind::Program(_)))
        && matches!(end.why, Why::Stopped | Why::Lapsed)
        && end.exit == Some(Exit::Signal(SIGKILL))
        && !service.stop_signal.ends_with("KILL")
}

/// How an instance ended.
fn in_words(end: &End) -> String {
    let exit = end.exit.map(|exit| exit.to_string());
    let why = match &end.why {
        Why::Exited => exit.unwrap_or_else(|| "the program ended".to_owned()),
        Why::StartFailed(why) => why.clone(),
        Why::Stopped => "stopped on request".to_owned(),
        Why::Lapsed => "its quorum grant had expired".to_owned(),
        Why::Orphaned => "stopped because its agent was gone".to_owned(),
        Why::Terminated => "its runner was asked to stop".to_owned(),
        Why::RunnerDied => RUNNER_KILLED.to_owned(),
    };
    match &end.stop {
        Some(StopOutcome::Failed(stop)) => format!("{why}; its stop command failed: {stop}"),
        _ => why,
    }
}
