//! The runner's socket listener, and its connections to agents.
//!
//! A connection has a reader thread and a writer thread, so that a frozen agent blocks neither the loop nor the
//! service. The write queue is bounded.

use std::{
    fs::{self, Permissions},
    io::{self, BufReader, Write as _},
    net::Shutdown,
    os::unix::{
        fs::PermissionsExt as _,
        net::{UnixListener, UnixStream},
    },
    sync::mpsc::{Receiver, SyncSender, TrySendError, channel, sync_channel},
    time::Duration,
};

use super::{complain::complain, input::Input, thread::thread};
use crate::{
    folder::Folder,
    wire::{self, MAX_LINE, Order, Report},
};

/// Capacity of the write queue, in lines.
const QUEUE: usize = 256;

/// Accepts connections, one after the other.
pub(super) fn listen(folder: &Folder, inputs: SyncSender<Input>) -> io::Result<()> {
    let path = folder.socket();
    let listener = UnixListener::bind(&path)?;
    fs::set_permissions(&path, Permissions::from_mode(0o600))?;
    thread("socket", move || {
        for stream in listener.incoming().flatten() {
            if inputs.send(Input::Connected(stream)).is_err() {
                return;
            }
        }
    })
}

/// The connection to an agent.
pub(super) struct Connection {
    pub number: u64,
    stream: UnixStream,
    lines: SyncSender<Vec<u8>>,
    written: Receiver<()>,
}

impl Connection {
    pub(super) fn open(number: u64, stream: UnixStream, inputs: SyncSender<Input>) -> io::Result<Self> {
        let (lines, queue) = sync_channel::<Vec<u8>>(QUEUE);
        let (finished, written) = channel();
        let (from, mut to) = (stream.try_clone()?, stream.try_clone()?);
        thread("reader", move || read(number, from, &inputs))?;
        thread("writer", move || {
            for line in queue {
                if to.write_all(&line).is_err() {
                    let _ = to.shutdown(Shutdown::Both);
                    break;
                }
            }
            let _ = finished.send(());
        })?;
        Ok(Self { number, stream, lines, written })
    }

    /// Queues a report. Returns false if the queue is full or the report cannot be encoded.
    pub(super) fn say(&self, report: &Report) -> bool {
        let Ok(line) = wire::encode(report) else { return false };
        !matches!(self.lines.try_send(line), Err(TrySendError::Full(_)))
    }

    pub(super) fn close(self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }

    /// Waits up to `limit` until the queue is written.
    pub(super) fn finish(self, limit: Duration) {
        drop(self.lines);
        let _ = self.written.recv_timeout(limit);
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

fn read(number: u64, stream: UnixStream, inputs: &SyncSender<Input>) {
    let mut from = BufReader::new(stream);
    while let Ok(Some(line)) = wire::read_line(&mut from, MAX_LINE) {
        match wire::decode::<Order>(&line) {
            Ok(order) if inputs.send(Input::Order(number, order.clone())).is_err() => return,
            Ok(_) => {}
            // The order may come from a newer agent. Closing the connection might end the service.
            Err(why) => complain(format_args!("an order is not understood: {why}")),
        }
    }
    let _ = inputs.send(Input::Disconnected(number));
}
