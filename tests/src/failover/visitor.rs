//! HTTP client on another node: continuously requests the page at the virtual address, and records which node responds.

use std::{
    io,
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{MissedTickBehavior, interval, timeout},
};

use super::sightings::Sightings;
use crate::{forward::NamespaceTask, lab::Lab};

/// Time between two requests. The next one is made whether or not the last one was answered.
const EVERY: Duration = Duration::from_millis(5);
/// Timeout of a request.
const PATIENCE: Duration = Duration::from_millis(300);

/// A running client, in its own thread. It ends when this value is dropped.
#[derive(Debug)]
pub struct Visitor {
    seen: Sightings,
    _task: NamespaceTask,
}

impl Visitor {
    /// Starts sending requests from `node`.
    #[must_use]
    pub fn start(lab: &Lab, node: usize, address: Ipv4Addr, port: u16) -> Self {
        let seen = Sightings::default();
        Self { _task: NamespaceTask::spawn(&lab.namespace(node), visit(address, port, seen.clone())), seen }
    }

    /// Returns the record of the nodes that responded.
    #[must_use]
    pub fn seen(&self) -> &Sightings {
        &self.seen
    }
}

async fn visit(address: Ipv4Addr, port: u16, seen: Sightings) {
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let seen = seen.clone();
        tokio::spawn(async move {
            let asked = Instant::now();
            if let Ok(Ok(node)) = timeout(PATIENCE, ask(address, port)).await {
                seen.see(&node, asked, Instant::now());
            }
        });
    }
}

/// Sends a request, and returns the name of the node that responds.
async fn ask(address: Ipv4Addr, port: u16) -> io::Result<String> {
    let mut stream = TcpStream::connect((address, port)).await?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: service\r\nConnection: close\r\n\r\n").await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    let whole = answer.strip_prefix("HTTP/1.1 200 ").and_then(|rest| rest.split_once("\r\n\r\n"));
    let node = whole.and_then(|(_, body)| body.strip_suffix('\n'));
    node.map(str::to_owned).ok_or_else(|| io::Error::other("it is no answer"))
}
