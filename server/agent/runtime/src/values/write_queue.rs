//! Lets requests wait for their turn among the [fenced writes](quorate_core::values::FencedWrites).

use quorate_core::values::{FencedWrites, QueuePosition, Scope};
use tokio::sync::watch;

/// The fenced writes under way. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct WriteQueue(watch::Sender<FencedWrites>);

/// The position of a request among the fenced writes, until it is dropped.
#[derive(Debug)]
pub struct QueueGuard {
    queue: WriteQueue,
    position: QueuePosition,
}

impl WriteQueue {
    pub fn enter(&self, scope: Scope, is_fenced: bool) -> QueueGuard {
        let mut position = QueuePosition::default();
        self.0.send_if_modified(|writes| {
            position = writes.enter(scope, is_fenced);
            false
        });
        QueueGuard { queue: self.clone(), position }
    }
}

impl QueueGuard {
    pub async fn wait(&self) {
        // The guard keeps the sender alive.
        let _ = self.queue.0.subscribe().wait_for(|writes| writes.can_proceed(&self.position)).await;
    }
}

impl Drop for QueueGuard {
    fn drop(&mut self) {
        self.queue.0.send_if_modified(|writes| writes.leave(&self.position));
    }
}
