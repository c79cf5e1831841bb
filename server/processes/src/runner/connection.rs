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

use super::{error_log::log_error, input::Input, thread::thread};
use crate::{
    folder::Folder,
    wire::{self, MAX_LINE_BYTES, Order, Report},
};

/// Capacity of the write queue, in lines.
const QUEUE_CAPACITY: usize = 256;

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
    flushed: Receiver<()>,
}

impl Connection {
    pub(super) fn open(number: u64, stream: UnixStream, inputs: SyncSender<Input>) -> io::Result<Self> {
        let (lines, queue) = sync_channel::<Vec<u8>>(QUEUE_CAPACITY);
        let (finished, flushed) = channel();
        let (reader, mut writer) = (stream.try_clone()?, stream.try_clone()?);
        thread("reader", move || read_orders(number, reader, &inputs))?;
        thread("writer", move || {
            for line in queue {
                if writer.write_all(&line).is_err() {
                    let _ = writer.shutdown(Shutdown::Both);
                    break;
                }
            }
            let _ = finished.send(());
        })?;
        Ok(Self { number, stream, lines, flushed })
    }

    /// Queues a report. Returns false if the queue is full or the report cannot be encoded.
    pub(super) fn send(&self, report: &Report) -> bool {
        let Ok(line) = wire::encode(report) else { return false };
        !matches!(self.lines.try_send(line), Err(TrySendError::Full(_)))
    }

    pub(super) fn close(self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }

    /// Waits up to `limit` until the queue is written.
    pub(super) fn finish(self, limit: Duration) {
        drop(self.lines);
        let _ = self.flushed.recv_timeout(limit);
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

fn read_orders(number: u64, stream: UnixStream, inputs: &SyncSender<Input>) {
    let mut reader = BufReader::new(stream);
    while let Ok(Some(line)) = wire::read_line(&mut reader, MAX_LINE_BYTES) {
        match wire::decode::<Order>(&line) {
            Ok(order) if inputs.send(Input::Order(number, order.clone())).is_err() => return,
            Ok(_) => {}
            // The order may come from a newer agent. Closing the connection might end the service.
            Err(error) => log_error(format_args!("an order is not understood: {error}")),
        }
    }
    let _ = inputs.send(Input::Disconnected(number));
}
