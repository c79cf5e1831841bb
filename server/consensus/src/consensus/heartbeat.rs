//! The heartbeats of a leader.
//!
//! The library would wake up five times for each heartbeat, to check whether it is due. Nothing else needs its ticks.

use std::time::Duration;

use openraft::{Raft, ServerState, async_runtime::watch::WatchReceiver as _};
use tokio::time::sleep;

use crate::{machine::Machine, raft::Types, replica::Applier};

/// Sends heartbeats while this node leads. Ends with the library.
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
