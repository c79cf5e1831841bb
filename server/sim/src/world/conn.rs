//! Simulated connections between hosts, and the delivery of their frames.

use std::collections::VecDeque;

use quorate_core::{
    Event,
    types::{Address, ConnId, Duration, Loss},
    wire::Frame,
};

use super::{SimEvent, World};
use crate::{
    host::{self, Time},
    network::Delivery,
};

/// Time between two attempts of the transport to connect.
const REDIAL_INTERVAL: Duration = Duration::from_millis(200);

/// One connection: its dialling end is end 0.
#[derive(Clone, Debug)]
pub(super) struct Conn {
    hosts: [usize; 2],
    starts: [u64; 2],
    ids: [Option<ConnId>; 2],
    network: usize,
    open: [bool; 2],
    /// Stream order: nothing arrives at an end before this.
    last_arrival: [Time; 2],
    /// The frames at each end that wait for the route to heal.
    stalled: [VecDeque<Option<Frame>>; 2],
}

impl World {
    pub(super) fn dial(&mut self, host: usize, id: ConnId, address: Address, until: Time) {
        let start = self.hosts[host].starts;
        let fail = |world: &mut Self, after: Duration, loss: Loss| {
            let event = Event::DialFailed { conn: id, loss };
            world.schedule(world.time + after, SimEvent::Core { host, start, event });
        };
        let Some((to, network)) = host::parse_address(&address).filter(|(to, _)| *to < self.hosts.len()) else {
            return fail(self, Duration::ZERO, Loss::Unreachable);
        };
        if !self.leads_to_seat(&address) {
            return fail(self, Duration::from_millis(1), Loss::Refused);
        }
        let outbound = self.network.draw_delivery(host, to, network, &mut self.rng);
        let inbound = self.network.draw_delivery(to, host, network, &mut self.rng);
        let (Delivery::Arrives(outbound), Delivery::Arrives(_)) = (outbound, inbound) else {
            let retry_at = self.time + REDIAL_INTERVAL;
            if retry_at < until {
                return self.schedule(retry_at, SimEvent::Redial { host, start, id, address, until });
            }
            return fail(self, until.since(self.time), Loss::Unreachable);
        };
        if outbound >= self.network.connect_timeout {
            return fail(self, self.network.connect_timeout, Loss::Unreachable);
        }
        self.next_conn += 1;
        let conn = self.next_conn;
        self.hosts[host].conns.insert(id, conn);
        self.conns.insert(
            conn,
            Conn {
                hosts: [host, to],
                starts: [start, 0],
                ids: [Some(id), None],
                network,
                open: [true, false],
                last_arrival: [self.time; 2],
                stalled: Default::default(),
            },
        );
        self.schedule(self.time + outbound, SimEvent::Connection { conn });
    }

    pub(super) fn connect(&mut self, number: u64) {
        let Some(conn) = self.conns.get(&number).cloned() else { return };
        let ([from, to], start, id) = (conn.hosts, conn.starts[0], conn.ids[0]);
        let Some(id) = id else { return };
        let reply_at = self.time + self.network.route(to, from, conn.network).delay;
        if self.hosts[to].node.is_none() {
            self.conns.remove(&number);
            let event = Event::DialFailed { conn: id, loss: Loss::Refused };
            return self.schedule(reply_at, SimEvent::Core { host: from, start, event });
        }
        let accepted = self.hosts[to].accept(number);
        if let Some(conn) = self.conns.get_mut(&number) {
            conn.ids[1] = Some(accepted);
            conn.starts[1] = self.hosts[to].starts;
            conn.open[1] = true;
        }
        self.schedule(reply_at, SimEvent::Core { host: from, start, event: Event::Connected { conn: id } });
        let network = host::network_name(conn.network);
        self.handle(to, Event::Accepted { conn: accepted, network, remote: host::address(from, conn.network) });
    }

    /// Sends a frame, or the end of the connection.
    pub(super) fn send(&mut self, host: usize, id: ConnId, frame: Option<Frame>) {
        if let Some(frame) = &frame {
            self.traffic[host].frames += 1;
            self.traffic[host].messages += u64::from(!matches!(frame, Frame::Beat(_)));
            self.traffic[host].bytes += self.frame_size.map_or(0, |frame_size| frame_size(frame));
            self.record_seat_frame(host, frame);
        }
        let Some(&number) = self.hosts[host].conns.get(&id) else { return };
        let Some(conn) = self.conns.get(&number) else { return };
        let from = usize::from(conn.ids[0] != Some(id) || conn.hosts[0] != host);
        let (to_host, network, ended) = (conn.hosts[1 - from], conn.network, frame.is_none());
        let copies = 1 + usize::from(self.network.datagrams && !ended && self.rng.chance(self.network.duplicate_rate));
        for _ in 0..copies {
            let delivery = self.network.draw_delivery(host, to_host, network, &mut self.rng);
            let ordered = !self.network.datagrams || ended;
            let Some(conn) = self.conns.get_mut(&number) else { return };
            match delivery {
                Delivery::Lost if !ended => {}
                Delivery::Lost | Delivery::Stalled => conn.stalled[1 - from].push_back(frame.clone()),
                Delivery::Arrives(_) if ordered && !conn.stalled[1 - from].is_empty() => {
                    conn.stalled[1 - from].push_back(frame.clone());
                }
                Delivery::Arrives(delay) => {
                    let mut at = self.time + delay;
                    if ordered {
                        at = at.max(conn.last_arrival[1 - from]);
                        conn.last_arrival[1 - from] = at;
                    }
                    self.schedule(at, SimEvent::Arrival { conn: number, end: 1 - from, frame: frame.clone() });
                }
            }
        }
    }

    pub(super) fn arrive(&mut self, number: u64, end: usize, frame: Option<Frame>) {
        let Some(conn) = self.conns.get_mut(&number) else { return };
        if !conn.open[end] {
            return;
        }
        let (host, start, id) = (conn.hosts[end], conn.starts[end], conn.ids[end]);
        let from = (conn.hosts[1 - end], conn.starts[1 - end]);
        let Some(id) = id.filter(|_| self.hosts[host].starts == start) else { return };
        match frame {
            Some(frame) if self.hosts[from.0].site.is_some() && self.hosts[host].paused.is_none() => {
                let is_greeting = matches!(frame, Frame::Hello(_) | Frame::Welcome(_));
                self.check.on_seat_receive(self.time, (host, start), from, is_greeting);
                self.handle(host, Event::Frame { conn: id, frame });
                if is_greeting && self.conns.get(&number).is_some_and(|conn| conn.open[end]) {
                    self.check.on_seat_accepted((host, start), from);
                }
            }
            Some(frame) => self.handle(host, Event::Frame { conn: id, frame }),
            None => {
                conn.open[end] = false;
                if conn.open == [false, false] {
                    self.conns.remove(&number);
                }
                self.hosts[host].conns.remove(&id);
                self.handle(host, Event::Closed { conn: id, loss: Loss::Reset });
            }
        }
    }

    /// Delivers at `at` a frame that a frozen process was about to send, or the end of its connection.
    pub(super) fn send_late(&mut self, host: usize, id: ConnId, frame: Option<Frame>, at: Time) {
        let Some(&number) = self.hosts[host].conns.get(&id) else { return };
        let Some(conn) = self.conns.get_mut(&number) else { return };
        let from = usize::from(conn.ids[0] != Some(id) || conn.hosts[0] != host);
        conn.open[from] &= frame.is_some();
        self.schedule(at, SimEvent::Arrival { conn: number, end: 1 - from, frame });
    }

    pub(super) fn close(&mut self, host: usize, id: ConnId) {
        self.send(host, id, None);
        let Some(number) = self.hosts[host].conns.remove(&id) else { return };
        let Some(conn) = self.conns.get_mut(&number) else { return };
        let end = usize::from(conn.ids[0] != Some(id) || conn.hosts[0] != host);
        conn.open[end] = false;
        if conn.open == [false, false] {
            self.conns.remove(&number);
        }
    }

    /// Delivers the stalled frames whose routes are open again. Call it after a change of the networks.
    pub fn flush(&mut self) {
        let numbers: Vec<u64> = self.conns.keys().copied().collect();
        for number in numbers {
            for end in [0, 1] {
                let Some(conn) = self.conns.get_mut(&number) else { continue };
                let (from, to) = (conn.hosts[1 - end], conn.hosts[end]);
                if self.network.route(from, to, conn.network).cut {
                    continue;
                }
                let at = (self.time + self.network.route(from, to, conn.network).delay).max(conn.last_arrival[end]);
                conn.last_arrival[end] = at;
                for frame in std::mem::take(&mut conn.stalled[end]) {
                    self.schedule(at, SimEvent::Arrival { conn: number, end, frame });
                }
            }
        }
    }
}
