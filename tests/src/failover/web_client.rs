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

use super::owner_log::OwnerLog;
use crate::lab::{Lab, NamespaceTask};

/// Time between two requests. The next one is made whether or not the last one was answered.
const REQUEST_INTERVAL: Duration = Duration::from_millis(5);
/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);

/// A running client, in its own thread. It ends when this value is dropped.
#[derive(Debug)]
pub struct WebClient {
    seen: OwnerLog,
    _task: NamespaceTask,
}

impl WebClient {
    /// Starts sending requests from `node`.
    #[must_use]
    pub fn start(lab: &Lab, node: usize, address: Ipv4Addr, port: u16) -> Self {
        let owners = OwnerLog::default();
        Self {
            _task: NamespaceTask::spawn(&lab.namespace(node), request_forever(address, port, owners.clone())),
            seen: owners,
        }
    }

    /// Returns the record of the nodes that responded.
    #[must_use]
    pub fn seen(&self) -> &OwnerLog {
        &self.seen
    }
}

async fn request_forever(address: Ipv4Addr, port: u16, owners: OwnerLog) {
    let mut ticks = interval(REQUEST_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let owners = owners.clone();
        tokio::spawn(async move {
            let sent = Instant::now();
            if let Ok(Ok(node)) = timeout(REQUEST_TIMEOUT, request(address, port)).await {
                owners.record(&node, sent, Instant::now());
            }
        });
    }
}

/// Sends a request, and returns the name of the node that responds.
async fn request(address: Ipv4Addr, port: u16) -> io::Result<String> {
    let mut stream = TcpStream::connect((address, port)).await?;
    stream.write_all(b"GET / HTTP/1.1\r\nHost: service\r\nConnection: close\r\n\r\n").await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    let parts = response.strip_prefix("HTTP/1.1 200 ").and_then(|rest| rest.split_once("\r\n\r\n"));
    let node = parts.and_then(|(_, body)| body.strip_suffix('\n'));
    node.map(str::to_owned).ok_or_else(|| io::Error::other("it is no answer"))
}
