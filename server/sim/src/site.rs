//! Model of a site as the host and the storage of its seat.

use quorate_core::{
    seat::{OutputGate, SeatChange, SeatState, next_number},
    types::{Duration, Epoch},
    wire::Hello,
};

use crate::rng::Rng;

/// How long peers wait for a seat that moves.
pub const SEAT_TIMEOUT: Duration = Duration::from_secs(3);

/// A site, as far as its seat needs it.
#[derive(Clone, Debug)]
pub struct Site {
    /// The machine that has the seat.
    pub machine: usize,
    /// Machines that pass connections on to the seat.
    pub gateways: Vec<usize>,
    /// The epoch of its grant, where its nodes are simulated.
    pub epoch: Epoch,
    /// The number of its last seat.
    pub number: Epoch,
    /// The last greeting of its seat.
    pub greeting: Option<Hello>,
    /// The stored state of the seat.
    pub stored: SeatState,
    /// The writes in flight, with their numbers.
    pub in_flight: Vec<(u64, SeatChange)>,
    /// Holds back the seat's output until those writes are stored.
    pub gate: OutputGate,
}

impl Default for Site {
    /// Returns a site that never had a seat.
    fn default() -> Self {
        Self {
            machine: 0,
            gateways: Vec::new(),
            epoch: Epoch::default(),
            number: Epoch::default(),
            greeting: None,
            stored: SeatState::default(),
            in_flight: Vec::new(),
            gate: OutputGate::new(&SeatState::default()),
        }
    }
}

impl Site {
    /// Starts a new seat, and returns the stored state.
    pub fn take_seat(&mut self) -> SeatState {
        self.number = next_number(self.number, self.epoch);
        self.in_flight.clear();
        self.gate = OutputGate::new(&self.stored);
        self.stored.clone()
    }

    /// Ends the seat. Any number of its writes in flight may have been stored.
    pub fn lose_seat(&mut self, rng: &mut Rng) {
        let arrived = rng.below(self.in_flight.len() + 1);
        self.in_flight.drain(..arrived).for_each(|(_, change)| self.stored.apply(change));
        self.in_flight.clear();
    }
}
