//! The error type of access control.

use std::sync::Arc;

use quorate_core::access::KeyError;

/// Reason why access control refuses a call. Nothing was changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AccessError {
    /// The rules do not allow the call.
    #[error("access denied: {caller} lacks {lacks}{hint}")]
    Denied {
        /// The account.
        account: Arc<str>,
        /// The account and its credential, as text.
        caller: String,
        /// The right or access that the caller lacks.
        lacks: String,
        /// A hint at the remedy, with a leading separator; or empty.
        hint: String,
    },
    /// The access key is not accepted.
    #[error("{0}")]
    Key(#[from] KeyError),
    /// The account has reached a limit.
    #[error("limit reached: {0} (at most {1})")]
    Limit(&'static str, u32),
    /// The cluster has, or may have, rules that this agent could not fetch.
    #[error("this agent may not have the current access rules: retry, or ask another agent")]
    NoRules,
}
