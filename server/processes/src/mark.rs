//! Marks by which the processes of a run are found after their runner was killed.
//!
//! A daemon may overwrite its environment, as for a process title. So the run is also in the soft limit of file locks, which every
//! descendant inherits and Linux does not enforce.

use std::ffi::OsStr;

use procfs::process::{LimitValue, Process};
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
    let Ok(process) = Process::new(pid) else { return false };
    let variable = process.environ().ok().and_then(|mut environment| environment.remove(OsStr::new(RUN_VARIABLE)));
    let limit = || process.limits().map(|limits| limits.max_file_locks.soft_limit);
    variable.is_some_and(|value| value == *run.to_string())
        || matches!(limit(), Ok(LimitValue::Value(limit)) if limit == lock_limit(run))
}
