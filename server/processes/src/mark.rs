//! Marks by which the processes of a run are found after their runner was killed.
//!
//! A daemon may overwrite its environment, as for a process title. So the run is also in the soft limit of file locks, which every
//! descendant inherits and Linux does not enforce.

use std::fs;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::launch::{RUN_VARIABLE, RunId};

/// Returns a limit from 2^62 to 2^63 that stands for a run.
fn lock_limit(run: RunId) -> u64 {
    run.0.as_u64_pair().1 & ((1 << 62) - 1) | 1 << 62
}

/// Marks this process and its future descendants. With a finite hard limit, only the environment marks them.
pub(crate) fn set(run: RunId) {
    let _ = setrlimit(Resource::Locks, Rlimit { current: Some(lock_limit(run)), ..getrlimit(Resource::Locks) });
}

/// Returns whether a process has a mark of this run. Only root can read the environment of other users' processes.
pub(crate) fn is_marked(pid: i32, run: RunId) -> bool {
    let (variable, limit) = (format!("{RUN_VARIABLE}={run}"), lock_limit(run).to_string());
    fs::read(format!("/proc/{pid}/environ"))
        .is_ok_and(|environment| environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes()))
        || fs::read_to_string(format!("/proc/{pid}/limits")).is_ok_and(|limits| limits.contains(&limit))
}
