//! One run of an instance: its orders, its reports to the core, and the search for its runner.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_agent_definition::{self as definition, secrets};
use quorate_core::{
    recovery::{Notification, ProcessEvent, ProcessEventKind},
    types::{Slot, service::Service},
};
use quorate_processes::{
    AdoptError, AdoptOutcome, EndRecord, Event, Instance, Kind as RunKind, Program, RightToRun, StopOutcome, adopt,
};
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::sleep,
};

use super::reasons::{EARLIER_RUN_ALIVE, RUNNER_KILLED, end_event, stop_failure, with_hint};
use crate::keys::ServiceKeyGuard;

/// Timeout for the clean-up of processes that have lost their runner.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before the next attempt to reach a runner that does not respond.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An order for an instance.
#[derive(Clone, Debug)]
pub(super) enum UnitCommand {
    Stop(Duration),
    Freeze,
    Thaw,
    Signal,
    /// Sets the right of the instance, before the next order.
    Renew(RightToRun),
    /// Starts or ends maintenance, in which the instance runs on without checks.
    Maintenance(bool),
    /// The folders of the instances that end first when the agent is gone.
    Dependents(Vec<String>),
    /// Sets the minimum time that the stop of the instance gets.
    StopTimeout(Duration),
    /// The runner takes the stop command and the stop timeout of this program, if that is longer.
    ExtendStop(Box<Program>),
    /// The runner takes the monitor command of this program.
    Monitor(RunKind),
    /// Sets the definition for all further checks.
    Define(Arc<Service>),
    /// An order for an instance of a service with a promoted role.
    Replica(ReplicaOrder),
}

/// An order for a replica.
#[derive(Clone, Debug)]
pub(super) enum ReplicaOrder {
    /// The instance has become ready. The core learns that after the first score.
    Ready,
    Notify(Notification),
    /// The running notification is outdated, and an election waits for it.
    CancelNotification,
    /// The instance is promoted, but its node lacks the role.
    Demote,
    /// Sets the time between two checks of a program; none suspends them.
    CheckEvery(Option<Duration>),
}

/// One run of an instance.
#[derive(Debug)]
pub(super) struct Unit {
    pub slot: Slot,
    pub run: u64,
    /// The name of this node.
    pub node: String,
    pub folder: PathBuf,
    pub service: Arc<Service>,
    pub events: mpsc::Sender<ProcessEvent>,
    /// Keeps the access key valid for as long as the agent supervises the instance.
    pub _key: Option<ServiceKeyGuard>,
}

/// The inputs of an instance's task.
#[derive(Debug)]
pub(super) struct UnitInputs {
    pub orders: mpsc::Receiver<UnitCommand>,
    /// Until when the instance may run.
    pub right: watch::Receiver<RightToRun>,
}

impl Unit {
    /// Returns a copy for another task. The access key stays with the original.
    pub(super) fn without_key(&self) -> Self {
        let (slot, node, folder) = (self.slot.clone(), self.node.clone(), self.folder.clone());
        Self {
            slot,
            run: self.run,
            node,
            folder,
            service: self.service.clone(),
            events: self.events.clone(),
            _key: None,
        }
    }

    pub(super) async fn reconnect(
        &self,
        instance: &Instance,
    ) -> Result<(Instance, mpsc::Receiver<Event>), ProcessEventKind> {
        if let Err(error) = instance.repair_folder(&self.folder) {
            tracing::error!(folder = %self.folder.display(), "cannot make the folder of an instance again: {error}");
        }
        self.find_runner(true).await
    }

    /// Reconnects to the runner after the connection broke, or kills the processes that the runner left. `has_started`
    /// says that the runner belongs to this run.
    pub(super) async fn find_runner(
        &self,
        has_started: bool,
    ) -> Result<(Instance, mpsc::Receiver<Event>), ProcessEventKind> {
        loop {
            let outcome = adopt(&self.folder).await;
            // The clean-up takes time, and dependents must not count on the instance meanwhile.
            if has_started && matches!(outcome, Ok(AdoptOutcome::Remains(_))) {
                self.report_unhealthy(RUNNER_KILLED.to_owned()).await;
            }
            match outcome {
                Ok(AdoptOutcome::Running(instance, events)) => return Ok((*instance, events)),
                Ok(AdoptOutcome::Gone(end)) => return Err(end_event(&end)),
                Ok(AdoptOutcome::Nothing) => {
                    return Err(ProcessEventKind::Exited("its runtime folder is gone".to_owned()));
                }
                Ok(AdoptOutcome::Remains(remains)) => match remains.clean(CLEANUP_TIMEOUT).await {
                    Ok(end) => {
                        self.report_confirmation(&end).await;
                        return Err(end_event(&end));
                    }
                    Err(error) => self.report(ProcessEventKind::Stuck(error.to_string())).await,
                },
                Err(error) if error.terminate_unreachable() => {
                    self.report_unhealthy("the socket of its runner was deleted".into()).await
                }
                Err(error @ AdoptError::Unresponsive { .. }) => {
                    self.report(ProcessEventKind::Stuck(error.to_string())).await
                }
                Err(error @ AdoptError::Folder(_)) => {
                    self.report(ProcessEventKind::Stuck(with_hint(error.to_string(), &self.folder))).await;
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Stops the run that an earlier start of the agent left in this folder, and waits for its end.
    pub(super) async fn stop_earlier_run(&self) {
        while let Ok((instance, mut events)) = self.find_runner(false).await {
            let _ = instance.stop(None);
            while let Some(event) = events.recv().await {
                if let Event::Gone(end) = &event {
                    self.report_confirmation(end).await;
                }
                if matches!(event, Event::Gone(_) | Event::Lost) {
                    break;
                }
                if let Some(reason) = stop_failure(&event, &self.service, &self.folder) {
                    self.report(ProcessEventKind::Stuck(format!("{EARLIER_RUN_ALIVE}: {reason}"))).await;
                }
            }
            let _ = instance.release();
        }
    }

    /// Reports to the core if only an operator's confirmation has ended the instance.
    pub(super) async fn report_confirmation(&self, end: &EndRecord) {
        if end.stop == Some(StopOutcome::Confirmed) {
            self.report(ProcessEventKind::StopConfirmed).await;
        }
    }

    pub(super) async fn report_unhealthy(&self, reason: String) {
        self.report(ProcessEventKind::Unhealthy(reason)).await;
    }

    pub(super) async fn report(&self, mut kind: ProcessEventKind) {
        use ProcessEventKind::{CannotRun, CheckFailure, Exited, Stuck, Unhealthy, Unready};
        // Reasons quote resource agents and checks, and go into the history.
        if let Exited(reason) | Stuck(reason) | CannotRun(reason) | Unhealthy(reason) | Unready(reason)
        | CheckFailure(reason) = &mut kind
            && let message = definition::message(&self.service)
            && !message.secrets.is_empty()
            && let Ok(Ok(values)) = spawn_blocking(move || secrets::read(&message)).await
        {
            *reason = secrets::mask(reason, values.values());
        }
        // A driver that is gone needs no events.
        let _ = self.events.send(ProcessEvent { slot: self.slot.clone(), run: self.run, kind }).await;
    }
}
