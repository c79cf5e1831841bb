//! The simulated network: ordered streams, as with TCP. Data that is sent into a partition arrives when the partition
//! heals. A machine without power gives no response. A machine whose agent is gone responds with a reset.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost::Message;
use quorate_agent_transport::Connections;
use quorate_agent_wire as wire;
use quorate_core::{
    Event,
    types::{Address, ConnId, Loss, Network as NetworkName},
    wire::Frame,
};
use quorate_proto::peer::v1 as pb;
use tokio::sync::mpsc;

use crate::seeded::{disk::Seed, host::Host};

/// Timeout for opening a connection, in milliseconds, as an agent would allow it.
const OPEN_TIMEOUT: u64 = 3000;

/// An operation of an agent on its connections.
#[derive(Debug)]
pub enum Operation {
    Dial { conn: ConnId, address: Address },
    Frame { conn: ConnId, frame: Vec<u8> },
    Close { conn: ConnId },
}

/// An agent's connections.
#[derive(Debug)]
pub struct SimTransport {
    pub outbox: mpsc::UnboundedSender<Operation>,
    pub inbox: mpsc::UnboundedReceiver<Event>,
    pub open: BTreeSet<ConnId>,
}

impl Connections for SimTransport {
    fn dial(&mut self, conn: ConnId, address: Address) {
        self.open.insert(conn);
        let _ = self.outbox.send(Operation::Dial { conn, address });
    }

    fn send(&mut self, conn: ConnId, frame: Frame) {
        if self.open.contains(&conn) {
            let frame = wire::encode(&frame).encode_to_vec();
            let _ = self.outbox.send(Operation::Frame { conn, frame });
        }
    }

    fn close(&mut self, conn: ConnId) {
        if self.open.remove(&conn) {
            let _ = self.outbox.send(Operation::Close { conn });
        }
    }

    async fn next(&mut self) -> Event {
        loop {
            let Some(event) = self.inbox.recv().await else { return std::future::pending().await };
            let is_open = match &event {
                Event::Accepted { conn, .. } => self.open.insert(*conn),
                Event::DialFailed { conn, .. } | Event::Closed { conn, .. } => self.open.remove(conn),
                Event::Connected { conn } | Event::Frame { conn, .. } => self.open.contains(conn),
                _ => true,
            };
            if is_open {
                return event;
            }
        }
    }

    fn refusal(&self, _: &Address) -> Option<String> {
        None
    }

    async fn shutdown(mut self) {
        for conn in std::mem::take(&mut self.open) {
            let _ = self.outbox.send(Operation::Close { conn });
        }
    }
}

#[derive(Debug)]
enum Packet {
    Open,
    Opened,
    Refused,
    Frame(Vec<u8>),
    Closed,
}

#[derive(Debug)]
struct ConnEnd {
    host: usize,
    id: ConnId,
    is_open: bool,
}

#[derive(Debug)]
struct Conn {
    /// The end that dialled, and the end that was dialled.
    ends: [ConnEnd; 2],
    /// The packets in transit to each end, with their arrival times.
    in_transit: [VecDeque<(u64, Packet)>; 2],
    is_established: bool,
    dialled_at: u64,
}

impl Conn {
    fn enqueue(&mut self, end: usize, due: u64, packet: Packet) {
        let due = self.in_transit[end].back().map_or(due, |(last, _)| due.max(*last));
        self.in_transit[end].push_back((due, packet));
    }

    /// Closes an end, and notifies the other end.
    fn close(&mut self, end: usize, now: u64) {
        self.ends[end].is_open = false;
        self.enqueue(1 - end, now + 1, Packet::Closed);
    }

    fn notify(&self, end: usize, hosts: &[Host], event: impl FnOnce(ConnId) -> Event) {
        hosts[self.ends[end].host].deliver(event(self.ends[end].id));
    }

    /// Delivers a packet to an end.
    fn arrive(&mut self, end: usize, packet: Packet, now: u64, hosts: &[Host]) {
        let (host, remote) = (&hosts[self.ends[end].host], &self.ends[1 - end]);
        if !host.has_power {
            return;
        }
        match packet {
            Packet::Open if host.agent.is_some() => {
                let remote = Address::new(&format!("n{}:{}", remote.host, 10_000 + remote.id.0));
                self.ends[end].is_open = true;
                self.notify(end, hosts, |conn| Event::Accepted { conn, network: network(), remote });
                self.enqueue(1 - end, now + 1, Packet::Opened);
            }
            Packet::Open => self.enqueue(1 - end, now + 1, Packet::Refused),
            Packet::Closed | Packet::Refused if !self.ends[end].is_open => {}
            _ if !self.ends[end].is_open => self.enqueue(1 - end, now + 1, Packet::Closed),
            Packet::Opened => {
                self.is_established = true;
                self.notify(end, hosts, |conn| Event::Connected { conn });
            }
            Packet::Refused => {
                self.ends[end].is_open = false;
                self.notify(end, hosts, |conn| Event::DialFailed { conn, loss: Loss::Refused });
            }
            Packet::Frame(bytes) => {
                let frame = wire::decode(pb::Frame::decode(bytes.as_slice()).unwrap()).unwrap();
                self.notify(end, hosts, |conn| Event::Frame { conn, frame });
            }
            Packet::Closed => {
                self.ends[end].is_open = false;
                let opened = end == 1 || self.is_established;
                let loss = Loss::Reset;
                self.notify(end, hosts, |conn| {
                    if opened { Event::Closed { conn, loss } } else { Event::DialFailed { conn, loss } }
                });
            }
        }
    }
}

/// All connections, and the state of the routes between the machines.
#[derive(Debug, Default)]
pub struct Network {
    conns: BTreeMap<u64, Conn>,
    /// The blocked routes, from one machine to another.
    cut: BTreeSet<(usize, usize)>,
    /// Extra delay of all traffic to a machine, in milliseconds.
    slow: BTreeMap<usize, u64>,
    next: u64,
    trace: crc32fast::Hasher,
}

impl Network {
    /// Returns a checksum of all that was sent. It is the same for two identical runs.
    pub fn trace(&self) -> u32 {
        self.trace.clone().finalize()
    }

    /// Adds a value to the checksum that a second run of a seed must reproduce.
    pub fn add_to_trace(&mut self, value: u64) {
        self.trace.update(&value.to_le_bytes());
    }

    pub fn cut(&mut self, from: usize, to: usize) {
        self.cut.insert((from, to));
    }

    pub fn slow(&mut self, to: usize, millis: u64) {
        self.slow.insert(to, millis);
    }

    pub fn heal(&mut self) {
        self.cut.clear();
        self.slow.clear();
    }

    /// Resets the connections between two machines, and drops their data in transit.
    pub fn reset(&mut self, a: usize, b: usize, now: u64) {
        for conn in self.conns.values_mut() {
            let hosts = [conn.ends[0].host, conn.ends[1].host];
            if hosts == [a, b] || hosts == [b, a] {
                for end in 0..2 {
                    conn.in_transit[end].clear();
                    conn.enqueue(end, now + 1, Packet::Closed);
                }
            }
        }
    }

    /// Handles the end of an agent. Its peers are notified only if its machine still has power.
    pub fn on_agent_exit(&mut self, host: &Host, now: u64) {
        for conn in self.conns.values_mut() {
            for end in 0..2 {
                if conn.ends[end].host == host.number && conn.ends[end].is_open {
                    conn.ends[end].is_open = false;
                    if host.has_power {
                        conn.close(end, now);
                    } else {
                        conn.in_transit[1 - end].clear();
                    }
                }
            }
        }
    }

    /// Executes an operation of an agent.
    pub fn execute(&mut self, host: usize, operation: Operation, now: u64, seed: &mut Seed) {
        let delay = |to: usize, seed: &mut Seed, slow: &BTreeMap<usize, u64>| {
            now + 1 + seed.below(3) + slow.get(&to).map_or(0, |millis| millis / 2 + seed.below(millis / 2 + 1))
        };
        let find_end = |conns: &BTreeMap<u64, Conn>, id: ConnId| {
            let mut all = conns.iter().flat_map(|(number, conn)| [(*number, 0, conn), (*number, 1, conn)]);
            let own_end = all.find(|(_, end, conn)| {
                conn.ends[*end].host == host && conn.ends[*end].id == id && conn.ends[*end].is_open
            });
            own_end.map(|(number, end, _)| (number, end))
        };
        match operation {
            Operation::Dial { conn, address } => {
                let to = address.as_str().strip_prefix('n').and_then(|rest| rest.strip_suffix(":1")).unwrap();
                let to = to.parse().unwrap();
                self.next += 1;
                let ends = [
                    ConnEnd { host, id: conn, is_open: true },
                    ConnEnd { host: to, id: ConnId(2 * self.next + 1), is_open: false },
                ];
                let mut conn = Conn { ends, in_transit: Default::default(), is_established: false, dialled_at: now };
                conn.enqueue(1, delay(to, seed, &self.slow), Packet::Open);
                self.conns.insert(self.next, conn);
            }
            Operation::Frame { conn, frame } => {
                let Some((number, end)) = find_end(&self.conns, conn) else { return };
                let conn = self.conns.get_mut(&number).unwrap();
                let to = conn.ends[1 - end].host;
                let due = delay(to, seed, &self.slow);
                [&now.to_le_bytes()[..], &[host as u8, to as u8], &frame]
                    .iter()
                    .for_each(|part| self.trace.update(part));
                conn.enqueue(1 - end, due, Packet::Frame(frame));
            }
            Operation::Close { conn } => {
                let Some((number, end)) = find_end(&self.conns, conn) else { return };
                self.conns.get_mut(&number).unwrap().close(end, now);
            }
        }
    }

    /// Delivers the packets that are due.
    pub fn deliver(&mut self, now: u64, hosts: &[Host]) {
        for conn in self.conns.values_mut() {
            for end in 0..2 {
                let route = (conn.ends[1 - end].host, conn.ends[end].host);
                if self.cut.contains(&route) || hosts[route.1].is_paused() {
                    continue;
                }
                while conn.in_transit[end].front().is_some_and(|(due, _)| *due <= now) {
                    let (_, packet) = conn.in_transit[end].pop_front().unwrap();
                    conn.arrive(end, packet, now, hosts);
                }
            }
            if conn.ends[0].is_open && !conn.is_established && now >= conn.dialled_at + OPEN_TIMEOUT {
                conn.notify(0, hosts, |conn| Event::DialFailed { conn, loss: Loss::Unreachable });
                conn.close(0, now);
            }
        }
        self.conns.retain(|_, conn| conn.ends.iter().any(|end| end.is_open));
    }
}

/// Returns the name of the only network.
pub fn network() -> NetworkName {
    NetworkName::new("default").unwrap()
}
