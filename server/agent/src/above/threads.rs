//! Threads for the consensus of a seat. It waits for the values of the cluster below, whose consensus must not wait for it.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

use crate::scheduling::follow_load;

/// They end with this.
#[derive(Debug)]
pub struct Threads {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl Threads {
    /// Starts them.
    ///
    /// # Errors
    /// When the system has no more threads.
    pub fn start() -> io::Result<Self> {
        let runtime = follow_load(&mut Builder::new_multi_thread()).worker_threads(1).enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// The way to them.
    #[must_use]
    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // What still waits for the cluster below notices that the reign is over.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
