//! Limits on the sessions, names and barriers of clients (L1).

/// Maximum size of the value of a name, in bytes.
pub const MAX_NAME_VALUE_BYTES: usize = 64 * 1024;

/// Limits for clients. The primary refuses requests that exceed them; entries in the log are never refused.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    /// Total number of sessions (1 to 1,000,000).
    pub sessions: usize,
    /// Sessions of one client (1 to `sessions`).
    pub client_sessions: usize,
    /// Total number of names and barriers (1 to 1,000,000).
    pub names: usize,
    /// Names, places in queues and barriers of one session (1 to 100,000).
    pub session_names: usize,
    /// Bytes of a value (0 to 65,536).
    pub value_bytes: usize,
    /// Approximate size of the whole state in bytes (1 MiB to 4 GiB).
    pub state_bytes: usize,
    /// Holders of one name (1 to 100,000).
    pub holders: usize,
    /// Sessions in the queue of one name (1 to 100,000).
    pub queue: usize,
    /// Participants of one barrier (1 to 10,000).
    pub participants: usize,
    /// Pending requests of this node (16 to 100,000).
    pub requests: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            sessions: 100_000,
            client_sessions: 10_000,
            names: 200_000,
            session_names: 10_000,
            value_bytes: MAX_NAME_VALUE_BYTES,
            state_bytes: 256 * 1024 * 1024,
            holders: 10_000,
            queue: 10_000,
            participants: 10_000,
            requests: 16_384,
        }
    }
}
