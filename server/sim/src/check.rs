//! The simulator's invariant checkers. They see the events that agents publish, not their internal state.

pub mod barriers;
mod coordination;
mod gap;
mod members;
mod outsider;
mod promises;
mod recovery;
mod seats;

use std::collections::{BTreeMap, BTreeSet};

pub use coordination::{ChangeReader, CoordinationChecker, CoordinationCoverage, HeldLock};
pub use gap::GapChecker;
use members::MemberReader;
use outsider::OutsiderChecker;
pub use recovery::{Launch, RecoveryChecker, RecoveryCoverage};
pub use seats::SeatChecker;

use quorate_core::{
    Publication,
    quorum::NoQuorumReason,
    types::{Epoch, Identity, Incarnation, NodeId, NodeName, Resume, ViewId, ViewRecord},
};

use crate::{
    host::{Host, Time},
    network::Network,
};

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The id of the invariant.
    pub invariant: &'static str,
    /// The time of the violation.
    pub time: Time,
    /// A description of the evidence.
    pub message: String,
}

/// The views that one start of an agent has published.
#[derive(Clone, Debug, Default)]
struct ViewStream {
    seen: BTreeSet<ViewId>,
    installed: Vec<ViewId>,
    /// The current view of the node: installed and not left.
    current: Option<ViewId>,
    /// A client that follows this agent from its start.
    reader: MemberReader,
}

/// The record of one installation of a view.
#[derive(Clone, Debug)]
pub struct Install {
    /// The host.
    pub host: usize,
    /// How many members the view has.
    pub size: usize,
}

/// A client that moves from agent to agent with its cursor.
#[derive(Clone, Debug, Default)]
pub struct ViewReader {
    seen: BTreeSet<ViewId>,
    cursor: Option<ViewId>,
    members: MemberReader,
    /// How often it resumed without a snapshot.
    pub resumed: u64,
}

/// Returns the node id (the id of the data folder) of a view's controller.
fn controller_id(view: &ViewRecord) -> NodeId {
    view.member(&view.id.controller).map(|member| member.identity.id).unwrap_or_default()
}

/// All checkers of a run.
#[derive(Clone, Debug, Default)]
pub struct Checkers {
    violation: Option<Violation>,
    views: BTreeMap<(ViewId, NodeId), Vec<Identity>>,
    streams: BTreeMap<Identity, ViewStream>,
    incarnations: BTreeMap<NodeId, Incarnation>,
    link_seqs: BTreeMap<(Identity, Identity, u64), u64>,
    identities: Vec<Identity>,
    host_numbers: BTreeMap<NodeName, usize>,
    /// All installations of views, in order.
    pub installs: Vec<Install>,
    /// The distinct views that any host has installed.
    pub installed: BTreeSet<ViewId>,
    /// The last quorum status that each host published.
    published_quorum: Vec<Option<(Epoch, ViewId)>>,
    /// The time until which a client of each host relies on quorum.
    promises: BTreeMap<usize, Time>,
    /// The view of each epoch. The last key is the highest epoch so far.
    epochs: BTreeMap<Epoch, ViewId>,
    /// The checker of Q4, with the last disturbance of each host.
    pub gaps: GapChecker,
    outsiders: OutsiderChecker,
    /// The checker state for barriers.
    pub barriers: barriers::BarrierChecker,
    /// The checker state for sessions and names.
    pub coordination: CoordinationChecker,
    /// The checker state for services and participants.
    pub recovery: RecoveryChecker,
    /// The checker state for the seats of sites.
    pub seats: SeatChecker,
    /// The different sizes of views that each host has installed.
    pub sizes: BTreeMap<usize, BTreeSet<usize>>,
}

impl Checkers {
    /// Returns the checkers for a new run.
    #[must_use]
    pub fn new(hosts: usize) -> Self {
        let initial = |number| Host::new(number, 1.0).identity;
        Self {
            identities: (0..hosts).map(initial).collect(),
            host_numbers: (0..hosts).map(|number| (crate::host::name(number), number)).collect(),
            published_quorum: vec![None; hosts],
            recovery: RecoveryChecker::new(hosts),
            ..Self::default()
        }
    }

    /// The first violation found.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Records a violation, unless an earlier one exists.
    pub fn fail(&mut self, time: Time, invariant: &'static str, message: String) {
        self.violation.get_or_insert(Violation { invariant, time, message });
    }

    /// Records the start of an agent.
    pub fn on_start(&mut self, time: Time, host: usize, identity: &Identity) {
        // A seat that moves keeps its identity, and continues in its view. Its subscribers are new.
        let moved = self.identities[host] == *identity;
        let before = self.streams.remove(identity).filter(|_| moved).unwrap_or_default();
        self.seats.moves += u64::from(moved);
        self.identities[host] = identity.clone();
        self.streams.insert(identity.clone(), ViewStream { installed: before.installed, ..ViewStream::default() });
        self.published_quorum[host] = None;
        self.recovery.on_start(time, host, moved);
    }

    /// Checks an event that an agent publishes to its subscribers.
    pub fn on_publication(&mut self, time: Time, host: usize, hosts: &[Host], publication: &Publication) {
        if hosts[host].is_restored {
            return self.on_restored(time, host, publication);
        }
        match publication {
            Publication::View { view, installed } => {
                self.on_view(time, host, view);
                if *installed {
                    self.on_install(time, host, hosts, view);
                }
            }
            Publication::TransitionStarted { .. } => {
                if let Some(stream) = self.streams.get_mut(&self.identities[host]) {
                    stream.current = None;
                }
                self.recovery.left(host);
            }
            Publication::Stable { id, .. } => self.on_stable(time, host, hosts, id),
            Publication::Quorum { granted, .. } => {
                if let Some((epoch, _)) = granted {
                    self.coordination.on_grant(*epoch, hosts);
                }
                self.on_quorum(time, host, hosts, granted.as_ref());
            }
            Publication::Coordination(update) => self.on_coordination(time, host, hosts, update),
            Publication::Recovery(_) => self.recovery.on_unit_change(host),
            Publication::NodeChanged { .. } => {}
        }
    }

    /// U5: a node that was restored from a backup, and has lost its later state, never works with others under its old
    /// identity.
    fn on_restored(&mut self, time: Time, host: usize, publication: &Publication) {
        let action = match publication {
            Publication::View { view, installed: true, .. } if view.members.len() > 1 => {
                format!("installs {}", view.id)
            }
            Publication::Quorum { granted: Some((epoch, _)), .. } => format!("has quorum under epoch {epoch}"),
            _ => return,
        };
        self.fail(time, "U5", format!("n{host} was restored from a backup, and {action}"));
    }

    fn on_view(&mut self, time: Time, host: usize, view: &ViewRecord) {
        let members: Vec<Identity> = view.members.iter().map(|member| member.identity.clone()).collect();
        // A machine that lost its disk numbers its views from 1 again, so the id alone may denote two views.
        let key = (view.id.clone(), controller_id(view));
        if *self.views.entry(key).or_insert_with(|| members.clone()) != members {
            self.fail(time, "V1", format!("n{host} sees other members in {} than others do", view.id));
        }
        let me = self.identities[host].clone();
        let is_duplicate = self.streams.get_mut(&me).is_some_and(|stream| !stream.seen.insert(view.id.clone()));
        if is_duplicate {
            self.fail(time, "V4", format!("the stream of n{host} shows {} twice", view.id));
        }
    }

    fn on_install(&mut self, time: Time, host: usize, hosts: &[Host], view: &ViewRecord) {
        let me = self.identities[host].clone();
        if !view.contains(&me) {
            self.fail(time, "V2", format!("n{host} installs {}, which does not contain it", view.id));
        }
        if let Some(stream) = self.streams.get_mut(&me)
            && hosts[host].site.is_some()
            && stream.current.is_none()
            && stream.installed.last() == Some(&view.id)
        {
            stream.current = Some(view.id.clone());
            return;
        }
        let last = self.incarnations.insert(me.id, view.id.incarnation);
        if last.is_some_and(|last| last >= view.id.incarnation) {
            self.fail(time, "V2", format!("n{host} installs {} after incarnation {last:?}", view.id));
        }
        self.check_transactional(time, host, view);
        self.check_history(time, host, hosts, view);
        self.check_graph(time, &hosts[host], view);
        let reader = self.streams.get_mut(&me).map(|stream| &mut stream.reader);
        if let Some(message) = reader.and_then(|reader| reader.follow(&hosts[host], view)) {
            self.fail(time, "M1", message);
        }
        self.installs.push(Install { host, size: view.members.len() });
        self.installed.insert(view.id.clone());
        self.sizes.entry(host).or_default().insert(view.members.len());
        if let Some(stream) = self.streams.get_mut(&me) {
            stream.installed.push(view.id.clone());
            stream.current = Some(view.id.clone());
        }
        debug_assert!(hosts[host].node.is_some());
    }

    /// Whether this is the latest start of its host.
    fn is_latest(&self, identity: &Identity) -> bool {
        self.host_numbers.get(&identity.name).is_some_and(|&number| self.identities[number] == *identity)
    }

    /// V3: no member is still in an earlier view when a member acts on the new view.
    fn check_transactional(&mut self, time: Time, host: usize, view: &ViewRecord) {
        for member in &view.members {
            let member_view = self.streams.get(&member.identity).and_then(|stream| stream.current.as_ref());
            if self.is_latest(&member.identity) && member_view.is_some_and(|current| *current < view.id) {
                let message =
                    format!("n{host} acts on {} while {:?} stands in {member_view:?}", view.id, member.identity);
                return self.fail(time, "V3", message);
            }
        }
    }

    /// V4: this host has already published each view that a member has installed, unless its bounded history had to
    /// drop the view.
    fn check_history(&mut self, time: Time, host: usize, hosts: &[Host], view: &ViewRecord) {
        let Some(mine) = self.streams.get(&self.identities[host]) else { return };
        for member in &view.members {
            let Some(theirs) = self.streams.get(&member.identity) else { continue };
            let earlier = theirs.installed.iter().filter(|id| **id < view.id);
            let history = hosts[host].node.as_ref().map(quorate_core::Node::history);
            let is_retained =
                |id: &&ViewId| !history.is_some_and(|known| known.is_known_or_dropped(id) && known.get(id).is_none());
            if let Some(missing) = earlier.into_iter().filter(is_retained).find(|id| !mine.seen.contains(*id)) {
                let message =
                    format!("n{host} installs {} without {missing}, which {:?} had", view.id, member.identity);
                return self.fail(time, "V4", message);
            }
        }
    }

    /// E1: all views that a node knows precede the view that it installs, or a cursor would not represent what its
    /// reader has seen. Views that the node knew before precede it as well.
    fn check_graph(&mut self, time: Time, host: &Host, view: &ViewRecord) {
        let Some(node) = &host.node else { return };
        let history = node.history();
        // A seat may be in a later view by the time it publishes this one.
        if host.site.is_some() && node.view().view.is_some_and(|current| current.id != view.id) {
            return;
        }
        let ancestors = history.ancestors(&view.id);
        if let Some(unrelated) = history.iter().find(|known| !ancestors.contains(&known.id)) {
            let message =
                format!("n{} installs {} and knows {}, which does not lead there", host.number, view.id, unrelated.id);
            self.fail(time, "E1", message);
        }
    }

    /// V3: a view is stable only when every member has it.
    fn on_stable(&mut self, time: Time, host: usize, hosts: &[Host], id: &ViewId) {
        let me = &self.identities[host];
        let known = self.views.range((id.clone(), NodeId::default())..).take_while(|((other, _), _)| other == id);
        let members = known.map(|(_, members)| members).find(|members| members.contains(me));
        for member in members.cloned().unwrap_or_default() {
            let running = self.is_latest(&member)
                && self.host_numbers.get(&member.name).is_some_and(|&number| hosts[number].node.is_some());
            let has_installed = self.streams.get(&member).is_some_and(|stream| stream.installed.contains(id));
            if running && !has_installed {
                return self.fail(time, "V3", format!("n{host} builds on {id}, which {member:?} has not installed"));
            }
        }
    }

    /// Checks that a link delivers each message exactly once and in order.
    pub fn on_delivery(&mut self, time: Time, me: &Identity, peer: &Identity, session: u64, seq: u64) {
        let last = self.link_seqs.entry((me.clone(), peer.clone(), session)).or_default();
        if seq == *last + 1 {
            *last = seq;
            return;
        }
        let message = format!("{me:?} is given message {seq} of {peer:?} after {last}");
        self.fail(time, "link", message);
    }

    /// Checks a node's report that it has gained or lost quorum. Epochs rise (Q2). Each awake node that had quorum for
    /// another view has already reported its loss (Q3).
    fn on_quorum(&mut self, time: Time, host: usize, hosts: &[Host], granted: Option<&(Epoch, ViewId)>) {
        self.published_quorum[host] = granted.cloned();
        let Some((epoch, view)) = granted else { return };
        let highest = self.epochs.last_key_value().map(|(highest, _)| *highest);
        let known = self.epochs.entry(*epoch).or_insert_with(|| view.clone());
        if known != view {
            let message = format!("n{host} has epoch {epoch} for {view}, others for {known}");
            return self.fail(time, "Q2", message);
        }
        if highest.is_some_and(|highest| highest > *epoch)
            && !self.published_quorum.iter().flatten().any(|(published, _)| published == epoch)
        {
            return self.fail(time, "Q2", format!("n{host} is granted epoch {epoch} after {highest:?}"));
        }
        let awake = |other: &usize| hosts[*other].is_awake() && hosts[*other].backlog.is_empty();
        // A node that has stopped in favour of the next grant is about to get it, and does not act meanwhile.
        let renews = |other: usize| {
            let lack = hosts[other].node.as_ref().and_then(|node| node.quorum_status(hosts[other].now(time)).lack);
            lack == Some(NoQuorumReason::Renewing)
        };
        let differs = |other: &usize| {
            self.published_quorum[*other].as_ref().is_some_and(|(_, published)| published != view) && !renews(*other)
        };
        if let Some(loser) = (0..hosts.len()).find(|other| awake(other) && differs(other)) {
            let message = format!(
                "n{host} is granted {view} while n{loser} was not told that it lost {:?}",
                self.published_quorum[loser]
            );
            self.fail(time, "Q3", message);
        }
    }

    /// After every event: all nodes that would report quorum have it for the same view (Q1).
    pub fn check_quorum(&mut self, time: Time, hosts: &[Host]) {
        let mut first: Option<(usize, ViewId)> = None;
        for host in hosts.iter().filter(|host| host.paused.is_none()) {
            let Some((epoch, view, _)) = host.node.as_ref().and_then(|node| node.granted(host.now(time))) else {
                continue;
            };
            match &first {
                Some((other, known)) if known != view => {
                    let message =
                        format!("n{} has quorum for {view}, epoch {epoch}, and n{other} for {known}", host.number);
                    return self.fail(time, "Q1", message);
                }
                _ => first = Some((host.number, view.clone())),
            }
        }
        if let Some((host, view)) = first {
            self.check_promises(time, hosts, host, &view);
        }
    }

    /// After every event: a node that is together with a majority has quorum without a gap (Q4).
    pub fn gaps(&mut self, time: Time, hosts: &[Host], network: &Network) {
        if let Some(message) = self.gaps.check(time, hosts, network) {
            self.fail(time, "Q4", message);
        }
    }

    /// Ten times a second: a node outside the views of all others has no quorum.
    pub fn outsiders(&mut self, time: Time, hosts: &[Host]) {
        if let Some(message) = self.outsiders.check(time, hosts) {
            self.fail(time, "outsider", message);
        }
    }

    /// After every event: L1, nothing grows without limit.
    pub fn check_limits(&mut self, time: Time, host: &Host) {
        let Some(node) = &host.node else { return };
        let limits = [
            ("channels", 4096),
            ("targets", 16_384),
            ("links", 4096),
            ("reports", 2048),
            ("requests", 1024),
            ("clocks", 4096),
        ];
        for ((name, size), (_, limit)) in node.table_sizes().into_iter().zip(limits) {
            if size > limit {
                self.fail(time, "L1", format!("n{} holds {size} {name}", host.number));
            }
        }
        if node.history().len() > host.max_history {
            self.fail(time, "L1", format!("n{} keeps {} views", host.number, node.history().len()));
        }
    }

    /// Resumes a client on a host from its cursor, and checks the result (E1).
    pub fn resume_reader(&mut self, time: Time, reader: &mut ViewReader, host: &Host) {
        let Some(node) = &host.node else { return };
        let (history, view) = (node.history(), node.view().view);
        let Some(view) = view else { return };
        match reader.cursor.as_ref().map(|cursor| history.resume(cursor)) {
            Some(Resume::Views(views)) => {
                reader.resumed += 1;
                for view in views {
                    if !reader.seen.insert(view.id.clone()) {
                        self.fail(time, "E1", format!("a reader is shown {} twice, at n{}", view.id, host.number));
                    }
                }
                if let Some(gap) = history.iter().find(|known| !reader.seen.contains(&known.id)) {
                    self.fail(time, "E1", format!("a reader was never shown {}, at n{}", gap.id, host.number));
                }
            }
            Some(Resume::Dropped) | None => reader.seen = history.iter().map(|known| known.id.clone()).collect(),
        }
        reader.cursor = Some(view.id.clone());
        if let Some(message) = reader.members.follow(host, &view) {
            self.fail(time, "M1", message);
        }
    }
}
