//! The reasons that the core gets for the end of an instance, and for a failed stop.

use std::path::Path;

use quorate_agent_definition::{self as definition, ocf};
use quorate_core::{
    recovery::{MAX_REASON_BYTES, ProcessEventKind},
    types::service::Service,
};
use quorate_processes::{CONFIRMATION_FILE, EndRecord, Event, Exit, StopOutcome, StopReason, UNAVAILABLE};
use quorate_proto::v1::{self, service::Kind};

/// Reason of an instance whose runner has died.
pub(super) const RUNNER_KILLED: &str = "its runner was killed";
/// Reason of an instance that waits for the end of its last run.
pub(super) const EARLIER_RUN_ALIVE: &str = "an earlier run of it has not ended";

/// Returns the reason why an instance does not end, if the event gives one.
pub(super) fn stop_failure(event: &Event, service: &Service, folder: &Path) -> Option<String> {
    match event {
        // The stop of a file system succeeds when its last user is gone.
        Event::NotKilled(reason) if definition::mount_point(service).is_some() => {
            Some(format!("it cannot be stopped: {reason}"))
        }
        Event::NotKilled(reason) => Some(with_hint(format!("it cannot be stopped: {reason}"), folder)),
        Event::Stuck { pid } => Some(format!("process {pid} is still there although it was killed")),
        _ => None,
    }
}

/// Adds the remedy to the text of a failed stop, if a report has room for all of it.
pub(super) fn with_hint(text: String, folder: &Path) -> String {
    let hinted =
        format!("{text}; if you are sure that it has ended, create {} there", folder.join(CONFIRMATION_FILE).display());
    if EARLIER_RUN_ALIVE.len() + ": ".len() + hinted.len() <= MAX_REASON_BYTES { hinted } else { text }
}

/// Translates the end of an instance for the core.
pub(super) fn end_event(end: &EndRecord) -> ProcessEventKind {
    let cannot_run_codes = [i32::from(UNAVAILABLE), ocf::NOT_INSTALLED].map(|code| Some(Exit::Code(code)));
    match end.why {
        StopReason::Lapsed => ProcessEventKind::RightExpired,
        StopReason::StartFailed(_) if cannot_run_codes.contains(&end.exit) => {
            ProcessEventKind::CannotRun(describe_end(end))
        }
        _ => ProcessEventKind::Exited(describe_end(end)),
    }
}

/// Returns whether the runner has killed an instance that it had asked to stop.
pub(super) fn was_killed(end: &EndRecord, service: &v1::Service) -> bool {
    const SIGKILL: i32 = 9;
    end.stop == Some(StopOutcome::Killed)
        || matches!(service.kind, Some(Kind::Program(_)))
            && matches!(end.why, StopReason::Stopped | StopReason::Lapsed)
            && end.exit == Some(Exit::Signal(SIGKILL))
            && !service.stop_signal.ends_with("KILL")
}

/// Describes how an instance ended.
fn describe_end(end: &EndRecord) -> String {
    let exit = end.exit.map(|exit| exit.to_string());
    let reason = match &end.why {
        StopReason::Exited => exit.unwrap_or_else(|| "the program ended".to_owned()),
        StopReason::StartFailed(reason) => reason.clone(),
        StopReason::Stopped => "stopped on request".to_owned(),
        StopReason::Lapsed => "its quorum grant had expired".to_owned(),
        StopReason::Orphaned => "stopped because its agent was gone".to_owned(),
        StopReason::Terminated => "its runner was asked to stop".to_owned(),
        StopReason::RunnerDied => RUNNER_KILLED.to_owned(),
    };
    match &end.stop {
        Some(StopOutcome::Failed(stop)) => format!("{reason}; its stop command failed: {stop}"),
        _ => reason,
    }
}
