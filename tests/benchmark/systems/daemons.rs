//! Runs daemons such as Corosync and Serf as members, and reads their membership from their logs.
//!
//! A daemon logs a new membership just before it notifies its clients. So a client would see the change slightly later
//! than measured here, and no process but the daemon takes part.

use std::{
    fs::{File, OpenOptions},
    io::Write,
    path::PathBuf,
    process::Stdio,
    time::{Duration, Instant},
};

use quorate_tests::Lab;
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, BufReader},
    process::{Child, Command},
};

use super::{Group, tail};
use crate::member_counts::MemberCounts;

/// Interval of the checks whether a killed daemon is gone.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Running daemons.
pub(super) struct Daemons {
    started: Instant,
    counts: Vec<MemberCounts>,
    children: Vec<Child>,
    lab: Lab,
    folder: TempDir,
}

impl Daemons {
    /// Starts a daemon on each node of a `Lab`, all together. `command` creates the command of a node. A clone of
    /// `parse` gets each line of a log, and returns the member count if the line reports it. The output is also stored
    /// in the folder.
    ///
    /// # Errors
    /// When a daemon cannot be started.
    pub(super) fn start(
        lab: Lab,
        folder: TempDir,
        command: impl Fn(&Lab, usize) -> std::process::Command,
        parse: impl FnMut(&str) -> Option<usize> + Clone + Send + 'static,
    ) -> Result<Self, String> {
        let (counts, children) = (Vec::new(), Vec::new());
        let mut daemons = Self { started: Instant::now(), counts, children, lab, folder };
        for node in 1..=daemons.lab.size() {
            let mut command = Command::from(command(&daemons.lab, node));
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
            let mut child = command.spawn().map_err(|error| format!("{command:?} cannot be started: {error}"))?;
            let counts = MemberCounts::default();
            let log = daemons.log(node);
            follow(child.stdout.take(), &log, parse.clone(), &counts)?;
            follow(child.stderr.take(), &log, parse.clone(), &counts)?;
            daemons.children.push(child);
            daemons.counts.push(counts);
        }
        Ok(daemons)
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.path().join(format!("{node}.log"))
    }
}

impl Group for Daemons {
    fn started(&self) -> Instant {
        self.started
    }

    fn member_counts(&self) -> &[MemberCounts] {
        &self.counts
    }

    fn pid(&self, node: usize) -> u32 {
        self.children[node - 1].id().unwrap_or_default()
    }

    fn kill(&mut self, node: usize) {
        // The kill fails only when the daemon has ended by itself.
        let _ = self.children[node - 1].start_kill();
    }

    fn cut(&mut self, node: usize) {
        self.lab.unplug(0, node);
    }

    fn log_tail(&self, node: usize) -> String {
        tail(&self.log(node))
    }
}

impl Drop for Daemons {
    /// Kills all daemons before the namespaces are removed.
    fn drop(&mut self) {
        for child in &mut self.children {
            let _ = child.start_kill();
        }
        for child in &mut self.children {
            while matches!(child.try_wait(), Ok(None)) {
                std::thread::sleep(POLL_INTERVAL);
            }
        }
    }
}

/// Reads a daemon's output until the daemon ends.
fn follow(
    output: Option<impl AsyncRead + Send + Unpin + 'static>,
    log: &PathBuf,
    mut parse: impl FnMut(&str) -> Option<usize> + Send + 'static,
    counts: &MemberCounts,
) -> Result<(), String> {
    let opened = OpenOptions::new().create(true).append(true).open(log);
    let mut log: File = opened.map_err(|error| format!("{}: {error}", log.display()))?;
    let counts = counts.clone();
    let mut lines = BufReader::new(output.ok_or("a daemon without output")?).lines();
    tokio::spawn(async move {
        while let Ok(Some(line)) = lines.next_line().await {
            if let Some(count) = parse(&line) {
                counts.record(count);
            }
            // The log serves only for diagnosis, so write errors are ignored.
            let _ = writeln!(log, "{line}");
        }
    });
    Ok(())
}
