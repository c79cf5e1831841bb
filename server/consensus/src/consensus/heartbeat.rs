//! The heartbeats of a leader.
//!
//! The ticks of openraft are switched off: they come five times for each heartbeat, and nothing else needs them.

use std::time::Duration;

use openraft::{Raft, ServerState, async_runtime::watch::WatchReceiver as _};
use tokio::time::sleep;

use crate::{machine::Machine, raft::Types, replica::Applier};

/// Sends heartbeats while this node leads. Returns when openraft shuts down.
pub(super) async fn run<M: Machine>(raft: Raft<Types, Applier<M>>, heartbeat: Duration) {
    // The library's own pace: it sends a heartbeat at the first tick after the interval.
    let interval = heartbeat + heartbeat / 5;
    let mut role = raft.server_metrics();
    while role.wait_until(|role| role.state == ServerState::Leader).await.is_ok()
        && raft.trigger().heartbeat().await.is_ok()
    {
        sleep(interval).await;
    }
}
