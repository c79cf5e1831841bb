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
    wire::{CoordinationMessage, Frame, LogState, Payload, QuorumMessage},
};

use super::Checkers;
use crate::host::{Host, Time};

/// The checker state for seats.
#[derive(Clone, Debug, Default)]
pub struct SeatChecker {
    /// The latest seat of each site that has greeted each start of each host.
    greeted: BTreeMap<(usize, u64, usize), u64>,
    /// The commitments that the seats of each site have sent.
    sites: BTreeMap<usize, SeatHistory>,
    /// How often a seat has moved.
    pub moves: u64,
}

#[derive(Clone, Debug, Default)]
struct SeatHistory {
    start: u64,
    /// The commitments of earlier seats, and those of this seat.
    earlier: Commitments,
    current: Commitments,
    /// Whether this seat has reported the end of its log.
    recalled: bool,
}

#[derive(Clone, Debug, Default)]
struct Commitments {
    promised: Option<ViewId>,
    /// The seat does not act under grants before this epoch.
    min_epoch: Epoch,
    log_end: (Epoch, Revision),
}

impl SeatHistory {
    /// Checks a message, and describes the violation if there is one.
    fn check(&mut self, payload: &Payload) -> Option<String> {
        match payload {
            Payload::Promise { id, .. } => {
                let violation = self.earlier.promised.as_ref().filter(|before| before.incarnation >= id.incarnation);
                let violation = violation.map(|before| format!("promises {id} after {before}"));
                self.current.promised = self.current.promised.take().max(Some(id.clone()));
                violation
            }
            Payload::Quorum(QuorumMessage::Next { grant, .. }) => {
                self.current.min_epoch = self.current.min_epoch.max(grant.epoch);
                None
            }
            Payload::Coordination(CoordinationMessage::Ack { epoch, revision }) => {
                self.current.log_end = self.current.log_end.max((*epoch, *revision));
                None
            }
            Payload::Coordination(CoordinationMessage::LogState { state: LogState { head, .. }, .. })
                if !self.recalled =>
            {
                self.recalled = true;
                let log_end = head.as_ref().map(|head| (head.epoch, head.end)).unwrap_or_default();
                let held = self.earlier.log_end;
                // The log of a later grant may be shorter.
                let lacks = log_end.1 < held.1 && log_end.0 <= held.0;
                lacks.then(|| format!("has the log up to {log_end:?}, and has confirmed {held:?}"))
            }
            _ => None,
        }
    }
}

impl Checkers {
    /// Checks at the start of a seat that it knows which grants earlier seats have given up.
    pub fn on_seat_start(&mut self, time: Time, host: &Host) {
        let (Some(history), Some(node)) = (self.seats.sites.get(&host.number), &host.node) else { return };
        let (next, (halted, _)) = (history.earlier.min_epoch.max(history.current.min_epoch), node.commitment());
        if halted.0 + 1 < next.0 {
            let message = format!(
                "the seat of n{} gave way to epoch {next}, and the next one refuses only up to {halted}",
                host.number
            );
            self.fail(time, "H9", message);
        }
    }

    /// Whether a host has accepted the current seat of a site.
    #[must_use]
    pub fn knows_seat(&self, host: &Host, site: &Host) -> bool {
        self.seats.greeted.get(&(host.number, host.starts, site.number)) == Some(&site.starts)
    }

    /// Checks a frame that a seat sends.
    pub fn on_seat_send(&mut self, time: Time, host: usize, start: u64, frame: &Frame) {
        let history = self.seats.sites.entry(host).or_default();
        if history.start != start {
            let SeatHistory { earlier: before, current: now, .. } = std::mem::take(history);
            let promised = before.promised.max(now.promised);
            let before = Commitments {
                promised,
                min_epoch: before.min_epoch.max(now.min_epoch),
                log_end: before.log_end.max(now.log_end),
            };
            *history = SeatHistory { start, earlier: before, ..SeatHistory::default() };
        }
        let violation = match frame {
            // The seat may also relay the frames of another node.
            Frame::Relay { source, frame, .. } if *source == crate::host::name(host) => {
                return self.on_seat_send(time, host, start, frame);
            }
            Frame::LinkData { payload, .. } => history.check(payload),
            Frame::Beat(beat) => {
                let voted = beat
                    .vote
                    .as_ref()
                    .map(|vote| vote.validity.epoch)
                    .filter(|epoch| *epoch < history.earlier.min_epoch);
                voted.map(|epoch| format!("votes for epoch {epoch} after it gave way to {}", history.earlier.min_epoch))
            }
            _ => None,
        };
        if let Some(message) = violation {
            self.fail(time, "H9", format!("the seat of n{host} {message}"));
        }
    }

    /// Checks a frame that a host accepts from a seat. `is_greeting` says whether the frame is the seat's greeting.
    pub fn on_seat_receive(&mut self, time: Time, host: (usize, u64), from: (usize, u64), is_greeting: bool) {
        let newest = self.seats.greeted.get(&(host.0, host.1, from.0)).copied().unwrap_or_default();
        if !is_greeting && from.1 < newest {
            let message =
                format!("n{} listens to seat {} of n{}, though seat {newest} has greeted it", host.0, from.1, from.0);
            self.fail(time, "H1", message);
        }
    }

    /// Records that a host has accepted a seat.
    pub fn on_seat_accepted(&mut self, host: (usize, u64), from: (usize, u64)) {
        let newest = self.seats.greeted.entry((host.0, host.1, from.0)).or_default();
        *newest = from.1.max(*newest);
    }
}
