//! Batching of proposals: concurrent changes go to the log together.
//!
//! The log takes many changes at once for little more than one: one write to the disk, and one message to each voter. So the next
//! batch waits until the last one is done. While many callers are busy, it also waits until most of them have a change in it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::StreamExt;
use openraft::{
    Raft,
    raft::{WriteOption, WriteResult},
};
use tokio::{
    runtime::Handle,
    sync::{Notify, mpsc, oneshot},
    time::timeout,
};
use tokio_util::task::AbortOnDropHandle;

use super::attempts::{Attempt, Undecided};
use crate::{
    machine::Machine,
    raft::{Change, Types},
    replica::Applier,
};

/// Maximum number of changes in the queue, and in one batch.
const MAX_BATCH_CHANGES: usize = 1024;
/// Minimum number of busy callers that wait for each other. Fewer would lose more time by waiting than they gain.
const MIN_BUSY_CALLERS: usize = 16;
/// Longest time that a batch keeps the next one waiting. On a slow disk or network several batches are under way.
const MAX_BATCH_DELAY: Duration = Duration::from_millis(5);

type Proposal = (Change, (Arc<Undecided>, oneshot::Sender<WriteResult<Types>>));

/// The queue that writes changes to the log in batches.
pub(super) struct Batcher {
    queue: mpsc::Sender<Proposal>,
    fill: Arc<BatchThreshold>,
    _task: AbortOnDropHandle<()>,
}

/// Signals when the next batch is large enough. The queue itself would wake the consensus thread for each change.
#[derive(Default)]
struct BatchThreshold {
    target_size: AtomicUsize,
    reached: Notify,
}

impl Batcher {
    pub(super) fn start<M: Machine>(raft: Raft<Types, Applier<M>>, runtime: &Handle) -> Self {
        let ((queue, receiver), threshold) = (mpsc::channel(MAX_BATCH_CHANGES), Arc::<BatchThreshold>::default());
        let task = runtime.spawn(propose(raft, receiver, threshold.clone()));
        Self { queue, fill: threshold, _task: AbortOnDropHandle::new(task) }
    }

    /// Writes a change with the next batch. Returns `None` if the library has stopped.
    pub(super) async fn write(&self, change: Change, attempt: &Attempt) -> Option<WriteResult<Types>> {
        let (result_sender, result) = oneshot::channel();
        self.queue.send((change, (attempt.share(), result_sender))).await.ok()?;
        if MAX_BATCH_CHANGES - self.queue.capacity() >= self.fill.target_size.load(Ordering::SeqCst) {
            self.fill.reached.notify_one();
        }
        result.await.ok()
    }
}

async fn propose<M: Machine>(
    raft: Raft<Types, Applier<M>>,
    mut receiver: mpsc::Receiver<Proposal>,
    threshold: Arc<BatchThreshold>,
) {
    let mut batch = Vec::new();
    while receiver.recv_many(&mut batch, MAX_BATCH_CHANGES).await > 0 {
        let (changes, callers): (Vec<_>, Vec<_>) = batch.drain(..).unzip();
        let size = changes.len();
        let Ok(mut results) = raft.client_write_many(changes, WriteOption::default()).await else { return };
        let responder = tokio::spawn(async move {
            for (undecided, caller) in callers {
                let Some(Ok(result)) = results.next().await else { return };
                drop(undecided);
                // The caller may have stopped waiting.
                let _ = caller.send(result);
            }
        });
        let next_is_due = async {
            let _ = responder.await;
            let busy_callers = size + receiver.len();
            let target_size = if busy_callers >= MIN_BUSY_CALLERS { busy_callers * 9 / 10 } else { 0 };
            threshold.target_size.store(target_size, Ordering::SeqCst);
            while receiver.len() < target_size {
                threshold.reached.notified().await;
            }
        };
        let _ = timeout(MAX_BATCH_DELAY, next_is_due).await;
    }
}
