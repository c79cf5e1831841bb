//! Simulated networks between hosts: delay, loss, duplication, reordering, and cuts in one or both directions.

use std::collections::BTreeMap;

use quorate_core::types::Duration;

use crate::rng::Rng;

/// The properties of the route from one host to another on one network.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Route {
    /// Minimum delay.
    pub delay: Duration,
    /// Random part of the delay, on top.
    pub jitter: Duration,
    /// Share of frames lost.
    pub loss: f64,
    /// Whether nothing gets through.
    pub cut: bool,
}

/// The behaviour of all networks.
#[derive(Clone, Debug)]
pub struct Network {
    /// How many networks there are: each host has one address on each.
    pub networks: usize,
    /// Whether single frames may be lost, duplicated and reordered, which is worse than any transport in use. Otherwise
    /// each connection is a stream: loss becomes delay, and frames sent into a cut arrive when it heals.
    pub datagrams: bool,
    /// Share of frames that arrive twice (datagrams only).
    pub duplicate_rate: f64,
    /// Timeout of a connection attempt. It is shorter where the kernel reports that there is no route.
    pub connect_timeout: Duration,
    /// Number of route changes so far.
    pub changes: u64,
    default_route: Route,
    routes: BTreeMap<(usize, usize, usize), Route>,
}

/// The fate of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It arrives after this time.
    Arrives(Duration),
    /// It never arrives.
    Lost,
    /// It waits until the route heals.
    Stalled,
}

impl Network {
    /// Networks without faults.
    #[must_use]
    pub fn new(networks: usize, delay: Duration, jitter: Duration) -> Self {
        let default_route = Route { delay, jitter, loss: 0.0, cut: false };
        Self {
            networks,
            datagrams: false,
            duplicate_rate: 0.0,
            connect_timeout: Duration::from_secs(1),
            changes: 1,
            default_route,
            routes: BTreeMap::new(),
        }
    }

    /// Returns the route from one host to another on a network.
    #[must_use]
    pub fn route(&self, from: usize, to: usize, network: usize) -> Route {
        self.routes.get(&(from, to, network)).copied().unwrap_or(self.default_route)
    }

    /// Changes a route.
    pub fn change(&mut self, from: usize, to: usize, network: usize, change: impl FnOnce(&mut Route)) {
        self.changes += 1;
        let route = self.routes.entry((from, to, network)).or_insert(self.default_route);
        change(route);
        if *route == self.default_route {
            self.routes.remove(&(from, to, network));
        }
    }

    /// Changes a route on every network.
    pub fn change_all(&mut self, from: usize, to: usize, change: impl Fn(&mut Route)) {
        for network in 0..self.networks {
            self.change(from, to, network, &change);
        }
    }

    /// Ends all network faults.
    pub fn heal(&mut self) {
        self.changes += 1;
        self.routes.clear();
    }

    /// Whether frames get through in both directions.
    #[must_use]
    pub fn is_open(&self, a: usize, b: usize, network: usize) -> bool {
        !self.route(a, b, network).cut && !self.route(b, a, network).cut
    }

    /// Whether the routes between two hosts on a network are unchanged, in both directions.
    #[must_use]
    pub fn is_unchanged(&self, a: usize, b: usize, network: usize) -> bool {
        !self.routes.contains_key(&(a, b, network)) && !self.routes.contains_key(&(b, a, network))
    }

    /// Whether frames are slow or lost somewhere, without a cut.
    #[must_use]
    pub fn is_degraded(&self) -> bool {
        self.routes.values().any(|route| !route.cut && *route != self.default_route)
    }

    /// Decides the fate of one frame.
    pub fn draw_delivery(&self, from: usize, to: usize, network: usize, rng: &mut Rng) -> Delivery {
        let route = self.route(from, to, network);
        if route.cut {
            return if self.datagrams { Delivery::Lost } else { Delivery::Stalled };
        }
        let mut delay = route.delay + rng.duration(Duration::ZERO, route.jitter);
        let mut pause = Duration::from_millis(200);
        while rng.chance(route.loss) {
            if self.datagrams {
                return Delivery::Lost;
            }
            delay += pause;
            pause = (pause * 2).min(Duration::from_secs(10));
        }
        Delivery::Arrives(delay)
    }
}
