//! Simulated sites. In a cluster of clusters each host is a site, and its node is the site's seat. The seat runs on one
//! machine of the site at a time. After a move, the next machine has only the state that the site had stored.

use quorate_core::{
    Effect, Event, Timer,
    seat::GateAction,
    types::{
        Address, Duration,
        service::{LossTimes, MAX_LOSS_TIME},
    },
    wire::Frame,
};

use super::{SimEvent, World};
use crate::{
    host,
    site::{SEAT_TIMEOUT, Site},
};

/// How many machines a site has.
const MACHINES: usize = 2;
/// Minimum and maximum duration of a write in the site.
const WRITE_TIME: (Duration, Duration) = (Duration::from_micros(300), Duration::from_millis(12));

impl World {
    /// From here on each host is a site.
    pub fn enable_sites(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.site = Some(Site::default()));
    }

    /// Whether the hosts are sites.
    #[must_use]
    pub fn has_sites(&self) -> bool {
        self.hosts.iter().any(|host| host.site.is_some())
    }

    /// Returns the longest `grace` and `loss_timeout` together.
    pub(super) fn max_loss_time(&self) -> Duration {
        if self.has_sites() { LossTimes::of_sites(SEAT_TIMEOUT).max } else { MAX_LOSS_TIME }
    }

    /// The addresses at which the seat of a host may be found.
    pub(super) fn addresses(&self, host: usize) -> Vec<Address> {
        let machines = if self.hosts[host].site.is_some() { MACHINES } else { 1 };
        let all = (0..machines).flat_map(|machine| (0..self.network.networks).map(move |network| (machine, network)));
        all.map(|(machine, network)| host::address_at(host, network, machine)).collect()
    }

    /// Whether an address leads to the machine that has the seat.
    pub(super) fn leads_to_seat(&self, address: &Address) -> bool {
        host::parse_address(address).is_some_and(|(host, _)| {
            let site = self.hosts[host].site.as_ref();
            let machine = host::machine(address);
            site.is_none_or(|site| site.machine == machine || site.gateways.contains(&machine))
        })
    }

    /// Returns the effects that may leave a host's node now. A seat's effects wait for its writes, which this function
    /// starts.
    pub(super) fn gate_effects(&mut self, host: usize, effects: Vec<Effect>) -> Vec<Effect> {
        let now = self.hosts[host].now(self.time);
        let start = self.hosts[host].starts;
        let machine = &mut self.hosts[host];
        let (Some(site), Some(node)) = (&mut machine.site, &machine.node) else { return effects };
        let (mut steps, mut released, mut writes) = (Vec::new(), Vec::new(), Vec::new());
        site.gate.on_effects(now, node, effects, &mut steps);
        for step in steps {
            match step {
                GateAction::Execute(effect) => released.push(effect),
                GateAction::Store { number, change } => {
                    site.in_flight.push((number, change));
                    writes.push(number);
                }
            }
        }
        self.traffic[host].writes += writes.len() as u64;
        for number in writes {
            let span = self.rng.duration(WRITE_TIME.0, WRITE_TIME.1) + self.fire_write_triggers(host);
            if span > Duration::from_millis(100) {
                self.check.gaps.on_hang(host, self.time + span);
            }
            let at = (self.time + span).max(self.hosts[host].writes_end);
            self.hosts[host].writes_end = at;
            self.schedule(at, SimEvent::Stored { host, start, number });
        }
        released
    }

    /// Completes a write of a site's seat.
    pub(super) fn on_stored(&mut self, host: usize, start: u64, number: u64) {
        if self.hosts[host].starts != start || self.hosts[host].node.is_none() {
            return;
        }
        if let Some((until, _)) = &self.hosts[host].paused {
            let until = *until;
            return self.schedule(until, SimEvent::Stored { host, start, number });
        }
        let Some(site) = &mut self.hosts[host].site else { return };
        let Some(at) = site.in_flight.iter().position(|(written, _)| *written == number) else { return };
        site.in_flight.drain(..=at).for_each(|(_, change)| site.stored.apply(change));
        let mut released = Vec::new();
        let event = site.gate.on_stored(number, &mut released);
        for effect in released {
            self.execute(host, effect);
        }
        if let Some(event) = event {
            self.handle(host, event);
        }
    }

    /// Fails the machine with the seat of a site. Another machine continues after `gap`. With `frozen`, the old machine
    /// wakes up after that time, and sends the frames that it was about to send.
    pub fn move_seat(&mut self, host: usize, gap: Duration, frozen: Option<Duration>) {
        if self.hosts[host].node.is_none() || self.hosts[host].site.is_none() {
            return;
        }
        self.log(|| format!("the seat of n{host} MOVES after {gap:?}, frozen: {frozen:?}"));
        match frozen {
            Some(span) => self.freeze_seat(host, span),
            None => self.crash(host),
        }
        let start = self.hosts[host].starts;
        self.schedule(self.time + gap, SimEvent::TakeSeat { host, start });
    }

    /// The next machine of a site takes the seat.
    pub(super) fn take_seat(&mut self, host: usize, start: u64) {
        if self.hosts[host].starts == start && self.hosts[host].node.is_none() {
            if let Some(site) = &mut self.hosts[host].site {
                site.machine = (site.machine + 1) % MACHINES;
            }
            self.start(host);
        }
    }

    /// Pauses a seat for `span`, because its agent waits for the next grant.
    pub(crate) fn pause_seat(&mut self, host: usize, span: Duration) {
        let end = self.time + span;
        match &mut self.hosts[host].paused {
            Some((until, _)) => {
                *until = end;
                self.schedule(end, SimEvent::Resume { host });
            }
            None => self.pause(host, span, false),
        }
    }

    /// Ends a seat with its machine. Its writes in flight may be lost.
    pub(super) fn end_seat(&mut self, host: usize) {
        if let Some(site) = &mut self.hosts[host].site {
            site.lose_seat(&mut self.rng);
        }
    }

    /// Freezes the seat's process in the middle of a heartbeat. Its connections stay open.
    pub(crate) fn freeze_seat(&mut self, host: usize, span: Duration) {
        let beat = Event::Timer(Timer::Heartbeat);
        let effects =
            if self.hosts[host].paused.is_none() { self.hosts[host].handle(self.time, beat) } else { Vec::new() };
        let late = self.time + span;
        for effect in self.gate_effects(host, effects) {
            if let Effect::Send { conn, frame } = effect {
                self.send_late(host, conn, Some(frame), late);
            }
        }
        for conn in self.hosts[host].conns.keys().copied().collect::<Vec<_>>() {
            self.send_late(host, conn, None, late);
        }
        self.end_seat(host);
        let frozen = &mut self.hosts[host];
        (frozen.node, frozen.paused, frozen.suspended) = (None, None, false);
        frozen.conns.clear();
    }

    /// Records a seat's frame for the checkers: its messages bind the next seat (H9), and nodes ignore earlier seats
    /// (H1).
    pub(super) fn record_seat_frame(&mut self, host: usize, frame: &Frame) {
        if let Some(site) = &mut self.hosts[host].site {
            if let Frame::Hello(hello) | Frame::Welcome(hello) = frame {
                site.greeting = Some(hello.clone());
            }
            let start = self.hosts[host].starts;
            self.check.on_seat_send(self.time, host, start, frame);
        }
    }
}
