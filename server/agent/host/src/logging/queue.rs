//! The queue of log lines for stderr. A dedicated thread writes the lines, so a log that nobody reads blocks nothing
//! else.
//!
//! tracing-appender has such a queue. It is not used because it limits lines instead of bytes, and because at its end it prints to
//! stdout, which may be the same full pipe.

use std::{
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
        mpsc,
    },
    time::Duration,
};

use prometheus_client::metrics::counter::Counter;

/// Maximum number of queued bytes. Further lines are dropped.
const MAX_QUEUED_BYTES: usize = 1024 * 1024;

enum Item {
    Line(Vec<u8>),
    /// A marker that is dropped when all earlier lines are written.
    Flush(#[expect(dead_code, reason = "its receiver waits for the drop")] mpsc::Sender<()>),
}

/// A log writer that takes one whole line with each write. Never blocks and never fails.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    items: mpsc::Sender<Item>,
    bytes: Arc<AtomicUsize>,
    dropped: Counter,
}

impl Queue {
    /// Starts the thread that writes to `output`. `dropped` counts the lines that find no room.
    pub(super) fn start(mut output: impl Write + Send + 'static, dropped: Counter) -> io::Result<Self> {
        let (items, receiver) = mpsc::channel();
        let queue = Self { items, bytes: Arc::default(), dropped: dropped.clone() };
        let bytes = Arc::clone(&queue.bytes);
        std::thread::Builder::new().name("log".into()).spawn(move || {
            let mut reported = 0;
            for item in receiver {
                let Item::Line(line) = item else { continue };
                let is_written = output.write_all(&line).is_ok();
                let is_empty = bytes.fetch_sub(line.len(), Relaxed) == line.len();
                if !is_written {
                    dropped.inc();
                } else if is_empty && dropped.get() > reported {
                    let lines = dropped.get() - reported;
                    reported += lines;
                    tracing::warn!(lines, "log lines were dropped: the reader of the log did not take them");
                }
            }
        })?;
        Ok(queue)
    }

    /// Waits until all lines are written, for `timeout` at most.
    pub(super) fn wait_until_empty(&self, timeout: Duration) {
        let (flush, flushed) = mpsc::channel();
        if self.items.send(Item::Flush(flush)).is_ok() {
            // Nothing is ever sent: the wait ends when the sender is dropped, or at the timeout.
            let _ = flushed.recv_timeout(timeout);
        }
    }
}

impl Write for &Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let has_room = self.bytes.fetch_add(line.len(), Relaxed) < MAX_QUEUED_BYTES;
        if !has_room || self.items.send(Item::Line(line.to_vec())).is_err() {
            self.bytes.fetch_sub(line.len(), Relaxed);
            self.dropped.inc();
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::io::{BufRead, BufReader};

    use super::*;

    #[test]
    fn a_full_pipe_drops_and_counts_whole_lines() {
        let ((reader, writer), dropped) = (io::pipe().unwrap(), Counter::default());
        let queue = Queue::start(writer, dropped.clone()).unwrap();
        let line = format!("{}\n", "x".repeat(999));
        (0..5000).for_each(|_| (&queue).write_all(line.as_bytes()).unwrap());
        queue.wait_until_empty(Duration::ZERO);
        drop(queue);
        let lines: Vec<String> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert!(lines.iter().all(|text| text.len() == 999) && dropped.get() > 0);
        assert_eq!(lines.len() as u64 + dropped.get(), 5000);
    }
}
