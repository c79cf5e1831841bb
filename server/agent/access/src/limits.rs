//! Per-account limits that each agent counts locally: calls per second, watch streams and connections.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_host::lock;
use tokio::time::Instant;

use super::error::AccessError;

/// Maximum number of space changes per hour for an account without `root`.
const MAX_SPACE_CHANGES: u32 = 100;

/// Usage counters of all accounts.
#[derive(Debug, Default)]
pub(super) struct AccountUsage {
    calls: RateLimiter,
    space_changes: RateLimiter,
    watches: SlotCounter,
    connections: SlotCounter,
}

/// Counts the open streams or connections of each account. Each stream or connection holds one reference.
#[derive(Debug, Default)]
struct SlotCounter(Mutex<HashMap<Arc<str>, Arc<()>>>);

impl SlotCounter {
    /// Takes a slot, unless the account already has `limit`. Zero means no limit.
    fn acquire(&self, account: &Arc<str>, limit: u32) -> Option<Arc<()>> {
        let mut accounts = lock(&self.0);
        let open = accounts.entry(account.clone()).or_default();
        (limit == 0 || Arc::strong_count(open) <= limit as usize).then(|| open.clone())
    }
}

/// Rate limiter. Stores for each account the time until which past actions have used up its rate.
#[derive(Debug, Default)]
struct RateLimiter(Mutex<HashMap<Arc<str>, Instant>>);

impl RateLimiter {
    /// Counts an action, unless the account exceeds `limit` per `period`. A burst of `limit` is allowed. Zero means no
    /// limit.
    fn try_acquire(&self, account: &Arc<str>, limit: u32, period: Duration) -> bool {
        let Some(cost) = period.checked_div(limit) else { return true };
        let (now, mut accounts) = (Instant::now(), lock(&self.0));
        let used_until = accounts.entry(account.clone()).or_insert(now);
        let next = now.max(*used_until) + cost;
        if next <= now + period {
            *used_until = next;
        }
        next <= now + period
    }
}

/// Guard that counts as one watch stream of an account until it is dropped.
#[derive(Debug, Default)]
pub struct WatchGuard {
    _reference: Arc<()>,
}

impl AccountUsage {
    /// Counts a call. A rate of zero means no limit.
    pub(super) fn count_call(&self, account: &Arc<str>, rate: u32) -> Result<(), AccessError> {
        let is_allowed = self.calls.try_acquire(account, rate, Duration::from_secs(1));
        is_allowed.then_some(()).ok_or(AccessError::Limit("requests per second of one account", rate))
    }

    /// Counts a change of a space.
    pub(super) fn count_space_change(&self, account: &Arc<str>) -> Result<(), AccessError> {
        let is_allowed = self.space_changes.try_acquire(account, MAX_SPACE_CHANGES, Duration::from_secs(3600));
        is_allowed
            .then_some(())
            .ok_or(AccessError::Limit("changes of spaces per hour of one account", MAX_SPACE_CHANGES))
    }

    /// Counts a watch stream. A limit of zero means none.
    pub(super) fn count_watch(&self, account: &Arc<str>, limit: u32) -> Result<WatchGuard, AccessError> {
        let slot =
            self.watches.acquire(account, limit).ok_or(AccessError::Limit("watch streams of one account", limit))?;
        Ok(WatchGuard { _reference: slot })
    }

    /// Counts a connection. A limit of zero means none.
    pub(super) fn count_connection(&self, account: &Arc<str>, limit: u32) -> Result<Arc<()>, AccessError> {
        self.connections.acquire(account, limit).ok_or(AccessError::Limit("connections of one account", limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rate_limit_allows_a_burst_of_one_second() {
        let usage = AccountUsage::default();
        let allowed_calls = |account: &str| (0..100).filter(|_| usage.count_call(&account.into(), 10).is_ok()).count();
        assert_eq!([allowed_calls("a"), allowed_calls("a"), allowed_calls("b")], [10, 0, 10]);
        tokio::time::advance(Duration::from_millis(500)).await;
        assert_eq!(allowed_calls("a"), 5);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(allowed_calls("a"), 10);
    }
}
