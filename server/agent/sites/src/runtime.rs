//! A separate runtime for the consensus of a seat: the node that represents this agent's cluster (the cluster below)
//! in a cluster of clusters. The seat's replicated log is stored in the durable values of the cluster below, so it
//! waits for the consensus there, and must not block it.

use std::io;

use quorate_agent_host::scheduling::follow_load;
use tokio::runtime::{Builder, Handle, Runtime};

/// The runtime of a seat's consensus. Its threads end when this value is dropped.
#[derive(Debug)]
pub struct SeatRuntime {
    handle: Handle,
    runtime: Option<Runtime>,
}

impl SeatRuntime {
    /// Starts the runtime.
    ///
    /// # Errors
    /// When the system has no more threads.
    pub fn start() -> io::Result<Self> {
        let runtime = follow_load(&mut Builder::new_multi_thread()).worker_threads(1).enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Returns the handle of the runtime.
    #[must_use]
    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for SeatRuntime {
    fn drop(&mut self) {
        // Tasks that still wait for the cluster below notice that this agent no longer leads it.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
