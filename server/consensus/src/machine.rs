//! The trait for the state machine to which the log is applied.

use std::{io, sync::Arc};

use crate::bulk::Bulk;

/// A deterministic state machine. The same entries lead to the same state, on every machine and every time: nothing may
/// depend on the clock, on random numbers or on the order of a hash map.
///
/// The state in which the machine is handed over is the one that an empty log begins with.
pub trait Machine: Send + Sync + 'static {
    /// Applies the change at `index`, and returns the response for its proposer. A change that cannot be made gets a
    /// response too, since it is already in the log. Must not panic.
    ///
    /// # Errors
    /// Those of the disk under its [bulk](Self::bulk), after which the change is applied again.
    fn apply(&mut self, index: u64, change: &[u8]) -> io::Result<Vec<u8>>;

    /// The whole state as bytes, at most 64 MiB of them.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the state with that of a snapshot.
    ///
    /// # Errors
    /// A description of the snapshot's defect. The node cannot continue then.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String>;

    /// Returns the data that the machine stores on its own disk, outside its snapshots. Always returns the same value.
    fn bulk(&self) -> Option<Arc<dyn Bulk>> {
        None
    }

    /// Marks the start and the end of a replay: after a failure of the disk, the machine passes through its earlier states again.
    /// It must not publish those.
    fn set_replay(&mut self, _is_replay: bool) {}
}
