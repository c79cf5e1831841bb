//! Makes this process die with its parent process.

use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};

use crate::error::AgentError;

/// Has the kernel kill this process when its parent ends, however that ends.
///
/// # Errors
/// If the parent is not the process `pid`, which means that `pid` has already ended.
pub fn die_with(pid: i32) -> Result<(), AgentError> {
    set_parent_process_death_signal(Some(Signal::KILL))
        .map_err(|error| AgentError::Runtime(format!("cannot tie this process to its parent: {error}")))?;
    // The signal covers only an end of the parent from here on. The parent may have ended before.
    if getppid().map(Pid::as_raw_pid) == Some(pid) {
        return Ok(());
    }
    Err(AgentError::Runtime(format!("the parent is not process {pid}")))
}
