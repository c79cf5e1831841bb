//! Threads of the runner.

use std::{io, thread::Builder};

/// Stack size of a thread, in bytes.
const STACK_BYTES: usize = 256 * 1024;

/// Starts a thread.
pub(super) fn thread(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(work).map(drop)
}
