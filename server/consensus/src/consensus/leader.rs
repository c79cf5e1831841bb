//! Detects a silent leader. The library forgets a leader only when there is a new one. A leader that is stuck, or whose
//! disk has failed, may look alive in all other respects.

use quorate_core::types::NodeId;
use tokio::time::{Duration, Instant};

use crate::{event::State, net::inbox::LeaderContacts};

/// Tracks the time of the last message from the leader.
pub(super) struct LeaderMonitor {
    contacts: LeaderContacts,
    /// Silence after which the node no longer counts as the leader.
    timeout: Duration,
    /// The term, its leader, and since when that leader is known.
    known_leader: Option<(u64, NodeId, Instant)>,
}

impl LeaderMonitor {
    pub(super) fn new(contacts: LeaderContacts, timeout: Duration) -> Self {
        Self { contacts, timeout, known_leader: None }
    }

    /// Removes a silent leader from the state. Returns when to check again.
    pub(super) fn clear_if_silent(&mut self, me: NodeId, state: &mut State) -> Option<Instant> {
        let leader = state.leader.filter(|leader| *leader != me)?;
        let now = Instant::now();
        let known = self.known_leader.filter(|(term, known, _)| (*term, *known) == (state.term, leader));
        let (_, _, since) = *self.known_leader.insert(known.unwrap_or((state.term, leader, now)));
        let deadline = self.contacts.last(leader).map_or(since, |last| last.max(since)) + self.timeout;
        if deadline > now {
            return Some(deadline);
        }
        state.leader = None;
        Some(now + self.timeout / 4)
    }
}
