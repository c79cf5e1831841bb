//! Changes of the set of voters.
//!
//! New voters first get the log, without a vote. When they have nearly all of it, one joint change replaces the set. In
//! that change, both the old and the new majority must agree.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{ChangeMembers, RaftMetrics, ServerState, async_runtime::watch::WatchReceiver as _};
use quorate_core::types::NodeId;
use tokio::time::timeout;

use super::{Consensus, propose::Refusal, running::ActiveRaft};
use crate::{
    error::ProposeError,
    ids::Voter,
    machine::Machine,
    raft::{NodeInfo, Peer, Types, node_map},
};

/// Number of entries that a new voter may lag behind. It gets them during the joint change.
const MAX_LAG_ENTRIES: u64 = 8;

impl<M: Machine> Consensus<M> {
    /// Makes these nodes the voters, and waits until they are. A new node gets the log first, and is a learner
    /// meanwhile. A voter that is not listed is removed. If that is this node, it hands leadership over. A repeated
    /// call finishes a change that this leader or an earlier one began. Concurrent calls take turns.
    ///
    /// # Errors
    /// [`ProposeError`] says what is known of the change.
    pub async fn set_voters(&self, voters: Vec<Voter>) -> Result<(), ProposeError> {
        let running = self.require_running()?;
        let target = node_map(voters);
        if target.is_empty() {
            return Err(ProposeError::Refused("there must be a voter".into()));
        }
        let _guard = self.0.voter_change.lock().await;
        self.require_voter(&running)?;
        let ids: BTreeSet<Peer> = target.keys().copied().collect();
        self.replace_learners(&running, &target).await?;
        self.wait_caught_up(&running, &ids).await?;
        let is_done = {
            let metrics = running.raft.metrics();
            let metrics = metrics.borrow_watched();
            *metrics.membership_config.membership().get_joint_config() == [ids.clone()]
                && metrics.membership_config == metrics.committed_membership_config
        };
        if is_done {
            return Ok(());
        }
        self.change_membership(&running, ChangeMembers::ReplaceAllVoters(ids)).await
    }

    /// Makes exactly these nodes the learners, which receive the log without a vote. Does not wait until they have it.
    ///
    /// # Errors
    /// [`ProposeError`] says what is known of the change.
    pub async fn set_learners(&self, learners: Vec<Voter>) -> Result<(), ProposeError> {
        let running = self.require_running()?;
        let target = node_map(learners);
        let _guard = self.0.voter_change.lock().await;
        self.require_voter(&running)?;
        self.replace_learners(&running, &target).await
    }

    /// Removes learners that are not wanted, and adds nodes that are.
    async fn replace_learners(
        &self,
        running: &ActiveRaft<M>,
        target: &BTreeMap<Peer, NodeInfo>,
    ) -> Result<(), ProposeError> {
        let (obsolete, missing) = diff_members(&running.raft.metrics().borrow_watched(), target);
        if !obsolete.is_empty() {
            self.change_membership(running, ChangeMembers::RemoveNodes(obsolete)).await?;
        }
        if !missing.is_empty() {
            self.change_membership(running, ChangeMembers::AddNodes(missing)).await?;
        }
        Ok(())
    }

    /// Fails unless this node is a voter. A removed leader leads until another one takes over, but must not change the
    /// voters any more: the library treats that as impossible.
    fn require_voter(&self, running: &ActiveRaft<M>) -> Result<(), ProposeError> {
        let me = Peer::from(self.0.me.id);
        let metrics = running.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_voter = metrics.membership_config.voter_ids().any(|id| id == me);
        if is_voter { Ok(()) } else { Err(ProposeError::NotLeader { leader: None }) }
    }

    async fn change_membership(
        &self,
        running: &ActiveRaft<M>,
        change: ChangeMembers<Peer, NodeInfo>,
    ) -> Result<(), ProposeError> {
        let attempt = || async { running.raft.change_membership(change.clone(), false).await.map_err(Refusal::from) };
        self.retry(running, (self.0.options.request_timeout, ProposeError::Unknown), attempt).await.map(drop)
    }

    /// Waits until all of these nodes have nearly all of the log.
    async fn wait_caught_up(&self, running: &ActiveRaft<M>, ids: &BTreeSet<Peer>) -> Result<(), ProposeError> {
        let mut metrics = running.raft.metrics();
        let mut lagging = None;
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
                    lagging = find_lagging_node(&metrics, ids);
                    if lagging.is_none() {
                        return Ok(());
                    }
                }
                metrics.changed().await.map_err(|_| ProposeError::Stopped)?;
            }
        };
        let wait_result = timeout(self.0.options.snapshot_timeout, wait).await;
        match (wait_result, lagging) {
            (Ok(result), _) => result,
            (Err(_), Some(peer)) => Err(ProposeError::Behind { node: peer.into() }),
            (Err(_), None) => Err(ProposeError::NoQuorum),
        }
    }
}

/// Returns the learners that are not wanted, and the wanted nodes that are not known.
fn diff_members(
    metrics: &RaftMetrics<Types>,
    target: &BTreeMap<Peer, NodeInfo>,
) -> (BTreeSet<Peer>, BTreeMap<Peer, NodeInfo>) {
    let members = metrics.membership_config.membership();
    let obsolete = members.non_write_voter_ids().filter(|id| !target.contains_key(id)).collect();
    let is_missing = |(id, _): &(&Peer, &NodeInfo)| members.get_node(id).is_none();
    let missing = target.iter().filter(is_missing).map(|(id, label)| (*id, label.clone())).collect();
    (obsolete, missing)
}

/// Returns the first of these nodes that lacks more than a few entries. Current voters are skipped, since they may be
/// down.
fn find_lagging_node(metrics: &RaftMetrics<Types>, ids: &BTreeSet<Peer>) -> Option<Peer> {
    let voters: BTreeSet<Peer> = metrics.membership_config.membership().voter_ids().collect();
    let min_index = metrics.last_log_index.unwrap_or(0).saturating_sub(MAX_LAG_ENTRIES);
    let is_caught_up = |id: &Peer| {
        let matched = metrics.replication.as_ref().and_then(|all| all.get(id)?.as_ref());
        matched.is_some_and(|matched| matched.index >= min_index)
    };
    ids.iter().copied().find(|id| !voters.contains(id) && !is_caught_up(id))
}
