//! The task that passes orders to a running instance, and checks its readiness and health.

use std::{
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use quorate_agent_definition::{
    self as definition, ocf,
    program::{self, ReadyCondition, ServiceChecks},
    roles,
};
use quorate_core::{
    recovery::{ObservedRole, ProcessEventKind},
    types::service::Service,
};
use quorate_processes::{
    Event, FoundRole, Health, Instance, InstanceError, Notification, SignalName, check::Check, traversal_error,
};
use quorate_proto::v1::{self, service::Kind};
use tokio::{
    sync::mpsc,
    time::{Sleep, sleep},
};

use super::{
    launch::advised_times,
    reasons::{end_event, stop_failure, was_killed},
    roles::replica::ReplicaTask,
    unit::{ReplicaOrder, Unit, UnitCommand, UnitInputs},
};

/// Pause before an order is sent again to a busy runner.
const ORDER_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Interval of the check that a runner is not stopped. It would then neither monitor nor end its instance.
const RUNNER_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Longest interval of a health check for whose first success a rolling change waits.
const MAX_AWAITED_INTERVAL: Duration = Duration::from_secs(60);
/// Longest time from a promotion to the next health check of each replica.
const MAX_CHECK_DELAY_AFTER_PROMOTION: Duration = Duration::from_secs(2);

/// The next check of an instance, and the results of earlier ones.
struct CheckState {
    checks: ServiceChecks,
    signal: SignalName,
    ready: bool,
    /// Whether the instance is in maintenance, which suspends its checks.
    in_maintenance: bool,
    /// The next check, which runs when it is due.
    next_check: Option<PendingCheck>,
    failures: u32,
    /// Whether the core waits for the first success of the health check.
    awaits_health: bool,
    /// The time by which the program must have sent its first message to the watchdog. The runner checks all later ones.
    first_ping_deadline: Option<Pin<Box<Sleep>>>,
    /// Whether the program has sent such a message.
    has_pinged: bool,
    /// Failed `monitor` actions in a row.
    monitor_failures: u32,
    /// The reason why the instance is not ready, as last reported to the core.
    unready_reason: String,
    /// The task of an instance whose service has a promoted role.
    replica: Option<ReplicaTask>,
    /// The time between two checks of its score and its role.
    replica_interval: Option<Duration>,
}

/// A pending check of the instance. It runs concurrently, so orders do not wait for it.
type PendingCheck = Pin<Box<dyn Future<Output = Result<(), String>> + Send>>;

impl Unit {
    /// Supervises the instance until none of its processes is left. `ready` says whether the core knows that the
    /// instance is ready.
    pub async fn supervise(
        self,
        mut instance: Instance,
        mut events: mpsc::Receiver<Event>,
        ready: bool,
        mut inputs: UnitInputs,
    ) {
        let message = definition::message(&self.service);
        let (Ok(checks), Ok(signal)) = (program::checks(&message), program::transition_signal(&message)) else {
            // The definition was validated when the service was defined.
            let _ = instance.stop(None);
            return;
        };
        let mut maintenance = instance.maintenance();
        let in_maintenance = *maintenance.borrow_and_update();
        let mut state = CheckState {
            first_ping_deadline: None,
            has_pinged: false,
            checks,
            signal,
            ready,
            in_maintenance,
            next_check: None,
            failures: 0,
            awaits_health: false,
            monitor_failures: 0,
            unready_reason: String::new(),
            replica: ReplicaTask::start(&self, ready),
            replica_interval: roles::check_interval(&message),
        };
        state.schedule();
        if let (false, ReadyCondition::Reported, Some(Kind::Program(program))) =
            (ready, &state.checks.readiness, &message.kind)
            && let Some(reason) = traversal_error(&self.folder, &program.user).filter(|_| !program.user.is_empty())
        {
            self.report(ProcessEventKind::Unready(reason)).await;
        }
        // Reading the metadata of a resource agent takes time, and renewals must not wait for that.
        let mut new_monitor = None;
        let mut runner_check = pin!(sleep(RUNNER_CHECK_INTERVAL));
        loop {
            tokio::select! {
                order = inputs.orders.recv() => match order {
                    Some(UnitCommand::Define(service)) => {
                        state.redefine(&service);
                        new_monitor = service.safeguards.is_resource.then(|| Box::pin(monitor_order(service)));
                    }
                    Some(UnitCommand::Replica(order)) => state.order_replica(order),
                    Some(UnitCommand::StopTimeout(timeout)) => {
                        let message = v1::Service { stop_timeout: timeout.try_into().ok(), ..message.clone() };
                        // The commands of a role name its replica, which a template does not know.
                        if let Ok(program) = program::template(&message, ocf::ActionTimes::default())
                            && !self.slot.service.is_role()
                        {
                            send_order(&instance, UnitCommand::ExtendStop(Box::new(program)), state.signal).await;
                        }
                    }
                    Some(order) => {
                        if let UnitCommand::Maintenance(keep) = order {
                            state.in_maintenance = keep;
                            state.schedule();
                            if self.service.is_single() && matches!(message.kind, Some(Kind::Ocf(_))) {
                                self.set_health_pending(&mut state, !keep).await;
                            }
                        }
                        send_order(&instance, order, state.signal).await;
                    }
                    // The driver is gone, and with it the connection.
                    None => return,
                },
                // If the runner is busy, the next renewal makes up for this one.
                Ok(()) = inputs.right.changed() => drop(instance.renew(*inputs.right.borrow_and_update())),
                event = events.recv() => match event.unwrap_or(Event::Lost) {
                    Event::Gone(end) => {
                        let _ = instance.release();
                        if self.slot.service.is_role() {
                            tokio::spawn(quorate_processes::restore_end_record(self.folder.clone(), end.clone()));
                        }
                        self.report_confirmation(&end).await;
                        if was_killed(&end, &message) {
                            self.report(ProcessEventKind::Killed).await;
                        }
                        return self.report(end_event(&end)).await;
                    }
                    Event::Lost => match self.reconnect(&instance).await {
                        Ok(connection) => {
                            (instance, events) = connection;
                            maintenance = instance.maintenance();
                            if instance.snapshot().kept != state.in_maintenance {
                                if !state.in_maintenance {
                                    let right = *inputs.right.borrow();
                                    send_order(&instance, UnitCommand::Renew(right), state.signal).await;
                                }
                                send_order(&instance, UnitCommand::Maintenance(state.in_maintenance), state.signal).await;
                            }
                        }
                        Err(last_event) => return self.report(last_event).await,
                    },
                    event => self.on_event(&mut state, event).await,
                },
                Ok(()) = maintenance.changed() => {
                    let in_maintenance = *maintenance.borrow_and_update();
                    self.report(ProcessEventKind::KeepAcknowledged(in_maintenance)).await;
                }
                () = result_of(&mut state.first_ping_deadline) => {
                    state.first_ping_deadline = None;
                    self.report_unhealthy("it has sent no WATCHDOG=1 since its start".to_owned()).await;
                }
                () = &mut runner_check => {
                    runner_check.set(sleep(RUNNER_CHECK_INTERVAL));
                    if instance.runner().resume() {
                        tracing::warn!(instance = %self.slot, "resumed a runner that a signal had stopped");
                    }
                }
                result = result_of(&mut state.next_check) => self.on_check_result(&mut state, result).await,
                order = result_of(&mut new_monitor) => {
                    new_monitor = None;
                    match order {
                        Ok(order) => send_order(&instance, order, state.signal).await,
                        Err(why) => tracing::warn!(instance = %self.slot, why, "`monitor` keeps its times until the next start"),
                    }
                }
            }
        }
    }

    async fn on_event(&self, state: &mut CheckState, event: Event) {
        match event {
            Event::Started { .. } if state.checks.readiness == ReadyCondition::Started => self.on_ready(state).await,
            Event::Ready if state.checks.readiness == ReadyCondition::Reported => self.on_ready(state).await,
            Event::Monitor(Health::NotRunning) => {
                self.report_unhealthy("its check finds that it does not run".to_owned()).await
            }
            Event::Monitor(Health::Good) | Event::Notify(Notification::Watchdog) => {
                (state.monitor_failures, state.first_ping_deadline, state.has_pinged) = (0, None, true);
                // A single instance waits only for the first `monitor` after its maintenance.
                if state.checks.health.is_none() || self.service.is_single() {
                    self.set_health_pending(state, false).await;
                }
            }
            Event::Notify(Notification::Ready) => state.first_ping_deadline = None,
            Event::Notify(Notification::WatchdogEvery(interval)) => {
                (state.first_ping_deadline, state.has_pinged) = (None, true);
                if interval.is_zero() && state.checks.health.is_none() {
                    self.set_health_pending(state, false).await;
                }
            }
            Event::Monitor(Health::Failed(why)) => {
                state.monitor_failures = state.monitor_failures.saturating_add(1);
                if state.monitor_failures < state.checks.monitor_failures {
                    tracing::warn!(instance = %self.slot, failures = state.monitor_failures, why, "`monitor` has failed");
                } else {
                    self.report_unhealthy(why).await;
                }
            }
            Event::WrongRole(found) => {
                let role = match found {
                    FoundRole::Promoted => ObservedRole::Promoted,
                    FoundRole::Unpromoted => ObservedRole::Unpromoted,
                    FoundRole::Failed => ObservedRole::Failed,
                };
                self.report(ProcessEventKind::WrongRole(role)).await;
            }
            Event::RoleKilled(reason) => self.report_unhealthy(reason).await,
            Event::Unhealthy { silent } => {
                self.report_unhealthy(format!("its watchdog was silent for {}", humantime::format_duration(silent)))
                    .await;
            }
            Event::Notify(Notification::Extend(extension)) => {
                self.report(ProcessEventKind::TimeoutExtended(extension)).await
            }
            event => {
                if let Some(reason) = stop_failure(&event, &self.service, &self.folder) {
                    self.report(ProcessEventKind::Stuck(reason)).await;
                }
            }
        }
    }

    async fn on_ready(&self, state: &mut CheckState) {
        if !std::mem::replace(&mut state.ready, true) {
            state.schedule();
            let ServiceChecks { readiness, health, report_interval, .. } = &state.checks;
            // READY=1 starts the watchdog of the runner.
            if let Some(interval) =
                report_interval.filter(|_| *readiness != ReadyCondition::Reported && !state.has_pinged)
            {
                state.first_ping_deadline = Some(Box::pin(sleep(self.service.start_timeout + interval)));
            }
            let interval = health.as_ref().map(|(_, _, interval, _)| *interval).or(*report_interval);
            let has_check = interval.is_some_and(|interval| interval <= MAX_AWAITED_INTERVAL);
            self.set_health_pending(state, has_check && self.service.has_rolling_changes()).await;
            match &state.replica {
                Some(task) => task.send(ReplicaOrder::Ready),
                None => self.report(ProcessEventKind::Ready).await,
            }
        }
    }

    /// Handles the result of a readiness check or a health check.
    async fn on_check_result(&self, state: &mut CheckState, result: Result<(), String>) {
        match result {
            Ok(()) if !state.ready => return self.on_ready(state).await,
            Ok(()) => {
                state.failures = 0;
                self.set_health_pending(state, false).await;
            }
            Err(reason) if !state.ready => {
                if reason != state.unready_reason {
                    state.unready_reason.clone_from(&reason);
                    self.report(ProcessEventKind::Unready(format!("its readiness check fails: {reason}"))).await;
                }
            }
            Err(reason) => {
                state.failures += 1;
                if state.checks.health.as_ref().is_some_and(|(.., max_failures)| *max_failures <= state.failures) {
                    self.report_unhealthy(format!("its health check failed: {reason}")).await;
                }
            }
        }
        state.schedule();
    }

    async fn set_health_pending(&self, state: &mut CheckState, is_pending: bool) {
        if std::mem::replace(&mut state.awaits_health, is_pending) != is_pending {
            self.report(ProcessEventKind::HealthPending(is_pending)).await;
        }
    }
}

impl CheckState {
    /// Applies a new definition.
    fn redefine(&mut self, service: &Service) {
        let message = definition::message(service);
        if let (Ok(checks), Ok(signal)) = (program::checks(&message), program::transition_signal(&message)) {
            (self.checks, self.signal, self.failures) = (checks, signal, 0);
            self.replica_interval = roles::check_interval(&message);
            self.schedule();
        }
    }

    /// Passes an order to the task of the replica. After a promotion, a health check may find that it cannot follow.
    fn order_replica(&mut self, order: ReplicaOrder) {
        if matches!(&order, ReplicaOrder::Notify(notification) if notification.is_done)
            && let Some((check, timeout, interval, _)) = &self.checks.health
            && *interval > MAX_CHECK_DELAY_AFTER_PROMOTION
            && self.ready
            && !self.in_maintenance
        {
            self.next_check = Some(Box::pin(run_check(check.clone(), *timeout, MAX_CHECK_DELAY_AFTER_PROMOTION)));
        }
        self.replica.iter().for_each(|task| task.send(order.clone()));
    }

    /// Schedules the next check: for readiness until the instance is ready, and for health after that.
    fn schedule(&mut self) {
        if let Some(task) = &self.replica {
            task.send(ReplicaOrder::CheckEvery(self.replica_interval.filter(|_| !self.in_maintenance)));
        }
        let (check, timeout, interval) = match (&self.checks.readiness, &self.checks.health) {
            _ if self.in_maintenance => return self.next_check = None,
            (ReadyCondition::Check(check, timeout, interval), _) if !self.ready => (check, *timeout, *interval),
            (_, Some((check, timeout, interval, _))) if self.ready => (check, *timeout, *interval),
            _ => return self.next_check = None,
        };
        self.next_check = Some(Box::pin(run_check(check.clone(), timeout, interval)));
    }
}

async fn run_check(check: Check, timeout: Duration, interval: Duration) -> Result<(), String> {
    sleep(interval).await;
    check.probe(timeout).await.map_err(|error| format!("{check}: {error}"))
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
async fn send_order(instance: &Instance, order: UnitCommand, signal: SignalName) {
    let send = || match order {
        UnitCommand::Stop(timeout) => instance.stop(Some(timeout)),
        UnitCommand::Freeze => instance.freeze(),
        UnitCommand::Thaw => instance.thaw(),
        UnitCommand::Signal => instance.signal(signal),
        UnitCommand::Renew(right) => instance.renew(right),
        UnitCommand::Maintenance(keep) => instance.set_maintenance(keep),
        UnitCommand::Dependents(ref folders) => instance.set_dependents(folders),
        UnitCommand::Monitor(ref kind) => instance.set_monitor(kind),
        UnitCommand::ExtendStop(ref program) => instance.extend_stop(program),
        // The unit turns these into other orders.
        UnitCommand::Define(_) | UnitCommand::StopTimeout(_) | UnitCommand::Replica(_) => Ok(()),
    };
    while send() == Err(InstanceError::Busy) {
        sleep(ORDER_RETRY_INTERVAL).await;
    }
}

/// Returns the order that gives a runner the monitor command of a definition.
async fn monitor_order(service: Arc<Service>) -> Result<UnitCommand, String> {
    let message = definition::message(&service);
    let program = program::template(&message, advised_times(&message).await?).map_err(|(_, reason)| reason)?;
    Ok(UnitCommand::Monitor(program.kind))
}
