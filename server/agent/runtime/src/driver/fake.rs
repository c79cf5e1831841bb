//! A fake driver without a core, for tests of code that uses a [`Handle`]. The test decides what it publishes.

#![allow(clippy::unwrap_used)]

use std::sync::{Arc, Mutex};

use quorate_core::{
    Outcome, Publication, Readiness,
    status::{MembershipState, NodeStatus, ViewState, ViewStatus},
    types::{
        Boot, Cause, CauseKind, Duration, Features, History, Identity, Incarnation, Member, NodeId, NodeName, ViewId,
        ViewRecord, WallTime,
    },
};
use tokio::sync::{mpsc, watch};

use super::{
    cluster_event::QuorumState,
    coordination::CommitPosition,
    events::EventLog,
    handle::{Departure, Handle, HandleError, Request},
};

/// A driver that a test controls.
#[derive(Debug)]
pub struct FakeDriver {
    state: Arc<Mutex<State>>,
    view: watch::Sender<ViewStatus>,
    /// Keeps the channel open, so that callers that wait for a copy of the log continue to wait.
    _committed: watch::Sender<CommitPosition>,
    /// Sets the readiness that the handle reports.
    pub readiness: watch::Sender<Readiness>,
    /// The handle for the code under test.
    pub handle: Handle,
}

#[derive(Debug)]
struct State {
    log: EventLog,
    history: History,
    nodes: Vec<NodeStatus>,
    status: ViewStatus,
    fetches: usize,
}

/// Returns the node name with this text.
pub fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

/// Returns a fixed identity for a node name.
pub fn identity(text: &str) -> Identity {
    Identity { name: name(text), id: NodeId([1; 16]), boot: Boot { count: 1, id: [2; 16] } }
}

/// Returns the view id with this incarnation.
pub fn view_id(incarnation: u64) -> ViewId {
    ViewId { incarnation: Incarnation(incarnation), controller: name("n1") }
}

/// Returns a view with these members and parent incarnations.
pub fn view(incarnation: u64, members: &[&str], parents: &[u64]) -> Arc<ViewRecord> {
    let member = |text: &&str| Member::new(identity(text), Incarnation(1));
    let cause = Cause { kind: CauseKind::Joined, name: name("n2"), sightings: vec![], detail: String::new() };
    Arc::new(ViewRecord {
        id: view_id(incarnation),
        members: members.iter().map(member).collect(),
        parents: parents.iter().map(|n| view_id(*n)).collect(),
        causes: vec![cause],
        committed: WallTime(1000 * incarnation),
        settle: Duration::from_millis(50),
        prepare: Duration::from_millis(1),
        attempts: 1,
    })
}

/// Returns the status of a node in this state.
pub fn node(text: &str, membership: MembershipState) -> NodeStatus {
    NodeStatus {
        name: name(text),
        identity: Some(identity(text)),
        membership,
        endpoints: vec![],
        link: None,
        since: Some(Incarnation(1)),
        view: None,
        distrust: false,
        profile: Arc::default(),
        suffrage: quorate_core::types::Suffrage::default(),
    }
}

impl FakeDriver {
    /// Creates a fake of node `n1` that keeps 16 views and `buffer` events.
    pub fn new(buffer: usize) -> Self {
        let status = ViewStatus { view: None, state: ViewState::Forming };
        let (sender, requests) = mpsc::channel(16);
        let (view, departure) = (watch::Sender::new(status.clone()), watch::Sender::new(Departure::Staying));
        let (readiness, committed) =
            (watch::Sender::new(Readiness::default()), watch::Sender::new(CommitPosition::default()));
        let state = Arc::new(Mutex::new(State {
            log: EventLog::new(buffer),
            history: History::new(16),
            nodes: vec![node("n1", MembershipState::Member)],
            status,
            fetches: 0,
        }));
        let handle = Handle {
            requests: sender,
            notices: <_>::default(),
            view: view.subscribe(),
            departure: departure.subscribe(),
            quorum: watch::channel(QuorumState::default()).1,
            readiness: readiness.subscribe(),
            cluster: watch::channel(None).1,
            features: watch::channel(Features::known()).1,
            committed: committed.subscribe(),
            primary_lease: watch::channel(None).1,
            next_request_id: Arc::default(),
            cancellations: mpsc::unbounded_channel().0,
            values: None,
            rules: watch::channel(<_>::default()).1,
            rules_revision: watch::channel(0).1,
            recovery: watch::channel(None).1,
        };
        tokio::spawn(serve(Arc::clone(&state), requests, departure));
        Self { state, view, _committed: committed, readiness, handle }
    }

    /// Publishes an event, and updates the state to match.
    pub fn publish(&self, publication: Publication) {
        let mut state = self.state.lock().unwrap();
        let State { log, history, status, .. } = &mut *state;
        match &publication {
            Publication::View { view, installed, .. } => {
                history.insert(Arc::clone(view));
                if *installed {
                    *status = ViewStatus { view: Some(Arc::clone(view)), state: ViewState::Installed };
                }
            }
            Publication::TransitionStarted { .. } => status.state = ViewState::Transition,
            Publication::Stable { .. } => status.state = ViewState::Stable,
            Publication::Quorum { .. }
            | Publication::Coordination(_)
            | Publication::Recovery(_)
            | Publication::NodeChanged { .. } => {}
        }
        log.publish(publication, WallTime(7), history);
        self.view.send_replace(status.clone());
    }

    /// Installs a view of these members.
    pub fn install(&self, incarnation: u64, members: &[&str], parents: &[u64]) {
        self.publish(Publication::View { view: view(incarnation, members, parents), installed: true });
    }

    /// Learns of a view that this node did not install.
    pub fn learn(&self, incarnation: u64, members: &[&str], parents: &[u64]) {
        self.publish(Publication::View { view: view(incarnation, members, parents), installed: false });
    }

    /// Marks the view as stable.
    pub fn stabilise(&self, incarnation: u64) {
        self.publish(Publication::Stable { id: view_id(incarnation), install: Some(Duration::from_millis(2)) });
    }

    /// Starts a transition out of the view `left`.
    pub fn transition(&self, left: u64) {
        let summary = "n2 was lost".to_owned();
        self.publish(Publication::TransitionStarted { left: Some(view_id(left)), controller: None, summary });
    }

    /// Sets the status of a node, and publishes the change. `None` removes the node.
    pub fn set_node(&self, text: &str, membership: Option<MembershipState>) {
        let mut state = self.state.lock().unwrap();
        state.nodes.retain(|node| node.name != name(text));
        state.nodes.extend(membership.map(|membership| node(text, membership)));
        drop(state);
        self.publish(Publication::NodeChanged { name: name(text) });
    }

    /// Returns how many times nodes were fetched by name.
    pub fn fetches(&self) -> usize {
        self.state.lock().unwrap().fetches
    }
}

async fn serve(state: Arc<Mutex<State>>, mut requests: mpsc::Receiver<Request>, departure: watch::Sender<Departure>) {
    while let Some(request) = requests.recv().await {
        let mut state = state.lock().unwrap();
        match request {
            Request::Database { .. }
            | Request::Form
            | Request::PromiseQuorum { .. }
            | Request::Refound { .. }
            | Request::Coordinate { .. }
            | Request::Register { .. }
            | Request::Acknowledge { .. }
            | Request::Unregister { .. }
            | Request::Tickets(_)
            | Request::Site(_)
            | Request::Disk { .. }
            | Request::Inspect(_) => unreachable!("nothing of quorum is faked"),
            // There is no leader.
            Request::Send { .. } => {}
            Request::Nodes { names: None, reply } => drop(reply.send(state.nodes.clone())),
            Request::Nodes { names: Some(names), reply } => {
                state.fetches += 1;
                let known = state.nodes.iter().filter(|node| names.contains(&node.name));
                let _ = reply.send(known.cloned().collect());
            }
            Request::Distrust { reply } => drop(reply.send(0)),
            Request::History { cursor, reply } => drop(reply.send(state.log.list(cursor, &state.history))),
            Request::Subscribe { cursor, reply } => {
                let _ = reply.send(state.log.subscribe(cursor, state.status.clone(), &state.history));
            }
            Request::Leave => drop(departure.send_replace(Departure::Departed(super::handle::DepartureResult {
                confirmed: true,
                failed_stops: 0,
            }))),
            Request::Evict { name, reply, .. } => drop(reply.send(outcome(&name))),
            Request::Readmit { name, reply } => drop(reply.send(outcome(&name))),
        }
    }
}

/// Returns the canned outcome for a node name.
fn outcome(name: &NodeName) -> Result<Outcome, HandleError> {
    match name.as_str() {
        "n1" => Ok(Outcome::SelfEviction),
        "evicted" => Ok(Outcome::WrongState),
        "many" => Ok(Outcome::TooMany),
        "busy" => Err(HandleError::Busy { limit: 1 }),
        _ => Ok(Outcome::Done),
    }
}
