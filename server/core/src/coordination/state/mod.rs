//! The state that results from the coordination log: sessions, names, barriers. Equal entries lead to equal states.
//!
//! ```text
//!   Entry  -->  State::apply  -->  Applied: the answer, the changes for watchers, the timers to start
//! ```
//!
//! The state has no clock: the primary appends an entry when a session expires or a delay ends. A refused request
//! changes nothing, so the primary tries each request on its own state and appends only accepted ones.
//!
//! A name stays *reserved* for a delay after an unclean end of its holder, who may still act on it. After a loss of
//! the state, all names are reserved for a while: the *hold-off*. A *grant* gives quorum to one view under one epoch.

mod accounts;
mod barrier;
mod barriers;
mod changes;
mod limits;
mod name;
mod names;
mod record;
mod session;
mod sessions;
#[cfg(test)]
mod tests;

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

pub use barrier::MissingParties;
pub(super) use barriers::call_digest;
pub use changes::{BarrierStep, Binding, EndCause, SessionInfo, StateChange, StateEvent};
pub use limits::{MAX_DELAY, TTL_RANGE};
pub use name::Name;
pub use record::Records;

use super::shared_map::SharedMap;
pub use crate::wire::{
    AbortReason,
    snapshot::{
        Arrivals, Barrier, BarrierPart, Clock, CompletedRequest, Holder, LastCall, Memory, PastGeneration, Phase,
        Record, RequestKey, Reservation, Session, Waiter,
    },
};
use crate::{
    settings::Limits,
    types::{Duration, Epoch, Identity, Path, Revision, Secret, SessionId, Token},
    wire::{Act, Begin, Denial, Done, Entrance, Entry, EntryKind, NameKind, Participant, Permission, Request},
};

/// The coordination state. A clone takes constant time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    /// The epoch with which the state began. Sessions of earlier epochs were lost.
    origin: Epoch,
    /// The grant whose log the state follows.
    epoch: Epoch,
    /// The first entry of that grant.
    begin: Option<Begin>,
    /// The entry applied last.
    revision: Revision,
    sessions: SharedMap<SessionId, Session>,
    /// The sessions by the ids of the requests that opened them.
    by_request_id: SharedMap<Arc<str>, SessionId>,
    /// Number of sessions of each client.
    clients: SharedMap<Arc<str>, usize>,
    /// Number of sessions with each time to live.
    ttls: SharedMap<Duration, usize>,
    /// The sessions of agents, with their members.
    agents: SharedMap<SessionId, Identity>,
    accounts: accounts::AccountCounts,
    /// The revision of the access rules.
    rules_revision: u64,
    /// The sessions of each group.
    groups: SharedMap<Arc<str>, BTreeSet<SessionId>>,
    names: SharedMap<Path, Name>,
    /// Whether no name is granted yet, because clients may still rely on sessions that were lost with the previous
    /// state.
    held_off: bool,
    barriers: SharedMap<Path, Barrier>,
    unused_barriers: barriers::UnusedBarriers,
    /// Whether a request has shown that the cluster uses the feature `barrier-results`.
    has_barrier_results: bool,
    /// The highest generation of any removed barrier. Without results, new barriers continue from there.
    max_generation: u64,
    /// The barriers that wait for each group.
    group_barriers: SharedMap<Arc<str>, BTreeSet<Path>>,
    /// Approximate size of the whole state, in bytes.
    bytes: usize,
}

/// The result of an entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Applied {
    /// The answer to the requester.
    pub outcome: Result<Done, Denial>,
    /// Changes for watchers, in order.
    pub changes: Vec<StateChange>,
    /// The timers that this entry starts, each with its duration.
    pub clocks: Vec<Clock>,
    /// The digest of an earlier request whose response its session has dropped for that of this entry.
    pub dropped_request: Option<u64>,
}

/// One entry while it is applied, with its results.
struct Step<'a> {
    state: &'a mut State,
    revision: Revision,
    epoch: Epoch,
    limits: Option<&'a Limits>,
    permission: Option<&'a Permission>,
    /// How long the members whose sessions end with this entry have already been unable to act.
    inactive_for: Duration,
    changes: Vec<StateChange>,
    clocks: Vec<Clock>,
    dropped_request: Option<u64>,
}

impl State {
    /// Creates an empty state that begins with this epoch. With `held_off`, the state grants no names yet.
    #[must_use]
    pub fn new(origin: Epoch, held_off: bool) -> Self {
        Self { origin, epoch: origin, held_off, ..Self::default() }
    }

    /// Whether names are reserved, because holders from before a loss of the state may still rely on them.
    #[must_use]
    pub fn is_held_off(&self) -> bool {
        self.held_off
    }

    /// Whether a name is reserved: after an unclean end of its holder, or like all names after a loss of the state.
    #[must_use]
    pub fn is_reserved(&self, name: Option<&Name>) -> bool {
        self.held_off || name.is_some_and(|name| name.reservation.is_some())
    }

    /// Returns the epoch with which the state began.
    #[must_use]
    pub fn origin(&self) -> Epoch {
        self.origin
    }

    /// Returns the grant whose log the state follows.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the first entry of the grant whose log the state follows.
    #[must_use]
    pub fn begin(&self) -> Option<&Begin> {
        self.begin.as_ref()
    }

    /// The entry applied last.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The revision of the access rules.
    #[must_use]
    pub fn rules_revision(&self) -> u64 {
        self.rules_revision
    }

    /// A session.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(&id)
    }

    /// All sessions, in the order in which they were opened.
    pub fn sessions(&self) -> impl Iterator<Item = &Session> {
        self.sessions.values()
    }

    /// Returns the sessions from this one on.
    pub fn sessions_from<'a>(&'a self, id: &'a SessionId) -> impl Iterator<Item = &'a Session> {
        self.sessions.iter_from(id).map(|(_, session)| session)
    }

    /// Returns the latest session of an agent.
    pub(super) fn agent_session(&self, member: &Identity) -> Option<&Session> {
        self.session(*self.agents.iter().rfind(|(_, agent)| *agent == member)?.0)
    }

    /// Returns the longest time to live of any session.
    pub(super) fn longest_ttl(&self) -> Option<Duration> {
        self.ttls.iter().next_back().map(|(ttl, _)| *ttl)
    }

    /// A name that is held, queued for or reserved.
    #[must_use]
    pub fn name(&self, path: &str) -> Option<&Name> {
        self.names.get(path)
    }

    /// Returns the names from this path on, in order.
    pub fn names_from<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a Path, &'a Name)> {
        self.names.iter_from(path)
    }

    /// A barrier.
    #[must_use]
    pub fn barrier(&self, path: &str) -> Option<&Barrier> {
        self.barriers.get(path).filter(|barrier| !barrier.is_unused())
    }

    /// Returns the barriers from this path on, in order.
    pub fn barriers_from<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a Path, &'a Barrier)> {
        self.barriers.iter_from(path).filter(|(_, barrier)| !barrier.is_unused())
    }

    /// Returns the approximate size of the state, in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the total number of names and barriers.
    fn path_count(&self) -> usize {
        self.names.len() + self.sizes().2
    }

    /// Returns the numbers of sessions, names and barriers.
    #[must_use]
    pub fn sizes(&self) -> (usize, usize, usize) {
        (self.sessions.len(), self.names.len(), self.barriers.len() - self.unused_barriers.count)
    }

    /// Returns the session, if it exists and the secret is right.
    ///
    /// # Errors
    /// [`Denial`] if the session does not exist, or the secret is wrong.
    pub fn check_session(&self, id: SessionId, secret: Secret) -> Result<&Session, Denial> {
        match self.sessions.get(&id) {
            Some(session) if session.secret == secret => Ok(session),
            Some(_) => Err(Denial::WrongSecret),
            None => Err(self.missing_session(id)),
        }
    }

    /// Returns the digest of a request with an id, if the request would run as a new one: its session does not have its
    /// response, and it does not merely continue a wait.
    #[must_use]
    pub fn digest_if_new(&self, request: &Request) -> Option<u64> {
        let ((id, secret), key) = (request.session?, RequestKey::from(request.id.clone()?));
        let session = self.check_session(id, secret).ok()?;
        let barrier = |path| self.barriers.get(path);
        let continues = match &request.act {
            Act::Acquire(claim) => session.names.contains(&claim.path),
            Act::Enter(entrance) if entrance.call.is_some() => return self.digest_of_new_call(id, entrance),
            Act::Enter(entrance) => {
                entrance.generation.is_some() || barrier(&entrance.path).is_some_and(|at| at.has_place(id))
            }
            Act::Leave { path } => barrier(path).is_some_and(|at| at.leaving.contains(&id)),
            _ => false,
        };
        (!continues && session.find_completed(&key).is_none()).then(|| key.digest_in(secret))
    }

    /// Returns the denial that explains why a session does not exist.
    fn missing_session(&self, id: SessionId) -> Denial {
        match id {
            _ if id.epoch < self.origin => Denial::SessionLost,
            _ if id.number <= self.revision.0 && id.epoch <= self.epoch => Denial::SessionEnded,
            _ => Denial::UnknownSession,
        }
    }

    /// Applies an entry. With `limits`, requests that exceed them are refused, and change nothing.
    pub fn apply(&mut self, entry: &Entry, limits: Option<&Limits>) -> Applied {
        let previous = self.revision;
        let (revision, epoch) = (entry.revision, entry.epoch);
        let (changes, clocks, inactive_for, dropped_request) = <_>::default();
        let permission =
            if let EntryKind::Request { request, .. } = &entry.kind { request.permission.as_ref() } else { None };
        let mut step =
            Step { state: self, revision, epoch, limits, permission, inactive_for, changes, clocks, dropped_request };
        let outcome = step.run(&entry.kind);
        let Step { changes, clocks, dropped_request, .. } = step;
        // Without `limits` the entry comes from the log, so the primary has accepted it.
        self.revision = if outcome.is_ok() || limits.is_none() { revision } else { previous };
        Applied { outcome, changes, clocks, dropped_request }
    }
}

impl Step<'_> {
    fn run(&mut self, kind: &EntryKind) -> Result<Done, Denial> {
        match kind {
            EntryKind::Begin(begin) => self.begin(begin),
            EntryKind::Request { request, .. } => return self.request(request),
            EntryKind::Expire(session) => self.end_session(*session, EndCause::Expired, false),
            EntryKind::ReservationExpired { path, since } => self.expire_reservation(path, *since),
            EntryKind::BarrierTimedOut { path, generation, timer } => self.on_barrier_timer(path, *generation, *timer),
            EntryKind::LostSessionsExpired => self.end_hold_off(),
            EntryKind::Rules(revision) => {
                self.state.rules_revision = *revision;
                self.emit(StateEvent::Rules(*revision));
            }
        }
        Ok(Done::Synced)
    }

    fn begin(&mut self, begin: &Begin) {
        self.state.epoch = self.epoch;
        self.state.begin = Some(begin.clone());
        self.emit(StateEvent::GrantBegan { epoch: self.epoch, view: begin.view.clone() });
        self.inactive_for = begin.over;
        self.end_departed(&begin.members);
        self.on_members(&begin.members);
    }

    fn request(&mut self, request: &Request) -> Result<Done, Denial> {
        if self.permission.is_some_and(|permission| permission.rules_revision < self.state.rules_revision) {
            return Err(Denial::Outdated(self.state.rules_revision));
        }
        match &request.act {
            Act::Open(opening) => return self.open(opening, request.id.as_ref()),
            // Anybody may know the current revision.
            Act::Sync => return Ok(Done::Synced),
            // Actions of operators need no session.
            Act::EndSession { session, at_once } => return self.end_by_operator(*session, *at_once),
            Act::EndReservation { path } => return self.end_reservation(path.as_ref()),
            _ => {}
        }
        let (id, secret) = request.session.ok_or(Denial::NoSession)?;
        let session = match (self.state.check_session(id, secret), &request.act) {
            // A repeated close succeeds: the session has ended already.
            (Err(Denial::SessionEnded), Act::Close) => return Ok(Done::Closed),
            (Err(Denial::SessionEnded), Act::HolderEnded { path, token }) => {
                return self.end_own_reservation(path, *token, secret);
            }
            (known, _) => known?,
        };
        let key = request.id.clone().map(RequestKey::from);
        if let Some(known) = key.as_ref().and_then(|key| session.find_completed(key)) {
            if known.action != session::action_key(&request.act) {
                return Err(Denial::OtherRequest);
            }
            let done = known.done.clone();
            return self.answer_repeat(id, &request.act, done);
        }
        let done = self.act(id, &request.act)?;
        if let (Some(key), Some(session)) = (key, self.state.sessions.get_mut(&id)) {
            self.dropped_request = session.remember(key, &request.act, done.without_details());
        }
        Ok(done)
    }

    /// Answers a repeat of a completed request. A session that still waits receives its current position.
    fn answer_repeat(&self, session: SessionId, act: &Act, done: Done) -> Result<Done, Denial> {
        match (act, done) {
            (Act::Acquire(claim), Done::Queued { .. }) => {
                let name = self.state.names.get(&claim.path);
                let held =
                    name.and_then(|name| name.holders.get(&session)).map(|held| Done::Held { token: held.token });
                let queued = || name.and_then(|name| name.ahead(session)).map(|ahead| Done::Queued { ahead });
                Ok(held.or_else(queued).unwrap_or(Done::Released))
            }
            (Act::Enter(Entrance { path, .. }) | Act::Leave { path }, done) => {
                self.repeat_at_barrier(session, path, act, done)
            }
            (_, done) => Ok(done),
        }
    }

    fn act(&mut self, session: SessionId, act: &Act) -> Result<Done, Denial> {
        match act {
            Act::Open(_) | Act::Sync | Act::EndSession { .. } | Act::EndReservation { .. } => Ok(Done::Synced),
            Act::Renew => {
                self.restart_timer(session);
                Ok(Done::Renewed { ttl: self.state.sessions.get(&session).map(|known| known.ttl).unwrap_or_default() })
            }
            Act::Close => {
                self.end_session(session, EndCause::Closed, true);
                Ok(Done::Closed)
            }
            Act::Bind { path, value, shared, expected } => self.bind(session, path, value, *shared, *expected),
            Act::Unbind { path, expected } => self.unbind(session, path, *expected),
            Act::Acquire(claim) => self.acquire(session, claim),
            Act::Release { path, kind, token } => self.release(session, path, *kind, *token),
            Act::HolderEnded { path, token } => self.release(session, path, NameKind::Lock, Some(*token)),
            Act::Proclaim { path, value } => self.proclaim(session, path, value),
            Act::Enter(entrance) => self.enter(session, entrance),
            Act::Leave { path } => self.leave(session, path),
            Act::Abort { path, reason } => self.abort(session, path, reason),
        }
    }

    fn emit(&mut self, event: StateEvent) {
        self.changes.push(StateChange { revision: self.revision, event });
    }

    fn token(&self) -> Token {
        Token { epoch: self.epoch, counter: self.revision.0 }
    }

    fn members(&self) -> Arc<[Participant]> {
        self.state.begin.as_ref().map(|begin| begin.members.clone()).unwrap_or_default()
    }
}

/// Removes an item from the set of its group, and drops the set when it is empty.
fn remove_from_group<T: Ord + Clone>(sets: &mut SharedMap<Arc<str>, BTreeSet<T>>, group: &str, item: &T) {
    if let Some(set) = sets.get_mut(group) {
        set.remove(item);
        if set.is_empty() {
            sets.remove(group);
        }
    }
}
