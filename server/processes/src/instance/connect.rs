//! The agent's connection to a runner, with a writer task and a reader task.

use std::{io, path::Path, time::Duration};

use tokio::{
    io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{
        UnixStream,
        unix::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
    time::timeout,
};

use super::Instance;
use crate::{
    event::Event,
    snapshot::Snapshot,
    wire::{self, COMMANDS_VERSION, DEPENDENTS_VERSION, MAINTENANCE_VERSION, MAX_LINE_BYTES, Order, Report},
};

/// Timeout for the runner's hello message.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Capacity of the order queue.
const ORDER_CAPACITY: usize = 64;
/// Capacity of the event queue. When it is full, the runner queues the events, and then keeps only the essential ones.
const EVENT_CAPACITY: usize = 256;

/// Connects to the runner at a socket. The event stream begins with the past events.
pub(super) async fn connect(socket: &Path) -> io::Result<(Instance, mpsc::Receiver<Event>)> {
    let (reader, writer) = UnixStream::connect(socket).await?.into_split();
    let mut reader = BufReader::new(reader);
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the runner does not answer");
    let snapshot = timeout(HELLO_TIMEOUT, read_hello(&mut reader)).await.map_err(timed_out)??;
    let (orders, queue) = mpsc::channel(ORDER_CAPACITY);
    let (events, stream) = mpsc::channel(EVENT_CAPACITY);
    let past_events = snapshot.events();
    let (sender, maintenance) = watch::channel(snapshot.kept);
    tokio::spawn(write_orders(writer, queue, snapshot.version, sender));
    tokio::spawn(read_events(reader, events, past_events));
    Ok((Instance { orders, maintenance, snapshot }, stream))
}

async fn read_hello(reader: &mut BufReader<OwnedReadHalf>) -> io::Result<Snapshot> {
    let line = read_line(reader, MAX_LINE_BYTES).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    match wire::decode(&line)? {
        Report::Hello(snapshot) => Ok(*snapshot),
        Report::Event(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "the runner does not say hello")),
    }
}

async fn write_orders(
    mut writer: OwnedWriteHalf,
    mut orders: mpsc::Receiver<Order>,
    version: u32,
    maintenance: watch::Sender<bool>,
) {
    while let Some(order) = orders.recv().await {
        let Ok(line) = wire::encode(&order) else { return };
        let is_supported = match order {
            Order::Keep(_) => version >= MAINTENANCE_VERSION,
            Order::Dependents(_) => version >= DEPENDENTS_VERSION,
            Order::Monitor { .. } | Order::ExtendStop { .. } => version >= COMMANDS_VERSION,
            _ => true,
        };
        if is_supported && writer.write_all(&line).await.is_err() {
            return;
        }
        if let Order::Keep(enabled) = order {
            maintenance.send_replace(enabled);
        }
    }
}

async fn read_events(mut reader: BufReader<OwnedReadHalf>, events: mpsc::Sender<Event>, past_events: Vec<Event>) {
    let mut gone = false;
    for event in past_events {
        gone |= matches!(event, Event::Gone(_));
        let _ = events.send(event).await;
    }
    while let Ok(Some(line)) = read_line(&mut reader, MAX_LINE_BYTES).await {
        // A runner of another version may send an unknown message. Adopting the runner again fetches the essential
        // state.
        let Ok(Report::Event(event)) = wire::decode(&line) else { break };
        gone |= matches!(event, Event::Gone(_));
        // The receiver may have been dropped.
        let _ = events.send(event).await;
    }
    if !gone {
        let _ = events.send(Event::Lost).await;
    }
}

/// Reads the next line. Returns `None` at the end of the stream.
pub(super) async fn read_line(reader: &mut (impl AsyncBufRead + Unpin), limit: usize) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    reader.take(limit as u64).read_until(b'\n', &mut line).await?;
    match line.last() {
        None => Ok(None),
        Some(b'\n') => Ok(Some(line)),
        Some(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "a line has no end")),
    }
}
