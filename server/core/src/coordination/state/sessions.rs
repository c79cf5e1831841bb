//! Applies the log entries that open, renew and end sessions.

use alloc::{sync::Arc, vec::Vec};

use super::{Clock, End, Session, Step, TTL, What, limits::fits, remove_from_group};
use crate::{
    types::{Identity, SessionId},
    wire::{Denial, Done, LimitKind, Opening, Participant, RangeKind},
};

impl Step<'_> {
    pub(super) fn open(&mut self, opening: &Opening, request: Option<&Arc<str>>) -> Result<Done, Denial> {
        let account = self.permission.map(|permission| permission.account.clone()).unwrap_or_default();
        if let Some(id) = request.and_then(|request| self.state.opened.get(request))
            && let Some(known) = self.state.sessions.get(id)
        {
            if known.client != opening.client || known.account != account {
                return Err(Denial::OtherRequest);
            }
            // The repeated request counts as a keep-alive.
            let (id, known) = (*id, known.clone());
            self.run_session(id);
            return Ok(Done::Opened { session: id, secret: known.secret, ttl: known.ttl });
        }
        if !TTL.contains(&opening.ttl) {
            return Err(Denial::OutOfRange(RangeKind::Ttl));
        }
        if let Some(limits) = self.limits {
            fits(LimitKind::Sessions, self.state.sessions.len(), limits.sessions)?;
            let own = self.state.clients.get(&opening.client).copied().unwrap_or_default();
            fits(LimitKind::ClientSessions, own, limits.client_sessions)?;
            self.state.accounts.check_session(self.permission)?;
            fits(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        }
        let id = SessionId { epoch: self.epoch, number: self.revision.0 };
        let session = Session::new(id, opening, request.cloned(), account);
        let about = session.about();
        self.state.admit(session);
        self.run_session(id);
        self.tell(What::Opened { session: id, about });
        Ok(Done::Opened { session: id, secret: opening.secret, ttl: opening.ttl })
    }

    /// Restarts the timer of a session. Sessions of members have no timer.
    pub(super) fn run_session(&mut self, id: SessionId) {
        if let Some(session) = self.state.sessions.get(&id).filter(|session| session.member.is_none()) {
            self.clocks.push(Clock::Session(id, session.ttl));
        }
    }

    /// Ends the sessions of members that are not in the view of a new grant.
    pub(super) fn end_departed(&mut self, members: &[Participant]) {
        let is_gone = |member: &Identity| members.iter().all(|participant| participant.identity != *member);
        let gone = self.state.sessions.values().filter(|session| session.member.as_ref().is_some_and(is_gone));
        let gone: Vec<SessionId> = gone.map(|session| session.id).collect();
        for session in gone {
            self.end_session(session, End::Expired, false);
        }
    }

    /// Ends a session on the order of an operator.
    pub(super) fn end_other(&mut self, id: SessionId, at_once: bool) -> Result<Done, Denial> {
        match self.state.sessions.get(&id) {
            Some(session) if session.member.is_some() => return Err(Denial::OfAgent),
            Some(_) => self.end_session(id, End::Ended, at_once),
            None => match self.state.absence(id) {
                // A repeated request succeeds: the session has ended already.
                Denial::SessionEnded => {}
                denial => return Err(denial),
            },
        }
        Ok(Done::Closed)
    }

    /// Ends a session and releases all that it holds: `at_once`, or after its client must have noticed.
    pub(super) fn end_session(&mut self, id: SessionId, end: End, at_once: bool) {
        let Some(session) = self.state.dismiss(id) else { return };
        for path in &session.names {
            self.drop_name(&session, path, end, at_once);
        }
        for path in &session.barriers {
            self.depart(id, path);
        }
        self.on_group_left(&session.group, id);
        self.tell(What::Ended { session: id, label: session.label, end });
    }
}

impl super::State {
    pub(super) fn admit(&mut self, session: Session) {
        self.bytes += session.bytes();
        self.accounts.add_session(&session);
        *self.clients.entry(session.client.clone()).or_default() += 1;
        if let Some(request) = &session.request {
            self.opened.insert(request.clone(), session.id);
        }
        if !session.group.is_empty() {
            self.groups.entry(session.group.clone()).or_default().insert(session.id);
        }
        self.sessions.insert(session.id, session);
    }

    fn dismiss(&mut self, id: SessionId) -> Option<Session> {
        let session = self.sessions.remove(&id)?;
        self.bytes -= session.bytes();
        self.accounts.remove_session(&session);
        if let Some(count) = self.clients.get_mut(&session.client) {
            *count -= 1;
            if *count == 0 {
                self.clients.remove(&session.client);
            }
        }
        if let Some(request) = &session.request {
            self.opened.remove(request);
        }
        remove_from_group(&mut self.groups, &session.group, &id);
        Some(session)
    }

    /// Removes the session from its group.
    pub(super) fn leave_group(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let group = core::mem::take(&mut session.group);
        self.bytes -= group.len();
        remove_from_group(&mut self.groups, &group, &id);
    }
}
