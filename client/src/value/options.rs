//! Ranges of paths, and options of reads.

use quorate_proto::v1;

/// The paths of values with a prefix, optionally between two bounds. Paths are in the order of their UTF-8 bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueRange {
    pub(super) prefix: String,
    pub(super) start: String,
    pub(super) end: String,
    pub(super) all: bool,
}

impl ValueRange {
    /// The paths with this prefix. A deletion refuses an empty prefix, also with bounds: use [`all`](Self::all) for that.
    pub fn prefix(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), start: String::new(), end: String::new(), all: false }
    }

    /// All paths.
    pub fn all() -> Self {
        Self { all: true, ..Self::prefix("") }
    }

    /// Sets the first path of the range; empty for no bound.
    #[must_use]
    pub fn start(self, path: impl Into<String>) -> Self {
        Self { start: path.into(), ..self }
    }

    /// Sets the first path after the range; empty for no bound.
    #[must_use]
    pub fn end(self, path: impl Into<String>) -> Self {
        Self { end: path.into(), ..self }
    }
}

/// Options of a read of values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReadOptions {
    pub(super) revision: u64,
    pub(super) paths_only: bool,
    local: bool,
}

impl ReadOptions {
    /// Reads the current values, with every change that was confirmed before.
    pub fn new() -> Self {
        Self::default()
    }

    /// Reads the values as they were at this revision; 0 for the current one. The read fails with `REVISION_COMPACTED` if the history
    /// no longer has it.
    #[must_use]
    pub fn revision(self, revision: u64) -> Self {
        Self { revision, ..self }
    }

    /// Reads the agent's own copy, which may be out of date. At a voter this works without quorum.
    #[must_use]
    pub fn local(self, local: bool) -> Self {
        Self { local, ..self }
    }

    /// Leaves the bytes of the values out of a list.
    #[must_use]
    pub fn paths_only(self, paths_only: bool) -> Self {
        Self { paths_only, ..self }
    }

    pub(super) fn consistency(self) -> i32 {
        if self.local { v1::Consistency::Local.into() } else { v1::Consistency::Latest.into() }
    }
}
