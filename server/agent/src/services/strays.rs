//! Resources that run without an order of this agent: probes find them, and a runner stops them.

use std::{
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use quorate_core::{
    recovery::{ProbeResult, ProcessFactKind},
    types::service::Service,
};
use quorate_processes::{Instance, Kind, Launch, Program, Right, RunId, call};
use quorate_proto::v1::service::Kind as ServiceKind;
use tokio::{task::spawn_blocking, time::sleep};

use super::{
    fencing_file,
    installation::{NOT_INSTALLED, exit_reason, names_missing_program},
    launch::{Start, prepare, prepare_without_secrets},
    unit::{LOOK_AGAIN, Unit},
    unmount,
};
use crate::definition::{self, circumstances::Circumstances, program, secrets};

/// Exit codes of `monitor` for a resource that is there: running, promoted, failed as promoted, degraded.
const PRESENT: [i32; 5] = [0, 8, 9, 190, 191];
/// Exit code for a stopped resource.
const STOPPED: i32 = 7;
/// Exit codes for an absent resource: its parameters do not suit this node, or it is stopped.
const ABSENT: [i32; 2] = [2, STOPPED];

/// Pause before a probe without a result is repeated.
pub(super) const PROBE_PAUSE: Duration = Duration::from_secs(5);
/// Interval of the check that the files of secrets are still there.
const SECRETS_CHECK: Duration = Duration::from_secs(10);

/// Returns a number that is the same for all agents that see the same mounts and addresses, or 0 if it is unknown.
#[must_use]
pub fn machine() -> u64 {
    let Ok(boot) = fs::read("/proc/sys/kernel/random/boot_id") else { return 0 };
    let mut hasher = DefaultHasher::new();
    (boot, ["/proc/self/ns/net", "/proc/self/ns/mnt"].map(|path| fs::read_link(path).ok())).hash(&mut hasher);
    hasher.finish()
}

/// Returns the program of a resource, and the reason if it lacks its secrets. A resource can run on a node that lacks their files.
async fn prepare_anyway(
    service: &Service,
    about: &Circumstances,
    users: Option<&[String]>,
) -> Result<(Program, Option<String>), ProcessFactKind> {
    match prepare(service, about, users).await {
        Err(ProcessFactKind::Unfit(why) | ProcessFactKind::Gone(why)) => {
            Ok((prepare_without_secrets(service, about, users).await?, Some(why)))
        }
        program => Ok((program?, None)),
    }
}

/// Returns whether the resource of a service is on this node, or why that is unknown. `root` has the folders of the instances.
pub(super) async fn probe(
    service: Arc<Service>,
    about: &Circumstances,
    users: Option<&[String]>,
    root: PathBuf,
) -> Result<ProbeResult, String> {
    let result = match ask_resource(&service, about, users).await {
        Ok(result) if result != ProbeResult::Present && about.requires_fencing => {
            hidden_user(service, root).await.map_or(Ok(result), Err)
        }
        result => result,
    };
    result.inspect_err(|why| tracing::warn!(service = %about.slot.service, why, "the probe has failed"))
}

/// Returns whether the resource agent or systemd finds a resource on this node.
///
/// In doubt, storage and resources with fencing count as present. Their probe has no result after an error that `stop`
/// would meet as well.
async fn ask_resource(
    service: &Service,
    about: &Circumstances,
    users: Option<&[String]>,
) -> Result<ProbeResult, String> {
    let message = definition::message(service);
    let Ok((program, secret_error)) = prepare_anyway(service, about, users).await else {
        return Ok(ProbeResult::Absent);
    };
    let is_careful = service.is_storage() || about.requires_fencing;
    let Some((argv, limit)) = program::probe(&message, &program, is_careful) else { return Ok(ProbeResult::Absent) };
    let output = call(&argv, &program.environment.variables, "", limit, None).await.ok();
    let code = output.as_ref().and_then(|output| output.code);
    let values =
        message.secrets.keys().filter_map(|name| program.environment.variables.get(&format!("OCF_RESKEY_{name}")));
    let errors = output.map(|output| secrets::mask(&output.stderr, values)).unwrap_or_default();
    let is_unit = matches!(message.kind, Some(ServiceKind::Systemd(_)));
    let absence = if names_missing_program(&errors) { ProbeResult::NotInstalled } else { ProbeResult::Absent };
    match (code, secret_error) {
        (Some(code), _) if PRESENT.contains(&code) => Ok(ProbeResult::Present),
        (Some(code), _) if NOT_INSTALLED.contains(&code) => Ok(ProbeResult::NotInstalled),
        // The secret of a later member may be on the storage of its group.
        (Some(STOPPED), _) if !service.is_storage() => Ok(absence),
        (_, Some(why)) if is_careful => Err(why),
        (Some(code), _) if ABSENT.contains(&code) => Ok(absence),
        (Some(code), _) if is_unit && code != i32::from(quorate_systemd::TEMPORARY_FAILURE) => Ok(ProbeResult::Absent),
        _ => {
            let end = code.map_or("no exit code".into(), |code| format!("exit code {code}"));
            let why = exit_reason(&errors).map_or(end.clone(), |why| format!("{end}: {why}"));
            if is_careful && (is_unit || !matches!(code, None | Some(1))) {
                return Err(why);
            }
            tracing::warn!(service = %service.name, why, "the probe has failed");
            Ok(if is_careful { ProbeResult::Present } else { absence })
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
        sleep(SECRETS_CHECK).await;
    }
}

impl Unit {
    /// Ends the instance in the folder, and reports to the core when nothing is left. The connection to its runner
    /// stays until then.
    pub(super) async fn end_leftover(self, _connection: Option<Instance>) {
        self.make_room().await;
        self.tell(ProcessFactKind::Gone("stopped on request".into())).await;
    }

    /// Stops a resource that a probe has found.
    pub(super) async fn clean(self, start: Start) {
        loop {
            self.make_room().await;
            match self.launch_without_start(&start).await {
                Ok(instance) => return self.end_leftover(Some(instance)).await,
                Err(why) => self.tell(ProcessFactKind::Stuck(format!("it cannot be stopped: {why}"))).await,
            }
            sleep(LOOK_AGAIN).await;
        }
    }

    async fn launch_without_start(&self, start: &Start) -> Result<Instance, String> {
        let (mut program, _) =
            prepare_anyway(&self.service, &start.about, start.users.as_deref()).await.map_err(|fact| match fact {
                ProcessFactKind::Unfit(why) | ProcessFactKind::Gone(why) => why,
                _ => String::new(),
            })?;
        if let Kind::Commands { start, says_begun, .. } = &mut program.kind {
            (*start, *says_begun) = (vec!["true".into()], false);
        }
        fencing_file::announce(&self.folder, &mut program);
        start.record.write(&self.folder).map_err(|why| why.to_string())?;
        let launch = Launch { run: RunId::new(), program, right: Right::Forever, hook: None };
        Ok(Instance::launch(&self.folder, &start.runner, launch).await.map_err(|why| why.to_string())?.0)
    }
}
