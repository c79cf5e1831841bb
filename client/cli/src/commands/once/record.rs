//! Writes the record of a `quorate once` job, with retries.

use std::time::Duration;

use quorate::{Attempt, Client, Error, Reason, Safety, retry_at_limit, v1};
use tokio::time::{Instant, timeout_at};

use crate::commands::retry::retry_while;

/// Pause between two calls while the values are not served.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Time for which a call retries at a limit. The machines of a job start together, and share the rate limit of their
/// account.
pub const LIMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time after the first attempt within which a write is repeated. The cluster keeps its outcome for longer (C2).
const RETRY_WINDOW: Duration = Duration::from_secs(45);

/// Applies a change and returns its revision; none if its condition does not hold.
///
/// A change with an unknown outcome is repeated under its id. Otherwise a job could count as started although nothing has run.
pub async fn apply_change(
    client: &Client,
    request: v1::ChangeValuesRequest,
    edits: Vec<v1::ValueEdit>,
) -> Result<Option<u64>, Error> {
    let request = v1::ChangeValuesRequest { edits, request_id: uuid::Uuid::new_v4().to_string(), ..request };
    let start = Instant::now();
    let deadline = start + RETRY_WINDOW;
    match retry_at_limit(LIMIT_TIMEOUT, || send(client, &request, None)).await {
        Err(error) if error.outcome_unknown() && Instant::now() < deadline => {
            let retry = retry_while(RETRY_INTERVAL, |_| true, async || send(client, &request, Some(start)).await);
            timeout_at(deadline, retry).await.unwrap_or(Err(error))
        }
        result => result,
    }
}

/// Sends a change under its own id, which [`Client::change_values`] would replace.
async fn send(
    client: &Client,
    request: &v1::ChangeValuesRequest,
    first_attempt: Option<Instant>,
) -> Result<Option<u64>, Error> {
    let call = |attempt: Attempt| async move {
        let request_age = first_attempt
            .map_or_else(|| attempt.request_age(), |first_attempt| first_attempt.elapsed().try_into().ok());
        let request = v1::ChangeValuesRequest { request_age, ..request.clone() };
        attempt.values().change_values(attempt.request(request)).await
    };
    match client.call(Safety::Idempotent, call).await {
        Err(error) if error.reason() == Some(&Reason::ValueChanged) => Ok(None),
        result => Ok(Some(result?.revision)),
    }
}
