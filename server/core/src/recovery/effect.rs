//! Effects of recovery, and reports of processes and participants.

use alloc::{string::String, sync::Arc, vec::Vec};

use crate::{
    types::{Duration, Epoch, NodeName, ServiceName, Slot, Token, service::Service},
    wire::{Act, Phase, RecoveryTalk, Request, Stage, UnitReport},
};

/// An effect of recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Say this to a peer.
    Say {
        /// The peer.
        peer: NodeName,
        /// The message.
        talk: RecoveryTalk,
    },
    /// Ask coordination for something on this node's own behalf.
    Ask {
        /// Comes back with each reply.
        ticket: u64,
        /// The request.
        request: Request,
        /// Whether the end of what the request acquires must be reported, too.
        to_the_end: bool,
    },
    /// Deal with a process.
    Order(ProcessOrder),
    /// Tell a program that takes part.
    Tell {
        /// The program.
        id: u64,
        /// The order.
        call: Call,
    },
    /// Publish an update to watchers.
    Publish(News),
}

/// An order for an instance's processes. Each start of an instance is a run, and orders for earlier runs are void.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessOrder {
    /// Start it. It may run for as long as [`Recovery::rights`](super::Recovery::rights) says.
    Launch {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service, with how it is run.
        service: Arc<Service>,
        /// Which restart that an operator asked for.
        generation: u64,
        /// Its level.
        level: u32,
        /// The token by which it may run, if it needs one.
        token: Option<Token>,
        /// The grant.
        epoch: Epoch,
        /// Whether it requires fencing, by its own definition or by its group.
        requires_fencing: bool,
    },
    /// Look whether the resource of a service runs on this node. The answer names instance 0.
    Probe {
        /// The service.
        service: Arc<Service>,
        /// Whether the last probe had no result, so that this one begins after a pause.
        is_retry: bool,
        /// Whether it requires fencing.
        requires_fencing: bool,
    },
    /// Stop a resource that a probe has found.
    Clean {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service.
        service: Arc<Service>,
        /// Whether it requires fencing.
        requires_fencing: bool,
    },
    /// Judge the stop of a resource by the rules of fencing, even if it has started without them.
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
    /// Tell the runner which instances end first if the agent is killed (U7).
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
        /// How long it has.
        within: Duration,
    },
    /// Stop it by a signal, so that it can go on later.
    Freeze {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// In maintenance it runs on without the right to run and without its agent, and is not looked at; or that is over.
    Keep {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// Whether it does.
        keep: bool,
    },
    /// Let it go on.
    Thaw {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
    /// The definition has changed. The instance continues with the new one.
    Define {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
        /// The service.
        service: Arc<Service>,
    },
    /// Send it the signal that tells of a transition.
    Signal {
        /// The instance.
        slot: Slot,
        /// The run.
        run: u64,
    },
}

/// An event of an instance's processes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessFact {
    /// Which instance.
    pub slot: Slot,
    /// The run.
    pub run: u64,
    /// The event.
    pub kind: ProcessFactKind,
}

/// The result of a probe.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ProbeResult {
    /// The resource is on this node.
    Present,
    /// It is not there.
    Absent,
    /// It is not there, and the node lacks a program that it needs.
    NotInstalled,
}

/// The kind of the event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ProcessFactKind {
    /// It is ready.
    Ready,
    /// A check says that the instance is not ready yet; the reason as text.
    Unready(String),
    /// The services of a ticket do not work in this site; the reason as text. `Ready` ends that.
    Degraded(String),
    /// The instance asks for this much more time to become ready.
    Extended(Duration),
    /// It does not do well, and shall be started again.
    Unwell(String),
    /// All processes of the instance have ended; the reason as text.
    Gone(String),
    /// The instance was not started and cannot run on this node; the reason as text.
    Unfit(String),
    /// Nothing of it is left, or it was not started, for its right to run was over, or its orders were void: it has not
    /// failed.
    Lapsed,
    /// The main process has not ended in its time to stop, and was killed. Its end follows.
    Killed,
    /// Its stop has failed, and an operator has confirmed that nothing is left. Its end follows.
    Confirmed,
    /// The instance cannot be killed; the reason as text.
    Stuck(String),
    /// Its runner has the last [`ProcessOrder::Keep`]: whether it runs on without its agent.
    Kept(bool),
    /// Whether its health check has yet to pass for the first time. A rolling change waits for that.
    HealthPending(bool),
    /// A probe has ended with a result.
    Probe(ProbeResult),
    /// A probe has ended without a result, for this reason.
    ProbeFailed(String),
    /// The node has lost something that its last probe had, so the next one may fail.
    ProbeOutdated,
    /// An earlier start of the agent has left it, and it is being stopped.
    Leftover {
        /// The service as it was started.
        service: Arc<Service>,
        /// Its level then.
        level: u32,
    },
    /// It has been running since before the agent started. A seat is told so directly after its start: it then runs on with
    /// the name that the earlier seat had for it, and with the right that it had, until this seat has its own.
    Adopted {
        /// The service as it was started.
        service: Arc<Service>,
        /// Which restart that an operator asked for.
        generation: u64,
        /// Its level then.
        level: u32,
        /// Whether it is ready.
        ready: bool,
        /// Whether it runs on in maintenance.
        kept: bool,
    },
}

/// The properties of a participant.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct About {
    /// A name for display.
    pub name: Arc<str>,
    /// Its level.
    pub level: u32,
    /// Services that must be ready before it recovers.
    pub requires: Vec<ServiceName>,
    /// How long it has for each phase.
    pub deadline: Duration,
    /// Whether the cluster continues without the participant after this time, or waits.
    pub isolate: bool,
}

/// An order for a participant.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Call {
    /// To do this, and to say when it is done.
    Phase {
        /// The epoch of the grant; for a first `Prepare` the epoch before.
        epoch: Epoch,
        /// The phase.
        phase: Phase,
    },
    /// The participant exceeded its time limit. The cluster continues without it.
    Isolated {
        /// In this.
        phase: Phase,
    },
}

/// The kind of a failure of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureKind {
    /// Its start or its run has failed.
    Run,
    /// Its stop has failed.
    Stop,
    /// Its stop has failed, and counts as a success since an operator has confirmed the end.
    ConfirmedStop,
    /// Its stop took too long, and it was killed.
    Kill,
    /// A probe has found a copy that must not run, and that copy is stopped.
    Stray,
}

/// An update for watchers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum News {
    /// An instance of this node changed.
    Unit(UnitReport),
    /// An instance of this node has had a failure.
    Failure(FailureKind, UnitReport),
    /// An instance of this node is gone.
    Over(Slot),
    /// Recovery has come to another stage, as this node was told.
    Stage {
        /// Of this grant.
        epoch: Epoch,
        /// The stage.
        stage: Stage,
    },
}

pub(super) type Out<'a> = &'a mut Vec<Effect>;

/// A request on behalf of a session of this node's own.
pub(super) fn request(session: (crate::types::SessionId, crate::types::Secret), act: Act) -> Request {
    Request { session: Some(session), id: None, act, permission: None }
}
