//! Reads the cluster database from the data folder of an agent that has ended.

use quorate_agent_host::{problems::Problems, store::Store};
use quorate_agent_runtime::consensus::ConsensusHandle;
use quorate_core::{database::Database, types::NodeName};

use crate::agent::Agent;

impl Agent {
    /// Reads the cluster database from the agent's data folder.
    ///
    /// # Panics
    /// When the folder is invalid, or the agent still runs on it.
    pub async fn database(&self) -> Database {
        let name = NodeName::new(self.name()).expect("the name of a node");
        let spec = self.spec();
        let (store, identity, _) = Store::open(&spec.data, &spec.cluster, &name).expect("a good folder");
        let lease = std::time::Duration::from_millis(400);
        let runtime = tokio::runtime::Handle::current();
        let (watermark, problems) = (Some(store.watermark()), Problems::default());
        let consensus = ConsensusHandle::open(&spec.data, &identity, watermark, lease, 1 << 24, &runtime, problems);
        let consensus = consensus.await.expect("a good file");
        let (reply, copy) = tokio::sync::oneshot::channel();
        consensus.copy_database(reply);
        let database = copy.await.ok().flatten();
        consensus.close().await;
        database.expect("a copy")
    }
}
