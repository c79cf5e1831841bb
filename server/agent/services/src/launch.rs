//! Prepares and launches an instance of a service.

use std::{ffi::OsString, sync::Arc};

use quorate_agent_definition::{self as definition, context::InstanceContext, ocf, program, secrets};
use quorate_core::{
    recovery::ProcessEventKind,
    types::{Epoch, service::Service},
};
use quorate_processes::{Event, Hook, Instance, Launch, LaunchError, Program, Refusal, RunId, create_spares};
use quorate_proto::v1::{self, service::Kind};
use tokio::{
    sync::{Semaphore, mpsc, watch},
    task::spawn_blocking,
};

use super::{
    fencing_file,
    installation::check_installation,
    key_file, metadata,
    reasons::EARLIER_RUN_ALIVE,
    record::Record,
    unit::{Unit, UnitCommand, UnitInputs},
};

/// The inputs of a start.
#[derive(Debug)]
pub(super) struct StartInputs {
    pub context: InstanceContext,
    pub record: Record,
    /// The epoch whose orders are valid. Orders of any other epoch are void.
    pub epoch: watch::Receiver<Option<Epoch>>,
    pub runner: Vec<OsString>,
    /// Starts are made one after the other, so that many at once do not starve the node.
    pub start_permits: Arc<Semaphore>,
    /// The command that reports the end of the instance if the agent was killed.
    pub hook: Option<Hook>,
    /// The access key of the instance.
    pub key: String,
    /// The users as which services may run on this node. `None` allows all.
    pub users: Option<Arc<[String]>>,
}

impl Unit {
    /// Starts the instance, and supervises it until none of its processes is left.
    pub async fn start(self, start: StartInputs, mut inputs: UnitInputs) {
        match self.launch(start, &mut inputs).await {
            Ok((instance, events)) => self.supervise(instance, events, false, inputs).await,
            Err(end) => self.report(end).await,
        }
    }

    async fn launch(
        &self,
        start: StartInputs,
        inputs: &mut UnitInputs,
    ) -> Result<(Instance, mpsc::Receiver<Event>), ProcessEventKind> {
        let StartInputs { context, record, epoch, runner, start_permits, hook, key, users } = start;
        let mut program = inputs.unless_stopped(prepare(&self.service, &context, users.as_deref())).await??;
        inputs.unless_stopped(check_installation(&self.service, &program)).await??;
        if let Err(error) = key_file::write(&self.folder, &key, &mut program) {
            tracing::warn!(service = %self.slot.service, "the service starts without an access key: {error}");
        }
        if self.service.safeguards.is_resource {
            fencing_file::add_to_environment(&self.folder, &mut program);
        }
        if self.service.role().is_some() {
            // The replica with the most data must get the role and its followers, even on a full disk.
            let folder = self.folder.clone();
            let warn = |error| tracing::warn!("cannot reserve space for a promotion: {error}");
            spawn_blocking(move || create_spares(&folder).unwrap_or_else(warn));
        }
        loop {
            let permit = inputs.unless_stopped(start_permits.acquire()).await?;
            if *epoch.borrow() != Some(Epoch(context.epoch)) {
                // The next primary decides whether to start the instance, at its level.
                return Err(ProcessEventKind::RightExpired);
            }
            let write_error =
                |error| ProcessEventKind::Exited(format!("cannot write into {}: {error}", self.folder.display()));
            record.write(&self.folder).map_err(write_error)?;
            let right = *inputs.right.borrow_and_update();
            let launch = Launch { run: RunId::new(), program: program.clone(), right, hook: hook.clone() };
            match Instance::launch(&self.folder, &runner, launch).await {
                Ok(launched) => return Ok(launched),
                // The lease was renewed while the runner started. A role that gives up would need another election.
                Err(LaunchError::Refused(Refusal::RightOver))
                    if self.slot.service.is_role() && inputs.right.has_changed().unwrap_or(false) => {}
                Err(LaunchError::Refused(Refusal::RightOver)) => return Err(ProcessEventKind::RightExpired),
                Err(error @ LaunchError::Unresponsive(_)) => {
                    // Any process that the runner has started either runs, or is killed now.
                    self.report(ProcessEventKind::Stuck(error.to_string())).await;
                    return self.find_runner(false).await;
                }
                Err(error @ (LaunchError::InUse(_) | LaunchError::Folder(_))) => {
                    // A run from an earlier start of the agent is still ending. That is no failure of this run. If this
                    // run is to stop, it does not count as gone before the earlier one has ended.
                    drop(permit);
                    let error = if let LaunchError::Folder(error) = error {
                        error.to_string()
                    } else {
                        EARLIER_RUN_ALIVE.to_owned()
                    };
                    self.report(ProcessEventKind::Stuck(error)).await;
                    self.stop_earlier_run().await;
                }
                Err(error) => return Err(ProcessEventKind::Exited(error.to_string())),
            }
        }
    }
}

impl UnitInputs {
    /// Waits for a future, unless the instance is ordered to stop first.
    async fn unless_stopped<T>(&mut self, wait: impl Future<Output = T>) -> Result<T, ProcessEventKind> {
        let stopped = async {
            // It is too early for all other orders.
            while !matches!(self.orders.recv().await, Some(UnitCommand::Stop(_)) | None) {}
        };
        tokio::select! {
            output = wait => Ok(output),
            () = stopped => Err(ProcessEventKind::Exited("stopped on request".to_owned())),
        }
    }
}

/// Returns the times that the resource agent of a service advises.
pub(super) async fn advised_times(service: &v1::Service) -> Result<ocf::ActionTimes, String> {
    match &service.kind {
        Some(Kind::Ocf(agent)) => metadata::advised_times(&agent.agent, service.promoted.is_some()).await,
        _ => Ok(ocf::ActionTimes::default()),
    }
}

/// Returns the program of an instance with the advice of its resource agent.
pub(super) async fn prepare_without_secrets(
    service: &Service,
    context: &InstanceContext,
    users: Option<&[String]>,
) -> Result<Program, ProcessEventKind> {
    let message = definition::message(service);
    program::check_user(&message, users).map_err(ProcessEventKind::CannotRun)?;
    let program =
        program::program(&message, context, advised_times(&message).await.map_err(ProcessEventKind::CannotRun)?);
    program.map_err(|(field, reason)| ProcessEventKind::Exited(format!("{field}: {reason}")))
}

/// Returns the program of an instance, with its secrets.
pub(super) async fn prepare(
    service: &Service,
    context: &InstanceContext,
    users: Option<&[String]>,
) -> Result<Program, ProcessEventKind> {
    let (mut program, message) =
        (prepare_without_secrets(service, context, users).await?, definition::message(service));
    if !message.secrets.is_empty() {
        let variables = spawn_blocking(move || secrets::read(&message))
            .await
            .map_err(|error| ProcessEventKind::Exited(error.to_string()))?;
        program.environment.variables.extend(variables.map_err(ProcessEventKind::CannotRun)?);
    }
    Ok(program)
}
