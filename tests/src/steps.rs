//! Steps that many tests share.

use quorate::v1;
use tokio::time::timeout;
use tonic::Streaming;

use crate::{
    cluster::{Cluster, Plan},
    wait::MAX_WAIT,
};

impl Plan {
    /// Like `quorate` and `form` together. Also waits until all agents have quorum.
    pub async fn form_quorate(self) -> Cluster {
        let cluster = self.quorate().form().await;
        cluster.quorum_all().await;
        cluster
    }
}

impl Cluster {
    /// Kills an agent, and waits until the remaining agents agree on a view of themselves.
    pub async fn kill_and_agree(&mut self, name: &str) -> v1::View {
        self.agent_mut(name).sigkill();
        self.agree_all().await
    }

    /// Restarts an agent, and waits until all running agents agree on a view of themselves.
    pub async fn restart_and_agree(&mut self, name: &str) -> v1::View {
        self.agent_mut(name).restart();
        self.agree_all().await
    }
}

/// Returns a claim that waits for the lock at `path`.
#[must_use]
pub fn lock_claim(path: &str) -> v1::LockClaim {
    v1::LockClaim { path: path.to_owned(), ..<_>::default() }
}

/// Returns the next message of a stream. Panics when the stream fails, ends, or is silent for [`MAX_WAIT`].
pub async fn next_message<T>(stream: &mut Streaming<T>) -> T {
    let message = timeout(MAX_WAIT, stream.message()).await.expect("a message in time");
    message.expect("no error").expect("the stream goes on")
}
