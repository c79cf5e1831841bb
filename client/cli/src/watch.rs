//! Warns when a watch reaches no agent. Otherwise an outage would look like an absence of changes.

use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use quorate::{Error, Watch, WatchStatus};
use tokio::time::timeout;

use crate::args::Format;
use crate::output::warn;

/// Time without a connection after which a watch warns. A move to another agent takes less.
const WARNING_DELAY: Duration = Duration::from_secs(3);
/// Time between two checks of the connection.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the messages of a watch, and warns on standard error once in each outage.
pub fn with_warnings<M>(watch: Watch<M>, format: Format) -> impl Stream<Item = Result<M, Error>> + Unpin {
    Box::pin(stream::unfold(watch, move |mut watch| async move {
        let mut has_warned = false;
        loop {
            if let Ok(message) = timeout(CHECK_INTERVAL, watch.next()).await {
                return Some((message?, watch));
            }
            if let WatchStatus::Connecting { since, failed: Some(tried) } = watch.status()
                && since.elapsed() >= WARNING_DELAY
                && !std::mem::replace(&mut has_warned, true)
            {
                let message = format!("the watch has no agent, and keeps trying: {tried}");
                warn(format, &message, serde_json::json!({"kind": "disconnected", "endpoint": tried.endpoint}));
            }
        }
    }))
}
