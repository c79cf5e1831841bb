//! Polls a condition with a generous timeout, and reports the last observed state on failure.

use std::{
    fmt::Display,
    time::{Duration, Instant},
};

/// Timeout of all waits in tests: far more than a busy machine needs.
pub const MAX_WAIT: Duration = Duration::from_secs(60);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls until `condition` yields a value, and returns that value.
///
/// # Panics
/// After `limit`, with the condition's last error.
pub async fn wait_for<T, E: Display>(
    description: impl Display,
    limit: Duration,
    mut condition: impl AsyncFnMut() -> Result<T, E>,
) -> T {
    let started = Instant::now();
    loop {
        match condition().await {
            Ok(value) => return value,
            Err(last_error) if started.elapsed() > limit => {
                panic!("waited {limit:?} for {description}; seen instead: {last_error}")
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Polls until `condition` holds.
///
/// # Panics
/// After [`MAX_WAIT`].
pub async fn wait_until(description: impl Display, mut condition: impl AsyncFnMut() -> bool) {
    wait_for(description, MAX_WAIT, async || if condition().await { Ok(()) } else { Err("it does not hold") }).await;
}
