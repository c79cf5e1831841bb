//! The time at which the [guard](crate::guard) kills its command: the earliest end of what `quorate` holds.
//!
//! `quorate` keeps sending the deadline through a pipe, so the deadline expires when `quorate` is paused. The deadline
//! is a reading of a clock that both processes share, so a late message never extends it.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{Mode, OFlags, fcntl_setfl, open};
use rustix::time::{ClockId, clock_gettime};
use tokio::time::sleep;

/// Longest sleep of the guard: timers do not count a suspension of the machine.
const MAX_SLEEP: Duration = Duration::from_secs(1);
/// Number of updates within the time that is left, and the shortest pause between two.
const UPDATES_PER_DEADLINE: u32 = 12;
const MIN_UPDATE_INTERVAL: Duration = Duration::from_millis(5);

#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::Monotonic;

/// Returns the time for which a command may still run.
pub type TimeLeft = Box<dyn Fn() -> Duration>;

/// The end of the pipe in `quorate`.
pub struct Sender {
    left: TimeLeft,
    reader: PipeReader,
    writer: PipeWriter,
    sent_millis: u64,
}

impl Sender {
    pub fn new(left: TimeLeft) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        fcntl_setfl(&writer, OFlags::NONBLOCK)?;
        let mut sender = Self { left, reader, writer, sent_millis: 0 };
        sender.send()?;
        Ok(sender)
    }

    /// Returns the path for [`Receiver::open`]; none without `/proc`. An inherited descriptor would leak to the
    /// command.
    pub fn path(&self) -> Option<PathBuf> {
        Some(Path::new("/proc/self/fd").canonicalize().ok()?.join(self.reader.as_raw_fd().to_string()))
    }

    pub fn has_passed(&self) -> bool {
        self.sent_millis <= now_millis()
    }

    /// Keeps sending the deadline. A deadline that has passed is final, because the guard may have acted on
    /// it.
    pub async fn keep_sending(&mut self) -> Infallible {
        while !self.has_passed() {
            // If the pipe is full, the guard keeps an earlier deadline.
            let _ = self.send();
            sleep(((self.left)() / UPDATES_PER_DEADLINE).max(MIN_UPDATE_INTERVAL)).await;
        }
        std::future::pending().await
    }

    fn send(&mut self) -> io::Result<()> {
        // In this order, a pause between the two readings makes the deadline earlier.
        let deadline = now_millis() + millis((self.left)());
        self.writer.write_all(&deadline.to_ne_bytes())?;
        self.sent_millis = deadline;
        Ok(())
    }
}

/// The end of the pipe in the guard.
pub struct Receiver {
    pipe: File,
    deadline_millis: u64,
}

impl Receiver {
    pub fn open(path: &Path) -> io::Result<Self> {
        let pipe = open(path, OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())?;
        Ok(Self { pipe: pipe.into(), deadline_millis: 0 })
    }

    /// Returns the time until the deadline; none if it has passed.
    pub fn remaining(&mut self) -> Option<Duration> {
        let (now, mut message) = (now_millis(), [0; 8]);
        while self.pipe.read_exact(&mut message).is_ok() {
            self.deadline_millis = u64::from_ne_bytes(message);
        }
        (now < self.deadline_millis).then(|| Duration::from_millis(self.deadline_millis - now))
    }

    pub async fn expired(&mut self) {
        while let Some(remaining) = self.remaining() {
            sleep(remaining.min(MAX_SLEEP)).await;
        }
    }
}

fn now_millis() -> u64 {
    millis(clock_gettime(CLOCK).try_into().unwrap_or_default())
}

fn millis(time: Duration) -> u64 {
    time.as_secs() * 1000 + u64::from(time.subsec_millis())
}
