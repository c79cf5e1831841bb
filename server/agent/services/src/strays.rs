//! Resources that run without an order of this agent: probes find them, and a runner stops them.

use std::{
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use quorate_agent_definition::{self as definition, context::InstanceContext, program, secrets};
use quorate_core::{
    recovery::{ProbeResult, ProcessEventKind},
    types::service::Service,
};
use quorate_processes::{Instance, Kind, Launch, Program, RightToRun, RunId, call};
use quorate_proto::v1::service::Kind as ServiceKind;
use tokio::{task::spawn_blocking, time::sleep};

use super::{
    fencing_file,
    installation::{NOT_INSTALLED, exit_reason, names_missing_program},
    launch::{StartInputs, prepare, prepare_without_secrets},
    unit::{RETRY_DELAY, Unit},
    unmount,
};

/// Exit codes of `monitor` for a resource that is there: running, promoted, failed as promoted, degraded.
const PRESENT_CODES: [i32; 5] = [0, 8, 9, 190, 191];
/// Exit code for a stopped resource.
const STOPPED_CODE: i32 = 7;
/// Exit codes for an absent resource: its parameters do not suit this node, or it is stopped.
const ABSENT_CODES: [i32; 2] = [2, STOPPED_CODE];

/// Pause before a probe without a result is repeated.
pub(super) const PROBE_RETRY_DELAY: Duration = Duration::from_secs(5);
/// Interval of the check that the files of secrets are still there.
const SECRETS_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Returns a number that is the same for all agents that see the same mounts and addresses, or 0 if it is unknown.
#[must_use]
pub fn machine_id() -> u64 {
    let Ok(boot) = fs::read("/proc/sys/kernel/random/boot_id") else { return 0 };
    let mut hasher = DefaultHasher::new();
    (boot, ["/proc/self/ns/net", "/proc/self/ns/mnt"].map(|path| fs::read_link(path).ok())).hash(&mut hasher);
    hasher.finish()
}

/// Returns the program of a resource, and the reason if it lacks its secrets. A resource can run on a node that lacks their files.
async fn prepare_with_fallback(
    service: &Service,
    context: &InstanceContext,
    users: Option<&[String]>,
) -> Result<(Program, Option<String>), ProcessEventKind> {
    match prepare(service, context, users).await {
        Err(ProcessEventKind::CannotRun(reason) | ProcessEventKind::Exited(reason)) => {
            Ok((prepare_without_secrets(service, context, users).await?, Some(reason)))
        }
        program => Ok((program?, None)),
    }
}

/// Returns whether the resource of a service is on this node, or why that is unknown. `root` has the folders of the instances.
pub(super) async fn probe(
    service: Arc<Service>,
    context: &InstanceContext,
    users: Option<&[String]>,
    root: PathBuf,
) -> Result<ProbeResult, String> {
    let result = match run_probe(&service, context, users).await {
        Ok(result) if result != ProbeResult::Present && context.requires_fencing => {
            hidden_user(service, root).await.map_or(Ok(result), Err)
        }
        result => result,
    };
    result.inspect_err(|why| tracing::warn!(service = %context.slot.service, why, "the probe has failed"))
}

/// Returns whether the resource agent or systemd finds a resource on this node.
///
/// In doubt, storage and resources with fencing count as present. Their probe has no result after an error that `stop`
/// would meet as well.
async fn run_probe(
    service: &Service,
    context: &InstanceContext,
    users: Option<&[String]>,
) -> Result<ProbeResult, String> {
    let message = definition::message(service);
    let Ok((program, secret_error)) = prepare_with_fallback(service, context, users).await else {
        return Ok(ProbeResult::Absent);
    };
    let is_strict = service.is_storage() || context.requires_fencing;
    let Some((argv, timeout)) = program::probe(&message, &program, is_strict) else { return Ok(ProbeResult::Absent) };
    let output = call(&argv, &program.environment.variables, "", timeout, None).await.ok();
    let code = output.as_ref().and_then(|output| output.code);
    let values =
        message.secrets.keys().filter_map(|name| program.environment.variables.get(&format!("OCF_RESKEY_{name}")));
    let stderr = output.map(|output| secrets::mask(&output.stderr, values)).unwrap_or_default();
    let is_unit = matches!(message.kind, Some(ServiceKind::Systemd(_)));
    let absence = if names_missing_program(&stderr) { ProbeResult::NotInstalled } else { ProbeResult::Absent };
    match (code, secret_error) {
        (Some(code), _) if PRESENT_CODES.contains(&code) => Ok(ProbeResult::Present),
        (Some(code), _) if NOT_INSTALLED.contains(&code) => Ok(ProbeResult::NotInstalled),
        // The secret of a later member may be on the storage of its group.
        (Some(STOPPED_CODE), _) if !service.is_storage() => Ok(absence),
        (_, Some(reason)) if is_strict => Err(reason),
        (Some(code), _) if ABSENT_CODES.contains(&code) => Ok(absence),
        (Some(code), _) if is_unit && code != i32::from(quorate_systemd::TEMPORARY_FAILURE) => Ok(ProbeResult::Absent),
        _ => {
            let end = code.map_or("no exit code".into(), |code| format!("exit code {code}"));
            let why = exit_reason(&stderr).map_or(end.clone(), |reason| format!("{end}: {reason}"));
            if is_strict && (is_unit || !matches!(code, None | Some(1))) {
                return Err(why);
            }
            tracing::warn!(service = %service.name, why, "the probe has failed");
            Ok(if is_strict { ProbeResult::Present } else { absence })
        }
    }
}

/// Returns a user of a resource's file system that the probe of the resource does not detect.
async fn hidden_user(service: Arc<Service>, root: PathBuf) -> Option<String> {
    spawn_blocking(move || unmount::hidden_user(&service, &root)).await.ok().flatten()
}

/// Waits until a readable secret of a service becomes unreadable. Otherwise, only a failover would reveal the loss.
pub(super) async fn await_loss_of_secret(service: &Service) {
    let mut was_readable = false;
    loop {
        let message = definition::message(service);
        let is_readable = matches!(spawn_blocking(move || secrets::read(&message)).await, Ok(Ok(_)));
        if std::mem::replace(&mut was_readable, is_readable) && !is_readable {
            return;
        }
        sleep(SECRETS_CHECK_INTERVAL).await;
    }
}

impl Unit {
    /// Ends the instance in the folder, and reports to the core when nothing is left. The connection to its runner
    /// stays until then.
    pub(super) async fn stop_leftover(self, _connection: Option<Instance>) {
        self.stop_earlier_run().await;
        self.report(ProcessEventKind::Exited("stopped on request".into())).await;
    }

    /// Stops a resource that a probe has found.
    pub(super) async fn stop_stray(self, start: StartInputs) {
        loop {
            self.stop_earlier_run().await;
            match self.launch_without_start(&start).await {
                Ok(instance) => return self.stop_leftover(Some(instance)).await,
                Err(reason) => self.report(ProcessEventKind::Stuck(format!("it cannot be stopped: {reason}"))).await,
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn launch_without_start(&self, start: &StartInputs) -> Result<Instance, String> {
        let (mut program, _) = prepare_with_fallback(&self.service, &start.context, start.users.as_deref())
            .await
            .map_err(|event| match event {
                ProcessEventKind::CannotRun(reason) | ProcessEventKind::Exited(reason) => reason,
                _ => String::new(),
            })?;
        if let Kind::Commands { start, says_begun, .. } = &mut program.kind {
            (*start, *says_begun) = (vec!["true".into()], false);
        }
        fencing_file::add_to_environment(&self.folder, &mut program);
        start.record.write(&self.folder).map_err(|reason| reason.to_string())?;
        let launch = Launch { run: RunId::new(), program, right: RightToRun::Forever, hook: None };
        Ok(Instance::launch(&self.folder, &start.runner, launch).await.map_err(|reason| reason.to_string())?.0)
    }
}
