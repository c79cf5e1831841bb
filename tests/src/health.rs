//! The two readiness checks of an agent, as an orchestrator makes them.

use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

use crate::{Agent, Cluster, traffic::get, wait_until};

impl Cluster {
    /// Waits until all running agents are ready. A restarted agent has quorum earlier, but lacks the sessions then: the loss of
    /// another agent would stop the cluster for `quorum.voter_grace` (C5).
    pub async fn wait_until_ready(&self) {
        for agent in self.agents().iter().filter(|agent| agent.is_running()) {
            wait_until(format!("{} to be ready", agent.spec().name), async || agent.serves("").await).await;
        }
    }
}

impl Agent {
    /// Whether `/readyz` answers with 200.
    pub async fn is_ready(&self) -> bool {
        get(self, "/readyz").await.is_ok_and(|response| response.starts_with("HTTP/1.1 200"))
    }

    /// Whether the gRPC health service says SERVING for this name.
    pub async fn serves(&self, service: &str) -> bool {
        let response = HealthClient::new(self.channel()).check(HealthCheckRequest { service: service.into() }).await;
        response.is_ok_and(|response| response.get_ref().status() == ServingStatus::Serving)
    }
}
