//! Simulated networks between hosts: delay, loss, duplication, reordering, and cuts in one or both directions.

use std::collections::BTreeMap;

use quorate_core::types::Duration;

use crate::dice::Dice;

/// The properties of the route from one host to another on one network.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Way {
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
    pub doubled: f64,
    /// Timeout of a connection attempt. It is shorter where the kernel reports that there is no route.
    pub connect: Duration,
    /// Number of route changes so far.
    pub changes: u64,
    usual: Way,
    ways: BTreeMap<(usize, usize, usize), Way>,
}

/// The fate of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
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
        let usual = Way { delay, jitter, loss: 0.0, cut: false };
        Self {
            networks,
            datagrams: false,
            doubled: 0.0,
            connect: Duration::from_secs(1),
            changes: 1,
            usual,
            ways: BTreeMap::new(),
        }
    }

    /// Returns the route from one host to another on a network.
    #[must_use]
    pub fn way(&self, from: usize, to: usize, network: usize) -> Way {
        self.ways.get(&(from, to, network)).copied().unwrap_or(self.usual)
    }

    /// Changes a route.
    pub fn change(&mut self, from: usize, to: usize, network: usize, change: impl FnOnce(&mut Way)) {
        self.changes += 1;
        let way = self.ways.entry((from, to, network)).or_insert(self.usual);
        change(way);
        if *way == self.usual {
            self.ways.remove(&(from, to, network));
        }
    }

    /// Changes a route on every network.
    pub fn change_all(&mut self, from: usize, to: usize, change: impl Fn(&mut Way)) {
        for network in 0..self.networks {
            self.change(from, to, network, &change);
        }
    }

    /// Ends all network faults.
    pub fn heal(&mut self) {
        self.changes += 1;
        self.ways.clear();
    }

    /// Whether frames get through in both directions.
    #[must_use]
    pub fn open(&self, a: usize, b: usize, network: usize) -> bool {
        !self.way(a, b, network).cut && !self.way(b, a, network).cut
    }

    /// Whether the routes between two hosts on a network are unchanged, in both directions.
    #[must_use]
    pub fn is_usual(&self, a: usize, b: usize, network: usize) -> bool {
        !self.ways.contains_key(&(a, b, network)) && !self.ways.contains_key(&(b, a, network))
    }

    /// Whether frames are slow or lost somewhere, without a cut.
    #[must_use]
    pub fn is_spoiled(&self) -> bool {
        self.ways.values().any(|way| !way.cut && *way != self.usual)
    }

    /// Decides the fate of one frame.
    pub fn fate(&self, from: usize, to: usize, network: usize, dice: &mut Dice) -> Fate {
        let way = self.way(from, to, network);
        if way.cut {
            return if self.datagrams { Fate::Lost } else { Fate::Stalled };
        }
        let mut delay = way.delay + dice.span(Duration::ZERO, way.jitter);
        let mut pause = Duration::from_millis(200);
        while dice.chance(way.loss) {
            if self.datagrams {
                return Fate::Lost;
            }
            delay += pause;
            pause = (pause * 2).min(Duration::from_secs(10));
        }
        Fate::Arrives(delay)
    }
}
