//! Calls of fence agents. An agent reads `key=value` lines. Exit code 0 is success; for `status`, 0 is on and 2 is off.

use std::{collections::BTreeMap, io, time::Duration};

use quorate_agent_definition::{device, secrets};
use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_core::wire::{FenceAction, FenceJob, FenceResult};
use quorate_processes::{CallOutput, Moment, call, call_guard::CallGuard};
use quorate_proto::v1;
use rustix::process::Pid;
use tokio::task::spawn_blocking;

use super::metadata;

/// The subcommand that guards a call of a fence agent.
pub const CALL_GUARD_COMMAND: &str = "call-guard";
/// Time for an extension of the right to act to reach the guard.
const GUARD_SLACK: Duration = Duration::from_millis(500);
/// Timeout for the metadata of a fence agent.
const METADATA_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of characters of a fence agent's error message.
const MAX_ERROR_CHARS: usize = 200;

/// Returns the metadata of a fence agent on this node; none if they cannot be read.
///
/// # Errors
/// The agent cannot be started.
pub async fn describe(definition: &v1::FenceDevice) -> Result<Option<v1::ServiceAgent>, String> {
    let output = execute(definition, "action=metadata\n", METADATA_TIMEOUT, None).await?;
    Ok(metadata::read(&definition.agent, &output.stdout))
}

/// Runs a job. `right` returns the present end of the right to act (F2).
pub(super) async fn run(job: &FenceJob, right: impl Fn() -> Moment) -> Result<FenceResult, String> {
    let (definition, target) = (device::message(&job.device), job.target.as_str());
    let action = match job.action {
        FenceAction::Off => "off",
        FenceAction::Status => "status",
        // Only agents that switch power offer `reboot`. Any other would give a running node its storage back.
        FenceAction::On
            if describe(&definition)
                .await?
                .is_some_and(|agent| agent.actions.iter().any(|supported| supported.name == "reboot")) =>
        {
            "on"
        }
        FenceAction::On => {
            return Err(
                "its metadata list no `reboot`, so it may cut access instead of power: the node stays off".into()
            );
        }
    };
    let files = definition.secrets.clone();
    let secrets =
        spawn_blocking(move || secrets::read_files(&files, "")).await.map_err(|error| error.to_string())??;
    if let Some((name, _)) = secrets.iter().find(|(_, value)| !device::is_one_line(value)) {
        return Err(format!("the secret {name} has several lines"));
    }
    let parameters = BTreeMap::from_iter(definition.parameters.iter().chain(&secrets));
    let mut lines: Vec<_> = parameters.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
    lines.extend(definition.plugs.get(target).map(|plug| format!("plug={plug}\n")));
    lines.push(format!("nodename={target}\naction={action}\n"));
    if right() <= Moment::now() {
        return Err("the member has no quorum".into());
    }
    let (input, timeout) = (lines.concat(), job.device.timeout);
    let output = if job.action == FenceAction::Off {
        // A call that outlives a frozen or killed agent could hit a node that has returned meanwhile.
        let mut guard = CallGuard::start(OWN_PROGRAM, CALL_GUARD_COMMAND)
            .map_err(|error| format!("cannot guard the call: {error}"))?;
        tokio::select! {
            output = execute(&definition, &input, timeout, guard.group()) => output,
            () = guard.extend(|| right().after(GUARD_SLACK)) => Err("the member has lost quorum".into()),
        }
    } else {
        execute(&definition, &input, timeout, None).await
    };
    let output = output.map_err(|error| format!("`{action}`: {error}"))?;
    match (job.action, output.code) {
        (FenceAction::Off, Some(0)) | (FenceAction::Status, Some(2)) => Ok(FenceResult::Off),
        (_, Some(0)) => Ok(FenceResult::On),
        _ => {
            let passwords =
                parameters.into_iter().filter(|(key, _)| secrets.contains_key(*key) || key.contains("pass"));
            Err(format!("`{action}` {}", describe_failure(&output, passwords.map(|(_, value)| value))))
        }
    }
}

async fn execute(
    definition: &v1::FenceDevice,
    input: &str,
    timeout: Duration,
    group: Option<Pid>,
) -> Result<CallOutput, String> {
    // By the second variable, fence agents switch their own limits of a few seconds off, so that only `timeout` counts.
    let variables = [("PYTHONWARNINGS", "ignore"), ("PCMK_service", "pacemaker-fenced")];
    let (program, variables) =
        ([device::program(definition)], variables.map(|(name, value)| (name.into(), value.into())).into());
    call(&program, &variables, input, timeout, group).await.map_err(|error| match error.kind() {
        io::ErrorKind::TimedOut => format!("no answer within {}", humantime::format_duration(timeout)),
        _ => format!("cannot run {}: {error}", program[0]),
    })
}

/// Describes the exit of a fence agent, with its last message. Passwords are masked, since every reader of the status
/// sees the text.
fn describe_failure<'a>(output: &CallOutput, passwords: impl Iterator<Item = &'a String>) -> String {
    let exit = output.code.map_or("was killed".into(), |code| format!("exited with {code}"));
    let mut lines = output.stdout.lines().chain(output.stderr.lines()).map(str::trim);
    let Some(last) = lines.rfind(|line| !line.is_empty() && !line.contains("Please use '-h'")) else { return exit };
    let last = secrets::mask(last, passwords);
    // Drop the timestamp before the log level: it would make each repetition look like a change.
    let last = last.split_once("ERROR: ").map_or(last.as_str(), |(_, message)| message);
    format!("{exit}: {}", last.chars().take(MAX_ERROR_CHARS).collect::<String>())
}
