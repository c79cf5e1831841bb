//! Detects a silent leader. The library forgets a leader only when there is a new one. A leader that is stuck, or whose
//! disk has failed, may look alive in all other respects.

use quorate_core::types::NodeId;
use tokio::time::{Duration, Instant};

use crate::{event::State, net::inbox::Signs};

/// Tracks the time of the last message from the leader.
pub(super) struct LastSign {
    signs: Signs,
    /// Silence after which the node no longer counts as the leader.
    longest: Duration,
    /// The term, its leader, and since when that leader is known.
    since: Option<(u64, NodeId, Instant)>,
}

impl LastSign {
    pub(super) fn new(signs: Signs, longest: Duration) -> Self {
        Self { signs, longest, since: None }
    }

    /// Removes a silent leader from the state. Returns when to check again.
    pub(super) fn doubt(&mut self, me: NodeId, state: &mut State) -> Option<Instant> {
        let leader = state.leader.filter(|leader| *leader != me)?;
        let now = Instant::now();
        let known = self.since.filter(|(term, known, _)| (*term, *known) == (state.term, leader));
        let (_, _, since) = *self.since.insert(known.unwrap_or((state.term, leader, now)));
        let due = self.signs.last(leader).map_or(since, |last| last.max(since)) + self.longest;
        if due > now {
            return Some(due);
        }
        state.leader = None;
        Some(now + self.longest / 4)
    }
}
