//! One run of an instance: its orders, its reports to the core, and the search for its runner.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_core::{
    recovery::{ProcessFact, ProcessFactKind},
    types::{Slot, service::Service},
};
use quorate_processes::{AdoptError, End, Event, Found, Instance, Kind as RunKind, Program, Right, StopOutcome, adopt};
use quorate_proto::v1::service::Kind;
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::sleep,
};

use super::reasons::{EARLIER, RUNNER_KILLED, end_fact, stop_failure, with_hint};
use crate::{
    access::keys::ValidKey,
    definition::{self, secrets},
};

/// Timeout for the clean-up of processes that have lost their runner.
const CLEAN: Duration = Duration::from_secs(10);
/// Pause before the next attempt to reach a runner that does not respond.
pub(super) const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// An order for an instance.
#[derive(Clone, Debug)]
pub(super) enum Order {
    Stop(Duration),
    Freeze,
    Thaw,
    Signal,
    /// Sets the right of the instance, before the next order.
    Renew(Right),
    /// Starts or ends maintenance, in which the instance runs on without checks.
    Keep(bool),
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
}

/// One run of an instance.
#[derive(Debug)]
pub(super) struct Unit {
    pub slot: Slot,
    pub run: u64,
    pub folder: PathBuf,
    pub service: Arc<Service>,
    pub facts: mpsc::Sender<ProcessFact>,
    /// Keeps the access key valid for as long as the agent supervises the instance.
    pub _key: Option<ValidKey>,
}

/// The inputs of an instance's task.
#[derive(Debug)]
pub(super) struct Told {
    pub orders: mpsc::Receiver<Order>,
    /// Until when the instance may run.
    pub right: watch::Receiver<Right>,
}

impl Unit {
    pub(super) async fn reconnect(
        &self,
        instance: &Instance,
    ) -> Result<(Instance, mpsc::Receiver<Event>), ProcessFactKind> {
        if let Err(why) = instance.repair_folder(&self.folder) {
            tracing::error!(folder = %self.folder.display(), "cannot make the folder of an instance again: {why}");
        }
        self.find(true).await
    }

    /// Reconnects to the runner after the connection broke, or kills the processes that the runner left. `has_started`
    /// says that the runner belongs to this run.
    pub(super) async fn find(&self, has_started: bool) -> Result<(Instance, mpsc::Receiver<Event>), ProcessFactKind> {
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
                    Ok(end) => {
                        self.note_confirmation(&end).await;
                        return Err(end_fact(&end));
                    }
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

    /// Stops the run that an earlier start of the agent left in this folder, and waits for its end.
    pub(super) async fn make_room(&self) {
        while let Ok((instance, mut events)) = self.find(false).await {
            let _ = instance.stop(None);
            while let Some(event) = events.recv().await {
                if let Event::Gone(end) = &event {
                    self.note_confirmation(end).await;
                }
                if matches!(event, Event::Gone(_) | Event::Lost) {
                    break;
                }
                if let Some(why) = stop_failure(&event, &self.service, &self.folder) {
                    self.tell(ProcessFactKind::Stuck(format!("{EARLIER}: {why}"))).await;
                }
            }
            let _ = instance.bye();
        }
    }

    /// Reports to the core if only an operator's confirmation has ended the instance.
    pub(super) async fn note_confirmation(&self, end: &End) {
        if end.stop == Some(StopOutcome::Confirmed) {
            self.tell(ProcessFactKind::Confirmed).await;
        }
    }

    pub(super) async fn unwell(&self, why: String) {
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
        // A driver that is gone needs no events.
        let _ = self.facts.send(ProcessFact { slot: self.slot.clone(), run: self.run, kind }).await;
    }
}
