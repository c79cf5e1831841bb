//! The process tree of this machine: identities of processes, and their descendants.
//!
//! Nothing is cached: each query is a new walk, through all of `/proc` or down from one process. A walk is not atomic,
//! so a caller that must not miss a process repeats it until it finds no new one.

mod descendants;
mod id;
mod stat;
mod table;

pub(crate) use descendants::{descendants, own_children};
pub use id::ProcessId;
pub(crate) use stat::Stat;
pub(crate) use table::ProcessTable;

use std::io;

use rustix::process::{getpid, set_child_subreaper};

/// Makes this process the parent of all descendants whose own parent has ended.
///
/// A runner always does this. An agent may do it too: then even a detached process that has cleared its environment
/// stays below the agent when its runner was killed. The caller must expect children that it did not start, and must
/// reap them.
///
/// # Errors
/// When the kernel does not support subreapers.
pub fn become_subreaper() -> io::Result<()> {
    Ok(set_child_subreaper(Some(getpid()))?)
}
