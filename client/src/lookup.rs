//! Options of reads of sessions and of what they hold.

use quorate_proto::v1;

/// Options of a read of names, locks, leaders, barriers or sessions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LookupOptions {
    local: bool,
}

impl LookupOptions {
    /// Reads the current state, with every change that was confirmed before. This needs quorum.
    pub fn new() -> Self {
        Self::default()
    }

    /// Reads the agent's own copy, which may lack confirmed changes. This works without quorum.
    #[must_use]
    pub fn local(self, local: bool) -> Self {
        Self { local }
    }

    pub(crate) fn consistency(self) -> i32 {
        if self.local { v1::Consistency::Local.into() } else { v1::Consistency::Latest.into() }
    }
}
