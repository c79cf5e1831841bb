//! Coordination of sessions, names and barriers: one ordered in-memory log, replicated to all members of the view.
//!
//! ```text
//!   grants of quorum, messages, requests, time  -->  Coordination  -->  answers, changes for watchers
//!                                                     -->               messages
//! ```
//!
//! A *grant* gives quorum to one view under a new epoch, and names a member as *primary*. The primary leads (`leader`).
//! It decides each request by its own state, appends changes to the log, and sends them to all members (`follower`).
//! An entry is committed when a majority of the voters has it in memory. Only then is the request answered, and the
//! other members apply the entry and notify their watchers (S2). No disk is involved.
//!
//! The primary of a new grant first collects the log states of the members, and takes the longest replica (`replica_choice`).
//! From then on the members accept no entry of an earlier grant, so two primaries never write to one log.
//! A member without a replica, or with a diverged one, receives the whole state.
//!
//! Clients may send requests to any member (`requests`). Requests wait there while there is no primary, and take effect
//! only once.

mod effect;
mod follower;
mod history;
mod holdings;
mod leader;
mod log;
mod longest_ttl;
mod replica;
mod replica_choice;
mod request_ids;
mod requests;
mod rules;
mod saved;
mod shared_map;
mod snapshot;
pub mod state;
#[cfg(test)]
mod tests;
mod timers;

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};

pub use effect::{Effect, Reply, Update, WaitUntil};
pub use holdings::Holdings;
pub use leader::LeaderConfig;
pub use saved::{LogChange, LogMark, SavedLog};
pub use state::{AbortReason, EndCause, Record, State, StateChange, StateEvent};
pub use timers::RemainingTimes;

use crate::{
    access::{AccessMode, AccessState},
    quorum::tally::Configs,
    settings::{Limits, Settings},
    types::{ClusterUid, Duration, Epoch, Grant, Identity, Incarnation, Instant, Path, Revision, Token},
    wire::{Answer, CoordinationMessage, Denial, Done, Entry, EntryKind, LimitKind, LogState, Request},
};
use effect::Out;
use leader::Leader;
use replica::Replica;
use requests::PendingRequests;
use snapshot::{IncomingSnapshot, OutgoingSnapshot};
use state::Applied;
use timers::Timers;

/// The coordination layer of a node.
#[derive(Clone, Hash, Debug)]
pub struct Coordination {
    me: Identity,
    limits: Limits,
    /// How long a new primary waits for replicas of missing voters.
    grace: Duration,
    /// The highest view incarnation that this agent had promised before it started.
    promised_at_start: Incarnation,
    /// Longest time that a session lasts after its last keep-alive, according to the cluster database.
    longest_ttl: Duration,
    /// The access rules in the cluster database.
    rules: Arc<AccessState>,
    /// The access mode in this node's configuration.
    access_mode: AccessMode,
    /// The cluster whose state this is.
    cluster: Option<ClusterUid>,
    /// The grant in force here.
    grant: Option<Grant>,
    /// This node accepts no entry of an earlier epoch.
    promised: Epoch,
    replica: Option<Replica>,
    /// Results of applied entries that are not committed yet.
    unpublished: VecDeque<UnpublishedResult>,
    /// The latest grant whose first entry was published.
    published_epoch: Epoch,
    /// A snapshot of the state that is being received.
    incoming: Option<IncomingSnapshot>,
    /// A snapshot that a new primary fetches, and its revision.
    outgoing: Option<(OutgoingSnapshot, Revision)>,
    leader: Option<Leader>,
    requests: PendingRequests,
    /// Whether this node is a seat: it represents a site in a cluster of sites, and may move to another machine.
    is_seat: bool,
}

/// The result of an entry, to be published when the entry is committed.
#[derive(Clone, Hash, Debug)]
struct UnpublishedResult {
    revision: Revision,
    epoch: Epoch,
    /// The number and the outcome of the entry's request, if it was made at this node.
    own_outcome: Option<(u64, Result<Done, Denial>)>,
    changes: Vec<StateChange>,
}

impl Coordination {
    /// The layer of a node that has just started.
    #[must_use]
    pub fn new(settings: &Settings, cluster: Option<ClusterUid>, promised_at_start: Incarnation) -> Self {
        Self {
            me: settings.identity.clone(),
            limits: settings.limits.clone(),
            grace: settings.voter_grace,
            promised_at_start,
            longest_ttl: Duration::ZERO,
            rules: Arc::default(),
            access_mode: settings.access_mode,
            cluster,
            grant: None,
            promised: Epoch::default(),
            replica: None,
            unpublished: VecDeque::new(),
            published_epoch: Epoch::default(),
            incoming: None,
            outgoing: None,
            leader: None,
            requests: PendingRequests::after(settings.first_number()),
            is_seat: settings.seat.is_some(),
        }
    }

    /// Sets the time for which a new primary waits for the replicas of missing voters.
    pub fn set_grace(&mut self, grace: Duration) {
        self.grace = grace;
    }

    /// Handles a new grant, or the end of the grant. `config` is set if this node is the primary.
    pub fn on_grant(&mut self, now: Instant, grant: Option<&Grant>, config: Option<LeaderConfig>, out: Out<'_>) {
        let is_same = self.grant.as_ref() == grant;
        if let (true, Some(leader), Some(config)) = (is_same, &mut self.leader, &config) {
            leader.set_configs(config.configs.clone());
            self.advance_commit(now, out);
            return;
        }
        if is_same && self.leader.is_some() == config.is_some() {
            return;
        }
        (self.leader, self.incoming, self.outgoing) = (None, None, None);
        self.grant = grant.cloned();
        if let Some(replica) = &mut self.replica {
            replica.timers.pause(now);
        }
        if let (Some(grant), Some(config)) = (grant, config)
            && grant.epoch >= self.promised
        {
            self.promised = grant.epoch;
            self.start_leading(now, grant.clone(), config, out);
        }
    }

    /// Handles this node's joining of a cluster. If the cluster differs from the previous one, the old state is
    /// discarded.
    pub fn on_cluster(&mut self, cluster: ClusterUid, out: Out<'_>) {
        if self.cluster.replace(cluster).is_some_and(|previous| previous != cluster) {
            (self.replica, self.leader, self.incoming, self.outgoing) = (None, None, None, None);
            self.unpublished.clear();
            self.published_epoch = Epoch::default();
            self.requests.fail_all(&uncertain(Epoch::default(), Revision::default()), out);
            let (origin, revision) = <_>::default();
            out.push(Effect::Publish(Update { origin, revision, changes: None }));
        }
    }

    /// Handles a link that came up. Earlier messages may be lost.
    pub fn on_link_up(&mut self, now: Instant, peer: &Identity, out: Out<'_>) {
        self.request_log_state(peer, out);
        if self.grant.as_ref().is_some_and(|grant| grant.primary == *peer) {
            self.requests.resend();
            self.forward_requests(now, out);
        }
    }

    /// Handles the gain or loss of quorum. Without quorum no keep-alive is accepted, so the timers pause.
    pub fn on_quorum(&mut self, now: Instant, has_quorum: bool) {
        let served = self.is_served();
        let Some(replica) = &mut self.replica else { return };
        match has_quorum {
            true if served => replica.timers.resume(now),
            true => {}
            false => replica.timers.pause(now),
        }
    }

    /// Does the periodic work, once per heartbeat. `is_view_current` says whether the grant's view is the current view, and has
    /// quorum.
    pub fn on_timer(&mut self, now: Instant, is_view_current: bool, out: Out<'_>) {
        if let Some(replica) = &mut self.replica {
            replica.request_ids.expire(now);
        }
        self.tick(now, is_view_current, out);
        self.forward_requests(now, out);
    }

    /// Extends the timers by a span that this node was late, since it may have missed keep-alives.
    pub fn on_late(&mut self, span: Duration) {
        if let Some(replica) = &mut self.replica {
            replica.timers.extend(span);
        }
    }

    /// Handles the request of a caller.
    pub fn submit(&mut self, now: Instant, caller_id: u64, request: Request, until: WaitUntil, out: Out<'_>) {
        if !self.requests.has_room_for(&request.act, &self.limits) {
            let outcome = Err(Denial::Limit { what: LimitKind::Requests, limit: self.limits.requests as u64 });
            let answer = Answer { epoch: self.promised, revision: self.committed(), outcome };
            return out.push(requests::last_reply(caller_id, Reply::Answer(answer)));
        }
        self.requests.push(caller_id, request, until);
        self.forward_requests(now, out);
    }

    /// Forgets a request whose caller has stopped waiting. The request may still take effect.
    pub fn forget_request(&mut self, caller_id: u64) {
        self.requests.forget(caller_id);
    }

    /// Handles a message from a peer's coordination layer.
    pub fn on_message(&mut self, now: Instant, from: &Identity, message: CoordinationMessage, out: Out<'_>) {
        match message {
            CoordinationMessage::GetLogState { epoch } => self.on_get_log_state(from, epoch, out),
            CoordinationMessage::LogState { epoch, state: log_state } => {
                self.on_log_state(now, from, epoch, log_state, out)
            }
            CoordinationMessage::Fetch { epoch, after } => self.on_fetch(now, from, epoch, after, out),
            CoordinationMessage::Entries(batch) => self.on_entries(now, from, &batch, out),
            CoordinationMessage::Ack { epoch, .. } if self.leader.is_none() => {
                self.send_fetched_chunk(from, epoch, out)
            }
            CoordinationMessage::Ack { epoch, revision } => self.on_ack(now, from, epoch, revision, out),
            CoordinationMessage::Snapshot(chunk) => self.on_snapshot_chunk(now, from, &chunk, out),
            CoordinationMessage::Requests { epoch, first_pending, requests } => {
                self.on_requests(now, from, epoch, first_pending, requests, out)
            }
            CoordinationMessage::Denials { epoch, denials } => self.on_denials(from, epoch, denials, out),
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
    pub fn changes_after(&self, origin: Epoch, revision: Revision) -> Option<impl Iterator<Item = &StateChange>> {
        let replica = self.replica.as_ref().filter(|replica| !replica.replaced && replica.state.origin() == origin)?;
        replica.history.after_revision(revision)
    }

    /// Returns the remaining times of the sessions, as known here.
    #[must_use]
    pub fn remaining_times(&self, now: Instant) -> RemainingTimes {
        self.replica.as_ref().map_or(&Timers::default(), |replica| &replica.timers).remaining_times(now)
    }

    /// How long a name is reserved for former holders, as known here. Without `path`: how long all names are.
    #[must_use]
    pub fn remaining_reservation(&self, now: Instant, path: Option<&Path>) -> Option<Duration> {
        let Replica { state, timers, .. } = self.replica.as_ref()?;
        let key = match path {
            _ if state.is_held_off() => timers::TimerKey::HoldOff,
            Some(path) => timers::TimerKey::Reservation(path.clone(), state.name(path.as_str())?.reservation?.since),
            None => return None,
        };
        // The expiry of a timer takes a moment to reach the log, so a missing timer counts as zero.
        Some(timers.remaining(now, &key).unwrap_or_default())
    }

    /// Checks that these names are held under these tokens. Returns the epoch, or the first name that is not held; none
    /// unless this node serves as the primary.
    #[must_use]
    pub fn check_held(&self, names: &[(Path, Token)]) -> Option<Result<Epoch, Path>> {
        let epoch = self.leader.as_ref()?.serving_epoch()?;
        let state = &self.replica.as_ref()?.state;
        let is_held = |path: &Path, token| {
            let name = state.name(path.as_str());
            name.is_some_and(|name| name.holders.values().any(|holder| holder.token.is_matched_by(token)))
        };
        let missing = names.iter().find(|(path, token)| !is_held(path, *token));
        Some(missing.map_or(Ok(epoch), |(path, _)| Err(path.clone())))
    }

    /// Whether requests are executed, here or at the primary.
    #[must_use]
    pub fn is_served(&self) -> bool {
        let log_epoch = self.replica.as_ref().map(Replica::log_epoch);
        self.grant.as_ref().is_some_and(|grant| log_epoch == Some(grant.epoch))
    }

    /// Whether a majority of each of these voter sets has acknowledged every answered entry.
    #[must_use]
    pub fn is_acked_by(&self, configs: &Configs) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.is_acked_by(configs, self.committed()))
    }

    /// Returns the latest grant whose first entry was published to this node's callers and watchers. They already know
    /// all changes of earlier grants.
    #[must_use]
    pub fn published_epoch(&self) -> Epoch {
        self.published_epoch
    }

    /// The numbers of waiting requests and timers, for their limits (L1).
    #[must_use]
    pub fn load(&self) -> [(&'static str, usize); 2] {
        [("requests", self.requests.len()), ("clocks", self.replica.as_ref().map_or(0, |replica| replica.timers.len()))]
    }

    fn committed(&self) -> Revision {
        self.replica.as_ref().map(|replica| replica.committed).unwrap_or_default()
    }

    /// Returns the state of this node's log, for a new primary.
    fn own_log_state(&self) -> LogState {
        LogState { promised_at_start: self.promised_at_start, head: self.replica.as_ref().map(Replica::head) }
    }

    /// Notes the result of an applied entry.
    fn queue_result(&mut self, entry: &Entry, applied: Applied) {
        let own_outcome = match &entry.kind {
            EntryKind::Request { from: (name, number), .. } if *name == self.me.name => {
                Some((*number, applied.outcome))
            }
            _ => None,
        };
        self.unpublished.push_back(UnpublishedResult {
            revision: entry.revision,
            epoch: entry.epoch,
            own_outcome,
            changes: applied.changes,
        });
    }

    /// Publishes all committed changes that are not published yet, and answers their requests.
    fn publish_committed(&mut self, now: Instant, out: Out<'_>) {
        let committed = self.committed();
        let mut published = Vec::new();
        while self.unpublished.front().is_some_and(|first| first.revision <= committed) {
            let Some(UnpublishedResult { revision, epoch, own_outcome, changes }) = self.unpublished.pop_front() else {
                break;
            };
            self.requests.deliver_deferred(self.published_epoch, revision, out);
            if let Some((number, outcome)) = own_outcome {
                self.requests.on_answer(number, Answer { epoch, revision, outcome }, out);
            }
            for change in changes {
                let state = self.replica.as_ref().map(|replica| &replica.state);
                let has_ended = |session| state.is_some_and(|state| state.session(session).is_none());
                self.requests.on_change(epoch, &change, has_ended, out);
                if let StateEvent::GrantBegan { epoch, .. } = change.event {
                    if self.is_seat && epoch == self.published_epoch {
                        self.requests.on_next_seat();
                    }
                    self.requests.on_begin(epoch);
                    self.published_epoch = self.published_epoch.max(epoch);
                }
                published.push(change);
            }
        }
        let Some(replica) = &mut self.replica else { return };
        replica.history.extend(&published);
        let is_reset = replica.replaced && replica.is_committed();
        replica.replaced &= !is_reset;
        if is_reset {
            self.published_epoch = self.published_epoch.max(replica.state.epoch());
        }
        self.requests.deliver_deferred(self.published_epoch, committed.next(), out);
        if is_reset || !replica.replaced && !published.is_empty() {
            let origin = replica.state.origin();
            let revision = replica.state.revision().min(committed);
            let changes = (!is_reset).then(|| published.into());
            out.push(Effect::Publish(Update { origin, revision, changes }));
        }
        self.forward_requests(now, out);
    }

    /// Sends answers that waited until everything before them was committed and published.
    fn deliver_deferred(&mut self, out: Out<'_>) {
        let next = self.committed().next();
        let first_unpublished = self.unpublished.front().map_or(next, |first| first.revision.min(next));
        self.requests.deliver_deferred(self.published_epoch, first_unpublished, out);
    }

    /// Replaces the replica. Waiting callers learn that the results of their requests are unknown.
    fn replace_replica(&mut self, replica: Replica, out: Out<'_>) {
        let (epoch, revision) = (replica.state.epoch(), replica.state.revision());
        self.unpublished.clear();
        self.replica = Some(replica);
        self.requests.fail_all(&uncertain(epoch, revision), out);
    }

    /// Sends the open requests of this node to the primary.
    fn forward_requests(&mut self, now: Instant, out: Out<'_>) {
        let Some(grant) = self.grant.as_ref().filter(|_| self.is_served()) else { return };
        let epoch = grant.epoch;
        if grant.primary == self.me {
            return self.execute_own(now, epoch, out);
        }
        let primary = grant.primary.name.clone();
        let requests = self.requests.take_unsent(epoch, true);
        if !requests.is_empty() {
            let first_pending = self.requests.first_pending();
            out.push(effect::send_to(&primary, CoordinationMessage::Requests { epoch, first_pending, requests }));
        }
    }

    fn is_current_primary(&self, from: &Identity, epoch: Epoch) -> bool {
        self.grant.as_ref().is_some_and(|grant| grant.primary == *from && grant.epoch == epoch)
            && epoch >= self.promised
    }
}

fn uncertain(epoch: Epoch, revision: Revision) -> Answer {
    Answer { epoch, revision, outcome: Err(Denial::Uncertain) }
}
