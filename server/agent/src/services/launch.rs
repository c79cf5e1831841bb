//! Prepares and launches an instance of a service.

use std::{ffi::OsString, sync::Arc};

use quorate_core::{
    recovery::ProcessFactKind,
    types::{Epoch, service::Service},
};
use quorate_processes::{Event, Hook, Instance, Launch, LaunchError, Program, Refusal, RunId};
use quorate_proto::v1::{self, service::Kind};
use tokio::{
    sync::{Semaphore, mpsc, watch},
    task::spawn_blocking,
};

use super::{
    fencing_file,
    installation::check_installation,
    key_file, metadata,
    reasons::EARLIER,
    record::Record,
    unit::{Order, Told, Unit},
};
use crate::definition::{self, circumstances::Circumstances, ocf, program, secrets};

/// The inputs of a start.
#[derive(Debug)]
pub(super) struct Start {
    pub about: Circumstances,
    pub record: Record,
    /// The epoch whose orders are valid. Orders of any other epoch are void.
    pub epoch: watch::Receiver<Option<Epoch>>,
    pub runner: Vec<OsString>,
    /// Starts are made one after the other, so that many at once do not starve the node.
    pub turns: Arc<Semaphore>,
    /// The command that reports the end of the instance if the agent was killed.
    pub hook: Option<Hook>,
    /// The access key of the instance.
    pub key: String,
    /// The users as which services may run on this node. `None` allows all.
    pub users: Option<Arc<[String]>>,
}

impl Unit {
    /// Starts the instance, and supervises it until none of its processes is left.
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
        let mut program = told.unless_stopped(prepare(&self.service, &about, users.as_deref())).await??;
        told.unless_stopped(check_installation(&self.service, &program)).await??;
        if let Err(why) = key_file::write(&self.folder, &key, &mut program) {
            tracing::warn!(service = %self.slot.service, "the service starts without an access key: {why}");
        }
        if self.service.safeguards.is_resource {
            fencing_file::announce(&self.folder, &mut program);
        }
        loop {
            let turn = told.unless_stopped(turns.acquire()).await?;
            if *epoch.borrow() != Some(Epoch(about.epoch)) {
                // The next primary decides whether to start the instance, at its level.
                return Err(ProcessFactKind::Lapsed);
            }
            let unwritten = |why| ProcessFactKind::Gone(format!("cannot write into {}: {why}", self.folder.display()));
            record.write(&self.folder).map_err(unwritten)?;
            let right = *told.right.borrow_and_update();
            let launch = Launch { run: RunId::new(), program: program.clone(), right, hook: hook.clone() };
            match Instance::launch(&self.folder, &runner, launch).await {
                Ok(launched) => return Ok(launched),
                Err(LaunchError::Refused(Refusal::RightOver)) => return Err(ProcessFactKind::Lapsed),
                Err(why @ LaunchError::Silent(_)) => {
                    // Any process that the runner has started either runs, or is killed now.
                    self.tell(ProcessFactKind::Stuck(why.to_string())).await;
                    return self.find(false).await;
                }
                Err(why @ (LaunchError::InUse(_) | LaunchError::Folder(_))) => {
                    // A run from an earlier start of the agent is still ending. That is no failure of this run. If this
                    // run is to stop, it does not count as gone before the earlier one has ended.
                    drop(turn);
                    let why = if let LaunchError::Folder(why) = why { why.to_string() } else { EARLIER.to_owned() };
                    self.tell(ProcessFactKind::Stuck(why)).await;
                    self.make_room().await;
                }
                Err(why) => return Err(ProcessFactKind::Gone(why.to_string())),
            }
        }
    }
}

impl Told {
    /// Waits for a future, unless the instance is ordered to stop first.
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

/// Returns the times that the resource agent of a service advises.
pub(super) async fn advice(service: &v1::Service) -> Result<ocf::Times, String> {
    match &service.kind {
        Some(Kind::Ocf(agent)) => metadata::advice(&agent.agent).await,
        _ => Ok(ocf::Times::default()),
    }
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

/// Returns the program of an instance, with its secrets.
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
