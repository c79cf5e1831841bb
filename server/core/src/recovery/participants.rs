//! Tracks the participants on this node: programs that take part in recovery, but that no agent starts.

use alloc::{collections::BTreeMap, vec::Vec};

use super::effect::{About, Call, Effect, Out};
use crate::{
    types::{Epoch, Instant},
    wire::{ParticipantReport, Phase},
};

/// Maximum number of participants on one node (L1).
pub const MAX_PARTICIPANTS: usize = 1000;

/// The participants on this node.
#[derive(Clone, Hash, Debug, Default)]
pub struct Participants {
    known: BTreeMap<u64, Participant>,
}

#[derive(Clone, Hash, Debug)]
struct Participant {
    about: About,
    epoch: Epoch,
    phase: Phase,
    done: bool,
    /// Deadline for the current phase.
    due: Instant,
    isolated: bool,
}

impl Participant {
    fn tell(&mut self, now: Instant, id: u64, epoch: Epoch, phase: Phase, out: Out<'_>) {
        (self.epoch, self.phase, self.done, self.isolated) = (epoch, phase, false, false);
        self.due = now + self.about.deadline;
        out.push(Effect::Tell { id, call: Call::Phase { epoch, phase } });
    }
}

impl Participants {
    /// Adds a participant, which begins with the first phase. Returns whether there was room.
    pub fn join(&mut self, now: Instant, id: u64, epoch: Epoch, about: About, out: Out<'_>) -> bool {
        if self.known.len() >= MAX_PARTICIPANTS {
            return false;
        }
        let due = now + about.deadline;
        let participant = Participant { about, epoch, phase: Phase::Prepare, done: false, due, isolated: false };
        self.known.insert(id, participant);
        out.push(Effect::Tell { id, call: Call::Phase { epoch, phase: Phase::Prepare } });
        true
    }

    /// Removes a participant. Returns whether it existed.
    pub fn leave(&mut self, id: u64) -> bool {
        self.known.remove(&id).is_some()
    }

    /// Notes that a participant has completed its order. Returns whether this changed its state.
    pub fn on_done(&mut self, id: u64, epoch: Epoch, phase: Phase) -> bool {
        let Some(known) = self.known.get_mut(&id) else { return false };
        let news = (known.epoch, known.phase) == (epoch, phase) && !known.done;
        if news {
            (known.done, known.isolated) = (true, false);
        }
        news
    }

    /// Orders all participants to stop using shared resources, after a grant has ended. Participants that have not
    /// completed an earlier order to stop receive the order again.
    pub fn prepare(&mut self, now: Instant, epoch: Epoch, out: Out<'_>) {
        for (id, known) in &mut self.known {
            if known.phase != Phase::Prepare || !known.done && known.epoch < epoch {
                known.tell(now, *id, epoch, Phase::Prepare, out);
            }
        }
    }

    /// Gives a participant an order, unless it received the same order in this grant. Orders to stop were given when
    /// the last grant ended.
    pub fn order(&mut self, now: Instant, id: u64, epoch: Epoch, phase: Phase, out: Out<'_>) {
        let Some(known) = self.known.get_mut(&id) else { return };
        let is_told = phase == known.phase && (phase == Phase::Prepare || known.epoch == epoch);
        if !is_told {
            known.tell(now, id, epoch, phase, out);
        }
    }

    /// Isolates late participants. Returns whether there are any.
    pub fn on_timer(&mut self, now: Instant, out: Out<'_>) -> bool {
        let mut late = false;
        for (id, known) in &mut self.known {
            if !known.done && !known.isolated && known.about.isolate && known.due <= now {
                known.isolated = true;
                late = true;
                out.push(Effect::Tell { id: *id, call: Call::Isolated { phase: known.phase } });
            }
        }
        late
    }

    /// The status of all participants.
    pub fn reports(&self) -> Vec<ParticipantReport> {
        let report = |(id, known): (&u64, &Participant)| ParticipantReport {
            id: *id,
            name: known.about.name.clone(),
            level: known.about.level,
            requires: known.about.requires.clone(),
            phase: known.phase,
            done: known.done,
            isolated: known.isolated,
        };
        self.known.iter().map(report).collect()
    }
}
