//! Collects the changed nodes that a watch stream must report, so that a rapidly changing node is fetched at most every
//! 50 ms.

use std::{collections::BTreeSet, time::Duration};

use quorate_agent_runtime::driver::Handle;
use quorate_core::{status::NodeStatus, types::NodeName};
use tokio::time::{Instant, sleep_until};

use crate::shared::error::ApiError;

/// Minimum time between two fetches.
pub const MIN_FETCH_INTERVAL: Duration = Duration::from_millis(50);

/// The node changes that a stream has yet to report.
#[derive(Debug)]
pub struct ChangedNodes {
    known: BTreeSet<NodeName>,
    dirty: BTreeSet<NodeName>,
    is_all_dirty: bool,
    next_fetch_at: Instant,
}

/// Update about the nodes that changed.
#[derive(Debug, Default)]
pub struct NodeUpdate {
    /// The current status of the changed nodes.
    pub nodes: Vec<NodeStatus>,
    /// The nodes that are no longer known.
    pub forgotten: Vec<NodeName>,
}

impl ChangedNodes {
    /// Creates an empty set, with no changed and no reported nodes.
    #[must_use]
    pub fn new() -> Self {
        Self { known: BTreeSet::new(), dirty: BTreeSet::new(), is_all_dirty: false, next_fetch_at: Instant::now() }
    }

    /// Records that the reader was just sent exactly these nodes.
    pub fn on_snapshot(&mut self, nodes: &[NodeStatus]) {
        self.known = nodes.iter().map(|node| node.name.clone()).collect();
        self.dirty.clear();
        self.is_all_dirty = false;
        self.next_fetch_at = Instant::now() + MIN_FETCH_INTERVAL;
    }

    /// Marks a node as changed.
    pub fn mark_changed(&mut self, name: NodeName) {
        self.dirty.insert(name);
    }

    /// Marks all nodes as possibly changed.
    pub fn mark_all_changed(&mut self) {
        self.is_all_dirty = true;
    }

    /// Waits until there are changes, and the pause since the last fetch is over.
    pub async fn wait_until_due(&self) {
        if self.is_all_dirty || !self.dirty.is_empty() {
            sleep_until(self.next_fetch_at).await;
        } else {
            std::future::pending::<()>().await;
        }
    }

    /// Fetches the changed nodes.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn fetch(&mut self, handle: &Handle) -> Result<NodeUpdate, ApiError> {
        let nodes = if self.is_all_dirty {
            handle.nodes().await?
        } else {
            handle.nodes_named(self.dirty.iter().cloned().collect()).await?
        };
        let existing: BTreeSet<_> = nodes.iter().map(|node| node.name.clone()).collect();
        let requested = if self.is_all_dirty { self.known.clone() } else { std::mem::take(&mut self.dirty) };
        let forgotten: Vec<_> =
            requested.into_iter().filter(|name| !existing.contains(name) && self.known.remove(name)).collect();
        self.known.extend(existing);
        self.dirty.clear();
        self.is_all_dirty = false;
        self.next_fetch_at = Instant::now() + MIN_FETCH_INTERVAL;
        Ok(NodeUpdate { nodes, forgotten })
    }
}
