//! Size limits of changes, messages and snapshots.

/// Maximum size of a change in bytes.
pub const MAX_CHANGE_BYTES: usize = 2560 * 1024;

/// Maximum size of a message in bytes: a batch of entries or one piece of a snapshot, with its envelope.
pub const MAX_MESSAGE_BYTES: usize = MAX_CHANGE_BYTES + 64 * 1024;

/// Maximum bytes of entries in one message, unless a single entry is larger.
pub(crate) const MAX_BATCH_BYTES: usize = 1024 * 1024;

/// Maximum size of a snapshot in bytes.
pub(crate) const MAX_SNAPSHOT_BYTES: usize = 64 * 1024 * 1024;
