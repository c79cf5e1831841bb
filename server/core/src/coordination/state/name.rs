//! A name with its holders and its queue. Locks, elections and registries are names.
//!
//! ```text
//!   free  --claim-->  held  --released, closed-->  granted to the first in the queue, and those who can share with it
//!                     held  --expired, with a delay-->  delayed  --the time is over-->  granted
//! ```
//!
//! The queue is fair: a later session never overtakes an earlier one, even if it could share the name with the present
//! holders.

use alloc::collections::BTreeMap;

use super::{Holder, Reservation, Waiter, changes::Binding};
use crate::{
    types::{Path, Revision, SessionId},
    wire::{Mode, NameKind},
};

/// A name that is held, queued for or reserved.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Name {
    /// The use of the name.
    pub kind: NameKind,
    /// The holders.
    pub holders: BTreeMap<SessionId, Holder>,
    /// The queue, in order of arrival.
    pub queue: BTreeMap<Revision, Waiter>,
    /// The position of each session in the queue.
    positions: BTreeMap<SessionId, Revision>,
    /// The reservation after an unclean end, if any.
    pub reservation: Option<Reservation>,
}

impl Name {
    pub(super) fn new(kind: NameKind) -> Self {
        Self { kind, holders: BTreeMap::new(), queue: BTreeMap::new(), positions: BTreeMap::new(), reservation: None }
    }

    /// Whether the name has no holder, no queue and no reservation.
    pub(super) fn is_idle(&self) -> bool {
        self.holders.is_empty() && self.queue.is_empty() && self.reservation.is_none()
    }

    /// Returns the mode in which the name is held or requested, if any.
    pub(super) fn mode(&self) -> Option<Mode> {
        let held = self.holders.values().next().map(|holder| holder.mode);
        held.or_else(|| self.queue.values().next().map(|waiter| waiter.mode))
    }

    /// Whether a claim in this mode is compatible with the existing claims.
    pub(super) fn is_compatible(&self, mode: Mode) -> bool {
        match (self.mode(), mode) {
            (Some(Mode::Counted(existing)), Mode::Counted(requested)) => existing == requested,
            (Some(Mode::Counted(_)), _) | (Some(_), Mode::Counted(_)) => false,
            _ => true,
        }
    }

    /// Whether a session may hold the name in this mode now.
    pub(super) fn is_free(&self, mode: Mode) -> bool {
        self.reservation.is_none()
            && match mode {
                Mode::Exclusive => self.holders.is_empty(),
                Mode::Shared => self.holders.values().all(|holder| holder.mode == Mode::Shared),
                Mode::Counted(limit) => self.holders.len() < limit as usize,
            }
    }

    /// The number of sessions before this one in the queue.
    #[must_use]
    pub fn ahead(&self, session: SessionId) -> Option<u32> {
        let position = self.positions.get(&session)?;
        Some(self.queue.range(..position).count() as u32)
    }

    pub(super) fn waiter(&self, session: SessionId) -> Option<&Waiter> {
        self.positions.get(&session).and_then(|position| self.queue.get(position))
    }

    pub(super) fn enqueue(&mut self, position: Revision, waiter: Waiter) {
        self.positions.insert(waiter.session, position);
        self.queue.insert(position, waiter);
    }

    pub(super) fn dequeue(&mut self, session: SessionId) -> Option<Waiter> {
        self.positions.remove(&session).and_then(|position| self.queue.remove(&position))
    }

    /// Removes and returns the first waiter of the queue, if it may hold the name now.
    pub(super) fn pop_grantable(&mut self) -> Option<Waiter> {
        let first = self.queue.values().next().filter(|first| self.is_free(first.mode))?;
        let session = first.session;
        self.dequeue(session)
    }

    /// Returns the binding of one holder of the name.
    #[must_use]
    pub fn binding(&self, path: &Path, session: SessionId) -> Option<Binding> {
        let Holder { mode, token, value, modified, label, .. } = self.holders.get(&session)?;
        Some(Binding {
            path: path.clone(),
            kind: self.kind,
            mode: *mode,
            session,
            value: value.clone(),
            token: *token,
            modified: *modified,
            label: label.clone(),
        })
    }
}
