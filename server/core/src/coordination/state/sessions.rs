//! Applies the log entries that open, renew and end sessions.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Clock, EndCause, Session, StateEvent, Step, TTL_RANGE, limits::check_limit, remove_from_group};
use crate::{
    types::{Identity, SessionId},
    wire::{Denial, Done, LimitKind, Opening, Participant, RangeKind},
};

impl Step<'_> {
    pub(super) fn open(&mut self, opening: &Opening, request: Option<&Arc<str>>) -> Result<Done, Denial> {
        let account = self.permission.map(|permission| permission.account.clone()).unwrap_or_default();
        if let Some(id) = request.and_then(|request| self.state.by_request_id.get(request))
            && let Some(existing) = self.state.sessions.get(id)
        {
            if existing.client != opening.client || existing.account != account {
                return Err(Denial::OtherRequest);
            }
            // The repeated request counts as a keep-alive.
            let (id, existing) = (*id, existing.clone());
            self.restart_timer(id);
            return Ok(Done::Opened { session: id, secret: existing.secret, ttl: existing.ttl });
        }
        if !TTL_RANGE.contains(&opening.ttl) {
            return Err(Denial::OutOfRange(RangeKind::Ttl));
        }
        if let Some(limits) = self.limits {
            check_limit(LimitKind::Sessions, self.state.sessions.len(), limits.sessions)?;
            let client_sessions = self.state.clients.get(&opening.client).copied().unwrap_or_default();
            check_limit(LimitKind::ClientSessions, client_sessions, limits.client_sessions)?;
            self.state.accounts.check_session(self.permission)?;
            check_limit(LimitKind::StateBytes, self.state.bytes, limits.state_bytes)?;
        }
        let id = SessionId { epoch: self.epoch, number: self.revision.0 };
        let session = Session::new(id, opening, request.cloned(), account);
        let info = session.info();
        self.state.add_session(session);
        self.restart_timer(id);
        self.emit(StateEvent::Opened { session: id, info });
        Ok(Done::Opened { session: id, secret: opening.secret, ttl: opening.ttl })
    }

    /// Restarts the timer of a session. The session of an agent has none: it ends when the agent leaves the view.
    pub(super) fn restart_timer(&mut self, id: SessionId) {
        if let Some(session) = self.state.sessions.get(&id).filter(|session| session.member.is_none()) {
            self.clocks.push(Clock::Session(id, session.ttl));
        }
    }

    /// Ends the sessions of agents that are not in the new view.
    pub(super) fn end_departed(&mut self, members: &[Participant]) {
        let present: BTreeSet<&Identity> = members.iter().map(|participant| &participant.identity).collect();
        let gone = self.state.agents.iter().filter(|(_, member)| !present.contains(member));
        let gone: Vec<SessionId> = gone.map(|(session, _)| *session).collect();
        for session in gone {
            self.end_session(session, EndCause::Expired, false);
        }
    }

    /// Ends a session on the order of an operator.
    pub(super) fn end_by_operator(&mut self, id: SessionId, at_once: bool) -> Result<Done, Denial> {
        match self.state.sessions.get(&id) {
            Some(session) if session.member.is_some() => return Err(Denial::OfAgent),
            Some(_) => self.end_session(id, EndCause::Ended, at_once),
            None => match self.state.missing_session(id) {
                // A repeated request succeeds: the session has ended already.
                Denial::SessionEnded => {}
                denial => return Err(denial),
            },
        }
        Ok(Done::Closed)
    }

    /// Ends a session and releases all that it holds: `at_once`, or after its client must have noticed.
    pub(super) fn end_session(&mut self, id: SessionId, end: EndCause, at_once: bool) {
        let Some(session) = self.state.remove_session(id) else { return };
        for path in &session.names {
            self.drop_name(&session, path, end, at_once);
        }
        self.depart(&session, end);
        self.emit(StateEvent::Ended { session: id, label: session.label, end });
    }
}

impl super::State {
    pub(super) fn add_session(&mut self, session: Session) {
        self.bytes += session.bytes();
        self.accounts.add_session(&session);
        self.clients.count(&session.client, 1);
        self.ttls.count(&session.ttl, 1);
        if let Some(member) = &session.member {
            self.agents.insert(session.id, member.clone());
        }
        if let Some(request) = &session.request {
            self.by_request_id.insert(request.clone(), session.id);
        }
        if !session.group.is_empty() {
            self.groups.get_or_insert(&session.group, BTreeSet::new).insert(session.id);
        }
        self.sessions.insert(session.id, session);
    }

    fn remove_session(&mut self, id: SessionId) -> Option<Session> {
        let session = self.sessions.remove(&id)?;
        self.bytes -= session.bytes();
        self.accounts.remove_session(&session);
        self.clients.count(&session.client, -1);
        self.ttls.count(&session.ttl, -1);
        self.agents.remove(&id);
        if let Some(request) = &session.request {
            self.by_request_id.remove(request);
        }
        remove_from_group(&mut self.groups, &session.group, &id);
        Some(session)
    }

    /// Removes the session from its group, and returns the group.
    pub(super) fn leave_group(&mut self, id: SessionId) -> Arc<str> {
        let group = self.sessions.get_mut(&id).map(|session| core::mem::take(&mut session.group)).unwrap_or_default();
        self.bytes -= group.len();
        remove_from_group(&mut self.groups, &group, &id);
        group
    }
}
