//! Reads the cluster database from the data folder of an agent that has ended.

use quorate_agent::{consensus::Council, problems::Problems, store::Store};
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
        let council = Council::open(&spec.data, &identity, watermark, lease, 1 << 24, &runtime, problems);
        let council = council.await.expect("a good file");
        let (reply, copy) = tokio::sync::oneshot::channel();
        council.copy(reply);
        let database = copy.await.ok().flatten();
        council.close().await;
        database.expect("a copy")
    }
}
