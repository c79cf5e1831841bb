//! Guards quorum against planned departures: Leave, EvictNode and RestartAgent (Q7).
//!
//! Callers at all agents form one queue. Each caller is represented by a session of its agent, and the caller with the
//! oldest such session may go ahead. Its session stays first until its node is gone, so the next caller is judged
//! without that node. The session also ends with the agent. A lock would not work: no lock is granted for a while after
//! a restart of all agents.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join_all;
use quorate_agent_runtime::{driver::NodeReader, members::can_vote};
use quorate_core::{
    DepartureKind, DepartureVerdict,
    types::{NodeName, SessionId},
    wire::{Act, Denial, Done, Opening},
};
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;

use super::{
    context::{Caller, Context},
    deadline::with_deadline,
    error::ApiError,
    leader::{next_result, session_parameters},
    request::SessionProof,
};

/// The label of the sessions in the queue.
const QUEUE_LABEL: &str = "a planned departure of a node";
/// Longest wait in the queue, and longest stay at its head.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(60);
/// Polling interval for the queue.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The permission for one node to depart. Dropping it lets the next caller go ahead.
#[derive(Debug, Default)]
pub struct DepartureSlot(Option<DropGuard>);

impl Context {
    /// Waits until this member may depart. With `accepts_end`, it may depart at once.
    ///
    /// # Errors
    /// [`ApiError::EndsQuorum`], [`ApiError::EvictionWithoutQuorum`], [`ApiError::DepartureUndecided`], [`ApiError::Stopping`].
    pub async fn await_departure(
        self: &Arc<Self>,
        name: &NodeName,
        kind: DepartureKind,
        accepts_end: bool,
    ) -> Result<DepartureSlot, ApiError> {
        if accepts_end {
            return Ok(DepartureSlot::default());
        }
        with_deadline(QUEUE_TIMEOUT, self.wait_in_queue(name, kind)).await.unwrap_or(Err(ApiError::DepartureUndecided))
    }

    async fn wait_in_queue(self: &Arc<Self>, name: &NodeName, kind: DepartureKind) -> Result<DepartureSlot, ApiError> {
        let judge = async |queue_session: Option<SessionId>, unable_to_vote: BTreeSet<NodeName>| {
            let name = name.clone();
            let read = move |access: NodeReader<'_>| {
                (access.departure_verdict(&name, kind, &unable_to_vote), is_first(access, queue_session))
            };
            match (self.handle.inspect(read).await?, self.handle.readiness().stale) {
                ((DepartureVerdict::NoLocalQuorum, _), Some(reason)) => Err(ApiError::EvictionWithoutQuorum(reason)),
                (verdict, _) => Ok(verdict),
            }
        };
        let (mut probed, mut unable_to_vote) = (BTreeSet::new(), BTreeSet::new());
        if judge(None, unable_to_vote.clone()).await?.0 == DepartureVerdict::Harmless {
            return Ok(DepartureSlot::default());
        }
        let (end, (opened, mut opening)) = (CancellationToken::new(), oneshot::channel());
        tokio::spawn(Arc::clone(self).hold_queue_session(opened, end.clone()));
        let (slot, mut queue_session) = (DepartureSlot(Some(end.drop_guard())), None);
        loop {
            queue_session = queue_session.or(opening.try_recv().ok());
            match judge(queue_session.flatten(), unable_to_vote.clone()).await? {
                (DepartureVerdict::Harmless, _) => return Ok(slot),
                // The view also has voters that fell silent a moment ago, or whose disk is full.
                (DepartureVerdict::KeepsQuorum(after), true) if queue_session.is_some() => {
                    let new: Vec<_> =
                        after.remaining.into_iter().filter(|voter| probed.insert(voter.clone())).collect();
                    if new.is_empty() {
                        return Ok(slot);
                    }
                    let responses = join_all(new.iter().map(|voter| can_vote(&self.handle, voter))).await;
                    unable_to_vote
                        .extend(new.into_iter().zip(responses).filter(|(_, can)| !can).map(|(voter, _)| voter));
                }
                (DepartureVerdict::EndsQuorum(after), true) if queue_session.is_some() => {
                    let (left, voters, needed) = (after.remaining.len(), after.voters.len(), after.needed);
                    return Err(ApiError::EndsQuorum { name: name.to_string(), left, voters, needed });
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Opens a session in the queue, and closes it at `end`. Reports no session if the cluster has no room for one: clients that use
    /// up all sessions must not keep an operator from evicting a node.
    async fn hold_queue_session(self: Arc<Self>, opened: oneshot::Sender<Option<SessionId>>, end: CancellationToken) {
        let (me, ttl) = (&self.info.identity, Duration::from_secs(1));
        let own =
            session_parameters(&Caller::system(&self), ttl, QUEUE_LABEL.into(), "".into(), me.name.as_str().into());
        let proof = match self.request_until_certain(None, Act::Open(Opening { member: Some(me.clone()), ..own })).await
        {
            Some(Done::Opened { session, secret, .. }) => Some((session, secret)),
            _ => None,
        };
        // The caller may have given up.
        let _ = opened.send(proof.map(|(session, _)| session));
        end.cancelled().await;
        if proof.is_some() {
            self.request_until_certain(proof, Act::Close).await;
        }
    }

    /// Repeats a request until its outcome is known, however long that takes: the session of an agent does not expire.
    async fn request_until_certain(&self, proof: Option<SessionProof>, act: Act) -> Option<Done> {
        let id: Option<Arc<str>> = proof.is_none().then(|| Uuid::new_v4().simple().to_string().into());
        loop {
            let mut call = self.begin_call(proof, id.clone(), act.clone()).await.ok()?;
            match next_result(&mut call).await.ok()?.0 {
                Err(Denial::Uncertain) => {}
                outcome => return outcome.ok(),
            }
        }
    }
}

/// Whether the caller with the session `queue_session` is first in the queue.
fn is_first(access: NodeReader<'_>, queue_session: Option<SessionId>) -> bool {
    let (Some(state), Some(queue_session)) = (access.state(), queue_session) else { return queue_session.is_none() };
    !state
        .sessions()
        .any(|session| session.id < queue_session && session.member.is_some() && &*session.label == QUEUE_LABEL)
}

impl DepartureSlot {
    /// Keeps the head of the queue until the current boot of this member has left the view.
    pub fn hold_until_departed(self, context: &Context, name: &NodeName) {
        let mut views = context.handle.watch_view();
        let member = views.borrow().view.as_ref().and_then(|view| Some(view.member(name)?.identity.clone()));
        let (Some(slot), Some(member)) = (self.0, member) else { return };
        tokio::spawn(async move {
            let departed = views.wait_for(|now| now.view.as_ref().is_none_or(|view| !view.contains(&member)));
            // When this agent has ended, so has its session.
            drop(timeout(QUEUE_TIMEOUT, departed).await);
            drop(slot);
        });
    }
}
