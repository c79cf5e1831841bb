//! The interface of the core: the events that a node handles, and the effects that it returns.
//! A *grant* gives quorum to one view. A *seat* is a node that represents a cluster (*site*) in a cluster of clusters.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use crate::{
    coordination::{Reply, Update, WaitUntil},
    quorum::{
        DeliveryError, NoQuorumReason, NotRefounded,
        consensus::{Fact, Order},
    },
    recovery::{
        self, Directive, DirectiveError, FenceEvent, ParticipantCall, ParticipantSpec, ProcessEvent, ProcessOrder,
        TicketRights,
    },
    types::{
        Address, ClusterUid, ConnId, DiskFault, Duration, Epoch, Features, Identity, Incarnation, Instant, Loss,
        Network, NodeName, ViewId, ViewRecord,
    },
    wire::{Eviction, Frame, Phase, Refusal, Request},
};

/// Data that must survive a power failure. It is written as a whole.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DurableState {
    /// Highest incarnation ever promised. It rises before anything relies on it (V2).
    pub promised: Incarnation,
    /// Evictions and readmissions.
    pub evictions: Vec<Eviction>,
    /// The cluster this node has become part of.
    pub cluster: Option<ClusterUid>,
    /// The features that this cluster uses. An agent that lacks one must not use this node's data.
    pub features_used: Features,
    /// Index of the log entry with the last voters that this node received before it lost its vote; 0 for none. While its
    /// log has no later voters, its copy of the database is outdated.
    pub outdated_voters_index: u64,
    /// Whether this node may have given the long votes of a large cluster. Each later start waits for these to expire (Q1).
    pub had_long_votes: bool,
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
        /// The source address, as text.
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
    /// A connection ended, and this node did not close it.
    Closed {
        /// The connection.
        conn: ConnId,
        /// Cause of the loss.
        loss: Loss,
    },
    /// A frame came in.
    Frame {
        /// The connection.
        conn: ConnId,
        /// The frame.
        frame: Frame,
    },
    /// An armed timer is due. Early, late and duplicate timer events do no harm.
    Timer(Timer),
    /// The write with this number is durable, and so are all earlier writes.
    Persisted {
        /// Number of the write.
        number: u64,
    },
    /// New addresses from a source of discovery. They replace the source's earlier addresses.
    Discovered {
        /// Name of the source.
        source: String,
        /// All current addresses of the source.
        addresses: Vec<Address>,
    },
    /// These networks of the node have no carrier, or no interface has their address. All other networks work.
    Carrier {
        /// The full set of such networks.
        dead: BTreeSet<Network>,
    },
    /// The result of a check of the disk.
    Disk {
        /// The fault for which it was checked.
        fault: DiskFault,
        /// Whether it has that fault.
        is_present: bool,
    },
    /// A caller makes a request.
    Command(Command),
    /// A report from the consensus library.
    Consensus(Fact),
    /// A report about an instance's processes.
    Process(ProcessEvent),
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
        caller_id: u64,
    },
    /// Lift an eviction.
    Readmit {
        /// The node.
        name: NodeName,
        /// Comes back in the [`Outcome`].
        caller_id: u64,
    },
    /// Form the cluster for the first time, as soon as enough nodes have met.
    Form,
    /// After a disaster: create a new cluster from the data of this node, with the members of its view.
    Refound {
        /// Comes back in the [`Outcome`].
        caller_id: u64,
    },
    /// A request about sessions, names or barriers; answered by [`Effect::CoordinationReply`].
    Coordinate {
        /// Comes back with each reply.
        caller_id: u64,
        /// The request.
        request: Request,
        /// Selects the last reply that the caller waits for.
        wait_for: WaitUntil,
    },
    /// The caller has stopped waiting.
    Cancel {
        /// Id of the request.
        caller_id: u64,
    },
    /// A participant joins recovery. It receives orders by [`Effect::Call`].
    Register {
        /// Identifies the program on this node.
        id: u64,
        /// Its properties.
        spec: ParticipantSpec,
    },
    /// A participant has completed its order.
    Acknowledge {
        /// The program.
        id: u64,
        /// The grant under which the order was given.
        epoch: Epoch,
        /// The phase.
        phase: Phase,
    },
    /// A participant leaves recovery.
    Unregister {
        /// The program.
        id: u64,
    },
    /// Give recovery a directive, at the node that leads it; answered by [`Effect::DirectiveResult`].
    Direct {
        /// Comes back with the outcome.
        caller_id: u64,
        /// The directive.
        directive: Directive,
    },
    /// This site holds these tickets, and no others. A ticket is the right to run a group of services in one site.
    Tickets(TicketRights),
    /// For a seat: the state of the services in its site.
    Site(crate::wire::SiteState),
    /// A result of fencing work.
    Fencing(FenceEvent),
    /// Carry a request to another node; answered by [`Effect::Response`].
    SendRequest {
        /// Comes back with the answer.
        caller_id: u64,
        /// The receiver; the leader of the log if none is given.
        to: Option<NodeName>,
        /// The request.
        body: Vec<u8>,
    },
    /// Return the answer to a request from [`Effect::Serve`].
    SendResponse {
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
    /// The node is already in the requested state: evicted, or not evicted.
    WrongState,
    /// A node cannot evict itself. It must leave instead.
    SelfEviction,
    /// Too many evictions are stored.
    TooMany,
    /// This node is moving to the new cluster with this uid. The move is done when the node reports this uid.
    Refounded(ClusterUid),
    /// No new cluster was created, for this reason.
    NotRefounded(NotRefounded),
}

/// A timer. Timers are never cancelled: the data of a due timer shows whether it still matters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Timer {
    /// Time for heartbeats and the other periodic work.
    Heartbeat,
    /// The silence timeout of a channel expires, unless an answer arrives first.
    Silence,
    /// Time to send the collected updates, and to recompute the map.
    Batch,
    /// Time to check a transition again; only the token armed last counts.
    Transition(u64),
    /// A leaving node has waited long enough.
    Leave,
    /// Time to check the deadlines of quorum, such as leases.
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
        /// The address to dial.
        address: Address,
    },
    /// Send a frame. When the connection's queue is full, close the connection and report [`Loss::Overflow`].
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
        durable: DurableState,
    },
    /// Publish an update to watchers.
    Publish(Publication),
    /// Write a line into the log.
    Log(LogEvent),
    /// A command is done.
    Reply {
        /// Id of the command.
        caller_id: u64,
        /// The result.
        outcome: Outcome,
    },
    /// Pass this order to the consensus library.
    Consensus(Order),
    /// Serve a request: this node leads the log, or is thought to.
    Serve {
        /// The node that asks.
        from: NodeName,
        /// Number to return with the answer.
        number: u64,
        /// The request.
        body: Vec<u8>,
    },
    /// The leader has answered a request, or will not answer it.
    Response {
        /// Id of the request.
        caller_id: u64,
        /// The answer.
        result: Result<Vec<u8>, DeliveryError>,
    },
    /// A reply to a request about sessions, names or barriers.
    CoordinationReply {
        /// Id of the request.
        caller_id: u64,
        /// The reply.
        reply: Reply,
        /// Whether this is the last reply. If so, no [`Command::Cancel`] is needed.
        last: bool,
    },
    /// Execute an order about an instance's processes.
    Process(ProcessOrder),
    /// Send an order to a program that takes part in recovery.
    Call {
        /// The program.
        id: u64,
        /// The order.
        call: ParticipantCall,
    },
    /// The result of a directive.
    DirectiveResult {
        /// Id of the directive.
        caller_id: u64,
        /// Whether the directive was accepted.
        outcome: Result<(), DirectiveError>,
    },
    /// The cluster uses these features, which this node does not support. The agent must stop.
    Unsupported(Features),
    /// A forced cluster has replaced the cluster of this node. The agent must stop, and not serve its data again (D4).
    Superseded,
    /// The data folder is an old copy: a cluster with quorum knows a later boot of this node. The agent must stop, and
    /// start with a new folder.
    Outdated {
        /// The highest boot count that the cluster knows.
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
        /// Whether the view was just installed here. False for earlier views that the node only learned of.
        installed: bool,
    },
    /// Every member has installed the view.
    Stable {
        /// The view.
        id: ViewId,
        /// Duration of the second phase, as the controller reports it.
        install: Option<Duration>,
    },
    /// The node gained or lost quorum.
    Quorum {
        /// The epoch and the view of the grant; none without quorum.
        granted: Option<(Epoch, ViewId)>,
        /// The reason why there is no quorum.
        lack: Option<NoQuorumReason>,
    },
    /// Committed changes of sessions, names or barriers.
    Coordination(Update),
    /// An instance of this node or the stage of recovery changed.
    Recovery(recovery::RecoveryUpdate),
    /// The status of a node or a link has changed.
    NodeChanged {
        /// The node.
        name: NodeName,
    },
}

/// A message for the log file.
#[derive(Clone, PartialEq, Debug)]
pub enum LogEvent {
    /// An unknown node answers at an address that a member once had. It is not admitted.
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
        /// Cause of the loss.
        loss: Loss,
        /// Time for which the channel must stay good before it is trusted again.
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
        /// Cause of the loss.
        loss: Loss,
    },
    /// The node refused a peer.
    Refused {
        /// The identity that it sent.
        peer: Option<NodeName>,
        /// The remote address.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// A peer refused the node.
    RefusedBy {
        /// The remote address, if it was dialled.
        remote: Option<Address>,
        /// The reason.
        reason: Refusal,
        /// The reason as text.
        text: String,
    },
    /// The node's own timers ran late, so it extends its timeouts.
    Distrust {
        /// The delay.
        late: Duration,
        /// The score, 0 to 8. Timeouts are multiplied by the score plus one.
        level: u32,
    },
    /// The round trip to a peer takes longer than leases allow.
    SlowPeer {
        /// The peer.
        peer: NodeName,
        /// The round-trip time.
        rtt: Duration,
        /// The lease length that this peer would need.
        lease: Duration,
    },
    /// The proposed map differs from the view, and is settling.
    MapChanged {
        /// Members of the map.
        members: Vec<NodeName>,
    },
    /// A transition was aborted.
    TransitionGivenUp {
        /// The proposed view.
        id: ViewId,
        /// The reason as text.
        why: String,
    },
    /// A peer sent an invalid message, which was dropped.
    InvalidMessage {
        /// The connection.
        conn: ConnId,
        /// A description as text.
        description: &'static str,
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
        name: &'static str,
        /// Its value.
        limit: usize,
    },
}
