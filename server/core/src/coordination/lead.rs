//! The primary's side of log replication: it adopts the longest replica, decides requests, and updates all members.
//!
//! ```text
//!   Recalling --enough have answered--> Fetching --the longest replica is here--> Serving
//!       |  its own is the longest, or there is none                              ^
//!       +------------------------------------------------------------------------+
//! ```

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    vec::Vec,
};

use super::{
    Coordination,
    effect::{Effect, Out, say},
    longest::Longest,
    recall::{Verdict, decide},
    replica::Replica,
    state::{Clock, Record, State},
};
use crate::{
    quorum::tally::{Configs, backed_until, is_backed},
    types::{Duration, Epoch, Grant, Identity, Instant, NodeId, NodeName, Revision},
    wire::{Answer, Batch, Begin, Denial, EntryKind, Head, Memory, Participant, Piece, Request, Talk},
};

/// Maximum number of batches, or pieces of a state, in flight to one member. Further entries wait and are sent
/// together.
const WINDOW: u32 = 2;
/// Pause between two rounds of updates to the non-voters, for each non-voter. A round costs the primary about half of
/// this, so updates take at most half of its time, however many non-voters there are.
const ROUND_STEP: Duration = Duration::from_micros(200);
/// Longest pause between two rounds of updates to the non-voters.
const ROUND_MAX: Duration = Duration::from_millis(50);
/// Approximate maximum size of a piece of a state, in bytes.
const PIECE_BYTES: usize = 256 * 1024;

/// The state of this node as the primary.
#[derive(Clone, Hash, Debug)]
pub struct Lead {
    grant: Grant,
    leads: Leads,
    since: Instant,
    /// The members' responses about their replicas.
    memories: BTreeMap<Identity, Memory>,
    stage: Stage,
    pub longest: Longest,
}

#[derive(Clone, Hash, Debug)]
enum Stage {
    /// The members are asked how far their replicas go.
    Recalling,
    /// The longest replica is being fetched from this member, up to this revision.
    Fetching(Identity, Revision),
    /// Requests are executed.
    Serving(Serving),
}

#[derive(Clone, Hash, Debug)]
struct Serving {
    /// The first entry of the grant. Earlier entries are committed only together with it.
    begin: Revision,
    /// The end of the adopted replica.
    took: (Revision, Epoch),
    peers: BTreeMap<NodeName, Peer>,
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
struct Peer {
    identity: Identity,
    /// Whether the member has reported how far its replica goes.
    known: bool,
    /// The last revision sent to the member, and the last revision that the member holds.
    sent: Revision,
    held: Revision,
    /// The last revision that the member knows to be committed, from a message or by itself.
    told: Revision,
    /// The last entry that a client of this member requested.
    asked: Revision,
    /// Batches and pieces that the member has not acknowledged.
    under_way: u32,
    /// Pieces of a state that are still to be sent.
    pieces: VecDeque<Piece>,
}

impl Peer {
    fn new(identity: Identity) -> Self {
        let (sent, held, told, asked) = <_>::default();
        Self { identity, known: false, sent, held, told, asked, under_way: 0, pieces: VecDeque::new() }
    }

    /// Sends the log up to the limit in `wire`, and the committed revision.
    fn send_log(&mut self, replica: &Replica, wire: Wire<'_>, out: Out<'_>) {
        let Wire { name, epoch, pair, last, window } = wire;
        let batch = |after, entries| {
            say(name, Talk::Entries(Batch { epoch, after, entries, committed: replica.committed, pair }))
        };
        while self.under_way < window
            && let Some(entries) = replica.log.batch(self.sent, last).filter(|entries| !entries.is_empty())
        {
            let after = self.sent;
            self.sent = entries.last().map_or(after, |last| last.revision);
            self.under_way += 1;
            self.told = if pair { self.sent } else { replica.committed };
            out.push(batch(after, entries));
        }
        // Send the committed revision at once, unless committed entries are still to be sent.
        if self.told < replica.committed && self.sent >= replica.committed {
            self.told = replica.committed;
            out.push(batch(self.sent, Arc::new([])));
        }
    }
}

/// Parameters for sending the log to one member.
struct Wire<'a> {
    name: &'a NodeName,
    epoch: Epoch,
    /// Whether the primary and the member are a majority by themselves.
    pair: bool,
    /// The last revision to send.
    last: Revision,
    /// Maximum number of batches in flight.
    window: u32,
}

/// Splits the records of a replica into pieces for transfer.
pub fn pieces(epoch: Epoch, replica: &Replica, records: Vec<Record>) -> impl Iterator<Item = Piece> {
    let (mut pieces, mut records) = (Vec::new(), records.into_iter().peekable());
    while records.peek().is_some() {
        let (mut size, mut piece) = (0, Vec::new());
        while let Some(record) = records.next_if(|next| piece.is_empty() || size + next.bytes() <= PIECE_BYTES) {
            size += record.bytes();
            piece.push(record);
        }
        let number = pieces.len() as u32;
        let last = records.peek().is_none();
        pieces.push(Piece { epoch, number, last, records: piece.into(), committed: replica.committed });
    }
    pieces.into_iter()
}

impl Lead {
    /// Replaces the voter sets whose majorities commit entries.
    pub fn set_configs(&mut self, configs: Configs) {
        self.leads.configs = configs;
    }

    /// Returns the epoch under which this primary executes requests; none if it does not serve yet.
    pub fn serves(&self) -> Option<Epoch> {
        matches!(self.stage, Stage::Serving(_)).then_some(self.grant.epoch)
    }

    /// Whether the longest replica is to come from this member.
    pub fn fetches_from(&self, from: &Identity) -> bool {
        matches!(&self.stage, Stage::Fetching(source, _) if source == from)
    }

    /// Whether majorities of these voters hold the log up to `committed`.
    pub fn is_held_by(&self, configs: &Configs, committed: Revision) -> bool {
        let Stage::Serving(serving) = &self.stage else { return false };
        let held: BTreeSet<NodeId> =
            serving.peers.values().filter(|peer| peer.held >= committed).map(|peer| peer.identity.id).collect();
        committed >= serving.begin && is_backed(configs, |id| *id == self.grant.primary.id || held.contains(id))
    }

    /// Returns the last revision that majorities of the voters hold, given that this node's log ends at `end`.
    fn held(&self, serving: &Serving, end: Revision) -> Revision {
        let held = |id: &NodeId| {
            if *id == self.grant.primary.id {
                return end;
            }
            let peer = serving.peers.values().find(|peer| peer.identity.id == *id);
            peer.map(|peer| peer.held).unwrap_or_default()
        };
        backed_until(&self.leads.configs, held)
    }
}

impl Coordination {
    pub(super) fn begin_lead(&mut self, now: Instant, grant: Grant, leads: Leads, out: Out<'_>) {
        let memories = BTreeMap::from([(self.me.clone(), self.memory())]);
        let (stage, longest) = (Stage::Recalling, Longest::new(now));
        self.lead = Some(Lead { grant, leads, since: now, memories, stage, longest });
        self.recall_all(out);
        self.decide(now, false, out);
    }

    /// Asks the members that have not answered how far their replicas go.
    fn recall_all(&self, out: Out<'_>) {
        let Some(lead) = &self.lead else { return };
        let epoch = lead.grant.epoch;
        let answered = |identity: &Identity| match &lead.stage {
            Stage::Serving(serving) => serving.peers.get(&identity.name).is_none_or(|peer| peer.known),
            _ => lead.memories.contains_key(identity),
        };
        let silent = lead.leads.members.iter().map(|member| &member.identity).filter(|identity| !answered(identity));
        out.extend(silent.map(|identity| say(&identity.name, Talk::Recall { epoch })));
    }

    /// Asks a member for its replica again when its link comes up, since earlier messages may be lost.
    pub(super) fn greet(&mut self, peer: &Identity, out: Out<'_>) {
        let Some(lead) = self.lead.as_mut() else { return };
        if !lead.leads.members.iter().any(|member| member.identity == *peer) {
            return;
        }
        if let Stage::Serving(serving) = &mut lead.stage {
            let held = serving.peers.get(&peer.name).map(|known| known.held).unwrap_or_default();
            serving.peers.insert(peer.name.clone(), Peer { held, ..Peer::new(peer.clone()) });
        }
        out.push(say(&peer.name, Talk::Recall { epoch: lead.grant.epoch }));
    }

    pub(super) fn on_recalled(&mut self, now: Instant, from: &Identity, epoch: Epoch, memory: Memory, out: Out<'_>) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.grant.epoch == epoch) else { return };
        if !lead.leads.members.iter().any(|member| member.identity == *from) {
            return;
        }
        if let Stage::Serving(_) = lead.stage {
            self.update(now, from, memory.head.as_ref());
            return self.progress(now, out);
        }
        lead.memories.insert(from.clone(), memory);
        if lead.fetches_from(from) {
            // The request for entries may be lost with the link.
            lead.stage = Stage::Recalling;
        }
        self.decide(now, false, out);
    }

    /// Continues when enough members have answered. After a time limit fewer answers are enough, unless the view is
    /// about to change.
    fn decide(&mut self, now: Instant, settled: bool, out: Out<'_>) {
        let Some(lead) = self.lead.as_mut().filter(|lead| matches!(lead.stage, Stage::Recalling)) else { return };
        let epoch = lead.grant.epoch;
        match decide(&lead.leads.configs, &lead.leads.replaced, &self.me, &lead.leads.members, &lead.memories) {
            Verdict::Take(best) if best == self.me => self.serve(now, out),
            Verdict::Take(best) => {
                let Some(head) = lead.memories.get(&best).and_then(|memory| memory.head.clone()) else { return };
                lead.stage = Stage::Fetching(best.clone(), head.end);
                let own = self.replica.as_ref().filter(|replica| replica.state.origin() == head.origin);
                let same = |replica: &&Replica| replica.is_committed() || replica.follows() == head.epoch;
                let after = own.filter(same).map(|replica| replica.state.revision());
                out.push(say(&best.name, Talk::Fetch { epoch, after }));
            }
            Verdict::Wait if !settled || now.since(lead.since) < self.grace => {}
            Verdict::Wait | Verdict::Lost => {
                // All holders learn that their sessions are lost, since nobody knows the old state. Unreachable holders
                // may rely on their names for a while, so the new state grants no names until then.
                let hold_off = self.longest_ttl;
                let state = State::new(epoch, !hold_off.is_zero());
                let mut replica = Replica::new(state, Revision::default());
                replica.clocks.halt(now);
                if !hold_off.is_zero() {
                    replica.clocks.start(now, Clock::HoldOff(hold_off));
                }
                self.replace(replica, out);
                self.serve(now, out);
            }
        }
    }

    /// Handles fetched entries of the longest replica.
    pub(super) fn on_fetched(&mut self, now: Instant, from: &Identity, batch: &Batch, out: Out<'_>) {
        let Some(lead) = self.lead.as_ref().filter(|lead| lead.fetches_from(from)) else { return };
        if batch.epoch != lead.grant.epoch {
            return;
        }
        if let Some(replica) = &mut self.replica {
            batch.entries.iter().all(|entry| replica.take(entry));
            replica.committed = replica.committed.max(batch.committed.min(replica.log.end().0));
        }
        self.on_fetched_state(now, out);
    }

    /// Starts to serve when the longest replica has arrived completely.
    pub(super) fn on_fetched_state(&mut self, now: Instant, out: Out<'_>) {
        let Some(Lead { stage: Stage::Fetching(source, end), memories, .. }) = &self.lead else { return };
        let took =
            memories.get(source).and_then(|memory| memory.head.as_ref()).map(|head| head.epoch).unwrap_or_default();
        if self.replica.as_ref().is_some_and(|replica| replica.log.end() == (*end, took)) {
            self.serve(now, out);
        }
    }

    /// Starts to serve requests. The local replica is authoritative from now on.
    fn serve(&mut self, now: Instant, out: Out<'_>) {
        let Some(replica) = &mut self.replica else { return };
        let took = replica.log.end();
        let all = replica.apply_all(now);
        all.into_iter().for_each(|(entry, applied)| self.note(&entry, applied));
        let (Some(lead), Some(replica)) = (&mut self.lead, &mut self.replica) else { return };
        let members = lead.leads.members.clone();
        let (view, over) = (lead.grant.view.clone(), now.since(lead.leads.alone));
        let kind = EntryKind::Begin(Begin { view, members: members.clone(), over });
        let (entry, applied) = replica.propose(now, lead.grant.epoch, kind, &self.limits);
        let others = members.iter().map(|member| &member.identity).filter(|identity| **identity != self.me);
        let peers = others.map(|identity| (identity.name.clone(), Peer::new(identity.clone()))).collect();
        lead.stage = Stage::Serving(Serving {
            begin: entry.revision,
            took,
            peers,
            logged: BTreeMap::new(),
            round: Round::default(),
        });
        let memories = core::mem::take(&mut lead.memories);
        self.note(&entry, applied);
        self.log_rules(now);
        for (identity, memory) in &memories {
            self.update(now, identity, memory.head.as_ref());
        }
        self.progress(now, out);
        self.dispatch(now, out);
    }

    /// Records how far a member's replica goes. The member is then sent the log from there, or the whole state.
    fn update(&mut self, now: Instant, from: &Identity, head: Option<&Head>) {
        let (Some(lead), Some(replica)) = (&mut self.lead, &self.replica) else { return };
        let epoch = lead.grant.epoch;
        let Stage::Serving(serving) = &mut lead.stage else { return };
        let Some(peer) = serving.peers.get_mut(&from.name).filter(|peer| peer.identity == *from) else { return };
        let Peer { held, .. } = *peer;
        *peer = Peer { known: true, held, ..Peer::new(from.clone()) };
        let same_way = |head: &&Head| {
            let (end, took) = serving.took;
            let followed = head.epoch == epoch || head.epoch == took && head.applied <= end;
            head.origin == replica.state.origin() && (head.applied <= head.committed || followed)
        };
        let start = head.filter(same_way).map(|head| if head.epoch == epoch { head.end } else { head.applied });
        match start.filter(|start| *start >= replica.log.start() && *start <= replica.log.end().0) {
            Some(start) => {
                peer.sent = start;
                if head.is_some_and(|head| head.epoch == epoch) {
                    peer.held = start.max(held);
                }
            }
            None => {
                peer.pieces = pieces(epoch, replica, replica.records(now)).collect();
                peer.sent = replica.state.revision();
            }
        }
    }

    /// Handles a member's acknowledgement of entries, or of a piece of the state.
    pub(super) fn on_held(&mut self, now: Instant, from: &Identity, epoch: Epoch, revision: Revision, out: Out<'_>) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.grant.epoch == epoch) else { return };
        let Stage::Serving(serving) = &mut lead.stage else { return };
        let Some(peer) = serving.peers.get_mut(&from.name).filter(|peer| peer.identity == *from && peer.known) else {
            return;
        };
        peer.under_way = peer.under_way.saturating_sub(1);
        peer.held = peer.held.max(revision.min(peer.sent));
        self.progress(now, out);
    }

    /// Determines what is committed, publishes it, and sends the members what they lack.
    pub(super) fn progress(&mut self, now: Instant, out: Out<'_>) {
        let (Some(lead), Some(replica)) = (&self.lead, &mut self.replica) else { return };
        let Stage::Serving(serving) = &lead.stage else { return };
        let held = lead.held(serving, replica.log.end().0);
        let news = held >= serving.begin && held > replica.committed;
        if news {
            replica.committed = held;
        }
        self.send(now, out);
        if news {
            self.conclude(now, out);
        }
    }

    /// Handles the timer for the next round of updates to the non-voters.
    pub fn on_round(&mut self, now: Instant, out: Out<'_>) {
        if let Some(Lead { stage: Stage::Serving(serving), .. }) = &mut self.lead {
            serving.round.armed = false;
            self.send(now, out);
        }
    }

    fn send(&mut self, now: Instant, out: Out<'_>) {
        let (Some(lead), Some(replica)) = (&mut self.lead, &self.replica) else { return };
        let Lead { grant, leads: Leads { configs, .. }, stage: Stage::Serving(serving), .. } = lead else { return };
        let (epoch, me) = (grant.epoch, grant.primary.id);
        let round = serving.round.next <= now;
        let (mut news, mut behind, mut non_voters) = (false, false, 0);
        for (name, peer) in serving.peers.iter_mut().filter(|(_, peer)| peer.known) {
            while peer.under_way < WINDOW
                && let Some(piece) = peer.pieces.pop_front()
            {
                peer.under_way += 1;
                out.push(say(name, Talk::Snapshot(piece)));
            }
            if !peer.pieces.is_empty() {
                continue;
            }
            // Whether this node and that member are a majority by themselves.
            let pair = is_backed(configs, |id| *id == me || *id == peer.identity.id);
            if configs.iter().any(|set| set.contains(&peer.identity.id)) {
                peer.send_log(replica, Wire { name, epoch, pair, last: replica.log.end().0, window: WINDOW }, out);
                continue;
            }
            // A non-voter does not help to commit entries. It receives committed entries in rounds, or at once when its
            // own clients wait for them.
            non_voters += 1;
            if round || peer.asked > peer.sent {
                news |= round && peer.sent < replica.committed;
                peer.send_log(replica, Wire { name, epoch, pair, last: replica.committed, window: 1 }, out);
            }
            behind |= peer.sent < replica.committed;
        }
        if news {
            serving.round.next = now + (ROUND_STEP * non_voters).min(ROUND_MAX);
        }
        if behind && !core::mem::replace(&mut serving.round.armed, true) {
            out.push(Effect::ArmRound { at: serving.round.next });
        }
    }

    /// Handles requests that a member forwarded.
    pub(super) fn on_ask(
        &mut self,
        now: Instant,
        from: &Identity,
        epoch: Epoch,
        least: u64,
        requests: Vec<(u64, Request)>,
        out: Out<'_>,
    ) {
        let Some(lead) = self.lead.as_mut().filter(|lead| lead.grant.epoch == epoch) else { return };
        let Stage::Serving(serving) = &mut lead.stage else { return };
        if serving.peers.get(&from.name).is_none_or(|peer| peer.identity != *from) {
            return;
        }
        let logged = serving.logged.entry(from.name.clone()).or_default();
        *logged = logged.split_off(&least);
        self.carry_out(now, &from.name, requests, out);
        self.progress(now, out);
    }

    /// Executes requests from clients of this node.
    pub(super) fn execute_own(&mut self, now: Instant, epoch: Epoch, out: Out<'_>) {
        let me = self.me.name.clone();
        let requests = self.asks.take(epoch, false);
        if requests.is_empty() {
            return;
        }
        self.carry_out(now, &me, requests, out);
        self.release(out);
        self.progress(now, out);
    }

    /// Executes the requests of one member, and passes the denials back to that member.
    pub(super) fn carry_out(&mut self, now: Instant, from: &NodeName, requests: Vec<(u64, Request)>, out: Out<'_>) {
        let Some(epoch) = self.lead.as_ref().map(|lead| lead.grant.epoch) else { return };
        let mut denials = Vec::new();
        for (number, request) in requests {
            let denied = self.execute(now, from, number, request);
            denials.extend(denied.map(|(revision, denial)| (number, revision, denial)));
        }
        if *from == self.me.name {
            for (number, revision, denial) in denials {
                self.asks.hold_back(number, Answer { epoch, revision, outcome: Err(denial) });
            }
        } else if let Some((_, revision, _)) = denials.last() {
            self.note_asked(from, *revision);
            out.push(say(from, Talk::Answers { epoch, denials }));
        }
    }

    /// Tries a request. A denial is valid once the state on which it depends is committed.
    fn execute(&mut self, now: Instant, from: &NodeName, number: u64, request: Request) -> Option<(Revision, Denial)> {
        let (Some(lead), Some(replica)) = (&mut self.lead, &mut self.replica) else { return None };
        let Stage::Serving(serving) = &mut lead.stage else { return None };
        if serving.logged.get(from).is_some_and(|logged| logged.contains(&number)) {
            return None;
        }
        if lead.longest.exceeds(self.longest_ttl, &request) {
            let parked = lead.longest.park(from, number, request, self.limits.requests);
            return parked.err().map(|denial| (replica.state.revision(), denial));
        }
        let epoch = lead.grant.epoch;
        let kind = EntryKind::Request { from: (from.clone(), number), request };
        let (entry, applied) = replica.propose(now, epoch, kind, &self.limits);
        if let Err(denial) = applied.outcome {
            return Some((replica.state.revision(), denial));
        }
        serving.logged.entry(from.clone()).or_default().insert(number);
        self.note_asked(from, entry.revision);
        self.note(&entry, applied);
        None
    }

    /// Records that a client of a member waits for the member's log to reach this revision.
    fn note_asked(&mut self, member: &NodeName, revision: Revision) {
        if let Some(Lead { stage: Stage::Serving(serving), .. }) = &mut self.lead
            && let Some(peer) = serving.peers.get_mut(member)
        {
            peer.asked = revision;
        }
    }

    /// Periodic work: appends entries for expired timers, and repeats unanswered questions.
    pub(super) fn tick(&mut self, now: Instant, settled: bool, out: Out<'_>) {
        let Some(lead) = &self.lead else { return };
        let epoch = lead.grant.epoch;
        let serves = matches!(lead.stage, Stage::Serving(_));
        self.recall_all(out);
        if !serves {
            return self.decide(now, settled, out);
        }
        let Some(replica) = &mut self.replica else { return };
        for key in replica.clocks.due(now) {
            let Some(replica) = &mut self.replica else { return };
            if let Some(kind) = replica.expired(key) {
                let (entry, applied) = replica.propose(now, epoch, kind, &self.limits);
                self.note(&entry, applied);
            }
        }
        self.look_for_longest(now);
        self.progress(now, out);
    }
}

/// The parameters of a new primary.
#[derive(Clone, Hash, Debug)]
pub struct Leads {
    /// The voter sets whose majorities commit entries.
    pub configs: Configs,
    /// Voters that never return, since other nodes have taken their names.
    pub replaced: BTreeSet<NodeId>,
    /// The members of the grant's view.
    pub members: Arc<[Participant]>,
    /// Time since which no node outside the view could act.
    pub alone: Instant,
}
