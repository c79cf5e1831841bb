//! Receives and parses the `sd_notify` datagrams of a service.
//!
//! Any process that can write to the socket can notify for the service. So the socket belongs to the service's user,
//! and no other user may write.

use std::{
    fs::{self, Permissions},
    io, iter,
    os::unix::{fs::PermissionsExt as _, fs::chown, net::UnixDatagram},
    sync::mpsc::{SyncSender, sync_channel},
    time::Duration,
};

use rustix::{
    io::retry_on_intr,
    net::{RecvFlags, recv},
};

use super::{input::Input, thread::thread};
use crate::{account::Account, event::Notice, folder::Folder};

/// Maximum size of a datagram, in bytes.
const MAX_DATAGRAM: usize = 8 * 1024;
/// Datagrams that are read at once, so that a flood does not hold up the loop. Linux queues 10 by default, and 512 under systemd.
const MAX_BATCH: usize = 1024;
/// Maximum duration that a service can request.
const LONGEST: Duration = Duration::from_secs(3600);
/// Maximum length of a status, in bytes.
const MAX_STATUS: usize = 1024;

/// The socket of the service. A thread waits for datagrams, and only the runner's loop reads them: so the loop can read
/// all that a process has sent before it handles the end of that process.
pub(super) struct Notices {
    socket: UnixDatagram,
    watch: SyncSender<()>,
}

impl Notices {
    pub(super) fn start(folder: &Folder, account: &Account, inputs: SyncSender<Input>) -> io::Result<Self> {
        let path = folder.notify();
        let socket = UnixDatagram::bind(&path)?;
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        chown(&path, account.user, account.group)?;
        let (watched, (watch, watches)) = (socket.try_clone()?, sync_channel(1));
        thread("notify", move || {
            while retry_on_intr(|| recv(&watched, &mut [0], RecvFlags::PEEK)).is_ok() {
                if inputs.send(Input::Notices).is_err() || watches.recv().is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { socket, watch })
    }

    /// Reads the datagrams that wait, without blocking.
    pub(super) fn read(&self) -> Vec<Notice> {
        let mut buffer = [0; MAX_DATAGRAM];
        let next = || {
            let (count, _) = recv(&self.socket, &mut buffer, RecvFlags::DONTWAIT).ok()?;
            Some(parse(&buffer[..count]))
        };
        iter::from_fn(next).take(MAX_BATCH).flatten().collect()
    }

    /// Makes the thread wait for the next datagram.
    pub(super) fn watch(&self) {
        let _ = self.watch.try_send(());
    }
}

fn parse(datagram: &[u8]) -> Vec<Notice> {
    let text = String::from_utf8_lossy(datagram);
    let notice = |line: &str| match line.split_once('=')? {
        ("READY", "1") => Some(Notice::Ready),
        ("WATCHDOG", "1") => Some(Notice::Watchdog),
        ("WATCHDOG", "trigger") => Some(Notice::Unwell),
        ("WATCHDOG_USEC", text) => micros(text).map(Notice::WatchdogEvery),
        ("EXTEND_TIMEOUT_USEC", text) => micros(text).map(Notice::Extend),
        ("MAINPID", text) => text.parse().ok().filter(|pid| *pid > 0).map(Notice::MainPid),
        ("STOPPING", "1") => Some(Notice::Stopping),
        ("BEGUN", "1") => Some(Notice::Begun),
        ("STATUS", status) => Some(Notice::Status(cut(status).to_owned())),
        _ => None,
    };
    text.lines().filter_map(notice).collect()
}

/// Parses microseconds. The result is at most an hour, like all durations of a definition.
fn micros(text: &str) -> Option<Duration> {
    Some(Duration::from_micros(text.parse().ok()?).min(LONGEST))
}

/// Shortens a text to the length of a status.
pub(super) fn cut(text: &str) -> &str {
    let end = (0..=MAX_STATUS.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_known_is_taken_and_the_rest_is_not() {
        let status = |text: &str| Notice::Status(text.to_owned());
        assert_eq!(parse(b"READY=1\nSTATUS=a=b\nMAINPID=3"), [Notice::Ready, status("a=b"), Notice::MainPid(3)]);
        assert_eq!(parse(b"WATCHDOG=1\nWATCHDOG=trigger\nWATCHDOG=2"), [Notice::Watchdog, Notice::Unwell]);
        let second = Duration::from_secs(1);
        assert_eq!(parse(b"WATCHDOG_USEC=1000000\nMAINPID=-1"), [Notice::WatchdogEvery(second)]);
        assert_eq!(parse(b"EXTEND_TIMEOUT_USEC=99999999999999\nRELOADING=1"), [Notice::Extend(LONGEST)]);
        assert_eq!(parse(b"READY=0\n\xff\n=\nSTOPPING=1\nBEGUN=1"), [Notice::Stopping, Notice::Begun]);
        let long = format!("STATUS={}", "\u{e4}".repeat(2000));
        assert_eq!(parse(long.as_bytes()), [status(&"\u{e4}".repeat(512))]);
    }
}
