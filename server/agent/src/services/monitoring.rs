//! The task that passes orders to a running instance, and checks its readiness and health.

use std::{
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use quorate_core::{recovery::ProcessFactKind, types::service::Service};
use quorate_processes::{Event, Health, Instance, InstanceError, Notice, SignalName, check::Check, kept_out};
use quorate_proto::v1::{self, service::Kind};
use tokio::{
    sync::mpsc,
    time::{Sleep, sleep},
};

use super::{
    launch::advice,
    reasons::{end_fact, stop_failure, was_killed},
    unit::{Order, Told, Unit},
};
use crate::definition::{
    self, ocf,
    program::{self, Looks, Ready},
};

/// Pause before an order is sent again to a busy runner.
const TELL_AGAIN: Duration = Duration::from_millis(50);

/// Interval of the check that a runner is not stopped. It would then neither monitor nor end its instance.
const RUNNER_CHECK: Duration = Duration::from_secs(10);
/// Longest interval of a health check for whose first success a rolling change waits.
const HEALTH_WAIT: Duration = Duration::from_secs(60);

/// The next check of an instance, and the results of earlier ones.
struct Watch {
    looks: Looks,
    signal: SignalName,
    ready: bool,
    /// Whether the instance is in maintenance, which suspends its checks.
    kept: bool,
    /// The next check, which runs when it is due.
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
    /// The reason why the instance is not ready, as last reported to the core.
    unready: String,
}

/// A pending check of the instance. It runs concurrently, so orders do not wait for it.
type Look = Pin<Box<dyn Future<Output = Result<(), String>> + Send>>;

impl Unit {
    /// Supervises the instance until none of its processes is left. `ready` says whether the core knows that the
    /// instance is ready.
    pub async fn attend(self, mut instance: Instance, mut events: mpsc::Receiver<Event>, ready: bool, mut told: Told) {
        let message = definition::message(&self.service);
        let (Ok(looks), Ok(signal)) = (program::looks(&message), program::transition_signal(&message)) else {
            // The definition was validated when the service was defined.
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
        let mut runner_check = pin!(sleep(RUNNER_CHECK));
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
                // If the runner is busy, the next renewal makes up for this one.
                Ok(()) = told.right.changed() => drop(instance.renew(*told.right.borrow_and_update())),
                event = events.recv() => match event.unwrap_or(Event::Lost) {
                    Event::Gone(end) => {
                        let _ = instance.bye();
                        self.note_confirmation(&end).await;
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
                () = &mut runner_check => {
                    runner_check.set(sleep(RUNNER_CHECK));
                    if instance.runner().resume() {
                        tracing::warn!(instance = %self.slot, "resumed a runner that a signal had stopped");
                    }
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

    async fn on_event(&self, watch: &mut Watch, event: Event) {
        match event {
            Event::Started { .. } if watch.looks.readiness == Ready::Started => self.ready(watch).await,
            Event::Ready if watch.looks.readiness == Ready::Told => self.ready(watch).await,
            Event::Monitor(Health::NotRunning) => self.unwell("its check finds that it does not run".to_owned()).await,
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
                if let Some(why) = stop_failure(&event, &self.service, &self.folder) {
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

    /// Handles the result of a readiness check or a health check.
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
}

impl Watch {
    /// Applies a new definition.
    fn define(&mut self, service: &Service) {
        let message = definition::message(service);
        if let (Ok(looks), Ok(signal)) = (program::looks(&message), program::transition_signal(&message)) {
            (self.looks, self.signal, self.failures) = (looks, signal, 0);
            self.plan();
        }
    }

    /// Schedules the next check: for readiness until the instance is ready, and for health after that.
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

/// Sends an order to the runner, and retries while the runner is busy. Events report the result, also a lost
/// connection.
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

/// Returns the order that gives a runner the monitor command of a definition.
async fn monitor_order(service: Arc<Service>) -> Result<Order, String> {
    let message = definition::message(&service);
    let program = program::as_run(&message, advice(&message).await?).map_err(|(_, why)| why)?;
    Ok(Order::Monitor(program.kind))
}
