//! Checks that a node has everything that a resource agent needs.

use std::time::Duration;

use quorate_agent_definition::{self as definition, program};
use quorate_core::{recovery::ProcessEventKind, types::service::Service};
use quorate_processes::{Program, call};
use quorate_proto::v1::service::Kind as ServiceKind;

/// Exit codes of `monitor` that rule out the resource on this node: not installed, or no program to run.
pub(super) const NOT_INSTALLED: [i32; 3] = [5, 126, 127];
/// Timeout of the installation check, which delays a start.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// Fails if a resource agent with fencing lacks something on this node. Its `stop` would fail after a start, and hold the instance here.
pub(super) async fn check_installation(service: &Service, program: &Program) -> Result<(), ProcessEventKind> {
    let message = definition::message(service);
    let is_due = program.strict_stop && service.safeguards.probe && matches!(message.kind, Some(ServiceKind::Ocf(_)));
    let Some((argv, timeout)) = program::probe(&message, program, true).filter(|_| is_due) else { return Ok(()) };
    match call(&argv, &program.environment.variables, "", timeout.min(CHECK_TIMEOUT), None).await {
        Ok(output) if output.code.is_some_and(|code| NOT_INSTALLED.contains(&code)) => {
            let reason = exit_reason(&output.stderr).map(|reason| format!(": {reason}")).unwrap_or_default();
            Err(ProcessEventKind::CannotRun(format!("its resource agent lacks something on this node{reason}")))
        }
        _ => Ok(()),
    }
}

/// Returns the last reason that a resource agent has given.
pub(super) fn exit_reason(errors: &str) -> Option<&str> {
    errors.lines().rev().find_map(|line| line.strip_prefix("ocf-exit-reason:"))
}

/// Returns whether `check_binary` of the resource agents has failed. In a probe it reports the resource as stopped.
pub(super) fn names_missing_program(errors: &str) -> bool {
    exit_reason(errors).is_some_and(|reason| reason.starts_with("Setup problem: couldn't find command"))
}
