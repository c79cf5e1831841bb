//! Discovery by UDP multicast: sends this node's announcements, and receives those of other nodes.
//!
//! Anybody on the network can send to the group, so nothing is trusted. Each datagram is validated, the table of peers
//! is bounded, and results go out at a bounded rate. The handshake decides which node really answers at an address.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_agent_config::MulticastConfig;
use quorate_agent_host::problems::Problems;
use quorate_core::types::Address;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::{
    net::UdpSocket,
    time::{Instant, sleep, sleep_until},
};

use super::{
    announcement::{Announcement, Datagram, MAX_DATAGRAM_BYTES},
    table::{PeerTable, RecordOutcome},
    watch::{RetryState, Sink, format_addresses, jittered, register_source},
};

const SOURCE: &str = "multicast";
/// A peer is forgotten after this many missed announcements.
const MAX_MISSED_ANNOUNCEMENTS: u32 = 5;
/// Minimum time between two results, and between two announcements.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Announces and listens until the receiver of the results is dropped.
pub(super) async fn run(
    config: MulticastConfig,
    me: Announcement,
    sink: Sink,
    dropped: Arc<AtomicU64>,
    problems: Problems,
) {
    let me = Datagram { sender: fastrand::u64(..), announcement: me };
    let mut retry = RetryState::new(problems);
    let mut table = PeerTable::new(config.interval * MAX_MISSED_ANNOUNCEMENTS);
    register_source(&sink, SOURCE).await;
    loop {
        let result = match open(&config) {
            Ok(socket) => {
                let (config, me, table, retry) = (&config, &me, &mut table, &mut retry);
                Session { socket, config, me, sink: &sink, dropped: &dropped, table, retry, sent: Vec::new() }
                    .serve()
                    .await
            }
            Err(error) => Err(error),
        };
        let Err(error) = result else { return };
        sleep(retry.on_failure(SOURCE, &error.to_string(), Duration::from_secs(5))).await;
    }
}

/// An open multicast socket and its state.
struct Session<'a> {
    socket: UdpSocket,
    config: &'a MulticastConfig,
    me: &'a Datagram,
    sink: &'a Sink,
    dropped: &'a AtomicU64,
    table: &'a mut PeerTable,
    retry: &'a mut RetryState,
    sent: Vec<Address>,
}

impl Session<'_> {
    /// Serves the socket. Returns `Ok` when the receiver of the results is dropped, and an error when the socket fails.
    async fn serve(&mut self) -> io::Result<()> {
        let mut buffer = [0; MAX_DATAGRAM_BYTES + 1];
        let mut announce_at = Instant::now();
        let mut publish_at = Instant::now() + MIN_INTERVAL;
        let mut announced_at = announce_at;
        loop {
            tokio::select! {
                received = self.socket.recv_from(&mut buffer) => {
                    let (length, from) = received?;
                    if self.receive(&buffer[..length], from) {
                        // A newcomer should not have to wait for the next round.
                        announce_at = announce_at.min(announced_at + MIN_INTERVAL + MIN_INTERVAL.mul_f64(fastrand::f64()));
                    }
                }
                () = sleep_until(announce_at) => {
                    self.announce().await;
                    announced_at = Instant::now();
                    announce_at = announced_at + jittered(self.config.interval);
                }
                () = sleep_until(publish_at) => {
                    if !self.publish().await {
                        return Ok(());
                    }
                    publish_at = Instant::now() + MIN_INTERVAL;
                }
            }
        }
    }

    /// Handles a datagram. Returns whether its sender is new.
    fn receive(&mut self, bytes: &[u8], from: SocketAddr) -> bool {
        let fault = match Datagram::decode(bytes) {
            Ok(datagram) if datagram.sender == self.me.sender => return false,
            Ok(datagram) if datagram.announcement.cluster != self.me.announcement.cluster => return false,
            Ok(datagram) => match self.table.record(Instant::now(), datagram) {
                RecordOutcome::Full => "too many peers",
                outcome => return outcome == RecordOutcome::New,
            },
            Err(fault) => fault,
        };
        // Warn only about the first, so that a flood of datagrams does not flood the log.
        match self.dropped.fetch_add(1, Ordering::Relaxed) {
            0 => tracing::warn!(%from, fault, "multicast: dropped a datagram; more are only counted"),
            _ => tracing::trace!(%from, fault, "multicast: dropped a datagram"),
        }
        false
    }

    /// Sends the announcement. A failure may be temporary, as when a network is down, so listening continues.
    async fn announce(&mut self) {
        match self.socket.send_to(&self.me.encode(), self.config.group).await {
            Ok(_) => self.retry.on_success(SOURCE),
            Err(error) => drop(self.retry.on_failure(SOURCE, &format!("cannot send: {error}"), self.config.interval)),
        }
    }

    /// Sends the known addresses if they have changed. Returns whether the receiver still exists. If all peers fall
    /// silent, the last result stays, since stale addresses do no harm.
    async fn publish(&mut self) -> bool {
        self.table.expire(Instant::now());
        let current = self.table.addresses();
        if current == self.sent || current.is_empty() {
            return !self.sink.is_closed();
        }
        tracing::info!(source = SOURCE, addresses = %format_addresses(&current), "discovery found addresses");
        self.sent.clone_from(&current);
        self.sink.send((SOURCE.into(), current)).await.is_ok()
    }
}

/// Opens a socket that receives from the group and sends to it. Other sockets on this machine may share the port.
fn open(config: &MulticastConfig) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(config.group), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    match config.group {
        SocketAddr::V4(group) => {
            let interface = match config.interface {
                Some(IpAddr::V4(interface)) => interface,
                _ => Ipv4Addr::UNSPECIFIED,
            };
            socket.join_multicast_v4(group.ip(), &interface)?;
            socket.set_multicast_if_v4(&interface)?;
            socket.set_multicast_loop_v4(true)?;
            socket.set_multicast_all_v4(false)?;
        }
        SocketAddr::V6(group) => {
            socket.set_only_v6(true)?;
            socket.join_multicast_v6(group.ip(), group.scope_id())?;
            socket.set_multicast_if_v6(group.scope_id())?;
            socket.set_multicast_loop_v6(true)?;
            socket.set_multicast_all_v6(false)?;
        }
    }
    // Bound to the group, the socket receives no unicast datagrams.
    socket.bind(&config.group.into())?;
    UdpSocket::from_std(socket.into())
}
