//! The record of the runner's children that have left its session. `su -` and others reset all marks, so nothing else would lead to such a
//! daemon after the runner was killed.

use std::{io, thread::sleep, time::Duration};

use super::thread::thread;
use crate::{
    folder::Folder,
    launch::RunId,
    process::{ProcessId, Stat, own_children},
};

/// Time between two readings. The kernel does not notify a subreaper of a new child.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Starts the thread that keeps the record.
pub(super) fn start_recorder(folder: Folder, run: RunId) -> io::Result<()> {
    let session = rustix::process::getpid().as_raw_pid();
    thread("daemons", move || {
        let mut recorded: Vec<ProcessId> = Vec::new();
        loop {
            sleep(POLL_INTERVAL);
            let daemons: Vec<_> =
                own_children().iter().filter(|child| child.session != session).map(Stat::id).collect();
            if daemons != recorded && folder.is_working_folder() && folder.write_daemons(run, &daemons).is_ok() {
                recorded = daemons;
            }
        }
    })
}
