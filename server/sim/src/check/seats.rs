//! Checkers of seats, by the frames that they exchange.
//!
//! **H1.** After the greeting of a seat, a node accepts nothing from an earlier seat of the same site.
//!
//! **H9.** The messages of a seat bind its successors, whatever the site has lost meanwhile. A seat promises no view
//! with an incarnation that was promised before, does not vote for a grant that was given up, and has every confirmed
//! entry of the coordination log.

use std::collections::BTreeMap;

use quorate_core::{
    types::{Epoch, Revision, ViewId},
    wire::{Frame, Memory, Payload, Talk, Word},
};

use super::Checkers;
use crate::host::{Host, Time};

/// The checker state for seats.
#[derive(Clone, Debug, Default)]
pub struct Seats {
    /// The latest seat of each site that has greeted each start of each host.
    greeted: BTreeMap<(usize, u64, usize), u64>,
    /// The commitments that the seats of each site have sent.
    vows: BTreeMap<usize, Vows>,
    /// How often a seat has moved.
    pub moves: u64,
}

#[derive(Clone, Debug, Default)]
struct Vows {
    start: u64,
    /// The commitments of earlier seats, and those of this seat.
    before: Said,
    now: Said,
    /// Whether this seat has reported the end of its log.
    recalled: bool,
}

#[derive(Clone, Debug, Default)]
struct Said {
    promised: Option<ViewId>,
    /// The seat does not act under grants before this epoch.
    next: Epoch,
    held: (Epoch, Revision),
}

impl Vows {
    /// Checks a message, and describes the violation if there is one.
    fn judge(&mut self, payload: &Payload) -> Option<String> {
        match payload {
            Payload::Promise { id, .. } => {
                let broken = self.before.promised.as_ref().filter(|before| before.incarnation >= id.incarnation);
                let broken = broken.map(|before| format!("promises {id} after {before}"));
                self.now.promised = self.now.promised.take().max(Some(id.clone()));
                broken
            }
            Payload::Quorum(Word::Next { grant, .. }) => {
                self.now.next = self.now.next.max(grant.epoch);
                None
            }
            Payload::Coordination(Talk::Held { epoch, revision }) => {
                self.now.held = self.now.held.max((*epoch, *revision));
                None
            }
            Payload::Coordination(Talk::Recalled { memory: Memory { head, .. }, .. }) if !self.recalled => {
                self.recalled = true;
                let has = head.as_ref().map(|head| (head.epoch, head.end)).unwrap_or_default();
                let held = self.before.held;
                // The log of a later grant may be shorter.
                let lacks = has.1 < held.1 && has.0 <= held.0;
                lacks.then(|| format!("has the log up to {has:?}, and has confirmed {held:?}"))
            }
            _ => None,
        }
    }
}

impl Checkers {
    /// Checks at the start of a seat that it knows which grants earlier seats have given up.
    pub fn resumed(&mut self, time: Time, host: &Host) {
        let (Some(vows), Some(node)) = (self.seats.vows.get(&host.number), &host.node) else { return };
        let (next, (halted, _)) = (vows.before.next.max(vows.now.next), node.commitment());
        if halted.0 + 1 < next.0 {
            let what = format!(
                "the seat of n{} gave way to epoch {next}, and the next one refuses only up to {halted}",
                host.number
            );
            self.fail(time, "H9", what);
        }
    }

    /// Whether a host has accepted the current seat of a site.
    #[must_use]
    pub fn knows_seat(&self, host: &Host, site: &Host) -> bool {
        self.seats.greeted.get(&(host.number, host.starts, site.number)) == Some(&site.starts)
    }

    /// Checks a frame that a seat sends.
    pub fn said(&mut self, time: Time, host: usize, start: u64, frame: &Frame) {
        let vows = self.seats.vows.entry(host).or_default();
        if vows.start != start {
            let Vows { before, now, .. } = std::mem::take(vows);
            let promised = before.promised.max(now.promised);
            let before = Said { promised, next: before.next.max(now.next), held: before.held.max(now.held) };
            *vows = Vows { start, before, ..Vows::default() };
        }
        let broken = match frame {
            // The seat may also relay the frames of another node.
            Frame::Relay { source, frame, .. } if *source == crate::host::name(host) => {
                return self.said(time, host, start, frame);
            }
            Frame::LinkData { payload, .. } => vows.judge(payload),
            Frame::Beat(beat) => {
                let voted =
                    beat.vote.as_ref().map(|vote| vote.validity.epoch).filter(|epoch| *epoch < vows.before.next);
                voted.map(|epoch| format!("votes for epoch {epoch} after it gave way to {}", vows.before.next))
            }
            _ => None,
        };
        if let Some(what) = broken {
            self.fail(time, "H9", format!("the seat of n{host} {what}"));
        }
    }

    /// Checks a frame that a host accepts from a seat. `greets` says whether the frame is the seat's greeting.
    pub fn heard(&mut self, time: Time, host: (usize, u64), from: (usize, u64), greets: bool) {
        let newest = self.seats.greeted.get(&(host.0, host.1, from.0)).copied().unwrap_or_default();
        if !greets && from.1 < newest {
            let what =
                format!("n{} listens to seat {} of n{}, though seat {newest} has greeted it", host.0, from.1, from.0);
            self.fail(time, "H1", what);
        }
    }

    /// Records that a host has accepted a seat.
    pub fn let_in(&mut self, host: (usize, u64), from: (usize, u64)) {
        let newest = self.seats.greeted.entry((host.0, host.1, from.0)).or_default();
        *newest = from.1.max(*newest);
    }
}
