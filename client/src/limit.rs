//! Retries at a rate limit, for work that takes several calls.

use std::time::Duration;

use tokio::time::sleep;

use crate::{Error, Reason};

const PAUSE: Duration = Duration::from_millis(100);
/// The pauses outlast the lowest rate, which is one call in a second.
const RETRIES: usize = 20;

/// Makes a call, and repeats it for about 2 s while it fails with `LIMIT_REACHED`. Such a call has changed nothing.
///
/// Use it for each step of a task that would exceed `requests_per_second`. Listings do that for their later pages.
pub async fn retry_at_limit<T, F>(mut call: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    for _ in 0..RETRIES {
        match call().await {
            Err(error) if error.reason() == Some(&Reason::LimitReached) => {}
            result => return result,
        }
        sleep(PAUSE).await;
    }
    call().await
}
