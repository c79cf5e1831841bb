//! Record that outlives a runner: its own process, and the process that it started.

use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::{
    launch::{Launch, RunId},
    process::ProcessId,
    program::Kind,
};

/// Record that a runner writes before it starts its service, and again afterwards.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RunRecord {
    pub run: RunId,
    /// Boot id of the machine. In another boot, the same process ids belong to other processes.
    pub boot: String,
    pub runner: ProcessId,
    pub service: Option<ProcessId>,
    /// The launch of a service with commands, so that their effects can be undone later.
    #[serde(default)]
    pub launch: Option<Box<Launch>>,
}

impl RunRecord {
    /// Returns the run record of this process, which is about to start a service.
    pub(crate) fn new(launch: &Launch) -> io::Result<Self> {
        let has_commands = matches!(launch.program.kind, Kind::Commands { .. });
        Ok(Self {
            launch: has_commands.then(|| Box::new(launch.clone())),
            ..Self::of_runner(launch.run, ProcessId::current()?)?
        })
    }

    /// Returns the part of the run record that is known without the folder.
    pub(crate) fn of_runner(run: RunId, runner: ProcessId) -> io::Result<Self> {
        Ok(Self { run, boot: boot_id()?, runner, service: None, launch: None })
    }

    /// Whether the record is from this boot, so that its processes can still exist.
    pub(crate) fn is_of_this_boot(&self) -> bool {
        boot_id().is_ok_and(|boot| boot == self.boot)
    }

    pub(crate) fn has_runner(&self) -> bool {
        self.is_of_this_boot() && self.runner.is_alive()
    }
}

/// Returns the kernel's id of this boot.
pub(crate) fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    impl RunRecord {
        /// Returns the record of a new run whose runner is this process.
        pub(crate) fn of_this_process() -> Self {
            Self::of_runner(RunId::new(), ProcessId::current().unwrap()).unwrap()
        }
    }

    #[test]
    fn runner_of_another_boot_is_not_alive() {
        let mut record = RunRecord::of_this_process();
        assert!(record.has_runner());
        record.boot.push('x');
        assert!(!record.has_runner());
    }
}
