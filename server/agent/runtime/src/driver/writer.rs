//! Writes the durable state of the node to disk in the background, so that it survives a power loss.
//!
//! Writes run one at a time, in order, on a thread that may block. While a write is under way, only the newest queued
//! write is kept. It contains everything that the others would have written, and its number acknowledges them too. A
//! failed write is retried until it succeeds, and is never acknowledged before.

use std::{
    fmt::Display,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_host::lock;
use quorate_core::DurableState;
use tokio::{
    sync::watch,
    task::{JoinError, JoinHandle, spawn_blocking},
    time::{Instant, sleep, timeout},
};

/// First pause after a failed write; it doubles up to [`MAX_RETRY_DELAY`].
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Longest pause after a failed write.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);
/// Timeout of the last write when the node stops.
const FINAL_WRITE_TIMEOUT: Duration = Duration::from_secs(2);

type Job = Option<(u64, DurableState)>;

/// A handle to the task that writes to the disk.
#[derive(Debug)]
pub struct Writer {
    queued: watch::Sender<Job>,
    done: watch::Receiver<Option<u64>>,
    task: JoinHandle<()>,
}

impl Writer {
    /// Starts a writer that persists state with `write`, which may block. `on_written` gets the duration of each write.
    pub fn start<W, E, T>(write: W, on_written: T) -> Self
    where
        W: FnMut(&DurableState) -> Result<(), E> + Send + 'static,
        E: Display + Send + 'static,
        T: Fn(Duration) + Send + 'static,
    {
        let write = Arc::new(Mutex::new(write));
        let write_blocking = move |durable| {
            let write = Arc::clone(&write);
            spawn_blocking(move || lock(&write)(&durable))
        };
        Self::start_async(write_blocking, on_written)
    }

    /// Starts a writer with a `write` that does not block. The outer error of `write` means that it panicked.
    pub fn start_async<W, F, E, T>(write: W, on_written: T) -> Self
    where
        W: FnMut(DurableState) -> F + Send + 'static,
        F: Future<Output = Result<Result<(), E>, JoinError>> + Send + 'static,
        E: Display + Send + 'static,
        T: Fn(Duration) + Send + 'static,
    {
        let (queued, jobs) = watch::channel(None);
        let (acknowledge, done) = watch::channel(None);
        let task = tokio::spawn(run(jobs, acknowledge, write, on_written));
        Self { queued, done, task }
    }

    /// Queues `durable` to be written after all earlier writes.
    pub fn write(&self, number: u64, durable: DurableState) {
        self.queued.send_replace(Some((number, durable)));
    }

    /// Waits until another write is durable, and returns the number of the newest durable write. Returns `None` if a
    /// write panicked: no write will succeed after that.
    pub async fn persisted(&mut self) -> Option<u64> {
        self.done.changed().await.ok()?;
        *self.done.borrow_and_update()
    }

    /// Waits, for a bounded time, until all queued writes are durable and `write` is dropped.
    pub async fn finish(mut self) {
        let last = self.queued.borrow().as_ref().map(|(number, _)| *number);
        let reached = self.done.wait_for(|done| *done >= last);
        if timeout(FINAL_WRITE_TIMEOUT, reached).await.is_err() {
            tracing::warn!("the last write to the data folder did not end in time");
        }
        self.abandon().await;
    }

    /// Waits, for a bounded time, until the current write has ended and `write` is dropped. Queued writes are lost, as
    /// in a crash.
    pub async fn abandon(self) {
        let Self { queued, done, task } = self;
        queued.send_replace(None);
        drop((queued, done));
        let _ = timeout(FINAL_WRITE_TIMEOUT, task).await;
    }
}

async fn run<W, F, E, T>(
    mut jobs: watch::Receiver<Job>,
    acknowledge: watch::Sender<Option<u64>>,
    mut write: W,
    on_written: T,
) where
    W: FnMut(DurableState) -> F,
    F: Future<Output = Result<Result<(), E>, JoinError>>,
    E: Display,
    T: Fn(Duration),
{
    let mut pause = FIRST_RETRY_DELAY;
    while jobs.changed().await.is_ok() {
        loop {
            let Some((number, durable)) = jobs.borrow_and_update().clone() else { break };
            let start = Instant::now();
            match write(durable).await {
                Err(panic) => return tracing::error!(%panic, "writing to the data folder panicked"),
                Ok(Ok(())) => {
                    on_written(start.elapsed());
                    if pause > FIRST_RETRY_DELAY {
                        tracing::info!("the data folder can be written again");
                    }
                    pause = FIRST_RETRY_DELAY;
                    acknowledge.send_replace(Some(number));
                    break;
                }
                Ok(Err(error)) => {
                    tracing::error!(%error, retry_in = ?pause, "cannot write to the data folder: view changes wait until it works")
                }
            }
            sleep(pause).await;
            pause = (pause * 2).min(MAX_RETRY_DELAY);
            if acknowledge.is_closed() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{
        sync::{Arc, Mutex, mpsc},
        time::Duration,
    };

    use quorate_core::{DurableState, types::Incarnation};
    use tokio::time::timeout;

    use super::Writer;

    const TIMEOUT: Duration = Duration::from_secs(20);

    fn durable(promised: u64) -> DurableState {
        DurableState { promised: Incarnation(promised), ..DurableState::default() }
    }

    /// Supplies the result of each write, one after the other.
    type Gate = mpsc::Sender<Result<(), String>>;

    /// Returns a writer that writes only when the gate allows it, the gate, and the list of completed writes.
    fn disk() -> (Writer, Gate, Arc<Mutex<Vec<u64>>>) {
        let (results, gate) = mpsc::channel::<Result<(), String>>();
        let written = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&written);
        let write = move |durable: &DurableState| {
            gate.recv().map_err(|_| "no more".to_owned())??;
            log.lock().unwrap().push(durable.promised.0);
            Ok::<(), String>(())
        };
        (Writer::start(write, |_| {}), results, written)
    }

    async fn persisted(writer: &mut Writer) -> u64 {
        timeout(TIMEOUT, writer.persisted()).await.unwrap().unwrap()
    }

    #[tokio::test]
    async fn v2_a_write_is_acknowledged_only_when_it_is_durable() {
        let (mut writer, results, written) = disk();
        writer.write(1, durable(10));
        assert!(timeout(Duration::from_millis(50), writer.persisted()).await.is_err());
        results.send(Ok(())).unwrap();
        assert_eq!(persisted(&mut writer).await, 1);
        assert_eq!(*written.lock().unwrap(), [10]);
    }

    #[tokio::test]
    async fn queued_writes_coalesce_into_the_newest() {
        let (mut writer, results, written) = disk();
        for number in 1..=100 {
            writer.write(number, durable(number * 10));
            tokio::task::yield_now().await;
        }
        (0..100).for_each(|_| results.send(Ok(())).unwrap());
        let mut last = 0;
        while last < 100 {
            let number = persisted(&mut writer).await;
            assert!(number > last, "{number} after {last}");
            last = number;
        }
        let written = written.lock().unwrap();
        assert!(written.is_sorted() && written.len() < 5, "{written:?}");
        assert_eq!(written.last(), Some(&1000));
    }

    #[tokio::test]
    async fn d1_a_failed_write_is_tried_again_and_not_acknowledged() {
        let (mut writer, results, written) = disk();
        writer.write(1, durable(1));
        results.send(Err("disk full".into())).unwrap();
        results.send(Err("disk full".into())).unwrap();
        assert!(timeout(Duration::from_millis(20), writer.persisted()).await.is_err());
        writer.write(2, durable(2));
        results.send(Ok(())).unwrap();
        assert_eq!(persisted(&mut writer).await, 2);
        assert_eq!(*written.lock().unwrap(), [2], "the newest is written in place of the one that failed");
        timeout(TIMEOUT, writer.finish()).await.unwrap();
    }
}
