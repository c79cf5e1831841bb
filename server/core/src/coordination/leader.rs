//! The primary's side of log replication: it adopts the longest replica, decides requests, and updates all members.
//! The *primary* is the member that the current *grant* of quorum names. Each grant has a higher epoch.
//!
//! ```text
//!   Collecting --enough log states--> Fetching --the longest replica is here--> Serving
//!       |  its own is the longest, or there is none                              ^
//!       +------------------------------------------------------------------------+
//! ```

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    Coordination,
    effect::{Effect, Out, send_to},
    longest_ttl::TtlTracker,
    replica::Replica,
    replica_choice::{ReplicaChoice, decide},
    snapshot::{MAX_CHUNK_BYTES, OutgoingSnapshot},
    state::{Clock, State},
};
use crate::{
    quorum::tally::{Configs, has_majority, majority_value},
    types::{Duration, Epoch, Grant, Identity, Instant, NodeId, NodeName, Revision},
    wire::{Answer, Batch, Begin, CoordinationMessage, Denial, EntryKind, Head, LogState, Participant, Request},
};

/// Maximum number of batches, or snapshot chunks, in flight to one member. Further entries wait and are sent
/// together.
pub(super) const MAX_IN_FLIGHT: u32 = 2;
/// Pause between two rounds of updates to the non-voters, for each non-voter. A round costs the primary about half of
/// this, so updates take at most half of its time, however many non-voters there are.
const ROUND_INTERVAL_PER_NODE: Duration = Duration::from_micros(200);
/// Longest pause between two rounds of updates to the non-voters.
const MAX_ROUND_INTERVAL: Duration = Duration::from_millis(50);
/// Number of changes after which further expired timers wait for the next step (L2).
const MAX_EXPIRED_CHANGES: usize = 512;
/// Pause before that step, in which the members catch up.
const EXPIRY_PAUSE: Duration = Duration::from_millis(5);

/// The state of this node as the primary.
#[derive(Clone, Hash, Debug)]
pub struct Leader {
    grant: Grant,
    config: LeaderConfig,
    since: Instant,
    /// The log states that members have reported.
    log_states: BTreeMap<Identity, LogState>,
    stage: Stage,
    pub ttl_tracker: TtlTracker,
}

#[derive(Clone, Hash, Debug)]
enum Stage {
    /// The members are asked for the state of their logs.
    Collecting,
    /// The longest replica is being fetched from this member, up to this revision.
    Fetching(Identity, Revision),
    /// Requests are executed.
    Serving(Serving),
}

#[derive(Clone, Hash, Debug)]
struct Serving {
    /// The first entry of the grant. Earlier entries are committed only together with it.
    begin: Revision,
    /// The revision and the epoch of the last entry of the adopted replica.
    adopted: (Revision, Epoch),
    followers: BTreeMap<NodeName, Follower>,
    /// Numbers of each member's requests that are in the log, and that the member may still send again.
    logged: BTreeMap<NodeName, BTreeSet<u64>>,
    round: Round,
}

/// Schedule of the updates to non-voters that no client waits for. They go at once if the last round is long enough
/// ago.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Round {
    /// Earliest time of the next round.
    next: Instant,
    /// Whether the timer for the next round is armed.
    armed: bool,
}

/// Replication progress of a member.
#[derive(Clone, Hash, Debug)]
struct Follower {
    identity: Identity,
    /// Whether the member has reported how far its replica goes.
    has_reported: bool,
    /// The last revision sent to the member, and the last revision that it has acknowledged.
    sent: Revision,
    acked: Revision,
    /// The last revision that the member knows to be committed, from a message or by itself.
    known_committed: Revision,
    /// The last entry that a client of this member requested.
    last_requested: Revision,
    /// Batches and snapshot chunks that the member has not acknowledged.
    in_flight: u32,
    /// The snapshot that the member is being sent.
    snapshot: Option<OutgoingSnapshot>,
}

impl Follower {
    fn new(identity: Identity) -> Self {
        let (sent, acked, known_committed, last_requested) = <_>::default();
        Self {
            identity,
            has_reported: false,
            sent,
            acked,
            known_committed,
            last_requested,
            in_flight: 0,
            snapshot: None,
        }
    }

    /// Begins to send the whole state.
    fn start_snapshot(&mut self, now: Instant, epoch: Epoch, replica: &Replica) {
        (self.snapshot, self.sent) = (Some(OutgoingSnapshot::new(now, epoch, replica)), replica.state.revision());
    }

    /// Sends chunks of the snapshot, until `budget` has no bytes left.
    fn send_snapshot(&mut self, replica: &Replica, budget: &mut usize, out: Out<'_>) {
        while self.in_flight < MAX_IN_FLIGHT
            && *budget > 0
            && let Some(snapshot) = &mut self.snapshot
        {
            let (chunk, bytes) = snapshot.next_chunk(&replica.request_ids);
            *budget = budget.saturating_sub(bytes);
            self.in_flight += 1;
            self.snapshot.take_if(|_| chunk.last);
            out.push(send_to(&self.identity.name, CoordinationMessage::Snapshot(chunk)));
        }
    }

    /// Sends the log up to the limit in `params`, and the committed revision.
    fn send_log(&mut self, replica: &Replica, params: SendParams<'_>, out: Out<'_>) {
        let SendParams { name, epoch, commits_on_receipt, last, window } = params;
        let batch = |after, entries| {
            send_to(
                name,
                CoordinationMessage::Entries(Batch {
                    epoch,
                    after,
                    entries,
                    committed: replica.committed,
                    commits_on_receipt,
                }),
            )
        };
        while self.in_flight < window
            && let Some(entries) = replica.log.batch(self.sent, last).filter(|entries| !entries.is_empty())
        {
            let after = self.sent;
            self.sent = entries.last().map_or(after, |last| last.revision);
            self.in_flight += 1;
            self.known_committed = if commits_on_receipt { self.sent } else { replica.committed };
            out.push(batch(after, entries));
        }
        // Send the committed revision at once, unless committed entries are still to be sent.
        if self.known_committed < replica.committed && self.sent >= replica.committed {
            self.known_committed = replica.committed;
            out.push(batch(self.sent, Arc::new([])));
        }
    }
}

/// Parameters for sending the log to one member.
struct SendParams<'a> {
    name: &'a NodeName,
    epoch: Epoch,
    /// Whether the primary and the member are a majority by themselves, so that the member commits what it receives.
    commits_on_receipt: bool,
    /// The last revision to send.
    last: Revision,
    /// Maximum number of batches in flight.
    window: u32,
}

impl Leader {
    /// Replaces the voter sets whose majorities commit entries.
    pub fn set_configs(&mut self, configs: Configs) {
        self.config.configs = configs;
    }

    /// Returns the epoch under which this primary executes requests; none if it does not serve yet.
    pub fn serving_epoch(&self) -> Option<Epoch> {
        matches!(self.stage, Stage::Serving(_)).then_some(self.grant.epoch)
    }

    /// Whether the longest replica is to come from this member.
    pub fn is_fetching_from(&self, from: &Identity) -> bool {
        matches!(&self.stage, Stage::Fetching(source, _) if source == from)
    }

    /// Whether majorities of these voters have acknowledged the log up to `committed`.
    pub fn is_acked_by(&self, configs: &Configs, committed: Revision) -> bool {
        let Stage::Serving(serving) = &self.stage else { return false };
        let acked: BTreeSet<NodeId> = serving
            .followers
            .values()
            .filter(|follower| follower.acked >= committed)
            .map(|follower| follower.identity.id)
            .collect();
        committed >= serving.begin && has_majority(configs, |id| *id == self.grant.primary.id || acked.contains(id))
    }

    /// Returns the last revision that majorities of the voters have, given that this node's log ends at `end`.
    fn majority_revision(&self, serving: &Serving, end: Revision) -> Revision {
        let acked_by = |id: &NodeId| {
            if *id == self.grant.primary.id {
                return end;
            }
            let follower = serving.followers.values().find(|follower| follower.identity.id == *id);
            follower.map(|follower| follower.acked).unwrap_or_default()
        };
        majority_value(&self.config.configs, acked_by)
    }
}

impl Coordination {
    pub(super) fn start_leading(&mut self, now: Instant, grant: Grant, config: LeaderConfig, out: Out<'_>) {
        let log_states = BTreeMap::from([(self.me.clone(), self.own_log_state())]);
        let (stage, ttl_tracker) = (Stage::Collecting, TtlTracker::new(now));
        self.leader = Some(Leader { grant, config, since: now, log_states, stage, ttl_tracker });
        self.request_log_states(out);
        self.choose_replica(now, false, out);
    }

    /// Requests the log state from the members that have not reported it.
    fn request_log_states(&self, out: Out<'_>) {
        let Some(leader) = &self.leader else { return };
        let epoch = leader.grant.epoch;
        let has_answered = |identity: &Identity| match &leader.stage {
            Stage::Serving(serving) => {
                serving.followers.get(&identity.name).is_none_or(|follower| follower.has_reported)
            }
            _ => leader.log_states.contains_key(identity),
        };
        let unanswered =
            leader.config.members.iter().map(|member| &member.identity).filter(|identity| !has_answered(identity));
        out.extend(unanswered.map(|identity| send_to(&identity.name, CoordinationMessage::GetLogState { epoch })));
    }

    /// Requests a member's log state again when its link comes up, since earlier messages may be lost.
    pub(super) fn request_log_state(&mut self, peer: &Identity, out: Out<'_>) {
        let Some(leader) = self.leader.as_mut() else { return };
        if !leader.config.members.iter().any(|member| member.identity == *peer) {
            return;
        }
        if let Stage::Serving(serving) = &mut leader.stage {
            let acked = serving.followers.get(&peer.name).map(|known| known.acked).unwrap_or_default();
            serving.followers.insert(peer.name.clone(), Follower { acked, ..Follower::new(peer.clone()) });
        }
        out.push(send_to(&peer.name, CoordinationMessage::GetLogState { epoch: leader.grant.epoch }));
    }

    pub(super) fn on_log_state(
        &mut self,
        now: Instant,
        from: &Identity,
        epoch: Epoch,
        log_state: LogState,
        out: Out<'_>,
    ) {
        let Some(leader) = self.leader.as_mut().filter(|leader| leader.grant.epoch == epoch) else { return };
        if !leader.config.members.iter().any(|member| member.identity == *from) {
            return;
        }
        if let Stage::Serving(_) = leader.stage {
            self.reset_follower(now, from, log_state.head.as_ref());
            return self.advance_commit(now, out);
        }
        leader.log_states.insert(from.clone(), log_state);
        if leader.is_fetching_from(from) {
            // The request for entries may be lost with the link, so choose and fetch again.
            leader.stage = Stage::Collecting;
        }
        self.choose_replica(now, false, out);
    }

    /// Adopts or fetches the longest replica once enough members have reported. Starts with an empty state if no
    /// replica is certainly complete, or if the grace period ends while the view is not about to change.
    fn choose_replica(&mut self, now: Instant, is_view_current: bool, out: Out<'_>) {
        let Some(leader) = self.leader.as_mut().filter(|leader| matches!(leader.stage, Stage::Collecting)) else {
            return;
        };
        let epoch = leader.grant.epoch;
        match decide(
            &leader.config.configs,
            &leader.config.replaced,
            &self.me,
            &leader.config.members,
            &leader.log_states,
        ) {
            ReplicaChoice::Take(best) if best == self.me => self.start_serving(now, out),
            ReplicaChoice::Take(best) => {
                let Some(head) = leader.log_states.get(&best).and_then(|log_state| log_state.head.clone()) else {
                    return;
                };
                leader.stage = Stage::Fetching(best.clone(), head.end);
                let own = self.replica.as_ref().filter(|replica| replica.state.origin() == head.origin);
                let is_compatible = |replica: &&Replica| replica.is_committed() || replica.log_epoch() == head.epoch;
                let after = own.filter(is_compatible).map(|replica| replica.state.revision());
                out.push(send_to(&best.name, CoordinationMessage::Fetch { epoch, after }));
            }
            ReplicaChoice::Wait if !is_view_current || now.since(leader.since) < self.grace => {}
            ReplicaChoice::Wait | ReplicaChoice::Lost => {
                // All holders learn that their sessions are lost, since nobody knows the old state. Unreachable holders
                // may rely on their names for a while, so the new state grants no names until then.
                let hold_off = self.longest_ttl;
                let state = State::new(epoch, !hold_off.is_zero());
                let mut replica = Replica::new(state, Revision::default());
                replica.timers.pause(now);
                if !hold_off.is_zero() {
                    replica.timers.start(now, Clock::HoldOff(hold_off));
                }
                self.replace_replica(replica, out);
                self.start_serving(now, out);
            }
        }
    }

    /// Handles fetched entries of the longest replica.
    pub(super) fn on_fetched(&mut self, now: Instant, from: &Identity, batch: &Batch, out: Out<'_>) {
        let Some(leader) = self.leader.as_ref().filter(|leader| leader.is_fetching_from(from)) else { return };
        if batch.epoch != leader.grant.epoch {
            return;
        }
        if let Some(replica) = &mut self.replica {
            batch.entries.iter().all(|entry| replica.append(entry));
            replica.committed = replica.committed.max(batch.committed.min(replica.log.end().0));
        }
        self.on_fetched_state(now, out);
    }

    /// Starts to serve when the longest replica has arrived completely.
    pub(super) fn on_fetched_state(&mut self, now: Instant, out: Out<'_>) {
        let Some(Leader { stage: Stage::Fetching(source, end), log_states, .. }) = &self.leader else { return };
        let adopted_epoch = log_states
            .get(source)
            .and_then(|log_state| log_state.head.as_ref())
            .map(|head| head.epoch)
            .unwrap_or_default();
        if self.replica.as_ref().is_some_and(|replica| replica.log.end() == (*end, adopted_epoch)) {
            self.start_serving(now, out);
        }
    }

    /// Starts to serve requests. The local replica is authoritative from now on.
    fn start_serving(&mut self, now: Instant, out: Out<'_>) {
        let Some(replica) = &mut self.replica else { return };
        let adopted = replica.log.end();
        let results = replica.apply_all(now);
        results.into_iter().for_each(|(entry, applied)| self.queue_result(&entry, applied));
        let (Some(leader), Some(replica)) = (&mut self.leader, &mut self.replica) else { return };
        let members = leader.config.members.clone();
        let (view, exclusive_for) = (leader.grant.view.clone(), now.since(leader.config.exclusive_since));
        let kind = EntryKind::Begin(Begin { view, members: members.clone(), over: exclusive_for });
        let (entry, applied) = replica.propose(now, leader.grant.epoch, kind, &self.limits);
        let others = members.iter().map(|member| &member.identity).filter(|identity| **identity != self.me);
        let followers = others.map(|identity| (identity.name.clone(), Follower::new(identity.clone()))).collect();
        leader.stage = Stage::Serving(Serving {
            begin: entry.revision,
            adopted,
            followers,
            logged: BTreeMap::new(),
            round: Round::default(),
        });
        let log_states = core::mem::take(&mut leader.log_states);
        self.queue_result(&entry, applied);
        self.log_rules(now);
        for (identity, log_state) in &log_states {
            self.reset_follower(now, identity, log_state.head.as_ref());
        }
        self.advance_commit(now, out);
        self.forward_requests(now, out);
    }

    /// Records how far a member's replica goes. The member is then sent the log from there, or the whole state.
    fn reset_follower(&mut self, now: Instant, from: &Identity, head: Option<&Head>) {
        let (Some(leader), Some(replica)) = (&mut self.leader, &self.replica) else { return };
        let epoch = leader.grant.epoch;
        let Stage::Serving(serving) = &mut leader.stage else { return };
        let Some(follower) = serving.followers.get_mut(&from.name).filter(|follower| follower.identity == *from) else {
            return;
        };
        let Follower { acked, .. } = *follower;
        *follower = Follower { has_reported: true, acked, ..Follower::new(from.clone()) };
        let is_compatible = |head: &&Head| {
            let (end, adopted_epoch) = serving.adopted;
            let is_log_prefix = head.epoch == epoch || head.epoch == adopted_epoch && head.applied <= end;
            head.origin == replica.state.origin() && (head.applied <= head.committed || is_log_prefix)
        };
        let start = head.filter(is_compatible).map(|head| if head.epoch == epoch { head.end } else { head.applied });
        match start.filter(|start| *start >= replica.log.start() && *start <= replica.log.end().0) {
            Some(start) => {
                follower.sent = start;
                if head.is_some_and(|head| head.epoch == epoch) {
                    follower.acked = start.max(acked);
                }
            }
            None => follower.start_snapshot(now, epoch, replica),
        }
    }

    /// Handles a member's acknowledgement of entries, or of a snapshot chunk.
    pub(super) fn on_ack(&mut self, now: Instant, from: &Identity, epoch: Epoch, revision: Revision, out: Out<'_>) {
        let Some(leader) = self.leader.as_mut().filter(|leader| leader.grant.epoch == epoch) else { return };
        let Stage::Serving(serving) = &mut leader.stage else { return };
        let Some(follower) = serving
            .followers
            .get_mut(&from.name)
            .filter(|follower| follower.identity == *from && follower.has_reported)
        else {
            return;
        };
        follower.in_flight = follower.in_flight.saturating_sub(1);
        follower.acked = follower.acked.max(revision.min(follower.sent));
        self.advance_commit(now, out);
    }

    /// Determines what is committed, publishes it, and sends the members what they lack.
    pub(super) fn advance_commit(&mut self, now: Instant, out: Out<'_>) {
        let (Some(leader), Some(replica)) = (&self.leader, &mut self.replica) else { return };
        let Stage::Serving(serving) = &leader.stage else { return };
        let majority_end = leader.majority_revision(serving, replica.log.end().0);
        let has_advanced = majority_end >= serving.begin && majority_end > replica.committed;
        if has_advanced {
            replica.committed = majority_end;
        }
        self.replicate(now, out);
        if has_advanced {
            self.publish_committed(now, out);
        }
    }

    /// Handles the timer for the next round: updates to the non-voters, and the work that an earlier step has left.
    pub fn on_round(&mut self, now: Instant, out: Out<'_>) {
        if let Some(Leader { stage: Stage::Serving(serving), .. }) = &mut self.leader {
            serving.round.armed = false;
            self.expire_timers(now, out);
            self.advance_commit(now, out);
        }
    }

    fn replicate(&mut self, now: Instant, out: Out<'_>) {
        let (Some(leader), Some(replica)) = (&mut self.leader, &self.replica) else { return };
        let Leader { grant, config: LeaderConfig { configs, .. }, stage: Stage::Serving(serving), .. } = leader else {
            return;
        };
        let (epoch, me) = (grant.epoch, grant.primary.id);
        let is_round_due = serving.round.next <= now;
        // Snapshots take turns.
        let mut snapshot_budget = MAX_CHUNK_BYTES;
        let (mut round_sent, mut is_behind, mut non_voters) = (false, false, 0);
        for (name, follower) in serving.followers.iter_mut().filter(|(_, follower)| follower.has_reported) {
            // The log has moved on without this member.
            if follower.snapshot.is_none() && follower.sent < replica.log.start() {
                follower.start_snapshot(now, epoch, replica);
            }
            follower.send_snapshot(replica, &mut snapshot_budget, out);
            if follower.snapshot.is_some() {
                is_behind |= follower.in_flight < MAX_IN_FLIGHT;
                continue;
            }
            let commits_on_receipt = has_majority(configs, |id| *id == me || *id == follower.identity.id);
            if configs.iter().any(|set| set.contains(&follower.identity.id)) {
                follower.send_log(
                    replica,
                    SendParams { name, epoch, commits_on_receipt, last: replica.log.end().0, window: MAX_IN_FLIGHT },
                    out,
                );
                continue;
            }
            // A non-voter does not help to commit entries. It receives committed entries in rounds, or at once when its
            // own clients wait for them.
            non_voters += 1;
            if is_round_due || follower.last_requested > follower.sent {
                round_sent |= is_round_due && follower.sent < replica.committed;
                follower.send_log(
                    replica,
                    SendParams { name, epoch, commits_on_receipt, last: replica.committed, window: 1 },
                    out,
                );
            }
            is_behind |= follower.sent < replica.committed;
        }
        if round_sent {
            serving.round.next = now + (ROUND_INTERVAL_PER_NODE * non_voters).min(MAX_ROUND_INTERVAL);
        }
        if is_behind && !core::mem::replace(&mut serving.round.armed, true) {
            out.push(Effect::ArmRound { at: serving.round.next.max(now) });
        }
    }

    /// Handles requests that a member forwarded.
    pub(super) fn on_requests(
        &mut self,
        now: Instant,
        from: &Identity,
        epoch: Epoch,
        first_pending: u64,
        requests: Vec<(u64, Request)>,
        out: Out<'_>,
    ) {
        let Some(leader) = self.leader.as_mut().filter(|leader| leader.grant.epoch == epoch) else { return };
        let Stage::Serving(serving) = &mut leader.stage else { return };
        if serving.followers.get(&from.name).is_none_or(|follower| follower.identity != *from) {
            return;
        }
        let logged = serving.logged.entry(from.name.clone()).or_default();
        *logged = logged.split_off(&first_pending);
        self.execute_batch(now, &from.name, requests, out);
        self.advance_commit(now, out);
    }

    /// Executes requests from clients of this node.
    pub(super) fn execute_own(&mut self, now: Instant, epoch: Epoch, out: Out<'_>) {
        let me = self.me.name.clone();
        let requests = self.requests.take_unsent(epoch, false);
        if requests.is_empty() {
            return;
        }
        self.execute_batch(now, &me, requests, out);
        self.deliver_deferred(out);
        self.advance_commit(now, out);
    }

    /// Executes the requests of one member, and passes the denials back to that member.
    pub(super) fn execute_batch(&mut self, now: Instant, from: &NodeName, requests: Vec<(u64, Request)>, out: Out<'_>) {
        let Some(epoch) = self.leader.as_ref().map(|leader| leader.grant.epoch) else { return };
        let mut denials = Vec::new();
        for (number, request) in requests {
            let denied = self.execute(now, from, number, request);
            denials.extend(denied.map(|(revision, denial)| (number, revision, denial)));
        }
        if *from == self.me.name {
            for (number, revision, denial) in denials {
                self.requests.defer(number, Answer { epoch, revision, outcome: Err(denial) });
            }
        } else if let Some((_, revision, _)) = denials.last() {
            self.note_requested(from, *revision);
            out.push(send_to(from, CoordinationMessage::Denials { epoch, denials }));
        }
    }

    /// Tries a request. Returns its denial, if any, with the revision that must be committed before it is delivered.
    fn execute(&mut self, now: Instant, from: &NodeName, number: u64, request: Request) -> Option<(Revision, Denial)> {
        let (Some(leader), Some(replica)) = (&mut self.leader, &mut self.replica) else { return None };
        let Stage::Serving(serving) = &mut leader.stage else { return None };
        if serving.logged.get(from).is_some_and(|logged| logged.contains(&number)) {
            return None;
        }
        if leader.ttl_tracker.exceeds(self.longest_ttl, &request) {
            let parked = leader.ttl_tracker.park(from, number, request, self.limits.requests);
            return parked.err().map(|denial| (replica.state.revision(), denial));
        }
        if let Err(denial) = replica.check_request_id(&request) {
            return Some((replica.state.revision(), denial));
        }
        let epoch = leader.grant.epoch;
        let kind = EntryKind::Request { from: (from.clone(), number), request };
        let (entry, applied) = replica.propose(now, epoch, kind, &self.limits);
        if let Err(denial) = applied.outcome {
            return Some((replica.state.revision(), denial));
        }
        serving.logged.entry(from.clone()).or_default().insert(number);
        self.note_requested(from, entry.revision);
        self.queue_result(&entry, applied);
        None
    }

    /// Records that a client of a member waits for the member's log to reach this revision.
    fn note_requested(&mut self, member: &NodeName, revision: Revision) {
        if let Some(Leader { stage: Stage::Serving(serving), .. }) = &mut self.leader
            && let Some(follower) = serving.followers.get_mut(member)
        {
            follower.last_requested = revision;
        }
    }

    /// Periodic work: appends entries for expired timers, and repeats requests for log states.
    pub(super) fn tick(&mut self, now: Instant, is_view_current: bool, out: Out<'_>) {
        let Some(leader) = &self.leader else { return };
        let is_serving = matches!(leader.stage, Stage::Serving(_));
        self.request_log_states(out);
        if !is_serving {
            return self.choose_replica(now, is_view_current, out);
        }
        self.expire_timers(now, out);
        self.check_longest_ttl(now);
        self.advance_commit(now, out);
    }

    /// Appends entries for expired timers. If they are many, the next round goes on.
    fn expire_timers(&mut self, now: Instant, out: Out<'_>) {
        let Some(epoch) = self.leader.as_ref().and_then(Leader::serving_epoch) else { return };
        let mut changes = 0;
        while changes < MAX_EXPIRED_CHANGES {
            let Some(replica) = &mut self.replica else { return };
            let Some(key) = replica.timers.pop_due(now) else { return };
            changes += 1;
            if let Some(kind) = replica.expiry_entry(key) {
                let (entry, applied) = replica.propose(now, epoch, kind, &self.limits);
                changes += applied.changes.len();
                self.queue_result(&entry, applied);
            }
        }
        out.push(Effect::ArmRound { at: now + EXPIRY_PAUSE });
    }
}

/// The parameters of a new primary.
#[derive(Clone, Hash, Debug)]
pub struct LeaderConfig {
    /// The voter sets whose majorities commit entries.
    pub configs: Configs,
    /// Voters that never return, since other nodes have taken their names.
    pub replaced: BTreeSet<NodeId>,
    /// The members of the grant's view.
    pub members: Arc<[Participant]>,
    /// Time since which no node outside the view could act.
    pub exclusive_since: Instant,
}
