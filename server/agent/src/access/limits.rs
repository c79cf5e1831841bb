//! Per-account limits that each agent counts locally: calls per second, watch streams and connections.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::time::Instant;

use super::{error::AccessError, lock};

/// Maximum number of space changes per hour for an account without `root`.
const SPACE_CHANGES: u32 = 100;

/// Usage counters of all accounts.
#[derive(Debug, Default)]
pub(super) struct Usage {
    calls: Rate,
    space_changes: Rate,
    watches: Places,
    connections: Places,
}

/// Counts the open streams or connections of each account. Each stream or connection holds one reference.
#[derive(Debug, Default)]
struct Places(Mutex<HashMap<Arc<str>, Arc<()>>>);

impl Places {
    /// Takes a slot, unless the account already has `most`. Zero means no limit.
    fn take(&self, account: &Arc<str>, most: u32) -> Option<Arc<()>> {
        let mut all = lock(&self.0);
        let open = all.entry(account.clone()).or_default();
        (most == 0 || Arc::strong_count(open) <= most as usize).then(|| open.clone())
    }
}

/// Rate limiter. Stores for each account the time until which past actions have used up its rate.
#[derive(Debug, Default)]
struct Rate(Mutex<HashMap<Arc<str>, Instant>>);

impl Rate {
    /// Counts an action, unless the account exceeds `most` per `period`. A burst of `most` is allowed. Zero means no
    /// limit.
    fn allows(&self, account: &Arc<str>, most: u32, period: Duration) -> bool {
        let Some(cost) = period.checked_div(most) else { return true };
        let (now, mut all) = (Instant::now(), lock(&self.0));
        let spent = all.entry(account.clone()).or_insert(now);
        let next = now.max(*spent) + cost;
        if next <= now + period {
            *spent = next;
        }
        next <= now + period
    }
}

/// Guard that counts as one watch stream of an account until it is dropped.
#[derive(Debug, Default)]
pub struct WatchPlace {
    _reference: Arc<()>,
}

impl Usage {
    /// Counts a call. A rate of zero means no limit.
    pub(super) fn call(&self, account: &Arc<str>, rate: u32) -> Result<(), AccessError> {
        let is_allowed = self.calls.allows(account, rate, Duration::from_secs(1));
        is_allowed.then_some(()).ok_or(AccessError::Limit("requests per second of one account", rate))
    }

    /// Counts a change of a space.
    pub(super) fn space_change(&self, account: &Arc<str>) -> Result<(), AccessError> {
        let is_allowed = self.space_changes.allows(account, SPACE_CHANGES, Duration::from_secs(3600));
        is_allowed.then_some(()).ok_or(AccessError::Limit("changes of spaces per hour of one account", SPACE_CHANGES))
    }

    /// Counts a watch stream. A limit of zero means none.
    pub(super) fn watch(&self, account: &Arc<str>, limit: u32) -> Result<WatchPlace, AccessError> {
        let place =
            self.watches.take(account, limit).ok_or(AccessError::Limit("watch streams of one account", limit))?;
        Ok(WatchPlace { _reference: place })
    }

    /// Counts a connection. A limit of zero means none.
    pub(super) fn connection(&self, account: &Arc<str>, limit: u32) -> Result<Arc<()>, AccessError> {
        self.connections.take(account, limit).ok_or(AccessError::Limit("connections of one account", limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_account_gets_its_rate_and_saves_up_one_second() {
        let usage = Usage::default();
        let passed = |account: &str| (0..100).filter(|_| usage.call(&account.into(), 10).is_ok()).count();
        assert_eq!([passed("a"), passed("a"), passed("b")], [10, 0, 10]);
        tokio::time::advance(Duration::from_millis(500)).await;
        assert_eq!(passed("a"), 5);
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(passed("a"), 10);
    }
}
