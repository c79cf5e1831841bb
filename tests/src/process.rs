//! A process under test, with its output in a file. It can be signalled and awaited, and never outlives the test.

use std::{
    fs::{self, OpenOptions},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::wait::{MAX_WAIT, wait_for};

/// A running process; killed when this is dropped. (When the test run itself is killed, `--die-with-parent` does it.)
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
}

impl Process {
    /// Starts the process, and appends its output to `log`.
    pub(crate) fn start(command: &mut Command, log: &Path) -> Self {
        let file = || OpenOptions::new().create(true).append(true).open(log).expect("the log can be written");
        command.stdin(Stdio::null()).stdout(file()).stderr(file());
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("QUORATE_")) {
            command.env_remove(name);
        }
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?} cannot be started: {error}"));
        Self { child }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).expect("a process id");
        kill_process(pid, signal).unwrap_or_else(|error| panic!("{signal:?} to {pid:?}: {error}"));
    }

    pub(crate) fn try_wait(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("the process can be waited for")
    }

    /// Waits until the process has ended.
    pub(crate) async fn exit(&mut self, name: &str) -> ExitStatus {
        let description = format!("the end of {name} (process {})", self.pid());
        wait_for(description, MAX_WAIT, async || self.try_wait().ok_or("it still runs")).await
    }

    /// Kills the process at once.
    pub(crate) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns the processes whose environment has all these entries, each written `NAME=value`.
pub(crate) fn with_environment(variables: &[String]) -> impl Iterator<Item = Pid> {
    fs::read_dir("/proc").expect("/proc can be read").flatten().filter_map(move |entry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let environment = fs::read(entry.path().join("environ")).ok()?;
        let is_set = |variable: &String| environment.split(|byte| *byte == 0).any(|set| set == variable.as_bytes());
        variables.iter().all(is_set).then_some(pid)
    })
}

/// Kills the processes whose environment has this entry. Finds all of them first, so that they end together.
pub(crate) fn kill_with_variable(variable: String) {
    let pids: Vec<Pid> = with_environment(&[variable]).collect();
    for pid in pids {
        // The process may have ended meanwhile.
        let _ = kill_process(pid, Signal::KILL);
    }
}
