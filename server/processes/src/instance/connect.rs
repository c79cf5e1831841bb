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
    wire::{self, AWAITS_DEPENDENTS, CHANGES_COMMANDS, KEEPS, MAX_LINE, Order, Report},
};

/// Timeout for the runner's hello message.
const HELLO: Duration = Duration::from_secs(10);
/// Capacity of the order queue.
const ORDERS: usize = 64;
/// Capacity of the event queue. When it is full, the runner queues the events, and then keeps only the essential ones.
const EVENTS: usize = 256;

/// Connects to the runner at a socket. The event stream begins with the past events.
pub(super) async fn connect(socket: &Path) -> io::Result<(Instance, mpsc::Receiver<Event>)> {
    let (reader, writer) = UnixStream::connect(socket).await?.into_split();
    let mut reader = BufReader::new(reader);
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the runner does not answer");
    let snapshot = timeout(HELLO, hello(&mut reader)).await.map_err(late)??;
    let (orders, queue) = mpsc::channel(ORDERS);
    let (events, stream) = mpsc::channel(EVENTS);
    let before = snapshot.events();
    let (told, kept) = watch::channel(snapshot.kept);
    tokio::spawn(write(writer, queue, snapshot.version, told));
    tokio::spawn(read(reader, events, before));
    Ok((Instance { orders, kept, snapshot }, stream))
}

async fn hello(reader: &mut BufReader<OwnedReadHalf>) -> io::Result<Snapshot> {
    let line = read_line(reader, MAX_LINE).await?.ok_or(io::ErrorKind::UnexpectedEof)?;
    match wire::decode(&line)? {
        Report::Hello(snapshot) => Ok(*snapshot),
        Report::Event(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "the runner does not say hello")),
    }
}

async fn write(mut to: OwnedWriteHalf, mut orders: mpsc::Receiver<Order>, version: u32, kept: watch::Sender<bool>) {
    while let Some(order) = orders.recv().await {
        let Ok(line) = wire::encode(&order) else { return };
        let is_known = match order {
            Order::Keep(_) => version >= KEEPS,
            Order::Dependents(_) => version >= AWAITS_DEPENDENTS,
            Order::Monitor { .. } | Order::ExtendStop { .. } => version >= CHANGES_COMMANDS,
            _ => true,
        };
        if is_known && to.write_all(&line).await.is_err() {
            return;
        }
        if let Order::Keep(keep) = order {
            kept.send_replace(keep);
        }
    }
}

async fn read(mut from: BufReader<OwnedReadHalf>, events: mpsc::Sender<Event>, before: Vec<Event>) {
    let mut gone = false;
    for event in before {
        gone |= matches!(event, Event::Gone(_));
        let _ = events.send(event).await;
    }
    while let Ok(Some(line)) = read_line(&mut from, MAX_LINE).await {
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
pub(super) async fn read_line(from: &mut (impl AsyncBufRead + Unpin), limit: usize) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    from.take(limit as u64).read_until(b'\n', &mut line).await?;
    match line.last() {
        None => Ok(None),
        Some(b'\n') => Ok(Some(line)),
        Some(_) => Err(io::Error::new(io::ErrorKind::InvalidData, "a line has no end")),
    }
}
