//! Why access control stops a call.

use std::sync::Arc;

use quorate_core::access::KeyError;

/// Why access control stops a call. Nothing was changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AccessError {
    /// The rules do not allow it.
    #[error("access denied: {caller} lacks {lacks}{hint}")]
    Denied {
        /// The account.
        account: Arc<str>,
        /// The account and its credential, as text.
        caller: String,
        /// What it lacks.
        lacks: String,
        /// What would help, with a separator before it; or empty.
        hint: &'static str,
    },
    /// The access key does not count.
    #[error("{0}")]
    Key(#[from] KeyError),
    /// The account has reached a limit.
    #[error("limit reached: {0} (at most {1})")]
    Limit(&'static str, u32),
    /// The cluster has, or may have, rules that this agent could not fetch.
    #[error("this agent may not have the current access rules: retry, or ask another agent")]
    NoRules,
}
