//! The Raft instance and the tasks that run while this node takes part in a cluster.

use std::sync::{Arc, atomic::AtomicU64};

use openraft::{Raft, ServerState, async_runtime::watch::WatchReceiver as _};
use quorate_core::types::NodeId;
use tokio_util::task::AbortOnDropHandle;

use super::{batch::Batcher, read::ProbeRounds, state};
use crate::{
    event::State, ids::ClusterUid, machine::Machine, net::inbox::Inbox, opaque::Opaque, raft::Types, replica::Applier,
    store::DiskWriter,
};

/// The Raft instance and its tasks, for one cluster.
pub(super) struct ActiveRaft<M: Machine> {
    pub cluster: ClusterUid,
    pub raft: Opaque<Raft<Types, Applier<M>>>,
    pub inbox: Inbox<M>,
    pub batcher: Batcher,
    /// The highest index that this node has sent to another one as committed.
    pub announced_commit: Arc<AtomicU64>,
    pub probes: ProbeRounds,
    pub writer: DiskWriter,
    pub observer: AbortOnDropHandle<()>,
    pub _upkeep: [AbortOnDropHandle<()>; 2],
}

impl<M: Machine> ActiveRaft<M> {
    /// Returns the consensus state of this node, without the end of its log.
    pub(super) fn state(&self, me: NodeId) -> State {
        state::from_metrics(self.cluster, me, &self.raft.metrics().borrow_watched())
    }

    /// Whether this node leads, as far as the library knows.
    pub(super) fn is_leader(&self) -> bool {
        self.raft.metrics().borrow_watched().state == ServerState::Leader
    }

    pub(super) fn leader_term(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader).then_some(metrics.current_term)
    }

    pub(super) fn log_end(&self) -> Option<(u64, u64)> {
        self.raft.data_metrics().borrow_watched().last_log.as_ref().map(|id| (crate::raft::term(id), id.index))
    }

    /// Waits until this node does not lead.
    pub(super) async fn until_deposed(&self) {
        let mut metrics = self.raft.metrics();
        while self.is_leader() && metrics.changed().await.is_ok() {}
    }

    pub(crate) fn applied_index(&self) -> u64 {
        self.raft.metrics().borrow_watched().last_applied.as_ref().map_or(0, |applied| applied.index)
    }

    pub(super) fn purged_index(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().purged.map(|purged| purged.index)
    }
}
