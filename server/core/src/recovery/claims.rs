//! The exclusive names that protect single instances, and the session of this agent that holds them.
//!
//! ```text
//!   none --first claim--> opening --opened--> open --lost--> none
//!   name:  claimed --granted, token--> held --released--> none;  held --lost--> none
//!          held --the copy here is another one--> doubtful --still granted--> held;  doubtful --otherwise--> none
//! ```
//!
//! The session belongs to this start of the agent, and ends when a grant begins whose view does not contain it.
//!
//! A site's *seat*, its node in the cluster above, can move between machines. All seats count as one start of one node,
//! so the next seat resumes the session and the names of the previous one from the site's stored log. These names are
//! valid under the quorum grant that this log follows. Under a later grant, the primary must confirm them first.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::ToString,
    sync::Arc,
    vec::Vec,
};

use super::effect::{Effect, Out, session_request};
use crate::{
    coordination::{Holdings, Reply},
    types::{Duration, Epoch, Identity, Path, Secret, ServiceName, SessionId, Slot, Token},
    wire::{Act, Answer, Claim, Denial, Done, Mode, NameKind, Opening, Request},
};

/// Path prefix of the names of instances. Clients acquire no names below it.
const PATH_PREFIX: &str = "_quorate/services";

/// The names of this node's instances.
#[derive(Clone, Hash, Debug)]
pub struct Claims {
    me: Identity,
    secret: Secret,
    /// Time for which the holder of such a name may keep running after all names were lost.
    ttl: Duration,
    session: Option<SessionId>,
    last_id: u64,
    /// Open requests by id. No request is made twice at once.
    pending: BTreeMap<u64, ClaimRequest>,
    pending_ids: BTreeMap<ClaimRequest, u64>,
    /// Ids of the open claims that have had no reply yet.
    unacknowledged: BTreeSet<u64>,
    /// The wanted names, and how long each stays reserved when this node is gone.
    wanted: BTreeMap<Slot, Duration>,
    held: BTreeMap<Slot, Token>,
    /// Names that were held when this node missed changes. They are requested again.
    doubtful: BTreeMap<Slot, Token>,
    /// Names that the session may hold: they were claimed, and not known to be released since. This node may have
    /// missed the result.
    claimed: BTreeSet<Slot>,
    /// Released names that may not be free yet.
    releasing: BTreeSet<Slot>,
    /// Names inherited from an earlier seat, each with its token; none if that seat was only waiting for the name. Each
    /// entry stays until an instance needs it.
    inherited: BTreeMap<Slot, Option<Token>>,
    /// Names of instances that an earlier seat has started, until the primary confirms them.
    unconfirmed: BTreeSet<Slot>,
    /// The grant under which the unconfirmed names are valid.
    resumed_epoch: Epoch,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum ClaimRequest {
    /// Opens the session, and waits for its end.
    Open,
    Acquire(Slot),
    Release(Slot),
}

/// The result of a reply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// This instance may run, with this fencing token.
    Held(Slot, Token),
    /// These instances must stop.
    Lost(Vec<Slot>),
    /// The reply needs no action.
    Nothing,
}

impl Claims {
    /// Returns the state of a node that has just started.
    pub fn new(me: Identity, secret: Secret, ttl: Duration) -> Self {
        Self {
            me,
            secret,
            ttl,
            session: None,
            last_id: 0,
            pending: BTreeMap::new(),
            pending_ids: BTreeMap::new(),
            unacknowledged: BTreeSet::new(),
            wanted: BTreeMap::new(),
            held: BTreeMap::new(),
            doubtful: BTreeMap::new(),
            claimed: BTreeSet::new(),
            releasing: BTreeSet::new(),
            inherited: BTreeMap::new(),
            unconfirmed: BTreeSet::new(),
            resumed_epoch: Epoch::default(),
        }
    }

    /// Resumes the session and the names of an earlier seat, from the log of this grant.
    pub fn resume(&mut self, epoch: Epoch, holdings: &Holdings) {
        (self.session, self.resumed_epoch) = (Some(holdings.session), epoch);
        self.on_holdings(holdings);
    }

    /// Handles the list of the session's names. Names that this seat did not claim were requested by an earlier seat.
    pub fn on_holdings(&mut self, holdings: &Holdings) {
        if self.session != Some(holdings.session) {
            return;
        }
        for (path, token) in &holdings.names {
            if let Some(slot) = slot(path).filter(|slot| !self.claimed.contains(slot)) {
                self.claimed.insert(slot.clone());
                self.inherited.insert(slot, *token);
            }
        }
    }

    /// Takes over a running instance that an earlier seat has started. If that seat held the name, this seat holds it
    /// too.
    pub fn take_over(&mut self, slot: &Slot, delay: Duration, out: Out<'_>) {
        let Some(token) = self.inherited.get(slot).copied().flatten() else { return };
        self.inherited.remove(slot);
        self.wanted.insert(slot.clone(), delay);
        self.held.insert(slot.clone(), token);
        self.unconfirmed.insert(slot.clone());
        self.request_name(slot, out);
    }

    /// Names that an earlier seat has left, and that no instance has needed yet.
    pub fn inherited(&self) -> impl Iterator<Item = &Slot> {
        self.inherited.keys()
    }

    /// The token of an instance, if it holds its name.
    pub fn token(&self, slot: &Slot) -> Option<Token> {
        self.held.get(slot).copied()
    }

    /// Returns the request that frees the name of an instance at once, for use after both the instance and this agent
    /// have ended.
    pub fn holder_ended_request(&self, slot: &Slot) -> Option<Request> {
        let (session, token, path) = (self.session?, self.token(slot)?, path(slot)?);
        Some(session_request((session, self.secret), Act::HolderEnded { path, token }))
    }

    /// Whether this node knows for each name if it is held under this grant.
    pub fn is_confirmed(&self, epoch: Epoch) -> bool {
        self.doubtful.is_empty() && (self.unconfirmed.is_empty() || epoch == self.resumed_epoch)
    }

    /// Claims the name of an instance that is to run on this node.
    pub fn claim(&mut self, slot: &Slot, delay: Duration, out: Out<'_>) {
        self.inherited.remove(slot);
        if self.wanted.insert(slot.clone(), delay).is_none() {
            self.request_name(slot, out);
        }
    }

    /// Releases the name of an instance that is not to run on this node and has no process left.
    pub fn release(&mut self, slot: &Slot, out: Out<'_>) {
        self.wanted.remove(slot);
        self.held.remove(slot);
        self.doubtful.remove(slot);
        self.unconfirmed.remove(slot);
        self.inherited.remove(slot);
        // No claim is sent while a release is under way, since the release could arrive later and undo the claim.
        if self.claimed.contains(slot) && self.releasing.insert(slot.clone()) {
            self.request_release(slot, out);
        }
    }

    /// Sends all requests that are needed and not open yet.
    pub fn send_requests(&mut self, out: Out<'_>) {
        if let Some(session) = self.session.filter(|_| !self.pending_ids.contains_key(&ClaimRequest::Open)) {
            self.send(ClaimRequest::Open, session_request((session, self.secret), Act::Renew), true, out);
        }
        let slots: BTreeSet<Slot> = self.wanted.keys().chain(&self.releasing).cloned().collect();
        for slot in slots {
            self.request_name(&slot, out);
        }
    }

    /// Requests the name of an instance, unless a request is open.
    fn request_name(&mut self, slot: &Slot, out: Out<'_>) {
        let Some(session) = self.session else {
            if !self.wanted.is_empty() && !self.pending_ids.contains_key(&ClaimRequest::Open) {
                let request = Request { session: None, id: None, act: Act::Open(self.opening()), permission: None };
                self.send(ClaimRequest::Open, request, true, out);
            }
            return;
        };
        if self.releasing.contains(slot) {
            if !self.pending_ids.contains_key(&ClaimRequest::Release(slot.clone())) {
                self.request_release(slot, out);
            }
            return;
        }
        let is_known = self.held.contains_key(slot) && !self.unconfirmed.contains(slot);
        let Some(delay) = self.wanted.get(slot).copied().filter(|_| !is_known) else { return };
        let key = ClaimRequest::Acquire(slot.clone());
        let Some(path) = path(slot).filter(|_| !self.pending_ids.contains_key(&key)) else { return };
        let value = Arc::from(self.me.name.as_str().as_bytes());
        let (kind, mode) = (NameKind::Lock, Mode::Exclusive);
        let act = Act::Acquire(Claim { path, kind, mode, value, wait: true, delay });
        self.send(key, session_request((session, self.secret), act), true, out);
    }

    /// Requests the release of a name, but only after the claim has had a reply. Otherwise the release could overtake
    /// the claim when another grant begins.
    fn request_release(&mut self, slot: &Slot, out: Out<'_>) {
        let claim = self.pending_ids.get(&ClaimRequest::Acquire(slot.clone()));
        if claim.is_some_and(|request_id| self.unacknowledged.contains(request_id)) {
            return;
        }
        let (Some(session), Some(path)) = (self.session, path(slot)) else {
            self.releasing.remove(slot);
            return;
        };
        let act = Act::Release { path, kind: NameKind::Lock, token: None };
        self.send(ClaimRequest::Release(slot.clone()), session_request((session, self.secret), act), false, out);
    }

    fn send(&mut self, key: ClaimRequest, request: Request, until_end: bool, out: Out<'_>) {
        self.last_id += 1;
        if let ClaimRequest::Acquire(slot) = &key {
            self.unacknowledged.insert(self.last_id);
            self.claimed.insert(slot.clone());
        }
        self.pending_ids.insert(key.clone(), self.last_id);
        self.pending.insert(self.last_id, key);
        out.push(Effect::Request { request_id: self.last_id, request, until_end });
    }

    fn opening(&self) -> Opening {
        let name = self.me.name.clone();
        Opening {
            ttl: self.ttl,
            secret: self.secret,
            label: Arc::from(alloc::format!("services of {name}")),
            group: Arc::from(""),
            client: Arc::from(alloc::format!("agent {name}")),
            node: name,
            member: Some(self.me.clone()),
        }
    }

    /// Handles a reply. Refused requests are repeated with the next [`send_requests`](Self::send_requests).
    pub fn on_reply(&mut self, request_id: u64, reply: Reply, is_last: bool, out: Out<'_>) -> Outcome {
        let Some(kind) = self.pending.get(&request_id).cloned() else { return Outcome::Nothing };
        self.unacknowledged.remove(&request_id);
        if is_last {
            self.pending.remove(&request_id);
            self.pending_ids.remove(&kind);
        }
        let subject = match &kind {
            ClaimRequest::Acquire(slot) | ClaimRequest::Release(slot) => Some(slot.clone()),
            ClaimRequest::Open => None,
        };
        let outcome = match (kind, reply) {
            (ClaimRequest::Open, Reply::Answer(Answer { outcome: Ok(Done::Opened { session, .. }), .. })) => {
                self.session = Some(session);
                Outcome::Nothing
            }
            (ClaimRequest::Open, Reply::Lost(_)) => self.lose_all(),
            (ClaimRequest::Acquire(slot), Reply::Answer(Answer { outcome: Ok(Done::Held { token }), .. })) => {
                if self.wanted.contains_key(&slot) && !self.releasing.contains(&slot) {
                    self.unconfirmed.remove(&slot);
                    match self.held.insert(slot.clone(), token).or(self.doubtful.remove(&slot)) {
                        Some(previous) if previous != token => Outcome::Lost(Vec::from([slot])),
                        _ => Outcome::Held(slot, token),
                    }
                } else {
                    Outcome::Nothing
                }
            }
            (ClaimRequest::Acquire(slot), Reply::Lost(_)) => self.lose(slot),
            (ClaimRequest::Acquire(slot), Reply::Answer(Answer { outcome: Ok(Done::Queued { .. }), .. })) => {
                self.lose(slot)
            }
            (ClaimRequest::Acquire(slot), Reply::Answer(Answer { outcome: Err(Denial::Uncertain), .. })) => {
                self.unconfirmed.remove(&slot);
                let held = self.held.remove(&slot);
                self.doubtful.extend(held.map(|token| (slot, token)));
                Outcome::Nothing
            }
            (ClaimRequest::Release(slot), Reply::Answer(Answer { outcome: Ok(_) | Err(Denial::NotHeld), .. })) => {
                self.releasing.remove(&slot);
                self.claimed.remove(&slot);
                Outcome::Nothing
            }
            (_, Reply::Answer(Answer { outcome: Err(denial), .. })) if denial.ends_session() => self.lose_all(),
            _ => return Outcome::Nothing,
        };
        match subject.filter(|_| self.session.is_some()) {
            Some(slot) => self.request_name(&slot, out),
            None => self.send_requests(out),
        }
        outcome
    }

    fn lose(&mut self, slot: Slot) -> Outcome {
        self.unconfirmed.remove(&slot);
        match self.held.remove(&slot).or(self.doubtful.remove(&slot)) {
            Some(_) => Outcome::Lost(Vec::from([slot])),
            None => Outcome::Nothing,
        }
    }

    /// Drops all names after the session has ended. Late replies to its requests do not affect the next session.
    fn lose_all(&mut self) -> Outcome {
        self.session = None;
        self.pending.clear();
        self.pending_ids.clear();
        self.unacknowledged.clear();
        self.claimed.clear();
        self.releasing.clear();
        self.inherited.clear();
        self.unconfirmed.clear();
        let mut held = core::mem::take(&mut self.held);
        held.append(&mut self.doubtful);
        if held.is_empty() { Outcome::Nothing } else { Outcome::Lost(held.into_keys().collect()) }
    }
}

/// The name that protects an instance.
#[must_use]
pub fn path(slot: &Slot) -> Option<Path> {
    let Slot { service, index } = slot;
    Path::new(&[PATH_PREFIX, service.as_str(), &index.to_string()].join("/")).ok()
}

/// The instance that a name protects.
fn slot(path: &Path) -> Option<Slot> {
    let (service, index) = path.as_str().strip_prefix(PATH_PREFIX)?.strip_prefix('/')?.split_once('/')?;
    Some(Slot { service: ServiceName::or_role(service).ok()?, index: index.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::{Claims, Effect, Outcome};
    use crate::{
        coordination::{EndCause, Reply},
        database::catalog::tests::name,
        types::{Boot, Duration, Epoch, Identity, NodeId, NodeName, Revision, Secret, SessionId, Slot, Token},
        wire::{Act, Answer, Denial, Done},
    };

    fn answer(outcome: Result<Done, Denial>) -> Reply {
        Reply::Answer(Answer { epoch: Epoch(1), revision: Revision(1), outcome })
    }

    fn opened(number: u64) -> Reply {
        let session = SessionId { epoch: Epoch(1), number };
        answer(Ok(Done::Opened { session, secret: Secret([1; 16]), ttl: Duration::from_secs(5) }))
    }

    #[test]
    fn late_reply_to_old_session_keeps_current_session() {
        let me = Identity { name: NodeName::new("n1").unwrap(), id: NodeId::default(), boot: Boot::default() };
        let (mut claims, mut out) = (Claims::new(me, Secret([1; 16]), Duration::from_secs(5)), Vec::new());
        let [db, web] = ["db", "web"].map(|text| Slot { service: name(text), index: 0 });
        let token = Token::default();
        let held = answer(Ok(Done::Held { token }));
        // Request ids are counted from 1: the session, the claim, the release.
        claims.claim(&db, Duration::ZERO, &mut out);
        claims.on_reply(1, opened(1), false, &mut out);
        claims.on_reply(2, held.clone(), false, &mut out);
        claims.release(&db, &mut out);
        claims.on_reply(1, Reply::Lost(EndCause::Expired), true, &mut out);
        // The next session, and its claim.
        claims.claim(&web, Duration::ZERO, &mut out);
        claims.on_reply(4, opened(2), false, &mut out);
        claims.on_reply(3, answer(Err(Denial::SessionEnded)), true, &mut out);
        assert_eq!(claims.on_reply(5, held, false, &mut out), Outcome::Held(web.clone(), token));
        out.clear();
        claims.release(&web, &mut out);
        let [Effect::Request { request, .. }] = &out[..] else { panic!("its name is not given back: {out:?}") };
        assert!(matches!(request.act, Act::Release { .. }), "{request:?}");
    }
}
