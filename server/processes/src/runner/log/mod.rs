//! Captures the output of a service in log files in its folder.
//!
//! ```text
//!   stdout, stderr --pipes--> a reader each (lines, stamps) --batches, a few at most--> one writer --> log, log.1 ...
//! ```
//!
//! The readers never wait long for the disk. A hanging disk drops lines, which are counted, but does not block the
//! service.

mod exit_reasons;
mod file;
mod lines;
mod pipe;

use std::{
    io::{self, PipeWriter},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, SyncSender, TrySendError, channel, sync_channel},
    },
    thread::sleep,
    time::Duration,
};

pub(super) use exit_reasons::ExitReasons;
use file::LogFile;
use pipe::{Batch, Pipe};

use super::thread::thread;
use crate::{folder::Folder, program::LogLimits};

/// Capacity of the queue of batches for the disk. A batch has the contents of a pipe: at most 64 KiB by default.
const QUEUE_CAPACITY: usize = 16;
/// Number of attempts of a reader to queue a batch, and the pause between attempts.
const ENQUEUE_RETRY: (u32, Duration) = (50, Duration::from_millis(10));

/// The pipes that a service writes to, and the threads that read them.
pub(super) struct Log {
    out: PipeWriter,
    err: PipeWriter,
    pipes: [Arc<Pipe>; 2],
    dropped: Arc<AtomicU64>,
    done: Receiver<()>,
}

impl Log {
    pub(super) fn start(folder: &Folder, limits: LogLimits) -> io::Result<Self> {
        let dropped = Arc::new(AtomicU64::new(0));
        let (batches, queue) = sync_channel(QUEUE_CAPACITY);
        let (finished, done) = channel();
        let file = LogFile::new(folder.log(), limits);
        let count = dropped.clone();
        thread("log", move || {
            write(file, &queue, &count);
            let _ = finished.send(());
        })?;
        let attach = |name: &'static str| -> io::Result<(PipeWriter, Arc<Pipe>)> {
            let (reader, writer) = io::pipe()?;
            let pipe = Arc::new(Pipe::new(name, reader)?);
            let (source, batches, dropped) = (pipe.clone(), batches.clone(), dropped.clone());
            thread(name, move || read(&source, &batches, &dropped))?;
            Ok((writer, pipe))
        };
        let ((out, out_pipe), (err, err_pipe)) = (attach("stdout")?, attach("stderr")?);
        Ok(Self { out, err, pipes: [out_pipe, err_pipe], dropped, done })
    }

    /// Returns the exit reasons that were printed since the last call, and prefers those on stderr. Does not wait for the disk.
    pub(super) fn take_reasons(&self) -> ExitReasons {
        let [out, err] = self.pipes.each_ref().map(|pipe| pipe.take_reasons());
        if err.last.is_some() { err } else { out }
    }

    /// Returns stdout and stderr for a new process.
    pub(super) fn writers(&self) -> io::Result<(PipeWriter, PipeWriter)> {
        Ok((self.out.try_clone()?, self.err.try_clone()?))
    }

    /// Waits up to `limit` until all output is written. Returns the total number of dropped lines.
    pub(super) fn close(self, limit: Duration) -> u64 {
        let Self { out, err, dropped, done, .. } = self;
        drop((out, err));
        // The last reader ends with its pipe, and the writer with the last reader.
        let _ = done.recv_timeout(limit);
        dropped.load(Ordering::Relaxed)
    }
}

/// Reads one stream until its last writer is gone.
fn read(pipe: &Pipe, batches: &SyncSender<Batch>, dropped: &AtomicU64) {
    let mut stuck = false;
    loop {
        let (batch, closed) = pipe.next_batch();
        if batch.lines > 0 {
            stuck = enqueue(batch, batches, dropped, stuck);
        }
        if closed {
            return;
        }
    }
}

/// Queues a batch, or drops it. Returns whether the writer is stuck: then later calls do not wait until it accepts a
/// batch again.
fn enqueue(mut batch: Batch, queue: &SyncSender<Batch>, dropped: &AtomicU64, stuck: bool) -> bool {
    let (attempts, wait) = if stuck { (1, Duration::ZERO) } else { ENQUEUE_RETRY };
    for _ in 0..attempts {
        match queue.try_send(batch) {
            Ok(()) => return false,
            Err(TrySendError::Full(rejected)) => batch = rejected,
            Err(TrySendError::Disconnected(_)) => return true,
        }
        sleep(wait);
    }
    dropped.fetch_add(batch.lines, Ordering::Relaxed);
    true
}

fn write(mut file: LogFile, batches: &Receiver<Batch>, dropped: &AtomicU64) {
    for batch in batches {
        for line in batch.bytes.split_inclusive(|byte| *byte == b'\n') {
            file.write(line, dropped);
        }
        file.flush(dropped);
    }
}
