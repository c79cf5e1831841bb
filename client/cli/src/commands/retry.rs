//! Repeats calls that fail.

use std::time::Duration;

use backon::{ConstantBuilder, Retryable};
use quorate::Error;

/// Repeats a call, with a pause, after each error that `can_retry` accepts.
pub async fn retry_while<T>(
    pause: Duration,
    can_retry: impl Fn(&Error) -> bool,
    call: impl AsyncFn() -> Result<T, Error>,
) -> Result<T, Error> {
    (|| call()).retry(ConstantBuilder::new().with_delay(pause).without_max_times()).when(can_retry).await
}
