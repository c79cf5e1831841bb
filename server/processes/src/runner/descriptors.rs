//! Closes the inherited file descriptors that the runner must not keep.
//!
//! Descriptors that the agent opened are closed when the runner is executed. Descriptors that the agent inherited may
//! stay open, and a lock or a pipe among them would be held for as long as the service runs. Safe code cannot close a
//! descriptor that it did not open. So the runner marks them close-on-exec, and executes itself again. An agent marks
//! its own descriptors at its start, which spares its runners this step.

use std::{env, fs, io, os::unix::process::CommandExt as _, process::Command};

/// Environment variable that is set for the second execution, so that there is no third.
const REEXEC_VARIABLE: &str = "QUORATE_RUNNER_ALONE";
/// Expected number of open descriptors: stdin, stdout, stderr, and the one that lists them.
const EXPECTED_FDS: usize = 4;

/// Marks all descriptors except stdin, stdout and stderr as close-on-exec. Call it from a program's `main` before any
/// thread starts.
pub fn set_close_on_exec() {
    close_fds::set_fds_cloexec(3, &[]);
}

/// Closes all descriptors except stdin, stdout and stderr. Returns at once if there are no others. Otherwise the
/// process executes itself again, and the call returns there.
pub(super) fn close_inherited() -> io::Result<()> {
    if env::var_os(REEXEC_VARIABLE).is_some() || fs::read_dir("/proc/self/fd")?.count() <= EXPECTED_FDS {
        return Ok(());
    }
    set_close_on_exec();
    let mut arguments = env::args_os();
    let name = arguments.next().unwrap_or_default();
    Err(Command::new("/proc/self/exe").arg0(name).args(arguments).env(REEXEC_VARIABLE, "1").exec())
}
