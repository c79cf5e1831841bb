//! The limits of accounts that each agent counts by itself: calls per second, and watch streams.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use tokio::time::Instant;

use super::{error::AccessError, lock};

/// An account may make the calls of this time at once.
const BURST: Duration = Duration::from_secs(1);

/// The use of all accounts.
#[derive(Debug, Default)]
pub(super) struct Usage {
    /// Until when the past calls of each account have used up its rate.
    spent: Mutex<HashMap<Arc<str>, Instant>>,
    /// Each open stream holds a reference.
    watches: Mutex<HashMap<Arc<str>, Arc<()>>>,
}

/// One watch stream of an account, until this is dropped.
#[derive(Debug, Default)]
pub struct WatchPlace {
    _reference: Arc<()>,
}

impl Usage {
    /// Counts a call. A rate of zero means no limit.
    pub(super) fn call(&self, account: &Arc<str>, rate: u32) -> Result<(), AccessError> {
        let Some(cost) = BURST.checked_div(rate) else { return Ok(()) };
        let (now, mut all) = (Instant::now(), lock(&self.spent));
        let spent = all.entry(account.clone()).or_insert(now);
        let next = now.max(*spent) + cost;
        if next > now + BURST {
            return Err(AccessError::Limit("requests per second of one account", rate));
        }
        *spent = next;
        Ok(())
    }

    /// Counts a watch stream. A limit of zero means none.
    pub(super) fn watch(&self, account: &Arc<str>, limit: u32) -> Result<WatchPlace, AccessError> {
        let mut all = lock(&self.watches);
        let open = all.entry(account.clone()).or_default();
        if limit > 0 && Arc::strong_count(open) > limit as usize {
            return Err(AccessError::Limit("watch streams of one account", limit));
        }
        Ok(WatchPlace { _reference: open.clone() })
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
        tokio::time::advance(BURST / 2).await;
        assert_eq!(passed("a"), 5);
        tokio::time::advance(BURST * 60).await;
        assert_eq!(passed("a"), 10);
    }
}
