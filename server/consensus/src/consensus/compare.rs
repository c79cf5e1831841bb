//! Checks the log of a node to which no leader sends entries, such as a voter that was replaced while it was away (D8).

use quorate_core::types::NodeId;
use tokio::time::{Instant, sleep};

use super::Consensus;
use crate::{
    machine::Machine,
    net::message::{Reply, Request},
};

/// Number of leases for which the leader's own messages are awaited. They need no further check.
const SILENT_LEASES: u32 = 3;

impl<M: Machine> Consensus<M> {
    /// Compares the applied entries with those of a node that is known to speak for a majority of the voters. A difference is
    /// reported as [`Event::Contradicted`](crate::Event::Contradicted).
    pub fn compare_with(&self, authority: NodeId) {
        let Some(running) = self.0.running().filter(|running| running.applied_index() > 0) else { return };
        if authority == self.0.me.id {
            return;
        }
        let (rpc, options, start) = (self.0.rpc.clone(), self.0.options.clone(), Instant::now());
        self.0.runtime.spawn(async move {
            sleep(options.lease * SILENT_LEASES).await;
            if !running.inbox.contacts().has_any_since(start)
                && let Ok(Reply::History(history)) =
                    rpc.call(running.cluster, authority, &Request::History, options.request_timeout).await
                && let Some(index) = running.inbox.witness().examine_history(&history)
            {
                rpc.report_contradiction(index).await;
            }
        });
    }
}
