//! Tracks the participants on this node: programs that take part in recovery, but that no agent starts.

use alloc::{collections::BTreeMap, vec::Vec};

use super::effect::{Effect, Out, ParticipantCall, ParticipantSpec};
use crate::{
    types::{Epoch, Instant},
    wire::{ParticipantReport, Phase},
};

/// Maximum number of participants on one node (L1).
pub const MAX_PARTICIPANTS: usize = 1000;

/// The participants on this node.
#[derive(Clone, Hash, Debug, Default)]
pub struct Participants {
    by_id: BTreeMap<u64, Participant>,
}

#[derive(Clone, Hash, Debug)]
struct Participant {
    spec: ParticipantSpec,
    epoch: Epoch,
    phase: Phase,
    done: bool,
    /// Deadline for the current phase.
    deadline: Instant,
    isolated: bool,
}

impl Participant {
    fn begin_phase(&mut self, now: Instant, id: u64, epoch: Epoch, phase: Phase, out: Out<'_>) {
        (self.epoch, self.phase, self.done, self.isolated) = (epoch, phase, false, false);
        self.deadline = now + self.spec.phase_timeout;
        out.push(Effect::CallParticipant { id, call: ParticipantCall::Phase { epoch, phase } });
    }
}

impl Participants {
    /// Adds a participant, which begins with the first phase. Returns whether there was room.
    pub fn join(&mut self, now: Instant, id: u64, epoch: Epoch, spec: ParticipantSpec, out: Out<'_>) -> bool {
        if self.by_id.len() >= MAX_PARTICIPANTS {
            return false;
        }
        let deadline = now + spec.phase_timeout;
        let participant = Participant { spec, epoch, phase: Phase::Prepare, done: false, deadline, isolated: false };
        self.by_id.insert(id, participant);
        out.push(Effect::CallParticipant { id, call: ParticipantCall::Phase { epoch, phase: Phase::Prepare } });
        true
    }

    /// Removes a participant. Returns whether it existed.
    pub fn leave(&mut self, id: u64) -> bool {
        self.by_id.remove(&id).is_some()
    }

    /// Notes that a participant has completed its order. Returns whether this changed its state.
    pub fn on_done(&mut self, id: u64, epoch: Epoch, phase: Phase) -> bool {
        let Some(participant) = self.by_id.get_mut(&id) else { return false };
        let has_changed = (participant.epoch, participant.phase) == (epoch, phase) && !participant.done;
        if has_changed {
            (participant.done, participant.isolated) = (true, false);
        }
        has_changed
    }

    /// Orders all participants to stop using shared resources, after a grant has ended. Participants that have not
    /// completed an earlier order to stop receive the order again.
    pub fn prepare(&mut self, now: Instant, epoch: Epoch, out: Out<'_>) {
        for (id, participant) in &mut self.by_id {
            if participant.phase != Phase::Prepare || !participant.done && participant.epoch < epoch {
                participant.begin_phase(now, *id, epoch, Phase::Prepare, out);
            }
        }
    }

    /// Gives a participant an order, unless it received the same order in this grant. Orders to stop were given when
    /// the last grant ended.
    pub fn order(&mut self, now: Instant, id: u64, epoch: Epoch, phase: Phase, out: Out<'_>) {
        let Some(participant) = self.by_id.get_mut(&id) else { return };
        let is_duplicate = phase == participant.phase && (phase == Phase::Prepare || participant.epoch == epoch);
        if !is_duplicate {
            participant.begin_phase(now, id, epoch, phase, out);
        }
    }

    /// Isolates late participants. Returns whether there are any.
    pub fn on_timer(&mut self, now: Instant, out: Out<'_>) -> bool {
        let mut late = false;
        for (id, participant) in &mut self.by_id {
            if !participant.done && !participant.isolated && participant.spec.isolate && participant.deadline <= now {
                participant.isolated = true;
                late = true;
                out.push(Effect::CallParticipant {
                    id: *id,
                    call: ParticipantCall::Isolated { phase: participant.phase },
                });
            }
        }
        late
    }

    /// The status of all participants.
    pub fn reports(&self) -> Vec<ParticipantReport> {
        let report = |(id, participant): (&u64, &Participant)| ParticipantReport {
            id: *id,
            name: participant.spec.name.clone(),
            level: participant.spec.level,
            requires: participant.spec.requires.clone(),
            phase: participant.phase,
            done: participant.done,
            isolated: participant.isolated,
        };
        self.by_id.iter().map(report).collect()
    }
}
