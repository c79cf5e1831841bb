//! What a site has of its seat.

use quorate_core::{
    seat::{Change, Kept, Outlet, next_number},
    types::{Duration, Epoch},
    wire::Hello,
};

use crate::dice::Dice;

/// How long peers wait for a seat that moves.
pub const SEAT_SILENCE: Duration = Duration::from_secs(3);

/// A site, as far as its seat needs it.
#[derive(Clone, Debug)]
pub struct Site {
    /// The machine that has the seat.
    pub machine: usize,
    /// Machines that pass connections on to the seat.
    pub doors: Vec<usize>,
    /// The epoch of its grant, where its nodes are simulated.
    pub epoch: Epoch,
    /// The number of its last seat.
    pub number: Epoch,
    /// How its seat introduced itself last.
    pub greeting: Option<Hello>,
    /// What it has stored of the seat.
    pub stored: Kept,
    /// What it is about to store, with the numbers of the writes.
    pub in_flight: Vec<(u64, Change)>,
    /// What holds back what the seat says before that.
    pub outlet: Outlet,
}

impl Site {
    /// A site that never had a seat.
    #[must_use]
    pub fn new() -> Self {
        Self {
            machine: 0,
            doors: Vec::new(),
            epoch: Epoch::default(),
            number: Epoch::default(),
            greeting: None,
            stored: Kept::default(),
            in_flight: Vec::new(),
            outlet: Outlet::new(&Kept::default()),
        }
    }

    /// A new seat begins. Returns what the site has stored.
    pub fn take_seat(&mut self) -> Kept {
        self.number = next_number(self.number, self.epoch);
        self.in_flight.clear();
        self.outlet = Outlet::new(&self.stored);
        self.stored.clone()
    }

    /// The seat ends. Of its writes any number may have arrived.
    pub fn lose_seat(&mut self, dice: &mut Dice) {
        let arrived = dice.below(self.in_flight.len() + 1);
        self.in_flight.drain(..arrived).for_each(|(_, change)| self.stored.apply(change));
        self.in_flight.clear();
    }
}

impl Default for Site {
    fn default() -> Self {
        Self::new()
    }
}
