//! The reasons that the core gets for the end of an instance, and for a failed stop.

use std::path::Path;

use quorate_core::{
    recovery::{MAX_WHY, ProcessFactKind},
    types::service::Service,
};
use quorate_processes::{CONFIRMATION_FILE, End, Event, Exit, StopOutcome, UNAVAILABLE, Why};
use quorate_proto::v1::{self, service::Kind};

use crate::definition::{self, ocf};

/// Reason of an instance whose runner has died.
pub(super) const RUNNER_KILLED: &str = "its runner was killed";
/// Reason of an instance that waits for the end of its last run.
pub(super) const EARLIER: &str = "an earlier run of it has not ended";

/// Returns the reason why an instance does not end, if the event gives one.
pub(super) fn stop_failure(event: &Event, service: &Service, folder: &Path) -> Option<String> {
    match event {
        // The stop of a file system succeeds when its last user is gone.
        Event::NotKilled(why) if definition::mount_point(service).is_some() => {
            Some(format!("it cannot be stopped: {why}"))
        }
        Event::NotKilled(why) => Some(with_hint(format!("it cannot be stopped: {why}"), folder)),
        Event::Stuck { pid } => Some(format!("process {pid} is still there although it was killed")),
        _ => None,
    }
}

/// Adds the remedy to the text of a failed stop, if a report has room for all of it.
pub(super) fn with_hint(text: String, folder: &Path) -> String {
    let long =
        format!("{text}; if you are sure that it has ended, create {} there", folder.join(CONFIRMATION_FILE).display());
    if EARLIER.len() + ": ".len() + long.len() <= MAX_WHY { long } else { text }
}

/// Translates the end of an instance for the core.
pub(super) fn end_fact(end: &End) -> ProcessFactKind {
    let unfit = [i32::from(UNAVAILABLE), ocf::NOT_INSTALLED].map(|code| Some(Exit::Code(code)));
    match end.why {
        Why::Lapsed => ProcessFactKind::Lapsed,
        Why::StartFailed(_) if unfit.contains(&end.exit) => ProcessFactKind::Unfit(in_words(end)),
        _ => ProcessFactKind::Gone(in_words(end)),
    }
}

/// Returns whether the runner has killed an instance that it had asked to stop.
pub(super) fn was_killed(end: &End, service: &v1::Service) -> bool {
    const SIGKILL: i32 = 9;
    end.stop == Some(StopOutcome::Killed)
        || matches!(service.kind, Some(Kind::Program(_)))
            && matches!(end.why, Why::Stopped | Why::Lapsed)
            && end.exit == Some(Exit::Signal(SIGKILL))
            && !service.stop_signal.ends_with("KILL")
}

/// Describes how an instance ended.
fn in_words(end: &End) -> String {
    let exit = end.exit.map(|exit| exit.to_string());
    let why = match &end.why {
        Why::Exited => exit.unwrap_or_else(|| "the program ended".to_owned()),
        Why::StartFailed(why) => why.clone(),
        Why::Stopped => "stopped on request".to_owned(),
        Why::Lapsed => "its quorum grant had expired".to_owned(),
        Why::Orphaned => "stopped because its agent was gone".to_owned(),
        Why::Terminated => "its runner was asked to stop".to_owned(),
        Why::RunnerDied => RUNNER_KILLED.to_owned(),
    };
    match &end.stop {
        Some(StopOutcome::Failed(stop)) => format!("{why}; its stop command failed: {stop}"),
        _ => why,
    }
}
