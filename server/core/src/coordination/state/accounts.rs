//! Counts the sessions and *claims* (names and barriers) of each account, and checks its limits (0: unlimited).

use alloc::sync::Arc;

use super::{Session, SharedMap, limits::check_limit};
use crate::wire::{Denial, LimitKind, Permission};

/// The counts of all accounts that have sessions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct AccountCounts(SharedMap<Arc<str>, Counts>);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Counts {
    sessions: usize,
    claims: usize,
}

impl AccountCounts {
    pub(super) fn add_session(&mut self, session: &Session) {
        let counts = self.0.get_or_insert(&session.account, Counts::default);
        counts.sessions += 1;
        counts.claims += session.claim_count();
    }

    pub(super) fn remove_session(&mut self, session: &Session) {
        let Some(counts) = self.0.get_mut(&session.account) else { return };
        counts.sessions -= 1;
        counts.claims -= session.claim_count();
        if counts.sessions == 0 {
            self.0.remove(&session.account);
        }
    }

    /// Updates the count when a session gains or loses a name or a barrier.
    pub(super) fn add_claims(&mut self, session: &Session, change: isize) {
        if let Some(counts) = self.0.get_mut(&session.account) {
            counts.claims = counts.claims.saturating_add_signed(change);
        }
    }

    /// Whether the caller may open one more session.
    pub(super) fn check_session(&self, permission: Option<&Permission>) -> Result<(), Denial> {
        let Some(permission) = permission.filter(|permission| permission.sessions > 0) else { return Ok(()) };
        check_limit(LimitKind::AccountSessions, self.counts(&permission.account).sessions, permission.sessions as usize)
    }

    /// Whether the caller may add a name or a barrier to this session. The claims of a session that was opened before
    /// the caller had an account count too.
    pub(super) fn check_claim(&self, permission: Option<&Permission>, session: Option<&Session>) -> Result<(), Denial> {
        let Some(permission) = permission.filter(|permission| permission.names > 0) else { return Ok(()) };
        let earlier = session.filter(|session| session.account != permission.account).map_or(0, Session::claim_count);
        check_limit(
            LimitKind::AccountNames,
            self.counts(&permission.account).claims + earlier,
            permission.names as usize,
        )
    }

    fn counts(&self, account: &str) -> Counts {
        self.0.get(account).copied().unwrap_or_default()
    }
}
