//! Guards quorum against planned departures: Leave, EvictNode and RestartAgent (Q7).
//!
//! Callers at all agents form one queue. Each caller is represented by a session of its agent, and the caller with the
//! oldest such session may go ahead. Its session stays first until its node is gone, so the next caller is judged
//! without that node. The session also ends with the agent. A lock would not work: no lock is granted for a while after
//! a restart of all agents.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join_all;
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
use tonic::metadata::MetadataMap;
use uuid::Uuid;

use super::{
    context::{Caller, Context},
    deadline::in_time,
    error::ApiError,
    leader::{answer, opening},
    request::Proof,
};
use crate::{driver::Access, members::can_vote};

/// The label of the sessions in the queue.
const LABEL: &str = "a planned departure of a node";
/// Longest wait in the queue, and longest stay at its head.
const LIMIT: Duration = Duration::from_secs(60);
/// Polling interval for the queue.
const POLL: Duration = Duration::from_millis(20);
/// User agents of the releases whose CLI checks quorum itself, and cannot say that the user accepts its end.
const WITHOUT_END_QUORUM: [&str; 3] = ["quorate-rust/0.1.", "quorate-rust/0.2.", "quorate-rust/0.3."];

/// The permission for one node to depart. Dropping it lets the next caller go ahead.
#[derive(Debug, Default)]
pub struct Turn(Option<DropGuard>);

/// Whether a caller accepts the end of quorum.
#[must_use]
pub fn accepts_end(end_quorum: bool, metadata: &MetadataMap) -> bool {
    let agent = metadata.get("user-agent").and_then(|agent| agent.to_str().ok()).unwrap_or_default();
    end_quorum || WITHOUT_END_QUORUM.iter().any(|release| agent.starts_with(release))
}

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
    ) -> Result<Turn, ApiError> {
        if accepts_end {
            return Ok(Turn::default());
        }
        in_time(LIMIT, self.await_turn(name, kind)).await.unwrap_or(Err(ApiError::DepartureUndecided))
    }

    async fn await_turn(self: &Arc<Self>, name: &NodeName, kind: DepartureKind) -> Result<Turn, ApiError> {
        let judge = async |place: Option<SessionId>, unfit: BTreeSet<NodeName>| {
            let name = name.clone();
            let look = move |access: Access<'_>| (access.judge_departure(&name, kind, &unfit), is_first(access, place));
            match (self.handle.look(look).await?, self.handle.readiness().stale) {
                ((DepartureVerdict::Unknown, _), Some(reason)) => Err(ApiError::EvictionWithoutQuorum(reason)),
                (judged, _) => Ok(judged),
            }
        };
        let (mut asked, mut unfit) = (BTreeSet::new(), BTreeSet::new());
        if judge(None, unfit.clone()).await?.0 == DepartureVerdict::Harmless {
            return Ok(Turn::default());
        }
        let (end, (opened, mut opening)) = (CancellationToken::new(), oneshot::channel());
        tokio::spawn(Arc::clone(self).keep_place(opened, end.clone()));
        let (turn, mut place) = (Turn(Some(end.drop_guard())), None);
        loop {
            place = place.or(opening.try_recv().ok());
            match judge(place.flatten(), unfit.clone()).await? {
                (DepartureVerdict::Harmless, _) => return Ok(turn),
                // The view also has voters that fell silent a moment ago, or whose disk is full.
                (DepartureVerdict::KeepsQuorum(after), true) if place.is_some() => {
                    let new: Vec<_> = after.left.into_iter().filter(|voter| asked.insert(voter.clone())).collect();
                    if new.is_empty() {
                        return Ok(turn);
                    }
                    let answers = join_all(new.iter().map(|voter| can_vote(&self.handle, voter))).await;
                    unfit.extend(new.into_iter().zip(answers).filter(|(_, can)| !can).map(|(voter, _)| voter));
                }
                (DepartureVerdict::EndsQuorum(after), true) if place.is_some() => {
                    let (left, voters, needed) = (after.left.len(), after.voters.len(), after.needed);
                    return Err(ApiError::EndsQuorum { name: name.to_string(), left, voters, needed });
                }
                _ => sleep(POLL).await,
            }
        }
    }

    /// Opens a session in the queue, and closes it at `end`. Reports no session if the cluster has no room for one: clients that use
    /// up all sessions must not keep an operator from evicting a node.
    async fn keep_place(self: Arc<Self>, opened: oneshot::Sender<Option<SessionId>>, end: CancellationToken) {
        let (me, ttl) = (&self.about.identity, Duration::from_secs(1));
        let own = opening(&Caller::system(&self), ttl, LABEL.into(), "".into(), me.name.as_str().into());
        let proof = match self.until_certain(None, Act::Open(Opening { member: Some(me.clone()), ..own })).await {
            Some(Done::Opened { session, secret, .. }) => Some((session, secret)),
            _ => None,
        };
        // The caller may have given up.
        let _ = opened.send(proof.map(|(session, _)| session));
        end.cancelled().await;
        if proof.is_some() {
            self.until_certain(proof, Act::Close).await;
        }
    }

    /// Repeats a request until its outcome is known, however long that takes: the session of an agent does not expire.
    async fn until_certain(&self, proof: Option<Proof>, act: Act) -> Option<Done> {
        let id: Option<Arc<str>> = proof.is_none().then(|| Uuid::new_v4().simple().to_string().into());
        loop {
            let mut call = self.begin_call(proof, id.clone(), act.clone()).await.ok()?;
            match answer(&mut call).await.ok()?.0 {
                Err(Denial::Uncertain) => {}
                outcome => return outcome.ok(),
            }
        }
    }
}

/// Whether the caller with the session `place` is first in the queue.
fn is_first(access: Access<'_>, place: Option<SessionId>) -> bool {
    let (Some(state), Some(place)) = (access.state(), place) else { return place.is_none() };
    !state.sessions().any(|session| session.id < place && session.member.is_some() && &*session.label == LABEL)
}

impl Turn {
    /// Keeps the head of the queue until the current boot of this member has left the view.
    pub fn keep_until_gone(self, context: &Context, name: &NodeName) {
        let mut views = context.handle.watch_view();
        let member = views.borrow().view.as_ref().and_then(|view| Some(view.member(name)?.identity.clone()));
        let (Some(turn), Some(member)) = (self.0, member) else { return };
        tokio::spawn(async move {
            let gone = views.wait_for(|now| now.view.as_ref().is_none_or(|view| !view.contains(&member)));
            // When this agent has ended, so has its session.
            drop(timeout(LIMIT, gone).await);
            drop(turn);
        });
    }
}
