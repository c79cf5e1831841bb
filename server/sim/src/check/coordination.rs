//! Checkers of sessions, names and barriers. The changes that agents publish must form one history (S2, E1, B1), and
//! the locks that clients believe they hold must be compatible (S1).

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::{
    coordination::{
        News, Update, What,
        state::{BarrierStep, End},
    },
    quorum::tally::majority,
    types::{Epoch, Instant, NodeId, Now, Path, Revision, SessionId, Token, WallTime},
    wire::Mode,
};

use super::Checkers;
use crate::host::{Host, Time};

/// The checker state for coordination.
#[derive(Clone, Debug, Default)]
pub struct Coordinated {
    /// The changes of each revision, as they were first published.
    log: BTreeMap<(Epoch, Revision), Vec<News>>,
    /// The position of each host in the stream.
    places: BTreeMap<usize, (Epoch, Revision)>,
    /// The origin epochs of all coordination states so far.
    origins: BTreeSet<Epoch>,
    /// The hosts that were absent when the newest state began, and have not received it since.
    latecomers: BTreeSet<usize>,
    /// The start count of each host when a grant began. A state begins before any agent publishes it, and a host that
    /// restarts in between has lost it.
    starts: BTreeMap<Epoch, Vec<u64>>,
    /// The participants and the outcome of each barrier generation.
    generations: BTreeMap<(Epoch, Path, u64), Generation>,
    /// For each state, the revision up to which changes may be unpublished: they preceded a member's first committed
    /// copy.
    untold: BTreeMap<Epoch, Revision>,
    /// The highest token of each exclusive name, and its session.
    tokens: BTreeMap<Path, (Token, SessionId)>,
    /// The lock that each client believes it holds.
    beliefs: BTreeMap<usize, Belief>,
    /// Coverage counters, which show that the run exercised coordination.
    pub seen: Seen,
}

/// Coverage counters of coordination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Published changes.
    pub news: u64,
    /// Locks granted to clients.
    pub locks: u64,
    /// Barriers passed.
    pub passed: u64,
    /// Sessions that expired.
    pub expired: u64,
    /// Times that the state was lost.
    pub lost: u64,
    /// Readers that resumed.
    pub resumed: u64,
}

#[derive(Clone, Debug, Default)]
struct Generation {
    /// Whether sessions may have arrived or left without a published change.
    unsure: bool,
    /// The revision at which it was released or aborted.
    ended: Revision,
    arrived: BTreeSet<SessionId>,
    released: bool,
    aborted: bool,
}

/// A client's belief that it holds a lock.
#[derive(Clone, Debug)]
pub struct Belief {
    /// The path of the lock.
    pub path: Path,
    /// Its session.
    pub session: SessionId,
    /// The mode of the lock.
    pub mode: Mode,
    /// The token it was given.
    pub token: Token,
}

/// A reader of the change stream that moves from agent to agent.
#[derive(Clone, Debug, Default)]
pub struct Follower {
    cursor: Option<(Epoch, Revision)>,
}

impl Coordinated {
    /// Records that an agent continues from a snapshot: the changes up to there stay unpublished, unless other agents
    /// have published them. The changes that a seat was about to publish when it moved stay unpublished too, although
    /// later ones may be published.
    fn miss(&mut self, origin: Epoch, revision: Revision, is_seat: bool) {
        let told = self.log.range(..=(origin, revision)).next_back();
        if !is_seat && told.is_some_and(|(place, _)| *place == (origin, revision)) {
            return;
        }
        let Some(untold) = self.untold.get_mut(&origin) else {
            // The state has just begun, and has no changes yet.
            self.untold.insert(origin, Revision::default());
            return;
        };
        *untold = revision.max(*untold);
        let open =
            self.generations.iter_mut().filter(|((of, ..), known)| *of == origin && known.ended == Revision::default());
        open.for_each(|(_, known)| known.unsure = true);
    }

    /// Records that a node has quorum under this epoch.
    pub(super) fn on_grant(&mut self, epoch: Epoch, hosts: &[Host]) {
        self.starts.entry(epoch).or_insert_with(|| hosts.iter().map(|host| host.starts).collect());
    }

    /// Whether a barrier generation that is reported for the first time can have begun among changes that no agent reported.
    fn may_have_begun(&self, origin: Epoch, path: &Path, generation: u64) -> bool {
        let Some(untold) = self.untold.get(&origin).filter(|untold| **untold > Revision::default()) else {
            return false;
        };
        let before = self.generations.get(&(origin, path.clone(), generation - 1));
        before.is_none_or(|before| before.ended <= *untold)
    }
}

impl Checkers {
    /// Checks an update that an agent publishes to its subscribers: changes, or a notice that everything may have
    /// changed.
    pub(super) fn coordination(&mut self, time: Time, host: usize, hosts: &[Host], update: &Update) {
        let Update { origin, revision, news } = update;
        let (origin, revision) = (*origin, *revision);
        self.on_origin(time, host, hosts, origin);
        let Some(news) = news else {
            self.coordinated.places.insert(host, (origin, revision));
            return self.coordinated.miss(origin, revision, hosts[host].site.is_some());
        };
        let mut by_revision: BTreeMap<Revision, Vec<News>> = BTreeMap::new();
        for one in news.iter() {
            by_revision.entry(one.revision).or_default().push(one.clone());
        }
        for (revision, news) in by_revision {
            self.on_news(time, host, origin, revision, news);
        }
    }

    /// S2: a new state begins only if a majority of the voters lost its memory.
    fn on_origin(&mut self, time: Time, host: usize, hosts: &[Host], origin: Epoch) {
        if origin == Epoch::default() {
            // The host has no state yet.
            return;
        }
        if self.coordinated.origins.last() == Some(&origin) {
            self.coordinated.latecomers.remove(&host);
        }
        if self.coordinated.origins.contains(&origin) {
            return;
        }
        self.coordinated.on_grant(origin, hosts);
        // A voter outside the view counts as lost: it was away for longer than voters keep their place.
        let view = hosts[host].node.as_ref().and_then(|node| node.view().view);
        let away = |number: usize| view.as_ref().is_some_and(|view| view.member(&crate::host::name(number)).is_none());
        if let Some(before) = self.coordinated.origins.last() {
            let then = &self.coordinated.starts[before];
            let now = Now { at: Instant::ZERO, wall: WallTime(0) };
            let node = hosts[host].node.as_ref();
            let voters = node.map(|node| node.quorum_status(now).voters).unwrap_or_default();
            let voters: BTreeSet<NodeId> = voters.iter().map(|voter| voter.id).collect();
            // While the voters change, it is enough that a majority of one set lost its memory.
            let sets = node.and_then(|node| node.rests_on()).cloned().unwrap_or_default();
            // A voter whose data folder no longer exists is lost too.
            let remembers = |voter: &&NodeId| {
                let host = hosts.iter().position(|host| host.identity.id == **voter);
                host.is_some_and(|number| {
                    hosts[number].starts == then[number]
                        && !away(number)
                        && !self.coordinated.latecomers.contains(&number)
                })
            };
            let restarted = |set: &BTreeSet<NodeId>| set.len() - set.iter().filter(remembers).count();
            let is_lost = |set: &BTreeSet<NodeId>| restarted(set) >= majority(set.len());
            if !is_lost(&voters) && !sets.iter().any(is_lost) {
                let restarted = restarted(&voters);
                let what = format!(
                    "n{host} begins a new state with {origin} though {restarted} restarted or are away since {before}, of {} voters",
                    voters.len()
                );
                self.fail(time, "S2", what);
            }
            self.coordinated.seen.lost += 1;
        }
        self.coordinated.origins.insert(origin);
        self.coordinated.latecomers = (0..hosts.len()).filter(|number| away(*number)).collect();
    }

    /// S2 and E1: all agents publish the same history, each without gaps and in order.
    fn on_news(&mut self, time: Time, host: usize, origin: Epoch, revision: Revision, news: Vec<News>) {
        let place = (origin, revision);
        match self.coordinated.log.get(&place) {
            Some(known) if *known != news => {
                let what = format!("n{host} tells {news:?} of {place:?}, others told {known:?}");
                return self.fail(time, "S2", what);
            }
            Some(_) => {}
            None => {
                for one in &news {
                    self.on_change(time, origin, one);
                }
                self.coordinated.log.insert(place, news);
            }
        }
        if let Some(before) = self.coordinated.places.insert(host, place).filter(|before| before.0 == origin) {
            if before >= place {
                return self.fail(time, "E1", format!("n{host} tells of {place:?} after {before:?}"));
            }
            let between = (std::ops::Bound::Excluded(before), std::ops::Bound::Excluded(place));
            if let Some((missed, _)) = self.coordinated.log.range(between).next() {
                self.fail(time, "E1", format!("n{host} tells of {place:?} after {before:?}, without {missed:?}"));
            }
        }
    }

    /// B1: a generation is released once, never after it was aborted, and never before all parties have arrived.
    fn on_change(&mut self, time: Time, origin: Epoch, news: &News) {
        self.coordinated.seen.news += 1;
        if let What::Ended { end: End::Expired, .. } = news.what {
            self.coordinated.seen.expired += 1;
        }
        let What::Barrier { path, generation, step } = &news.what else { return };
        let unsure = self.coordinated.may_have_begun(origin, path, *generation);
        let fresh = Generation { unsure, ..Generation::default() };
        let known = self.coordinated.generations.entry((origin, path.clone(), *generation)).or_insert(fresh);
        if matches!(step, BarrierStep::Released | BarrierStep::Aborted(_)) {
            known.ended = news.revision;
        }
        let fault = match step {
            BarrierStep::Arrived(session) => {
                known.arrived.insert(*session);
                known.released.then_some("joined after it was released")
            }
            BarrierStep::Gone(session) => {
                known.arrived.remove(session);
                None
            }
            BarrierStep::Released => {
                let early = known.arrived.len() < PARTIES as usize;
                self.coordinated.seen.passed += 1;
                let again = std::mem::replace(&mut known.released, true);
                let wrong = early.then_some("released early").or(again.then_some("released twice"));
                wrong.or(known.aborted.then_some("released after it was aborted"))
            }
            BarrierStep::Aborted(_) => {
                let single = !path.as_str().starts_with("double");
                known.aborted = true;
                (known.released && single).then_some("aborted after it was released")
            }
            BarrierStep::Closed => None,
            BarrierStep::Left(_) | BarrierStep::Completed => (!known.released).then_some("left before it was released"),
        };
        if let Some(fault) = fault.filter(|_| !known.unsure) {
            self.fail(time, "B1", format!("generation {generation} of {path} is {fault}"));
        }
    }

    /// S1: checks the grant of a lock to a client. `acts` says whether another client still believes that it may act.
    pub fn granted(&mut self, time: Time, client: usize, belief: Belief, acts: impl Fn(usize) -> bool) {
        let Belief { path, session, mode, token } = &belief;
        self.coordinated.seen.locks += 1;
        if *mode == Mode::Exclusive {
            let (highest, whose) = self.coordinated.tokens.entry(path.clone()).or_insert((*token, *session));
            if (*token, *session) != (*highest, *whose) && token <= highest {
                let what = format!("client {client} is granted {path} with {token}, after {highest} of {whose:?}");
                return self.fail(time, "S1", what);
            }
            (*highest, *whose) = (*token, *session);
        }
        self.believes(time, client, belief, acts);
    }

    /// S1: all clients that believe they hold a lock must be able to share it, even if the state that granted it to one
    /// of them was lost.
    pub fn believes(&mut self, time: Time, client: usize, belief: Belief, acts: impl Fn(usize) -> bool) {
        let same = |(other, known): &(&usize, &Belief)| **other != client && known.path == belief.path && acts(**other);
        let others: Vec<_> = self.coordinated.beliefs.iter().filter(same).collect();
        let fault = match belief.mode {
            Mode::Exclusive => others.first(),
            Mode::Shared => others.iter().find(|(_, known)| known.mode != Mode::Shared),
            Mode::Counted(limit) => others.first().filter(|_| others.len() >= limit as usize),
        };
        if let Some((other, known)) = fault {
            let what = format!("client {client} holds {belief:?} while client {other} holds {known:?}");
            self.fail(time, "S1", what);
        }
        self.coordinated.beliefs.insert(client, belief);
    }

    /// Records that a client no longer believes that it holds a lock.
    pub fn doubts(&mut self, client: usize) {
        self.coordinated.beliefs.remove(&client);
    }

    /// Returns the lock that a client believes it holds.
    #[must_use]
    pub fn belief(&self, client: usize) -> Option<&Belief> {
        self.coordinated.beliefs.get(&client)
    }

    /// E1: a reader that resumes on a host gets all changes since its cursor, and none twice.
    pub fn follow(&mut self, time: Time, reader: &mut Follower, host: &Host) {
        let Some(node) = &host.node else { return };
        let Some((state, _)) = node.coordinated().filter(|(state, committed)| state.revision() <= *committed) else {
            return;
        };
        let here = (state.origin(), state.revision());
        // A seat shows only state that the next seat will have too.
        if host.site.as_ref().is_some_and(|site| site.outlet.stored_log().is_none_or(|stored| stored < here)) {
            return;
        }
        let told = reader.cursor.and_then(|(origin, revision)| node.news_after(origin, revision));
        if let (Some(told), Some(cursor)) =
            (told, reader.cursor.filter(|cursor| cursor.0 == here.0 && cursor.1 <= here.1))
        {
            self.coordinated.seen.resumed += 1;
            let between = (std::ops::Bound::Excluded(cursor), std::ops::Bound::Included(here));
            let mut by_revision: BTreeMap<Revision, Vec<News>> = BTreeMap::new();
            for one in told {
                by_revision.entry(one.revision).or_default().push(one);
            }
            let published = self.coordinated.log.range(between);
            let missed =
                published.map(|((_, revision), _)| *revision).find(|revision| !by_revision.contains_key(revision));
            if let Some(missed) = missed {
                let what = format!("a reader at n{} with {cursor:?} is not told of {missed:?}", host.number);
                self.fail(time, "E1", what);
            }
            // Changes from before the first fully committed copy were not published, but the reader gets them.
            for (revision, news) in by_revision {
                let known = self.coordinated.log.entry((here.0, revision)).or_insert_with(|| news.clone());
                if *known != news {
                    let what = format!("a reader at n{} is told {news:?} of {revision:?}, not {known:?}", host.number);
                    return self.fail(time, "E1", what);
                }
            }
        }
        let ahead = reader.cursor.is_some_and(|cursor| cursor.0 == here.0 && cursor.1 > here.1);
        if !ahead {
            reader.cursor = Some(here);
        }
    }
}

/// Number of parties that each barrier of a run waits for.
pub const PARTIES: u32 = 3;
