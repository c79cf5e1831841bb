//! Threads of the runner.

use std::{io, thread::Builder};

/// Stack size of a thread, in bytes.
const STACK: usize = 256 * 1024;

/// Starts a thread.
pub(super) fn thread(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    Builder::new().name(name.to_owned()).stack_size(STACK).spawn(work).map(drop)
}
