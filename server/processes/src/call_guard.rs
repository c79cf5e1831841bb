//! The guard of a call: a process that kills its process group when the agent ends, or stops extending a deadline (F2).

use std::{
    io,
    process::{ExitCode, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, getpid, kill_process_group};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
    time::sleep,
};

use crate::{call::GroupGuard, moment::Moment};

/// Interval at which the deadline is sent.
const SEND_INTERVAL: Duration = Duration::from_millis(50);
/// Time for the first deadline to arrive.
const FIRST_DEADLINE_TIMEOUT: Duration = Duration::from_secs(1);

/// A running guard. Its process group is killed when it is dropped.
#[derive(Debug)]
pub struct CallGuard {
    group: GroupGuard,
    child: Child,
}

impl CallGuard {
    /// Starts `program word`, which must call [`main`].
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start(program: &str, subcommand: &str) -> io::Result<Self> {
        let child = Command::new(program)
            .arg(subcommand)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()?;
        Ok(Self { group: GroupGuard::of(&child), child })
    }

    /// Returns the process group in which the call must run.
    #[must_use]
    pub fn group(&self) -> Option<Pid> {
        self.group.0
    }

    /// Sends the current deadline periodically. Returns when the guard has ended.
    pub async fn extend(&mut self, deadline: impl Fn() -> Moment) {
        while let Some(stdin) = &mut self.child.stdin {
            let line = format!("{}\n", deadline().0);
            if stdin.write_all(line.as_bytes()).await.is_err() {
                return;
            }
            sleep(SEND_INTERVAL).await;
        }
    }
}

/// Runs the guard, which reads its deadlines from standard input. Returns only if it leads no process group.
pub fn main() -> ExitCode {
    let (sender, deadlines) = mpsc::channel();
    // Without the thread, the channel closes and the call ends.
    let _ = thread::Builder::new().spawn(move || {
        io::stdin().lines().map_while(|line| line.ok()?.parse().ok()).try_for_each(|nanos| sender.send(Moment(nanos)))
    });
    let mut wait = FIRST_DEADLINE_TIMEOUT;
    while let Ok(deadline) = deadlines.recv_timeout(wait) {
        // A guard that starts late first reads outdated deadlines.
        wait = deadline.until(Moment::now()).max(SEND_INTERVAL / 2);
    }
    let _ = kill_process_group(getpid(), Signal::KILL);
    ExitCode::FAILURE
}
