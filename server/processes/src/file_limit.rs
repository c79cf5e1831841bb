//! The soft limit of open files. The agent raises it for itself alone: `select(2)` fails above descriptor 1023.

use std::{io, sync::OnceLock};

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit, setrlimit};

/// The limit with which this process was started; set when the limit is raised.
static ORIGINAL: OnceLock<Rlimit> = OnceLock::new();

/// Raises the soft limit of this process to the hard limit.
///
/// # Errors
/// The errors of `setrlimit(2)`.
pub fn raise() -> io::Result<()> {
    let original = *ORIGINAL.get_or_init(|| getrlimit(Resource::Nofile));
    Ok(setrlimit(Resource::Nofile, Rlimit { current: original.maximum, ..original })?)
}

/// Restores the original limit for this process or a child of it. The limit stays if the system refuses.
pub fn restore(process: u32) {
    if let Some((original, pid)) = ORIGINAL.get().zip(i32::try_from(process).ok().and_then(Pid::from_raw)) {
        let _ = prlimit(Some(pid), Resource::Nofile, *original);
    }
}
