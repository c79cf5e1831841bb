//! The `PageBackend` trait: the key-value store that holds the pages of a paged store.

use std::{io, sync::Arc};

use quorate_core::values;

/// Maximum number of edits in one [`put`](PageBackend::put). An implementation may add its own, up to the limit of a change
/// of durable values.
pub const MAX_EDITS: usize = values::MAX_EDITS - 8;
/// Maximum size of one [`put`](PageBackend::put): the bytes of all paths and values. The paths of removed pages may be added
/// to that.
pub const MAX_BYTES: usize = values::MAX_CHANGE_BYTES - 256 * 1024;

/// Sets the value at a path, or deletes it.
pub type Edit = (String, Option<Arc<[u8]>>);

/// A store of small values under paths. All calls may block.
pub trait PageBackend: Send + Sync {
    /// The value at a path, if there is one.
    ///
    /// # Errors
    /// When the value cannot be read. After another writer has taken over, this should fail too: pages from different
    /// times are inconsistent.
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>>;

    /// All paths that begin with `prefix`.
    ///
    /// # Errors
    /// When they cannot be read.
    fn paths(&self, prefix: &str) -> io::Result<Vec<String>>;

    /// Makes all edits or none. On return they are durable, and readable here. At most [`MAX_EDITS`] and [`MAX_BYTES`].
    ///
    /// # Errors
    /// When the edits were not made, or may not have been. The outcome must be final by then: edits that are not yet
    /// applied never will be, so that a caller can reread everything and continue. After another writer has taken over,
    /// every `put` fails.
    fn put(&self, edits: Vec<Edit>) -> io::Result<()>;
}
