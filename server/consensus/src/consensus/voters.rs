//! Changes of the set of voters.
//!
//! New voters first get the log, without a vote. When they have nearly all of it, one joint change replaces the set. In
//! that change, both the old and the new majority must agree.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{ChangeMembers, RaftMetrics, ServerState, async_runtime::watch::WatchReceiver as _};
use quorate_core::types::NodeId;
use tokio::time::timeout;

use super::{Consensus, propose::Refusal, running::Running};
use crate::{
    error::ProposeError,
    ids::Voter,
    machine::Machine,
    raft::{Label, Peer, Types, node_map},
};

/// Number of entries that a new voter may lag behind. It gets them during the joint change.
const NEARLY: u64 = 8;

impl<M: Machine> Consensus<M> {
    /// Makes these nodes the voters, and waits until they are. A new node gets the log first, and is a learner
    /// meanwhile. A voter that is not listed is removed. If that is this node, it hands leadership over. A repeated
    /// call finishes a change that this leader or an earlier one began. Concurrent calls take turns.
    ///
    /// # Errors
    /// [`ProposeError`] says what is known of the change.
    pub async fn set_voters(&self, voters: Vec<Voter>) -> Result<(), ProposeError> {
        let running = self.running_or_else()?;
        let wanted = node_map(voters);
        if wanted.is_empty() {
            return Err(ProposeError::Refused("there must be a voter".into()));
        }
        let _turn = self.0.voting.lock().await;
        self.is_voter(&running)?;
        let ids: BTreeSet<Peer> = wanted.keys().copied().collect();
        self.exchange_learners(&running, &wanted).await?;
        self.caught_up(&running, &ids).await?;
        let is_done = {
            let metrics = running.raft.metrics();
            let metrics = metrics.borrow_watched();
            *metrics.membership_config.membership().get_joint_config() == [ids.clone()]
                && metrics.membership_config == metrics.committed_membership_config
        };
        if is_done {
            return Ok(());
        }
        self.change(&running, ChangeMembers::ReplaceAllVoters(ids)).await
    }

    /// Makes exactly these nodes the learners, which receive the log without a vote. Does not wait until they have it.
    ///
    /// # Errors
    /// [`ProposeError`] says what is known of the change.
    pub async fn set_learners(&self, learners: Vec<Voter>) -> Result<(), ProposeError> {
        let running = self.running_or_else()?;
        let wanted = node_map(learners);
        let _turn = self.0.voting.lock().await;
        self.is_voter(&running)?;
        self.exchange_learners(&running, &wanted).await
    }

    /// Removes learners that are not wanted, and adds nodes that are.
    async fn exchange_learners(
        &self,
        running: &Running<M>,
        wanted: &BTreeMap<Peer, Label>,
    ) -> Result<(), ProposeError> {
        let (strays, missing) = differences(&running.raft.metrics().borrow_watched(), wanted);
        if !strays.is_empty() {
            self.change(running, ChangeMembers::RemoveNodes(strays)).await?;
        }
        if !missing.is_empty() {
            self.change(running, ChangeMembers::AddNodes(missing)).await?;
        }
        Ok(())
    }

    /// Fails unless this node is a voter. A removed leader leads until another one takes over, but must not change the
    /// voters any more: the library treats that as impossible.
    fn is_voter(&self, running: &Running<M>) -> Result<(), ProposeError> {
        let me = Peer::from(self.0.me.id);
        let metrics = running.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_voter = metrics.membership_config.voter_ids().any(|id| id == me);
        if is_voter { Ok(()) } else { Err(ProposeError::NotLeader { leader: None }) }
    }

    async fn change(&self, running: &Running<M>, change: ChangeMembers<Peer, Label>) -> Result<(), ProposeError> {
        let attempt = || async { running.raft.change_membership(change.clone(), false).await.map_err(Refusal::from) };
        self.insist(running, ProposeError::Unknown, attempt).await.map(drop)
    }

    /// Waits until all of these nodes have nearly all of the log.
    async fn caught_up(&self, running: &Running<M>, ids: &BTreeSet<Peer>) -> Result<(), ProposeError> {
        let mut metrics = running.raft.metrics();
        let mut behind = None;
        let wait = async {
            loop {
                {
                    let metrics = metrics.borrow_watched();
                    if metrics.running_state.is_err() {
                        return Err(ProposeError::Stopped);
                    }
                    if metrics.state != ServerState::Leader {
                        let leader = metrics.current_leader.map(NodeId::from).filter(|id| *id != self.0.me.id);
                        return Err(ProposeError::NotLeader { leader });
                    }
                    behind = who_is_behind(&metrics, ids);
                    if behind.is_none() {
                        return Ok(());
                    }
                }
                metrics.changed().await.map_err(|_| ProposeError::Stopped)?;
            }
        };
        let waited = timeout(self.0.options.snapshot_timeout, wait).await;
        match (waited, behind) {
            (Ok(result), _) => result,
            (Err(_), Some(peer)) => Err(ProposeError::Behind { node: peer.into() }),
            (Err(_), None) => Err(ProposeError::NoQuorum),
        }
    }
}

/// Returns the learners that are not wanted, and the wanted nodes that are not known.
fn differences(
    metrics: &RaftMetrics<Types>,
    wanted: &BTreeMap<Peer, Label>,
) -> (BTreeSet<Peer>, BTreeMap<Peer, Label>) {
    let members = metrics.membership_config.membership();
    let strays = members.learner_ids().filter(|id| !wanted.contains_key(id)).collect();
    let is_missing = |(id, _): &(&Peer, &Label)| members.get_node(id).is_none();
    let missing = wanted.iter().filter(is_missing).map(|(id, label)| (*id, label.clone())).collect();
    (strays, missing)
}

/// Returns the first of these nodes that lacks more than a few entries. Current voters are skipped, since they may be
/// down.
fn who_is_behind(metrics: &RaftMetrics<Types>, ids: &BTreeSet<Peer>) -> Option<Peer> {
    let voters: BTreeSet<Peer> = metrics.membership_config.membership().voter_ids().collect();
    let enough = metrics.last_log_index.unwrap_or(0).saturating_sub(NEARLY);
    let has_enough = |id: &Peer| {
        let matched = metrics.replication.as_ref().and_then(|all| all.get(id)?.as_ref());
        matched.is_some_and(|matched| matched.index >= enough)
    };
    ids.iter().copied().find(|id| !voters.contains(id) && !has_enough(id))
}
