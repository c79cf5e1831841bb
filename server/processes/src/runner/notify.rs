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
use crate::{account::Account, event::Notification, folder::Folder};

/// Maximum size of a datagram, in bytes.
const MAX_DATAGRAM_BYTES: usize = 8 * 1024;
/// Datagrams that are read at once, so that a flood does not hold up the loop. Linux queues 10 by default, and 512 under systemd.
const MAX_BATCH: usize = 1024;
/// Maximum duration that a service can request.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// Maximum length of a status, in bytes.
const MAX_STATUS_BYTES: usize = 1024;

/// The socket of the service. A thread waits for datagrams, and only the runner's loop reads them: so the loop can read
/// all that a process has sent before it handles the end of that process.
pub(super) struct NotifySocket {
    socket: UnixDatagram,
    watch: SyncSender<()>,
}

impl NotifySocket {
    pub(super) fn start(folder: &Folder, account: &Account, inputs: SyncSender<Input>) -> io::Result<Self> {
        let path = folder.notify_socket();
        let socket = UnixDatagram::bind(&path)?;
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        chown(&path, account.user, account.group)?;
        let (watched, (watch, watches)) = (socket.try_clone()?, sync_channel(1));
        thread("notify", move || {
            while retry_on_intr(|| recv(&watched, &mut [0], RecvFlags::PEEK)).is_ok() {
                if inputs.send(Input::Notifications).is_err() || watches.recv().is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { socket, watch })
    }

    /// Reads the datagrams that wait, without blocking.
    pub(super) fn read(&self) -> Vec<Notification> {
        let mut buffer = [0; MAX_DATAGRAM_BYTES];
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

fn parse(datagram: &[u8]) -> Vec<Notification> {
    let text = String::from_utf8_lossy(datagram);
    let parse_line = |line: &str| match line.split_once('=')? {
        ("READY", "1") => Some(Notification::Ready),
        ("WATCHDOG", "1") => Some(Notification::Watchdog),
        ("WATCHDOG", "trigger") => Some(Notification::Unwell),
        ("WATCHDOG_USEC", text) => parse_micros(text).map(Notification::WatchdogEvery),
        ("EXTEND_TIMEOUT_USEC", text) => parse_micros(text).map(Notification::Extend),
        ("MAINPID", text) => text.parse().ok().filter(|pid| *pid > 0).map(Notification::MainPid),
        ("STOPPING", "1") => Some(Notification::Stopping),
        ("BEGUN", "1") => Some(Notification::Begun),
        ("STATUS", status) => Some(Notification::Status(truncate_status(status).to_owned())),
        _ => None,
    };
    text.lines().filter_map(parse_line).collect()
}

/// Parses microseconds. The result is at most an hour, like all durations of a definition.
fn parse_micros(text: &str) -> Option<Duration> {
    Some(Duration::from_micros(text.parse().ok()?).min(MAX_DURATION))
}

/// Shortens a text to the length of a status.
pub(super) fn truncate_status(text: &str) -> &str {
    let end = (0..=MAX_STATUS_BYTES.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_keys_are_parsed_and_others_ignored() {
        let status = |text: &str| Notification::Status(text.to_owned());
        assert_eq!(
            parse(b"READY=1\nSTATUS=a=b\nMAINPID=3"),
            [Notification::Ready, status("a=b"), Notification::MainPid(3)]
        );
        assert_eq!(parse(b"WATCHDOG=1\nWATCHDOG=trigger\nWATCHDOG=2"), [Notification::Watchdog, Notification::Unwell]);
        let second = Duration::from_secs(1);
        assert_eq!(parse(b"WATCHDOG_USEC=1000000\nMAINPID=-1"), [Notification::WatchdogEvery(second)]);
        assert_eq!(parse(b"EXTEND_TIMEOUT_USEC=99999999999999\nRELOADING=1"), [Notification::Extend(MAX_DURATION)]);
        assert_eq!(parse(b"READY=0\n\xff\n=\nSTOPPING=1\nBEGUN=1"), [Notification::Stopping, Notification::Begun]);
        let long = format!("STATUS={}", "\u{e4}".repeat(2000));
        assert_eq!(parse(long.as_bytes()), [status(&"\u{e4}".repeat(512))]);
    }
}
