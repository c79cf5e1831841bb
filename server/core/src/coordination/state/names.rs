//! Applies the log entries that affect names: claims, releases, queues and reservations. A *reservation* keeps a name
//! from others while its former holder may still act. The *hold-off* reserves all names after a loss of the state.

use alloc::{sync::Arc, vec::Vec};

use super::{
    Clock, EndCause, Holder, MAX_DELAY, Name, Reservation, Session, State, StateEvent, Step, Waiter,
    limits::check_limit,
};
use crate::{
    settings::Limits,
    types::{Duration, Path, Revision, Secret, SessionId, Token},
    wire::{Claim, Denial, Done, LimitKind, Mode, NameKind, RangeKind},
};

/// The size of a name, and of each claim on it, in bytes and without strings.
const NAME_BYTES: usize = 128;

impl Step<'_> {
    pub(super) fn bind(
        &mut self,
        session: SessionId,
        path: &Path,
        value: &Arc<[u8]>,
        shared: bool,
        expected: Option<Revision>,
    ) -> Result<Done, Denial> {
        let mode = if shared { Mode::Shared } else { Mode::Exclusive };
        let existing = self.name_of_kind(path, NameKind::Binding)?;
        let own = existing.and_then(|name| name.holders.get(&session)).map(|own| (own.mode, own.modified));
        let modified = own.map(|(_, modified)| modified).unwrap_or_default();
        if own.is_none() && !self.is_free(existing, mode) {
            return Err(self.conflict(existing));
        }
        if expected.is_some_and(|expected| expected != modified) {
            return Err(Denial::Changed { modified });
        }
        if let Some((mode, _)) = own.filter(|(held, _)| *held != mode) {
            return Err(Denial::OtherMode { mode });
        }
        if own.is_some() {
            self.set_value(session, path, value)?;
        } else {
            self.check_name_limits(session, path, value)?;
            self.acquire_new(
                path,
                NameKind::Binding,
                Waiter { session, mode, value: value.clone(), delay: Duration::ZERO },
            );
        }
        let token = self.state.holder(session, path).map(|held| held.token).unwrap_or_default();
        Ok(Done::Bound { token, modified: self.revision })
    }

    pub(super) fn unbind(
        &mut self,
        session: SessionId,
        path: &Path,
        expected: Option<Revision>,
    ) -> Result<Done, Denial> {
        self.name_of_kind(path, NameKind::Binding)?;
        let modified = self.state.holder(session, path).ok_or(Denial::NotHeld)?.modified;
        if expected.is_some_and(|expected| expected != modified) {
            return Err(Denial::Changed { modified });
        }
        self.remove_holder(session, path, EndCause::Closed, None);
        Ok(Done::Unbound)
    }

    pub(super) fn acquire(&mut self, session: SessionId, claim: &Claim) -> Result<Done, Denial> {
        // Agents are exempt: they know how long their services may keep running.
        let is_agent = || self.state.sessions.get(&session).is_some_and(|session| session.member.is_some());
        if claim.delay > MAX_DELAY && !is_agent() {
            return Err(Denial::OutOfRange(RangeKind::Delay));
        }
        if claim.mode == Mode::Counted(0) {
            return Err(Denial::OutOfRange(RangeKind::Holders));
        }
        let existing = self.name_of_kind(&claim.path, claim.kind)?;
        if let Some(name) = existing {
            if let Some(own) = name.holders.get(&session) {
                let Holder { mode, token, .. } = *own;
                return if mode == claim.mode { Ok(Done::Held { token }) } else { Err(Denial::OtherMode { mode }) };
            }
            if let Some(waiter) = name.waiter(session) {
                return match name.ahead(session) {
                    _ if waiter.mode != claim.mode => Err(Denial::OtherMode { mode: waiter.mode }),
                    Some(ahead) if claim.wait => Ok(Done::Queued { ahead }),
                    _ => Err(self.conflict(existing)),
                };
            }
            if !name.is_compatible(claim.mode) {
                return Err(name.mode().map_or(Denial::NotHeld, |mode| Denial::OtherMode { mode }));
            }
        }
        let is_free = existing.is_none_or(|name| name.queue.is_empty()) && self.is_free(existing, claim.mode);
        if !is_free && !claim.wait {
            return Err(self.conflict(existing));
        }
        if let (Some(Limits { queue, .. }), Some(name), false) = (self.limits, existing, is_free) {
            check_limit(LimitKind::Queue, name.queue.len(), *queue)?;
        }
        self.check_name_limits(session, &claim.path, &claim.value)?;
        let waiter = Waiter { session, mode: claim.mode, value: claim.value.clone(), delay: claim.delay };
        if is_free {
            self.acquire_new(&claim.path, claim.kind, waiter);
            return Ok(Done::Held { token: self.token() });
        }
        self.state.add_claim(session, &claim.path, claim.value.len());
        let name = self.state.names.get_or_insert(&claim.path, || Name::new(claim.kind));
        name.enqueue(self.revision, waiter);
        Ok(Done::Queued { ahead: name.queue.len() as u32 - 1 })
    }

    pub(super) fn release(
        &mut self,
        session: SessionId,
        path: &Path,
        kind: NameKind,
        token: Option<Token>,
    ) -> Result<Done, Denial> {
        let Some(name) = self.name_of_kind(path, kind)? else { return Err(Denial::NotHeld) };
        if let Some(holder) = name.holders.get(&session) {
            if token.is_some_and(|token| token != holder.token) {
                return Err(Denial::NotHeld);
            }
            self.remove_holder(session, path, EndCause::Closed, None);
        } else if name.waiter(session).is_some() && token.is_none() {
            self.unqueue(session, path);
            self.grant_waiters(path);
        } else {
            return Err(Denial::NotHeld);
        }
        Ok(Done::Released)
    }

    pub(super) fn proclaim(&mut self, session: SessionId, path: &Path, value: &Arc<[u8]>) -> Result<Done, Denial> {
        self.name_of_kind(path, NameKind::Election)?;
        self.state.holder(session, path).ok_or(Denial::NotHeld)?;
        self.set_value(session, path, value)?;
        Ok(Done::Proclaimed { modified: self.revision })
    }

    /// Handles the end of a session that held a name, or queued for it.
    pub(super) fn drop_name(&mut self, session: &Session, path: &Path, end: EndCause, at_once: bool) {
        if let Some(holder) = self.state.holder(session.id, path) {
            let time = match end {
                _ if at_once => Duration::ZERO,
                // The TTL has passed already, so only the rest of the delay remains.
                EndCause::Expired => holder.delay.saturating_sub(self.inactive_for),
                _ => holder.delay.max(session.ttl),
            };
            self.remove_holder(session.id, path, end, (!time.is_zero()).then_some((time, session.secret)));
        } else {
            self.unqueue(session.id, path);
            self.grant_waiters(path);
        }
    }

    /// Ends a reservation, because the program that held the name has ended. The token and the secret of its expired
    /// session must match.
    pub(super) fn end_own_reservation(&mut self, path: &Path, token: Token, secret: Secret) -> Result<Done, Denial> {
        let existing = self.state.names.get(path).and_then(|name| name.reservation);
        let reservation = existing
            .filter(|reservation| reservation.token == token && reservation.secret == secret)
            .ok_or(Denial::NotHeld)?;
        self.expire_reservation(path, reservation.since);
        Ok(Done::Released)
    }

    /// Ends reservations for an operator, who knows that the former holders have ended: of one name, or else of all.
    pub(super) fn end_reservation(&mut self, path: Option<&Path>) -> Result<Done, Denial> {
        if let Some(path) = path {
            if self.state.held_off {
                return Err(Denial::Delayed);
            }
            let since =
                self.state.names.get(path).and_then(|name| name.reservation).map(|reservation| reservation.since);
            since.into_iter().for_each(|since| self.expire_reservation(path, since));
            return Ok(Done::Released);
        }
        let reserved = self.state.names.iter().filter_map(|(path, name)| Some((path.clone(), name.reservation?.since)));
        let reserved: Vec<(Path, Revision)> = reserved.collect();
        reserved.iter().for_each(|(path, since)| self.expire_reservation(path, *since));
        self.end_hold_off();
        Ok(Done::Released)
    }

    pub(super) fn expire_reservation(&mut self, path: &Path, since: Revision) {
        let Some(name) = self.state.names.get_mut(path) else { return };
        if name.reservation.is_some_and(|reservation| reservation.since == since) {
            name.reservation = None;
            self.grant_waiters(path);
        }
    }

    /// Ends the hold-off, once the sessions of a lost state have expired. Waiting sessions receive their names.
    pub(super) fn end_hold_off(&mut self) {
        self.state.held_off = false;
        let queued = self.state.names.iter().filter(|(_, name)| !name.queue.is_empty());
        let queued: Vec<Path> = queued.map(|(path, _)| path.clone()).collect();
        queued.iter().for_each(|path| self.grant_waiters(path));
    }

    /// Whether a session may hold a name in this mode now.
    fn is_free(&self, name: Option<&Name>, mode: Mode) -> bool {
        !self.state.held_off && name.is_none_or(|name| name.is_free(mode))
    }

    /// Returns the denial that explains why other sessions may not hold a name now.
    fn conflict(&self, name: Option<&Name>) -> Denial {
        let holder = name.and_then(|name| name.holders.keys().next().copied());
        let first = || name.and_then(|name| name.queue.values().next()).map(|waiter| waiter.session);
        match holder.or_else(first) {
            Some(by) if !self.state.is_reserved(name) => Denial::Held { by },
            _ => Denial::Delayed,
        }
    }

    /// Returns the name, or a denial if it is in use as another kind.
    fn name_of_kind(&self, path: &Path, kind: NameKind) -> Result<Option<&Name>, Denial> {
        match self.state.names.get(path) {
            Some(name) if name.kind != kind => Err(Denial::OtherKind { kind: name.kind }),
            known => Ok(known),
        }
    }

    /// Checks that the limits allow one more claim on a name.
    fn check_name_limits(&self, session: SessionId, path: &Path, value: &[u8]) -> Result<(), Denial> {
        let Some(limits) = self.limits else { return Ok(()) };
        self.check_value(value)?;
        let known = self.state.sessions.get(&session);
        check_limit(LimitKind::SessionNames, known.map_or(0, Session::claim_count), limits.session_names)?;
        self.state.accounts.check_claim(self.permission, known)?;
        check_limit(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        match self.state.names.get(path) {
            Some(name) => check_limit(LimitKind::Holders, name.holders.len(), limits.holders),
            None => check_limit(LimitKind::Names, self.state.path_count(), limits.names),
        }
    }

    fn check_value(&self, value: &[u8]) -> Result<(), Denial> {
        let max_bytes = self.limits.map_or(usize::MAX, |limits| limits.value_bytes);
        if value.len() <= max_bytes {
            Ok(())
        } else {
            Err(Denial::Limit { what: LimitKind::ValueBytes, limit: max_bytes as u64 })
        }
    }

    fn set_value(&mut self, session: SessionId, path: &Path, value: &Arc<[u8]>) -> Result<(), Denial> {
        self.check_value(value)?;
        let (revision, state) = (self.revision, &mut *self.state);
        let Some(holder) = state.names.get_mut(path).and_then(|name| name.holders.get_mut(&session)) else {
            return Err(Denial::NotHeld);
        };
        state.bytes = state.bytes + value.len() - holder.value.len();
        holder.value = value.clone();
        holder.modified = revision;
        self.emit_bound(session, path);
        Ok(())
    }

    fn acquire_new(&mut self, path: &Path, kind: NameKind, waiter: Waiter) {
        self.state.add_claim(waiter.session, path, waiter.value.len());
        self.state.names.get_or_insert(path, || Name::new(kind));
        self.add_holder(path, waiter);
    }

    fn add_holder(&mut self, path: &Path, waiter: Waiter) {
        let Waiter { session, mode, value, delay } = waiter;
        let label = self.state.label(session);
        let holder = Holder { mode, token: self.token(), value, modified: self.revision, delay, label };
        if let Some(name) = self.state.names.get_mut(path) {
            name.holders.insert(session, holder);
        }
        self.emit_bound(session, path);
    }

    /// Gives the name to the next sessions in the queue.
    fn grant_waiters(&mut self, path: &Path) {
        while !self.state.held_off
            && let Some(waiter) = self.state.names.get_mut(path).and_then(Name::pop_grantable)
        {
            self.add_holder(path, waiter);
        }
        if self.state.names.get(path).is_some_and(Name::is_idle) {
            self.state.names.remove(path);
        }
    }

    /// Takes a name from a session. If its client may not know this yet, `reserved` gives the time for which the name
    /// stays reserved, and the session's secret, with which the client can end that time.
    fn remove_holder(&mut self, session: SessionId, path: &Path, end: EndCause, reserved: Option<(Duration, Secret)>) {
        let Some(name) = self.state.names.get_mut(path) else { return };
        let Some(binding) = name.binding(path, session) else { return };
        let Some(holder) = name.holders.remove(&session) else { return };
        if let Some((time, secret)) = reserved {
            name.reservation = Some(Reservation { since: self.revision, time, token: holder.token, secret });
            self.clocks.push(Clock::Delay(path.clone(), self.revision, time));
        }
        self.state.remove_claim(session, path, holder.value.len());
        self.emit(StateEvent::Unbound { binding, end });
        self.grant_waiters(path);
    }

    fn unqueue(&mut self, session: SessionId, path: &Path) {
        if let Some(waiter) = self.state.names.get_mut(path).and_then(|name| name.dequeue(session)) {
            self.state.remove_claim(session, path, waiter.value.len());
            self.emit(StateEvent::Unqueued { path: path.clone(), session });
        }
    }

    fn emit_bound(&mut self, session: SessionId, path: &Path) {
        if let Some(binding) = self.state.names.get(path).and_then(|name| name.binding(path, session)) {
            self.emit(StateEvent::Bound(binding));
        }
    }
}

impl State {
    /// The label of a session.
    pub(super) fn label(&self, session: SessionId) -> Arc<str> {
        self.sessions.get(&session).map(|session| session.label.clone()).unwrap_or_default()
    }

    /// Returns a session's hold on a name.
    fn holder(&self, session: SessionId, path: &Path) -> Option<&Holder> {
        self.names.get(path).and_then(|name| name.holders.get(&session))
    }

    pub(super) fn add_claim(&mut self, session: SessionId, path: &Path, value_bytes: usize) {
        self.bytes += NAME_BYTES + path.as_str().len() + value_bytes;
        if let Some(session) = self.sessions.get_mut(&session)
            && session.names.insert(path.clone())
        {
            self.accounts.add_claims(session, 1);
        }
    }

    fn remove_claim(&mut self, session: SessionId, path: &Path, value_bytes: usize) {
        self.bytes -= NAME_BYTES + path.as_str().len() + value_bytes;
        if let Some(session) = self.sessions.get_mut(&session)
            && session.names.remove(path)
        {
            self.accounts.add_claims(session, -1);
        }
    }
}
