//! The reading end of a service's stdout or stderr.
//!
//! A thread reads the pipe. The runner's loop also reads it, so that it has all that a command printed when that command ends.

use std::{
    io::{self, PipeReader, Read as _},
    mem,
    os::fd::OwnedFd,
    sync::{Mutex, MutexGuard, PoisonError},
    time::SystemTime,
};

use rustix::{
    event::{EventfdFlags, PollFd, PollFlags, eventfd, poll},
    io::{ioctl_fionread, read, retry_on_intr, write},
};

use super::{exit_reasons::ExitReasons, lines::LineSplitter};

/// Lines with their timestamps, ready to be written.
#[derive(Default)]
pub(super) struct Batch {
    pub bytes: Vec<u8>,
    pub lines: u64,
}

pub(super) struct Pipe {
    name: &'static str,
    reader: PipeReader,
    /// Wakes the thread for lines that the loop has read.
    wake: OwnedFd,
    /// No holder of this lock blocks.
    buffer: Mutex<Buffer>,
}

#[derive(Default)]
struct Buffer {
    lines: LineSplitter,
    batch: Batch,
    reasons: ExitReasons,
}

impl Pipe {
    pub(super) fn new(name: &'static str, reader: PipeReader) -> io::Result<Self> {
        let wake = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        Ok(Self { name, reader, wake, buffer: Mutex::default() })
    }

    /// Waits for output. Returns its complete lines, and whether the last writer has closed the pipe.
    pub(super) fn next_batch(&self) -> (Batch, bool) {
        let mut files = [PollFd::new(&self.reader, PollFlags::IN), PollFd::new(&self.wake, PollFlags::IN)];
        let failed = retry_on_intr(|| poll(&mut files, None)).is_err();
        let closed = failed || files[0].revents().contains(PollFlags::HUP);
        if files[1].revents().contains(PollFlags::IN) {
            let _ = read(&self.wake, &mut [0; 8]);
        }
        (mem::take(&mut self.drain(closed).batch), closed)
    }

    /// Returns the exit reasons that were printed since the last call. Does not block.
    pub(super) fn take_reasons(&self) -> ExitReasons {
        let mut buffer = self.drain(false);
        if buffer.batch.lines > 0 {
            let _ = write(&self.wake, &1u64.to_ne_bytes());
        }
        mem::take(&mut buffer.reasons)
    }

    /// Reads only the bytes that wait now, so that a flood does not hold up the caller.
    fn drain(&self, closed: bool) -> MutexGuard<'_, Buffer> {
        let mut buffer = self.buffer.lock().unwrap_or_else(PoisonError::into_inner);
        let count = ioctl_fionread(&self.reader).unwrap_or(0);
        let mut bytes = Vec::with_capacity(count as usize);
        let _ = (&self.reader).take(count).read_to_end(&mut bytes);
        let stamp = format!("{} {} ", humantime::format_rfc3339_micros(SystemTime::now()), self.name);
        let Buffer { lines, batch, reasons } = &mut *buffer;
        let mut on_line = |line: &[u8]| {
            reasons.scan(line);
            batch.bytes.extend_from_slice(stamp.as_bytes());
            batch.bytes.extend_from_slice(line);
            batch.bytes.push(b'\n');
            batch.lines += 1;
        };
        lines.feed(&bytes, &mut on_line);
        if closed {
            lines.finish(&mut on_line);
        }
        buffer
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn lines_that_the_loop_reads_first_still_reach_the_thread() {
        let (reader, mut writer) = io::pipe().unwrap();
        let pipe = Pipe::new("stderr", reader).unwrap();
        writer.write_all(b"one\nocf-exit-reason: busy\nocf-exit-reason:\nrest").unwrap();
        assert_eq!(pipe.take_reasons().last.as_deref(), Some("busy"));
        assert_eq!(pipe.take_reasons().last, None);
        let (batch, closed) = pipe.next_batch();
        assert_eq!((batch.lines, closed), (3, false));
        drop(writer);
        let (batch, closed) = pipe.next_batch();
        assert!(closed && batch.bytes.ends_with(b" stderr rest\n"));
    }
}
