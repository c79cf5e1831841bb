//! Events and effects of a node.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use crate::{
    coordination::{Patience, Reply, Update},
    quorum::{
        Lack, NotRefounded, Unanswered,
        consensus::{Fact, Order},
    },
    recovery::{self, About, Call, Directive, FenceFact, NotDirected, ProcessFact, ProcessOrder, TicketRights},
    types::{
        Address, ClusterUid, ConnId, Duration, Epoch, Features, Identity, Incarnation, Instant, Loss, Network,
        NodeName, ViewId, ViewRecord,
    },
    wire::{Eviction, Frame, Phase, Refusal, Request},
};

/// Data that must survive a power failure. It is written as a whole.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Durable {
    /// Highest incarnation ever promised. It rises before anything relies on it (V2).
    pub promised: Incarnation,
    /// Evictions and their liftings.
    pub evictions: Vec<Eviction>,
    /// The cluster this node has become part of.
    pub cluster: Option<ClusterUid>,
    /// The features that this cluster uses. An agent that lacks one must not use this node's data.
    pub features_used: Features,
}

/// An event for the node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The node starts. Comes first and once.
    Start,
    /// A peer opened connection `conn` to the listener of `network`.
    Accepted {
        /// The connection; odd numbers.
        conn: ConnId,
        /// The listener's network.
        network: Network,
        /// The source of the address, as text.
        remote: Address,
    },
    /// A dialled connection is open.
    Connected {
        /// The connection.
        conn: ConnId,
    },
    /// A dialled connection could not be opened.
    DialFailed {
        /// The connection.
        conn: ConnId,
        /// Refused or unreachable.
        loss: Loss,
    },
    /// A connection ended without the node's doing.
    Closed {
        /// The connection.
        conn: ConnId,
        /// How it was lost.
        loss: Loss,
    },
    /// A frame came in.
    Frame {
        /// The connection.
        conn: ConnId,
        /// The frame.
        frame: Frame,
    },
    /// A timer that was armed is due. Early, late and double ones do no harm.
    Timer(Timer),
    /// The write with this number is durable, and so are all before it.
    Persisted {
        /// Number of the write.
        number: u64,
    },
    /// New addresses from a source of discovery. They replace its earlier ones.
    Discovered {
        /// Name of the source.
        source: String,
        /// All it knows now.
        addresses: Vec<Address>,
    },
    /// These networks of the node have no carrier, or no interface has their address; all others have.
    Carrier {
        /// All of them.
        dead: BTreeSet<Network>,
    },
    /// A caller makes a request.
    Command(Command),
    /// Something happened in the consensus library.
    Consensus(Fact),
    /// Something happened to an instance's processes.
    Process(ProcessFact),
}

/// A request from an operator or a program.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// Leave the cluster, then stop.
    Leave,
    /// Evict a node.
    Evict {
        /// The node.
        name: NodeName,
        /// The reason as text.
        reason: String,
        /// Comes back in the [`Outcome`].
        ticket: u64,
    },
    /// Lift an eviction.
    Readmit {
        /// The node.
        name: NodeName,
        /// Comes back in the [`Outcome`].
        ticket: u64,
    },
    /// After a disaster: create a new cluster from the data of this node, with the members of its view.
    Refound {
        /// Comes back in the [`Outcome`].
        ticket: u64,
    },
    /// Something about sessions, names or barriers; answered by [`Effect::Coordinated`].
    Coordinate {
        /// Comes back with each reply.
        ticket: u64,
        /// The request.
        request: Request,
        /// When the last reply is due.
        patience: Patience,
    },
    /// The caller has stopped waiting.
    Forget {
        /// Of the request.
        ticket: u64,
    },
    /// A participant joins recovery. It receives orders by [`Effect::Call`].
    Join {
        /// Tells the programs of this node apart.
        id: u64,
        /// Its properties.
        about: About,
    },
    /// A participant has completed its order.
    Acknowledge {
        /// The program.
        id: u64,
        /// The grant by which it was asked.
        epoch: Epoch,
        /// The phase.
        phase: Phase,
    },
    /// A participant leaves recovery.
    Part {
        /// The program.
        id: u64,
    },
    /// Have something done by recovery, here, where it is led; answered by [`Effect::Directed`].
    Direct {
        /// Comes back with the outcome.
        ticket: u64,
        /// The directive.
        directive: Directive,
    },
    /// The seat on this node has these rights from the cluster above, and no others.
    Tickets(TicketRights),
    /// The site of this seat has this state.
    Site(crate::wire::SiteState),
    /// A result of fencing work.
    Fencing(FenceFact),
    /// Carry a request to another node; answered by [`Effect::Answered`].
    Ask {
        /// Comes back with the answer.
        ticket: u64,
        /// The receiver; the leader of the log if none is given.
        to: Option<NodeName>,
        /// The request.
        body: Vec<u8>,
    },
    /// Return the answer to a request from [`Effect::Serve`].
    Answer {
        /// The node that asked.
        to: NodeName,
        /// Number of the request.
        number: u64,
        /// The answer.
        body: Vec<u8>,
    },
}

/// The result of a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It is done and durable.
    Done,
    /// The node is evicted already, or is not.
    WrongState,
    /// A node cannot evict itself: it leaves.
    Myself,
    /// Too many evictions are kept.
    TooMany,
    /// This node is moving to a new cluster. The move is done when this is its cluster.
    Refounded(ClusterUid),
    /// It is not.
    NotRefounded(NotRefounded),
}

/// A timer. Its data tells whether it still matters when it is due; none is ever cancelled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Timer {
    /// Time for heartbeats and everything that goes with them.
    Beat,
    /// Time at which a channel has been silent for too long, unless it is heard of before.
    Silence,
    /// Time to send collected news, and to recompute the map.
    Batch,
    /// Time to look at a transition again; only the token armed last counts.
    Transition(u64),
    /// A leaving node has waited long enough.
    Leave,
    /// Time to look at leases and claims.
    Quorum,
    /// Time to send updates to non-voters.
    Round,
}

/// Effects, to be executed in order. A `Persist` comes before everything that relies on it, and such effects wait for
/// [`Event::Persisted`].
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// Open a connection.
    Dial {
        /// Number of the connection; even.
        conn: ConnId,
        /// Where to.
        address: Address,
    },
    /// Send a frame. When the connection's queue is full, close it and say [`Loss::Overflow`].
    Send {
        /// The connection.
        conn: ConnId,
        /// The frame.
        frame: Frame,
    },
    /// Close a connection after all sent frames. No event follows.
    Close {
        /// The connection.
        conn: ConnId,
    },
    /// Send [`Event::Timer`] at this time.
    Arm {
        /// The timer.
        timer: Timer,
        /// The time.
        at: Instant,
    },
    /// Make this durable, in order, then send [`Event::Persisted`].
    Persist {
        /// Number of the write, rising.
        number: u64,
        /// The data.
        durable: Durable,
    },
    /// Publish an update to watchers.
    Publish(Publication),
    /// Write a line into the log.
    Note(Note),
    /// A command is done.
    Reply {
        /// The command's ticket.
        ticket: u64,
        /// The result.
        outcome: Outcome,
    },
    /// Have the consensus library do this.
    Consensus(Order),
    /// Serve a request: this node leads the log, or is thought to.
    Serve {
        /// The node that asks.
        from: NodeName,
        /// Goes back with the answer.
        number: u64,
        /// The request.
        body: Vec<u8>,
    },
    /// The leader has answered a request, or will not answer it.
    Answered {
        /// Of the request.
        ticket: u64,
        /// The answer.
        answer: Result<Vec<u8>, Unanswered>,
    },
    /// A reply to a request about sessions, names or barriers.
    Coordinated {
        /// Of the request.
        ticket: u64,
        /// The reply.
        reply: Reply,
        /// Whether nothing more follows: the request need not be forgotten.
        last: bool,
    },
    /// Deal with an instance's processes.
    Process(ProcessOrder),
    /// Tell a program that takes part in recovery.
    Call {
        /// The program.
        id: u64,
        /// The order.
        call: Call,
    },
    /// The result of a directive.
    Directed {
        /// Of the directive.
        ticket: u64,
        /// Whether it is followed.
        outcome: Result<(), NotDirected>,
    },
    /// The cluster uses these features, which this node does not support. The agent must stop.
    Unsupported(Features),
    /// A forced cluster has replaced the cluster of this node. The agent must stop, and not serve its data again (D4).
    Superseded,
    /// The data folder is older than its node in a cluster with quorum. The agent must stop, and start with a new
    /// folder.
    Outdated {
        /// The newest start that is known.
        newest: u64,
    },
    /// The node has left: stop. No further event is needed.
    Departed {
        /// Whether the others agreed in time.
        confirmed: bool,
    },
}

/// An update for watchers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Publication {
    /// The node left its view (V3).
    TransitionStarted {
        /// The view that was left.
        left: Option<ViewId>,
        /// The controller, if known.
        controller: Option<NodeName>,
        /// The reason as text.
        summary: String,
    },
    /// A view was installed, or became known without having been installed here (V4).
    View {
        /// The view.
        view: Arc<ViewRecord>,
        /// Whether it was installed here, now. False for all that is learned of earlier views.
        installed: bool,
    },
    /// Every member has installed the view.
    Stable {
        /// The view.
        id: ViewId,
        /// Time of the second phase; the controller tells it.
        install: Option<Duration>,
    },
    /// The node gained or lost quorum.
    Quorum {
        /// Under this epoch, for this view.
        granted: Option<(Epoch, ViewId)>,
        /// Why not.
        lack: Option<Lack>,
    },
    /// Sessions, names or barriers changed, for good.
    Coordination(Update),
    /// An instance of this node or the stage of recovery changed.
    Recovery(recovery::News),
    /// The status of a node or a link has changed.
    NodeChanged {
        /// The node.
        name: NodeName,
    },
}

/// A message for the log file.
#[derive(Clone, PartialEq, Debug)]
pub enum Note {
    /// An unknown node answers at an address that a member once had. It is not let in.
    Stranger {
        /// The name that it gave.
        peer: NodeName,
        /// The address.
        remote: Address,
    },
    /// A channel is up.
    ChannelUp {
        /// The peer.
        peer: Identity,
        /// Network, or the relaying neighbour.
        path: String,
    },
    /// A channel is down.
    ChannelDown {
        /// The peer.
        peer: Identity,
        /// Network, or the relaying neighbour.
        path: String,
        /// How it was lost.
        loss: Loss,
        /// How long it must stay good before it counts again.
        hold: Duration,
    },
    /// A link is up.
    LinkUp {
        /// The peer.
        peer: Identity,
    },
    /// A link is down.
    LinkDown {
        /// The peer.
        peer: Identity,
        /// How it was lost.
        loss: Loss,
    },
    /// The node refused a peer.
    Refused {
        /// The identity that it sent.
        peer: Option<NodeName>,
        /// From where.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// A peer refused the node.
    RefusedBy {
        /// From where, when dialled.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// The node's own timers ran late: it widens its limits.
    Distrust {
        /// How late.
        late: Duration,
        /// 0 to 8; limits are multiplied by one more.
        level: u32,
    },
    /// Answers of a peer take longer than leases allow.
    Far {
        /// The peer.
        peer: NodeName,
        /// How long a round trip takes.
        rtt: Duration,
        /// How long leases should be.
        lease: Duration,
    },
    /// The proposed map differs from the view, and is settling.
    MapChanged {
        /// Members of the map.
        members: Vec<NodeName>,
    },
    /// A transition was given up.
    TransitionGivenUp {
        /// The proposed view.
        id: ViewId,
        /// The reason as text.
        why: String,
    },
    /// A peer sent something that makes no sense; it was dropped.
    Nonsense {
        /// The connection.
        conn: ConnId,
        /// A description as text.
        what: &'static str,
    },
    /// A link delivered a message. The simulator checks that each message arrives once and in order.
    Delivered {
        /// The sender.
        peer: Identity,
        /// Session of the sender.
        session: u64,
        /// Number of the message.
        seq: u64,
    },
    /// A limit was reached. Anything beyond it was dropped.
    LimitReached {
        /// The name of the limit.
        what: &'static str,
        /// Its value.
        limit: usize,
    },
}
