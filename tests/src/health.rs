//! The two readiness checks of an agent, as an orchestrator makes them.

use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

use crate::{Agent, traffic::get};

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
