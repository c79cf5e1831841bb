//! Coordination of sessions, names and barriers: one ordered in-memory log, replicated to all members of the view.
//!
//! ```text
//!   grants of quorum, messages, requests, time  -->  Coordination  -->  answers, changes for watchers
//!                                                     -->               messages
//! ```
//!
//! The primary leads (`lead`). It decides each request by its own state, appends changes to the log, and sends them to
//! all members (`follow`). An entry is committed when a majority of the voters holds it in memory. Only then is the
//! request answered, and the other members apply the entry and notify their watchers (S2). No disk is involved.
//!
//! The primary of a new grant first asks the members of its view how far their replicas go (`recall`), and takes the
//! longest one. From then on the members accept no entry of an earlier grant, so two primaries never write to one log.
//! A member without a replica, or with a diverged one, receives the whole state.
//!
//! Clients may send requests to any member (`asks`). Requests wait there while there is no primary, and take effect
//! only once.

mod asks;
mod clocks;
mod effect;
mod follow;
mod history;
mod holdings;
mod lead;
mod log;
mod longest;
mod recall;
mod replica;
mod rules;
mod saved;
pub mod state;

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};

pub use effect::{Effect, Patience, Reply, Update};
pub use holdings::Holdings;
pub use lead::Leads;
pub use saved::{LogChange, LogMark, SavedLog};
pub use state::{AbortReason, End, News, Record, State, What};

use crate::{
    access::AccessState,
    quorum::tally::Configs,
    settings::{Limits, Settings},
    types::{ClusterUid, Duration, Epoch, Grant, Identity, Incarnation, Instant, Path, Revision, SessionId, Token},
    wire::{Answer, Denial, Done, Entry, EntryKind, LimitKind, Memory, Request, Talk},
};
use asks::Asks;
use effect::Out;
use follow::Incoming;
use lead::Lead;
use replica::Replica;
use state::Applied;

/// The coordination layer of a node.
#[derive(Clone, Hash, Debug)]
pub struct Coordination {
    me: Identity,
    limits: Limits,
    /// How long a new primary waits for replicas of missing voters.
    grace: Duration,
    /// The highest incarnation that earlier starts had promised.
    started: Incarnation,
    /// Longest time that a session lasts after its last keep-alive, according to the cluster database.
    longest_ttl: Duration,
    /// The access rules in the cluster database.
    rules: Arc<AccessState>,
    /// The cluster whose state this is.
    cluster: Option<ClusterUid>,
    /// The grant in force here.
    grant: Option<Grant>,
    /// This node accepts no entry of an earlier epoch.
    promised: Epoch,
    replica: Option<Replica>,
    /// Results of applied entries that are not committed yet.
    unpublished: VecDeque<Unpublished>,
    /// The latest grant whose first entry was published.
    begun: Epoch,
    /// A snapshot of the state that is being received.
    incoming: Option<Incoming>,
    lead: Option<Lead>,
    asks: Asks,
    /// Whether this node and the others are the seats of sites.
    is_seat: bool,
}

/// The result of an entry, to be published when the entry is committed.
#[derive(Clone, Hash, Debug)]
struct Unpublished {
    revision: Revision,
    epoch: Epoch,
    own: Option<(u64, Result<Done, Denial>)>,
    news: Vec<News>,
}

impl Coordination {
    /// The layer of a node that has just started.
    #[must_use]
    pub fn new(settings: &Settings, cluster: Option<ClusterUid>, started: Incarnation) -> Self {
        Self {
            me: settings.identity.clone(),
            limits: settings.limits.clone(),
            grace: settings.voter_grace,
            started,
            longest_ttl: Duration::ZERO,
            rules: Arc::default(),
            cluster,
            grant: None,
            promised: Epoch::default(),
            replica: None,
            unpublished: VecDeque::new(),
            begun: Epoch::default(),
            incoming: None,
            lead: None,
            asks: Asks::after(settings.first_number()),
            is_seat: settings.seat.is_some(),
        }
    }

    /// Sets the time for which a new primary waits for the replicas of missing voters.
    pub fn set_grace(&mut self, grace: Duration) {
        self.grace = grace;
    }

    /// Handles a new grant, or the end of the grant. `leads` is set if this node is the primary.
    pub fn on_grant(&mut self, now: Instant, grant: Option<&Grant>, leads: Option<Leads>, out: Out<'_>) {
        let same = self.grant.as_ref() == grant;
        if let (true, Some(lead), Some(leads)) = (same, &mut self.lead, &leads) {
            lead.set_configs(leads.configs.clone());
            self.progress(now, out);
            return;
        }
        if same && self.lead.is_some() == leads.is_some() {
            return;
        }
        self.lead = None;
        self.incoming = None;
        self.grant = grant.cloned();
        if let Some(replica) = &mut self.replica {
            replica.clocks.halt(now);
        }
        if let (Some(grant), Some(leads)) = (grant, leads)
            && grant.epoch >= self.promised
        {
            self.promised = grant.epoch;
            self.begin_lead(now, grant.clone(), leads, out);
        }
    }

    /// Handles this node's joining of a cluster. If the cluster differs from the previous one, the old state is
    /// discarded.
    pub fn on_cluster(&mut self, cluster: ClusterUid, out: Out<'_>) {
        if self.cluster.replace(cluster).is_some_and(|before| before != cluster) {
            (self.replica, self.lead, self.incoming) = (None, None, None);
            self.unpublished.clear();
            self.begun = Epoch::default();
            self.asks.miss(&uncertain(Epoch::default(), Revision::default()), out);
            let (origin, revision) = <_>::default();
            out.push(Effect::Publish(Update { origin, revision, news: None }));
        }
    }

    /// Handles a link that came up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, now: Instant, peer: &Identity, out: Out<'_>) {
        self.greet(peer, out);
        if self.grant.as_ref().is_some_and(|grant| grant.primary == *peer) {
            self.asks.resend();
            self.dispatch(now, out);
        }
    }

    /// Handles the gain or loss of quorum. Without quorum no keep-alive is accepted, so the timers pause.
    pub fn on_quorum(&mut self, now: Instant, has: bool) {
        let served = self.is_served();
        let Some(replica) = &mut self.replica else { return };
        match has {
            true if served => replica.clocks.go_on(now),
            true => {}
            false => replica.clocks.halt(now),
        }
    }

    /// Does the periodic work, once per heartbeat. `settled` says whether the grant's view is the current view, and has
    /// quorum.
    pub fn on_timer(&mut self, now: Instant, settled: bool, out: Out<'_>) {
        self.tick(now, settled, out);
        self.dispatch(now, out);
    }

    /// Extends the timers by a span that this node was late, since it may have missed keep-alives.
    pub fn on_late(&mut self, span: Duration) {
        if let Some(replica) = &mut self.replica {
            replica.clocks.put_off(span);
        }
    }

    /// Handles the request of a caller.
    pub fn ask(&mut self, now: Instant, ticket: u64, request: Request, patience: Patience, out: Out<'_>) {
        if self.asks.len() >= self.limits.requests {
            let outcome = Err(Denial::Limit { what: LimitKind::Requests, limit: self.limits.requests as u64 });
            let answer = Answer { epoch: self.promised, revision: self.committed(), outcome };
            return out.push(asks::last(ticket, Reply::Answer(answer)));
        }
        self.asks.ask(ticket, request, patience);
        self.dispatch(now, out);
    }

    /// Forgets a request whose caller has stopped waiting. The request may still take effect.
    pub fn forget_ask(&mut self, ticket: u64) {
        self.asks.forget(ticket);
    }

    /// Handles a message from a peer's coordination layer.
    pub fn on_talk(&mut self, now: Instant, from: &Identity, talk: Talk, out: Out<'_>) {
        match talk {
            Talk::Recall { epoch } => self.on_recall(from, epoch, out),
            Talk::Recalled { epoch, memory } => self.on_recalled(now, from, epoch, memory, out),
            Talk::Fetch { epoch, after } => self.on_fetch(now, from, epoch, after, out),
            Talk::Entries(batch) => self.on_entries(now, from, &batch, out),
            Talk::Held { epoch, revision } => self.on_held(now, from, epoch, revision, out),
            Talk::Snapshot(piece) => self.on_piece(now, from, &piece, out),
            Talk::Ask { epoch, least, requests } => self.on_ask(now, from, epoch, least, requests, out),
            Talk::Answers { epoch, denials } => self.on_denials(from, epoch, denials, out),
        }
    }

    /// Returns the state of this node, and the committed revision. At the primary the state may be ahead of that
    /// revision.
    #[must_use]
    pub fn state(&self) -> Option<(&State, Revision)> {
        let replica = self.replica.as_ref().filter(|replica| !replica.replaced)?;
        Some((&replica.state, replica.committed))
    }

    /// The committed changes after this revision of the state that began with `origin`, in order; none if they are not
    /// known any more.
    #[must_use]
    pub fn news_after(&self, origin: Epoch, revision: Revision) -> Option<Vec<News>> {
        let replica = self.replica.as_ref().filter(|replica| !replica.replaced && replica.state.origin() == origin)?;
        replica.history.after_revision(revision)
    }

    /// Returns the remaining time of a session, as known here.
    #[must_use]
    pub fn left(&self, now: Instant, session: SessionId) -> Option<Duration> {
        self.replica.as_ref()?.clocks.left(now, &clocks::Key::Session(session))
    }

    /// How long a name, or every name, is reserved for former holders, as known here.
    #[must_use]
    pub fn reserved(&self, now: Instant, path: Option<&Path>) -> Option<Duration> {
        let Replica { state, clocks, .. } = self.replica.as_ref()?;
        let key = match path {
            _ if state.is_held_off() => clocks::Key::HoldOff,
            Some(path) => clocks::Key::Delay(path.clone(), state.name(path.as_str())?.delayed?.since),
            None => return None,
        };
        // The expiry of a timer takes a moment to reach the log.
        Some(clocks.left(now, &key).unwrap_or_default())
    }

    /// Checks that these names are held under these tokens. Returns none unless this node serves as the primary.
    #[must_use]
    pub fn check_held(&self, names: &[(Path, Token)]) -> Option<Result<Epoch, Path>> {
        let epoch = self.lead.as_ref()?.serves()?;
        let state = &self.replica.as_ref()?.state;
        let is_held = |path: &Path, token| {
            let name = state.name(path.as_str());
            name.is_some_and(|name| name.holders.values().any(|holder| holder.token.is_shown_by(token)))
        };
        let missing = names.iter().find(|(path, token)| !is_held(path, *token));
        Some(missing.map_or(Ok(epoch), |(path, _)| Err(path.clone())))
    }

    /// Whether requests are executed, here or at the primary.
    #[must_use]
    pub fn is_served(&self) -> bool {
        let follows = self.replica.as_ref().map(Replica::follows);
        self.grant.as_ref().is_some_and(|grant| follows == Some(grant.epoch))
    }

    /// Whether a majority of each of these voter sets is known to hold every answered entry.
    #[must_use]
    pub fn is_held_by(&self, configs: &Configs) -> bool {
        self.lead.as_ref().is_some_and(|lead| lead.is_held_by(configs, self.committed()))
    }

    /// Returns the latest grant whose first entry was published to this node's callers and watchers. They already know
    /// all changes of earlier grants.
    #[must_use]
    pub fn told_of(&self) -> Epoch {
        self.begun
    }

    /// The numbers of waiting requests and timers, for their limits (L1).
    #[must_use]
    pub fn load(&self) -> [(&'static str, usize); 2] {
        [("requests", self.asks.len()), ("clocks", self.replica.as_ref().map_or(0, |replica| replica.clocks.len()))]
    }

    fn committed(&self) -> Revision {
        self.replica.as_ref().map(|replica| replica.committed).unwrap_or_default()
    }

    /// Returns this node's summary of its replica, for a new primary.
    fn memory(&self) -> Memory {
        Memory { started: self.started, head: self.replica.as_ref().map(Replica::head) }
    }

    /// Notes the result of an applied entry.
    fn note(&mut self, entry: &Entry, applied: Applied) {
        let own = match &entry.kind {
            EntryKind::Request { from: (name, number), .. } if *name == self.me.name => {
                Some((*number, applied.outcome))
            }
            _ => None,
        };
        self.unpublished.push_back(Unpublished {
            revision: entry.revision,
            epoch: entry.epoch,
            own,
            news: applied.news,
        });
    }

    /// Publishes all committed changes that are not published yet, and answers their requests.
    fn conclude(&mut self, now: Instant, out: Out<'_>) {
        let committed = self.committed();
        let mut all = Vec::new();
        while self.unpublished.front().is_some_and(|first| first.revision <= committed) {
            let Some(Unpublished { revision, epoch, own, news }) = self.unpublished.pop_front() else { break };
            self.asks.release(self.begun, revision, out);
            if let Some((number, outcome)) = own {
                self.asks.on_answer(number, Answer { epoch, revision, outcome }, out);
            }
            for one in news {
                let state = self.replica.as_ref().map(|replica| &replica.state);
                let is_over = |session| state.is_some_and(|state| state.session(session).is_none());
                self.asks.on_news(epoch, &one, is_over, out);
                if let What::Begun { epoch, .. } = one.what {
                    if self.is_seat && epoch == self.begun {
                        self.asks.on_next_seat();
                    }
                    self.asks.on_begin(epoch);
                    self.begun = self.begun.max(epoch);
                }
                all.push(one);
            }
        }
        let Some(replica) = &mut self.replica else { return };
        replica.history.extend(&all);
        let fresh = replica.replaced && replica.is_committed();
        replica.replaced &= !fresh;
        if fresh {
            self.begun = self.begun.max(replica.state.epoch());
        }
        self.asks.release(self.begun, committed.next(), out);
        if fresh || !replica.replaced && !all.is_empty() {
            let origin = replica.state.origin();
            let revision = replica.state.revision().min(committed);
            let news = (!fresh).then(|| all.into());
            out.push(Effect::Publish(Update { origin, revision, news }));
        }
        self.dispatch(now, out);
    }

    /// Sends answers that waited until everything before them was committed and published.
    fn release(&mut self, out: Out<'_>) {
        let next = self.committed().next();
        let untold = self.unpublished.front().map_or(next, |first| first.revision.min(next));
        self.asks.release(self.begun, untold, out);
    }

    /// Replaces the replica. Waiting callers learn that the results of their requests are unknown.
    fn replace(&mut self, replica: Replica, out: Out<'_>) {
        let (epoch, revision) = (replica.state.epoch(), replica.state.revision());
        self.unpublished.clear();
        self.replica = Some(replica);
        self.asks.miss(&uncertain(epoch, revision), out);
    }

    /// Sends the open requests of this node to the primary.
    fn dispatch(&mut self, now: Instant, out: Out<'_>) {
        let Some(grant) = self.grant.as_ref().filter(|_| self.is_served()) else { return };
        let epoch = grant.epoch;
        if grant.primary == self.me {
            return self.execute_own(now, epoch, out);
        }
        let holder = grant.primary.name.clone();
        let requests = self.asks.take(epoch, true);
        if !requests.is_empty() {
            let least = self.asks.least();
            out.push(effect::say(&holder, Talk::Ask { epoch, least, requests }));
        }
    }

    fn is_leader(&self, from: &Identity, epoch: Epoch) -> bool {
        self.grant.as_ref().is_some_and(|grant| grant.primary == *from && grant.epoch == epoch)
            && epoch >= self.promised
    }
}

fn uncertain(epoch: Epoch, revision: Revision) -> Answer {
    Answer { epoch, revision, outcome: Err(Denial::Uncertain) }
}
