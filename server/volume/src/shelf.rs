//! Where pages are kept.

use std::{io, sync::Arc};

use quorate_core::values;

/// Most edits of one [`put`](Shelf::put). Whoever implements it may add some of its own up to the limit of a change of durable values.
pub const MAX_EDITS: usize = values::MAX_EDITS - 8;
/// Most bytes of one [`put`](Shelf::put): those of all paths and values. The paths of removed pages may come on top.
pub const MAX_BYTES: usize = values::MAX_CHANGE_BYTES - 256 * 1024;

/// Sets the value at a path, or deletes it.
pub type Edit = (String, Option<Arc<[u8]>>);

/// Keeps small values under paths. All calls may block.
pub trait Shelf: Send + Sync {
    /// The value at a path, if there is one.
    ///
    /// # Errors
    /// When it cannot be read. Once another one has taken over, this should fail, too: pages of different times do not fit each other.
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>>;

    /// All paths that begin with `prefix`.
    ///
    /// # Errors
    /// When they cannot be read.
    fn paths(&self, prefix: &str) -> io::Result<Vec<String>>;

    /// Makes all edits or none. On return they are durable, and readable here. At most [`MAX_EDITS`] and [`MAX_BYTES`].
    ///
    /// # Errors
    /// When the edits were not made, or may not have been. By then this must be settled: edits that are not there yet never come, so
    /// that whoever reads everything once more can go on. Once another one has taken over, every `put` fails.
    fn put(&self, edits: Vec<Edit>) -> io::Result<()>;
}
