//! Retries at a rate limit, for work that takes several calls.

use std::time::Duration;

use backon::{ConstantBuilder, Retryable};
use tokio::time::Instant;

use crate::{Error, Reason};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Time for which a listing repeats the call for a later page.
pub(crate) const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Makes a call, and repeats it for up to `timeout` while it fails with `LIMIT_REACHED`. Such a call has changed nothing.
///
/// Use it for each step of a task that would exceed `requests_per_second`. Listings do that for their later pages.
pub async fn retry_at_limit<T, F>(timeout: Duration, call: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let start = Instant::now();
    call.retry(ConstantBuilder::new().with_delay(RETRY_INTERVAL).without_max_times())
        .when(|error| error.reason() == Some(&Reason::LimitReached) && start.elapsed() < timeout)
        .await
}
