//! Linearizable reads: the leader makes sure that no later leader existed when a read began.
//!
//! This is Raft's ReadIndex. It uses no clock: a majority of the voters must report the leader's term after the read has
//! begun. The library does that with a heartbeat, which passes its own thread at each node. So the leader first tries two
//! shorter ways, and leaves all other cases to the library:
//!
//! 1. A voter that forwards a read sends its term along. Among three voters, it and the leader are a majority.
//! 2. The leader sends a *probe*, which a voter answers on the thread that delivers it. Concurrent reads share one round.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU64, Ordering},
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use openraft::{ReadPolicy, ServerState, async_runtime::watch::WatchReceiver as _, raft::AppendEntriesRequest};
use quorate_core::types::NodeId;
use tokio::sync::Mutex;

use super::{Consensus, propose::Refusal, running::ActiveRaft};
use crate::{
    error::ProposeError,
    machine::Machine,
    net::message::{AppendReply, Reply, Request},
    raft::{self, Peer, Vote, codec},
};

/// Size in bytes above which a request is no probe.
const MAX_PROBE_BYTES: usize = 128;

/// The highest term that a voter knew at some moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoterTerm {
    /// The voter.
    pub id: NodeId,
    /// The term.
    pub term: u64,
}

/// The rounds of probes. One is under way at a time.
#[derive(Default)]
pub(super) struct ProbeRounds {
    started: AtomicU64,
    /// The number of the last finished round, and whether a majority confirmed it.
    last: Mutex<(u64, bool)>,
}

/// The leadership of this node, with all entries applied that any node knows to be committed.
struct Lead {
    vote: Vote,
    /// One set of voters, or two during a change.
    voters: Vec<BTreeSet<Peer>>,
}

impl Lead {
    fn has_majority(&self, others: &[Peer]) -> bool {
        let agrees = |voter: &&Peer| **voter == self.vote.leader_id.voted_for || others.contains(voter);
        self.voters.iter().all(|voters| 2 * voters.iter().filter(agrees).count() > voters.len())
    }
}

impl<M: Machine> Consensus<M> {
    /// Makes sure that this node leads, and that it has applied everything acknowledged so far: what
    /// [`read`](Self::read) shows after this is as new as the moment of the call. That includes the [attempts](crate::Attempt)
    /// whose callers have left without an outcome, since they read to learn it.
    ///
    /// `sender` is for a read that another node has forwarded: its [`voter_term`](Self::voter_term) from after the start
    /// of that read. The machine is then as new as that start.
    ///
    /// # Errors
    /// [`ProposeError::NotLeader`], [`ProposeError::NoQuorum`] or [`ProposeError::Stopped`].
    pub async fn confirm_leadership(&self, sender: Option<VoterTerm>) -> Result<(), ProposeError> {
        let running = self.require_running()?;
        let barrier = self.0.attempts.barrier(self.0.options.lease);
        let attempt = || async {
            if let Some(barrier) = barrier {
                Box::pin(self.await_attempts(&running, barrier)).await?;
            }
            if self.is_confirmed_by(&running, sender).await || self.share_probes(&running).await {
                return Ok(());
            }
            Box::pin(running.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await.map(drop).map_err(Refusal::from)
        };
        self.retry(&running, (self.0.options.request_timeout, ProposeError::NoQuorum), attempt).await
    }

    /// Returns the highest term that this node knows; none while it takes no part. Does not block.
    #[must_use]
    pub fn voter_term(&self) -> Option<VoterTerm> {
        Some(VoterTerm { id: self.0.me.id, term: self.0.running()?.writer.term() })
    }

    /// Waits until the attempts below a barrier are decided. Under another leader that may take any time.
    async fn await_attempts(&self, running: &ActiveRaft<M>, barrier: u64) -> Result<(), Refusal> {
        tokio::select! {
            biased;
            () = self.0.attempts.wait(barrier) => Ok(()),
            () = running.until_deposed() => {
                Err(Refusal::Final(ProposeError::NotLeader { leader: running.state(self.0.me.id).leader }))
            }
        }
    }

    async fn is_confirmed_by(&self, running: &ActiveRaft<M>, sender: Option<VoterTerm>) -> bool {
        let Some(VoterTerm { id, term }) = sender else { return false };
        self.lead(running).await.is_some_and(|lead| lead.vote.leader_id.term == term && lead.has_majority(&[id.into()]))
    }

    /// Returns the result of a round of probes that begins after this call.
    async fn share_probes(&self, running: &ActiveRaft<M>) -> bool {
        let ProbeRounds { started, last } = &running.probes;
        let started_before = started.load(Ordering::SeqCst);
        let mut last = last.lock().await;
        if last.0 <= started_before {
            let round = started.fetch_add(1, Ordering::SeqCst) + 1;
            *last = (round, Box::pin(self.probe(running)).await);
        }
        last.1
    }

    /// Returns whether a majority has the term of this leader.
    async fn probe(&self, running: &ActiveRaft<M>) -> bool {
        let Some(lead) = self.lead(running).await else { return false };
        let probe =
            AppendEntriesRequest { vote: lead.vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let probe = Request::Append(probe.into());
        let ask = async |voter: Peer| {
            let reply = self.0.rpc.call(running.cluster, voter.into(), &probe, self.0.options.lease).await;
            matches!(reply, Ok(Reply::Append(AppendReply::Success))).then_some(voter)
        };
        let mut others: BTreeSet<Peer> = lead.voters.iter().flatten().copied().collect();
        others.remove(&self.0.me.id.into());
        let (mut replies, mut agreeing) = (others.into_iter().map(ask).collect::<FuturesUnordered<_>>(), Vec::new());
        while !lead.has_majority(&agreeing) {
            let Some(voter) = replies.next().await else { return false };
            agreeing.extend(voter);
        }
        true
    }

    /// Waits until this node has applied the entries that it has announced as committed. Returns none unless it leads, and
    /// has applied an entry of its own term.
    async fn lead(&self, running: &ActiveRaft<M>) -> Option<Lead> {
        let (announced, mut updates) = (running.announced_commit.load(Ordering::SeqCst), running.raft.metrics());
        loop {
            {
                let metrics = updates.borrow_watched();
                let (term, applied) = (metrics.current_term, metrics.last_applied?);
                let leads = metrics.state == ServerState::Leader && running.writer.term() == term;
                if !leads || raft::term(&applied) != term || self.0.notifier.has_failed() {
                    return None;
                }
                if applied.index >= announced {
                    let voters = metrics.membership_config.membership().get_joint_config().clone();
                    return Some(Lead { vote: metrics.vote, voters });
                }
            }
            updates.changed().await.ok()?;
        }
    }

    /// Answers a request if it is a probe of this node's term. Returns whether it did.
    pub(super) fn answer_probe(&self, running: &ActiveRaft<M>, from: NodeId, number: u64, body: &[u8]) -> bool {
        let Some(Ok(Request::Append(probe))) = (body.len() <= MAX_PROBE_BYTES).then(|| codec::decode(body)) else {
            return false;
        };
        let is_probe = probe.prev_log_id.is_none()
            && probe.leader_commit.is_none()
            && probe.entries.is_empty()
            && probe.history.is_none();
        is_probe
            && probe.vote.leader_id.term == running.writer.term()
            && self.0.rpc.try_respond(running.cluster, from, number, &Reply::Append(AppendReply::Success))
    }
}
