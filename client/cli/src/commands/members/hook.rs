//! Runs a command for each change of members, one after the other. A change counts as handled when its command has succeeded.

use std::ffi::OsString;
use std::io::Write as _;
use std::path::PathBuf;

use futures_util::StreamExt;
use quorate::v1::{self, CauseKind, SnapshotReason, watch_membership_response::Message};
use quorate::{MembershipWatchOptions, Reason};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use super::cursor_file::CursorFile;
use crate::app::App;
use crate::failure::Failure;
use crate::formatting::view_id;
use crate::job::check_executable;
use crate::signals::{Signals, exit_code, keep_exit_codes};
use crate::watch::with_warnings;
use crate::{files, json};

/// Runs until a signal comes, or the command fails.
pub async fn run(app: &App, file: PathBuf, command: &[OsString]) -> Result<(), Failure> {
    check_executable(command).map_err(|error| Failure::cannot_run(command, &error))?;
    keep_exit_codes()?;
    let (mut file, mut signals) = (CursorFile::open(file)?, Signals::install()?);
    let open = |file: &CursorFile| {
        let watch = app.client.watch_membership(MembershipWatchOptions::new().cursor(file.cursor()))?;
        Ok::<_, Failure>(with_warnings(watch, app.out.format()))
    };
    let mut watch = open(&file)?;
    loop {
        let v1::WatchMembershipResponse { cursor, message, .. } = tokio::select! {
            _ = signals.next() => return Ok(()),
            Some(response) = watch.next() => response.map_err(|error| match error.reason() {
                Some(Reason::BadCursor) => Failure::Advised { error, advice: "check --cursor-file, or remove that file to start anew" },
                _ => error.into(),
            })?,
        };
        let change = match message {
            Some(Message::View(view)) => Some(view),
            Some(Message::Snapshot(snapshot)) => match snapshot.reason() {
                SnapshotReason::Start => snapshot.view.map(with_all_joined),
                // The command was slow. The history has more than the buffer of a stream.
                SnapshotReason::Lagged => {
                    watch = open(&file)?;
                    continue;
                }
                SnapshotReason::HistoryDropped => {
                    let text = "the agent does not have the views since the last change, so the command gets their sum";
                    app.out.warn("history_dropped", text);
                    None
                }
                _ => None,
            },
            _ => None,
        };
        let mut interruption = None;
        if let Some(view) = change.filter(|view| !names(view, |kind| kind != CauseKind::Interrupted).is_empty()) {
            interruption = run_once(command, &view, &mut signals).await?;
        }
        file.save(cursor)?;
        if interruption.is_some() {
            return Ok(());
        }
    }
}

/// Returns the first view of a reader, for whom all members are new.
fn with_all_joined(view: v1::View) -> v1::View {
    let joined = |member: &v1::Member| v1::Cause {
        kind: CauseKind::Joined.into(),
        node_name: member.node_name.clone(),
        text: format!("{} joined", member.node_name),
        ..<_>::default()
    };
    let transition = v1::Transition { causes: view.members.iter().map(joined).collect(), ..<_>::default() };
    v1::View { transition: Some(transition), ..view }
}

/// Returns the nodes with these kinds of causes, separated by spaces.
fn names(view: &v1::View, is_selected: impl Fn(CauseKind) -> bool) -> String {
    let causes = view.transition.iter().flat_map(|transition| &transition.causes);
    Vec::from_iter(causes.filter(|cause| is_selected(cause.kind())).map(|cause| cause.node_name.as_str())).join(" ")
}

/// Runs the command for one view. Returns the last signal that was passed on to it.
async fn run_once(command: &[OsString], view: &v1::View, signals: &mut Signals) -> Result<Option<Signal>, Failure> {
    use CauseKind::{Evicted, Joined, Left, Lost, Restarted, Returned, Unresponsive};
    let input = files::temporary(|file| writeln!(file, "{}", serde_json::to_string(&json::View::from(view))?))?;
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .env("QUORATE_VIEW", view_id(view.id.as_ref()))
        .env("QUORATE_MEMBERS", Vec::from_iter(view.members.iter().map(|member| member.node_name.as_str())).join(" "))
        .env("QUORATE_JOINED", names(view, |kind| matches!(kind, Joined | Returned | Restarted)))
        .env("QUORATE_DEPARTED", names(view, |kind| matches!(kind, Lost | Left | Evicted | Unresponsive)))
        .stdin(input)
        .spawn()
        .map_err(|error| Failure::cannot_run(command, &error))?;
    let pid = child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
    let mut interruption = None;
    loop {
        tokio::select! {
            biased;
            signal = signals.next() => {
                interruption = Some(signal);
                // The command may have ended meanwhile.
                let _ = pid.map(|pid| kill_process(pid, signal));
            }
            status = child.wait() => return match exit_code(status?) {
                0 => Ok(interruption),
                code => Err(Failure::Command(code)),
            },
        }
    }
}
