//! A session: its properties, its names and barriers, and its completed requests.

use super::{CompletedRequest, RequestKey, Session, changes::SessionInfo};
use crate::{
    types::{Path, SessionId},
    wire::{Act, Done, Opening},
};
use alloc::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

/// Number of completed requests whose responses a session remembers.
const MAX_REMEMBERED: usize = 64;

impl Session {
    pub(super) fn new(id: SessionId, opening: &Opening, request: Option<Arc<str>>, account: Arc<str>) -> Self {
        Self {
            id,
            secret: opening.secret,
            ttl: opening.ttl,
            label: opening.label.clone(),
            group: opening.group.clone(),
            client: opening.client.clone(),
            node: opening.node.clone(),
            member: opening.member.clone(),
            request,
            account,
            names: BTreeSet::new(),
            barriers: BTreeSet::new(),
            done: VecDeque::new(),
        }
    }

    /// Returns the session's properties for watchers.
    #[must_use]
    pub fn info(&self) -> SessionInfo {
        SessionInfo {
            account: self.account.clone(),
            label: self.label.clone(),
            group: self.group.clone(),
            ttl: self.ttl,
            node: self.node.clone(),
        }
    }

    /// Returns the total number of the session's names and barriers.
    pub(super) fn claim_count(&self) -> usize {
        self.names.len() + self.barriers.len()
    }

    /// Returns the completed request with this id, if it is remembered.
    pub(super) fn find_completed(&self, id: &RequestKey) -> Option<&CompletedRequest> {
        self.done.iter().rev().find(|known| known.id == *id)
    }

    /// Returns whether the session has the response to the request with this id.
    #[must_use]
    pub fn has_response(&self, id: Arc<str>) -> bool {
        self.find_completed(&id.into()).is_some()
    }

    /// Records a response. Returns the digest of the request whose response has made room.
    pub(super) fn remember(&mut self, id: RequestKey, act: &Act, done: Done) -> Option<u64> {
        let oldest = (self.done.len() == MAX_REMEMBERED).then(|| self.done.pop_front()).flatten();
        self.done.push_back(CompletedRequest { id, action: action_key(act), done });
        oldest.map(|oldest| oldest.id.digest_in(self.secret))
    }
}

/// Returns the kind of a request as a number, and its path. Two requests with one id must agree in both.
pub(super) fn action_key(act: &Act) -> (u8, Option<Path>) {
    match act {
        Act::Open(_) => (0, None),
        Act::Renew => (1, None),
        Act::Close => (2, None),
        Act::Bind { path, .. } => (3, Some(path.clone())),
        Act::Unbind { path, .. } => (4, Some(path.clone())),
        Act::Acquire(claim) => (5, Some(claim.path.clone())),
        Act::Release { path, .. } => (6, Some(path.clone())),
        Act::Proclaim { path, .. } => (7, Some(path.clone())),
        Act::Enter(entrance) => (8, Some(entrance.path.clone())),
        Act::Leave { path } => (9, Some(path.clone())),
        Act::Abort { path, .. } => (10, Some(path.clone())),
        Act::Sync => (11, None),
        Act::HolderEnded { path, .. } => (12, Some(path.clone())),
        Act::EndSession { .. } => (13, None),
        Act::EndReservation { path } => (14, path.clone()),
    }
}
