//! Repeats calls that fail.

use std::time::Duration;

use quorate::Error;

/// Repeats a call, with a pause, after each error that `can_retry` accepts.
pub async fn retry_while<T>(
    pause: Duration,
    can_retry: impl Fn(&Error) -> bool,
    call: impl AsyncFn() -> Result<T, Error>,
) -> Result<T, Error> {
    loop {
        match call().await {
            Err(error) if can_retry(&error) => tokio::time::sleep(pause).await,
            result => return result,
        }
    }
}
