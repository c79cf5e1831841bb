//! The newest known state of the keys of etcd's clients.

use std::sync::Mutex;

use quorate_agent_host::lock;
use quorate_core::types::ClusterUid;
use quorate_proto::store::v1::EtcdStatus;

use super::context::Context;

/// The newest status that this agent has seen of its cluster. No local read is older, so a client reads its own writes.
#[derive(Debug, Default)]
pub struct NewestStatus(Mutex<(Option<ClusterUid>, EtcdStatus)>);

impl Context {
    /// Returns the newest status that this agent has seen in any answer.
    #[must_use]
    pub fn etcd_status(&self) -> EtcdStatus {
        self.merge_etcd_status(EtcdStatus::default())
    }

    /// Takes the status of an answer, and returns the newest one.
    pub(crate) fn merge_etcd_status(&self, status: EtcdStatus) -> EtcdStatus {
        let (cluster, newest) = &mut *lock(&self.etcd_status.0);
        if std::mem::replace(cluster, self.handle.cluster()) != *cluster {
            *newest = EtcdStatus::default();
        }
        let is_newer = (status.index, status.revision) >= (newest.index, newest.revision);
        *newest = EtcdStatus { term: newest.term.max(status.term), ..if is_newer { status } else { *newest } };
        *newest
    }
}
