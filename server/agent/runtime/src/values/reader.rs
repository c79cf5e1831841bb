//! Reads of the values on threads of their own, so that a disk that hangs stops no other call and no health check.

use std::{io, panic::resume_unwind, sync::LazyLock, thread::available_parallelism, time::Duration};

use quorate_core::values::ChangesSince;
use quorate_values::Store;
use tokio::{sync::Semaphore, task::spawn_blocking, time::timeout};

/// Bytes of changes after which no further revision is read.
const MAX_CHANGE_BYTES: usize = 1024 * 1024;
/// Limits the concurrent reads, since each thread keeps memory of its own. Further reads wait without a thread.
static READ_SLOTS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(available_parallelism().map_or(4, |processors| processors.get().clamp(4, 16))));

/// Runs a function that may wait for the disk.
pub async fn read_blocking<T: Send + 'static>(store: &Store, read: impl FnOnce(&Store) -> T + Send + 'static) -> T {
    let (store, permit) = (store.clone(), READ_SLOTS.acquire().await);
    let reading = spawn_blocking(move || {
        let _permit = permit;
        read(&store)
    });
    match reading.await {
        Ok(result) => result,
        Err(failure) if failure.is_panic() => resume_unwind(failure.into_panic()),
        // The runtime is shutting down, and drops the caller.
        Err(_) => std::future::pending().await,
    }
}

/// Returns the changes after a revision, and waits up to `max_wait` if there are none.
///
/// # Errors
/// Those of the store.
pub async fn changes_after(store: &Store, revision: u64, max_wait: Duration) -> io::Result<ChangesSince> {
    let since = async || match store.try_since(revision, MAX_CHANGE_BYTES) {
        Some(since) => Ok(since),
        None => read_blocking(store, move |store| store.since(revision, MAX_CHANGE_BYTES)).await,
    };
    // Changes of the cluster's own values take revisions, but no watch gets them.
    let (last_revision, changes) = (revision.max(store.usage().revision), since().await?);
    if changes != ChangesSince::Changes(Vec::new()) {
        return Ok(changes);
    }
    let _ = timeout(max_wait, store.watch().wait_for(|usage| usage.revision > last_revision)).await;
    since().await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{sync::mpsc, time::Duration};

    use super::{Store, read_blocking};

    #[tokio::test]
    async fn other_tasks_run_while_a_read_waits() {
        let ((resume, disk), store) = (mpsc::channel(), Store::in_memory().unwrap());
        let read = read_blocking(&store, move |_| disk.recv_timeout(Duration::from_secs(20)));
        let (read, ()) = tokio::join!(biased; read, async { resume.send(()).unwrap() });
        assert_eq!(read, Ok(()));
    }
}
