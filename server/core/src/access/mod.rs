//! Access control: accounts, rights, spaces, and the decision whether to allow a call.
//!
//! ```text
//!   Credentials --identify--> Subject --+
//!                                       +--check--> nothing, or the unmet Need --Mode--> allowed or refused
//!                  method, paths --> Need
//! ```
//!
//! A *space* is a path prefix with an owner and permissions. A *need* is a permission that a call requires.
//! The state is part of the cluster database. This module checks no secrets: the agent does, and passes the results.

mod decide;
mod need;
mod path_filter;
mod rules;
mod state;
#[cfg(test)]
mod tests;

pub use decide::{Credentials, KeyError, Subject, bind_secret};
pub use need::{Need, PathAccess, Right};
pub use path_filter::PathFilter;
pub use rules::{ANONYMOUS, AccessRules, Account, AccountLimits, LOCAL_GROUP, MAX_ENTRIES, Space};
pub use state::{AccessKey, AccessMode, AccessState, Author, StoredMode, Trial};
