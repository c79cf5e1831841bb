//! Fencing at a member: the serial numbers of duties, the jobs on fence devices, and the watchdog. A *duty* is the
//! durable record that an instance may run on a node. The member requests it by reporting a serial number, and gives it
//! up by reporting 0.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use super::Member;
use crate::{
    recovery::unit::{DesiredState, State, Unit},
    types::{Epoch, Instant, Slot, fencing::Device},
    wire::{FenceJob, FenceResult, Watchdog},
};

/// The fencing work that the agent must be doing now.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FenceWork {
    /// The grant of the jobs.
    pub epoch: Epoch,
    /// The end of the right to act. No job starts later (F2).
    pub right_end: Instant,
    /// The jobs without a result. The agent cancels all others.
    pub jobs: Vec<FenceJob>,
    /// The watchdog to arm.
    pub watchdog: Option<Arc<Device>>,
    /// Instances with their serial numbers. The watchdog is not fed while one of them is left after its deadline (F7).
    pub deadlines: Vec<(Slot, u64, Instant)>,
}

/// A result of fencing work.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FenceEvent {
    /// The job with this grant and id has ended.
    Job(Epoch, u64, FenceResult),
    /// The state of the watchdog, and the serial numbers whose deadlines its feeder has.
    Watchdog(Result<Watchdog, String>, BTreeSet<u64>),
}

impl Member {
    /// Gives a serial number to a single instance that runs or is about to, and removes the number from any other
    /// single instance (F5).
    pub(super) fn update_serial(&mut self, slot: &Slot) {
        let Some(unit) = self.units.get_mut(slot).filter(|unit| unit.service.is_exclusive()) else { return };
        let may_run = unit.is_live()
            || unit.desired == DesiredState::Run && unit.may_start && !matches!(unit.state, State::Failed(_));
        if may_run != (unit.safety.serial != 0) {
            self.last_serial += 1;
            (unit.safety.serial, unit.safety.watchdog) = (if may_run { self.last_serial } else { 0 }, None);
            self.needs_report = true;
        }
    }

    pub fn fence_work(&self, now: Instant) -> FenceWork {
        let is_open = |job: &&FenceJob| self.right_end > now && !self.safety.results.contains_key(&job.id);
        let deadline = |(slot, unit): (&Slot, &Unit)| {
            let is_guarded = unit.guard.watchdog && unit.safety.serial != 0 && !unit.keep_sent;
            is_guarded
                .then(|| (slot.clone(), unit.safety.serial, self.right_end + unit.safety.loss_time + unit.stop_delay()))
        };
        FenceWork {
            epoch: self.epoch(),
            right_end: self.right_end,
            jobs: self.orders.jobs.iter().filter(is_open).cloned().collect(),
            watchdog: self.orders.watchdog.clone(),
            deadlines: self.orders.watchdog.iter().flat_map(|_| &self.units).filter_map(deadline).collect(),
        }
    }

    /// Handles a result of fencing work.
    pub fn on_fence_event(&mut self, event: FenceEvent) {
        self.needs_report = true;
        match event {
            FenceEvent::Job(epoch, id, result) => {
                if epoch == self.epoch() && self.orders.jobs.iter().any(|job| job.id == id) {
                    self.safety.results.insert(id, result);
                }
            }
            FenceEvent::Watchdog(state, serials) => {
                let term = state.as_ref().ok().map(|watchdog| watchdog.term);
                for unit in self.units.values_mut() {
                    unit.safety.watchdog = term.filter(|_| serials.contains(&unit.safety.serial));
                }
                self.safety.watchdog = Some(state);
            }
        }
    }
}
