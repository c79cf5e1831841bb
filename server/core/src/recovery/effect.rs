//! Effects of recovery, and reports of processes and participants. A *runner* is the parent process of an instance. A
//! *probe* checks whether a resource, such as a mount, is already active on this node; a copy that it finds is a
//! *stray*.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};

use crate::{
    types::{Duration, Epoch, NodeName, ServiceName, Slot, Token, service::Service},
    wire::{Act, Phase, RecoveryMessage, Request, Stage, UnitReport},
};

/// An effect of recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send a message to a peer.
    Send {
        /// The peer.
        peer: NodeName,
        /// The message.
        message: RecoveryMessage,
    },
    /// Send a request of this node itself to the coordination layer.
    Request {
        /// Request id, returned with each reply.
        request_id: u64,
        /// The request.
        request: Request,
        /// Whether to also report the end of the session or name that the request acquires.
        until_end: bool,
    },
    /// Execute an order for the processes of an instance.
    Order(ProcessOrder),
    /// Send an order to a participant.
    CallParticipant {
        /// The participant.
        id: u64,
        /// The order.
        call: ParticipantCall,
    },
    /// Publish an update to watchers.
    Publish(RecoveryUpdate),
}

/// An order for an instance's processes. Each start of an instance is a run, and orders for earlier runs are void.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessOrder {
    /// Start the instance. It may run for as long as [`Recovery::rights`](super::Recovery::rights) says.
    Launch {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service definition, which says how to run it.
        service: Arc<Service>,
        /// Counter of the restarts that operators have requested.
        generation: u64,
        /// The level of the service.
        level: u32,
        /// The fencing token of the instance, if it needs a token.
        token: Option<Token>,
        /// The grant.
        epoch: Epoch,
        /// Whether the service requires fencing, by its own definition or by its group.
        requires_fencing: bool,
        /// For a service with a promoted role: the nodes that have the role now.
        promoted: BTreeSet<NodeName>,
    },
    /// Tell a replica of a promotion. [`ProcessEventKind::Notified`] must follow, whatever the result.
    Notify {
        /// The replica.
        slot: Slot,
        /// The run.
        run: u64,
        /// The content.
        notification: Notification,
    },
    /// Cut a notification short that announces a node which has lost its role. It still ends with `Notified`.
    CancelNotification {
        /// The replica.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// Demote a replica that is promoted although its node lacks the role (P6).
    Demote {
        /// The replica.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// Check whether the resource of a service runs on this node. The result names instance 0.
    Probe {
        /// The service.
        service: Arc<Service>,
        /// Whether the last probe had no result, so that this probe begins after a pause.
        is_retry: bool,
        /// Whether the service requires fencing.
        requires_fencing: bool,
    },
    /// Stop a resource that a probe has found.
    StopStray {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service.
        service: Arc<Service>,
        /// Whether the service requires fencing.
        requires_fencing: bool,
    },
    /// Apply the rules of fencing to the stop of a resource, even if the resource has started without them.
    RequireFencing {
        /// The instance.
        slot: Slot,
    },
    /// Give the stop of an instance more time than it had at its start. A shorter time changes nothing.
    StopTimeout {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The new `stop_timeout`.
        timeout: Duration,
    },
    /// Send the runner the list of instances that end first if the agent is killed (U7).
    Dependents {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// Its dependents on this node.
        dependents: Vec<Slot>,
    },
    /// Stop the instance, and kill its remaining processes after this time.
    Stop {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// Time limit for the stop.
        timeout: Duration,
    },
    /// Pause the instance with a signal, so that it can continue later.
    Freeze {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// Begin or end maintenance, in which the instance keeps running without the right to run, its agent or checks.
    Keep {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// Whether the instance is in maintenance.
        keep: bool,
    },
    /// Resume a frozen instance.
    Thaw {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// The definition has changed. The instance continues with the new one.
    Redefine {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service.
        service: Arc<Service>,
    },
    /// Send the instance the signal that announces a transition.
    Signal {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
}

/// The announcement of a promotion to a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notification {
    /// Whether the promotion is done. Otherwise it is about to begin, and the replica reports its score first.
    pub is_done: bool,
    /// Whether an operator forces the promotion that is about to begin.
    pub is_forced: bool,
    /// The nodes of all replicas that are notified.
    pub active: BTreeSet<NodeName>,
    /// The nodes of the promotion.
    pub promote: BTreeSet<NodeName>,
    /// The active nodes that were just demoted.
    pub demote: BTreeSet<NodeName>,
    /// The nodes that are promoted, and stay so.
    pub promoted: BTreeSet<NodeName>,
}

/// The role that a check has found a replica in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObservedRole {
    /// The replica is promoted.
    Promoted,
    /// The replica is not promoted.
    Unpromoted,
    /// The replica was promoted, and has failed.
    Failed,
}

/// An event of an instance's processes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessEvent {
    /// The instance.
    pub slot: Slot,
    /// The run.
    pub run: u64,
    /// The event.
    pub kind: ProcessEventKind,
}

/// The result of a probe.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ProbeResult {
    /// The resource is on this node.
    Present,
    /// The resource is not on this node.
    Absent,
    /// The resource is not on this node, and the node lacks a program that the resource needs.
    NotInstalled,
}

/// The kind of the event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessEventKind {
    /// The instance is ready.
    Ready,
    /// A check says that the instance is not ready yet; the reason as text.
    Unready(String),
    /// The services of a ticket do not work in this site; the reason as text. `Ready` ends this state.
    Degraded(String),
    /// The instance asks for this much more time to become ready.
    TimeoutExtended(Duration),
    /// The instance is unhealthy and must be restarted.
    Unhealthy(String),
    /// All processes of the instance have ended; the reason as text.
    Exited(String),
    /// The instance was not started and cannot run on this node; the reason as text.
    CannotRun(String),
    /// The instance has ended or was not started, because its right to run had expired or its orders were void. This is
    /// not a failure.
    RightExpired,
    /// The main process did not end within its stop timeout, and was killed. The end of the instance follows.
    Killed,
    /// The stop has failed, and an operator has confirmed that nothing is left. The end of the instance follows.
    StopConfirmed,
    /// The instance cannot be killed; the reason as text.
    Stuck(String),
    /// The runner has received the last [`ProcessOrder::Keep`]: whether the instance keeps running without its agent.
    KeepAcknowledged(bool),
    /// Whether the health check has yet to pass for the first time, after a start or a maintenance.
    HealthPending(bool),
    /// The score command of a replica has this result; none if it has failed.
    Score(Option<i64>),
    /// The command for the score or the role of a ready replica fails for this reason; empty if both work again.
    CheckFailure(String),
    /// A replica has handled [`ProcessOrder::Notify`].
    Notified,
    /// A replica has another role than the last promotion or demotion has left it in.
    WrongRole(ObservedRole),
    /// The demotion after a wrong role has succeeded.
    RoleCorrected,
    /// A probe has ended with a result.
    Probe(ProbeResult),
    /// A probe has ended without a result, for this reason.
    ProbeFailed(String),
    /// The node has lost something that its last probe relied on, so the next probe may fail.
    ProbeOutdated,
    /// The instance is left over from an earlier start of the agent, and is being stopped.
    Leftover {
        /// The service as it was started.
        service: Arc<Service>,
        /// The level of the service at that start.
        level: u32,
    },
    /// The instance has been running since before the agent started. A seat (a site's node in the cluster above)
    /// receives this event directly after its start. The instance then keeps the name and the right that it had under
    /// the earlier seat, until this seat has its own.
    Adopted {
        /// The service as it was started.
        service: Arc<Service>,
        /// Counter of the restarts that operators have requested.
        generation: u64,
        /// The level of the service at that start.
        level: u32,
        /// Whether the instance is ready.
        ready: bool,
        /// Whether the instance keeps running in maintenance.
        in_maintenance: bool,
    },
}

/// The properties of a participant.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ParticipantSpec {
    /// A name for display.
    pub name: Arc<str>,
    /// Its level.
    pub level: u32,
    /// Services that must be ready before it recovers.
    pub requires: Vec<ServiceName>,
    /// Time limit for each phase.
    pub phase_timeout: Duration,
    /// Whether the cluster continues without the participant after this time, or waits.
    pub isolate: bool,
}

/// An order for a participant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ParticipantCall {
    /// Execute a phase, and report when it is done.
    Phase {
        /// The epoch of the grant; for a first `Prepare` the epoch before.
        epoch: Epoch,
        /// The phase.
        phase: Phase,
    },
    /// The participant exceeded its time limit. The cluster continues without it.
    Isolated {
        /// The phase that took too long.
        phase: Phase,
    },
}

/// The kind of a failure of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureKind {
    /// The instance has failed to start, or while running.
    Run,
    /// The stop has failed.
    Stop,
    /// The stop has failed, but counts as a success since an operator has confirmed the end.
    ConfirmedStop,
    /// The stop took too long, and the instance was killed.
    Kill,
    /// A probe has found a copy that the agent has not started, and that copy is stopped.
    Stray,
    /// The start that should adopt such a copy has failed.
    Adoption,
    /// A replica was promoted without the role, and is demoted.
    WrongRole,
}

/// An update for watchers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RecoveryUpdate {
    /// An instance of this node changed.
    Unit(UnitReport),
    /// An instance of this node has had a failure.
    Failure(FailureKind, UnitReport),
    /// An instance of this node is gone.
    Removed(Slot),
    /// Recovery has reached another stage, as reported to this node.
    Stage {
        /// The epoch of the grant.
        epoch: Epoch,
        /// The stage.
        stage: Stage,
    },
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;

/// Builds a request for one of this node's own sessions.
pub(super) fn session_request(session: (crate::types::SessionId, crate::types::Secret), act: Act) -> Request {
    Request { session: Some(session), id: None, act, permission: None }
}
