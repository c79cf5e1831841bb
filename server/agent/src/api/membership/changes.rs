//! Collects the changed nodes that a watch stream must report, so that a rapidly changing node is fetched at most every
//! 50 ms.

use std::{collections::BTreeSet, time::Duration};

use quorate_core::{status::NodeStatus, types::NodeName};
use tokio::time::{Instant, sleep_until};

use crate::{api::shared::error::ApiError, driver::Handle};

/// Minimum time between two fetches.
pub const PAUSE: Duration = Duration::from_millis(50);

/// The node changes that a stream has yet to report.
#[derive(Debug)]
pub struct Changes {
    known: BTreeSet<NodeName>,
    dirty: BTreeSet<NodeName>,
    all: bool,
    free_at: Instant,
}

/// Update about the nodes that changed.
#[derive(Debug, Default)]
pub struct News {
    /// The current status of the changed nodes.
    pub nodes: Vec<NodeStatus>,
    /// The nodes that are no longer known.
    pub forgotten: Vec<NodeName>,
}

impl Changes {
    /// Creates an empty set, with no changed and no reported nodes.
    #[must_use]
    pub fn new() -> Self {
        Self { known: BTreeSet::new(), dirty: BTreeSet::new(), all: false, free_at: Instant::now() }
    }

    /// Records that the reader was just sent exactly these nodes.
    pub fn told_all(&mut self, nodes: &[NodeStatus]) {
        self.known = nodes.iter().map(|node| node.name.clone()).collect();
        self.dirty.clear();
        self.all = false;
        self.free_at = Instant::now() + PAUSE;
    }

    /// Marks a node as changed.
    pub fn changed(&mut self, name: NodeName) {
        self.dirty.insert(name);
    }

    /// Marks all nodes as possibly changed.
    pub fn all_changed(&mut self) {
        self.all = true;
    }

    /// Waits until there are changes, and the pause since the last fetch is over.
    pub async fn due(&self) {
        if self.all || !self.dirty.is_empty() {
            sleep_until(self.free_at).await;
        } else {
            std::future::pending::<()>().await;
        }
    }

    /// Fetches the changed nodes.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn fetch(&mut self, handle: &Handle) -> Result<News, ApiError> {
        let nodes = if self.all {
            handle.nodes().await?
        } else {
            handle.nodes_named(self.dirty.iter().cloned().collect()).await?
        };
        let found: BTreeSet<_> = nodes.iter().map(|node| node.name.clone()).collect();
        let asked = if self.all { self.known.clone() } else { std::mem::take(&mut self.dirty) };
        let forgotten: Vec<_> =
            asked.into_iter().filter(|name| !found.contains(name) && self.known.remove(name)).collect();
        self.known.extend(found);
        self.dirty.clear();
        self.all = false;
        self.free_at = Instant::now() + PAUSE;
        Ok(News { nodes, forgotten })
    }
}
