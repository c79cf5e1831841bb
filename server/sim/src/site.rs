//! Model of a site as the host and the storage of its seat.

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
    /// The last greeting of its seat.
    pub greeting: Option<Hello>,
    /// The stored state of the seat.
    pub stored: Kept,
    /// The writes in flight, with their numbers.
    pub in_flight: Vec<(u64, Change)>,
    /// Holds back the seat's output until those writes are stored.
    pub outlet: Outlet,
}

impl Default for Site {
    /// Returns a site that never had a seat.
    fn default() -> Self {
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
}

impl Site {
    /// Starts a new seat, and returns the stored state.
    pub fn take_seat(&mut self) -> Kept {
        self.number = next_number(self.number, self.epoch);
        self.in_flight.clear();
        self.outlet = Outlet::new(&self.stored);
        self.stored.clone()
    }

    /// Ends the seat. Any number of its writes in flight may have been stored.
    pub fn lose_seat(&mut self, dice: &mut Dice) {
        let arrived = dice.below(self.in_flight.len() + 1);
        self.in_flight.drain(..arrived).for_each(|(_, change)| self.stored.apply(change));
        self.in_flight.clear();
    }
}
