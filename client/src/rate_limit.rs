//! Retries at a rate limit, for work that takes several calls.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::{Error, Reason};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Time for which a listing repeats the call for a later page.
pub(crate) const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Makes a call, and repeats it for up to `timeout` while it fails with `LIMIT_REACHED`. Such a call has changed nothing.
///
/// Use it for each step of a task that would exceed `requests_per_second`. Listings do that for their later pages.
pub async fn retry_at_limit<T, F>(timeout: Duration, mut call: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let start = Instant::now();
    loop {
        match call().await {
            Err(error) if error.reason() == Some(&Reason::LimitReached) && start.elapsed() < timeout => {}
            result => return result,
        }
        sleep(RETRY_INTERVAL).await;
    }
}
