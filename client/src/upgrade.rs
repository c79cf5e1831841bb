//! Client methods for upgrades: the program versions of the members, and agent restarts.

use quorate_proto::v1;

use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Returns the running and installed programs of all members, or of one member, and the features of the cluster.
    ///
    /// Blocks for up to 4 s for a silent member. Repeated when needed. Reasons: `NO_VIEW`, `NODE_NOT_FOUND`.
    pub async fn programs(&self, node: Option<&str>) -> Result<v1::GetUpgradeResponse, Error> {
        let message = v1::GetUpgradeRequest { node_name: node.unwrap_or_default().to_owned() };
        self.unary(message, |a, r| async move { a.admin().get_upgrade(r).await }).await
    }

    /// Makes a member leave the cluster and start again with its installed program, if it still has this boot id.
    ///
    /// Returns when the restart begins. Repeated when needed. Reasons: `BAD_REQUEST`, `NO_VIEW`, `NODE_NOT_FOUND` (also
    /// while the member restarts), `CLUSTER_STATE` (also if quorum would end), `NOT_SERVED`, `OUTCOME_UNKNOWN`.
    pub async fn restart_agent(&self, node: &str, boot_id: &str) -> Result<v1::RestartAgentResponse, Error> {
        let (node_name, boot_id) = (node.to_owned(), boot_id.to_owned());
        self.restart_agent_with(v1::RestartAgentRequest { node_name, boot_id, end_quorum: false }).await
    }

    /// Like [`restart_agent`](Self::restart_agent), but the request can accept the end of quorum.
    pub async fn restart_agent_with(
        &self,
        message: v1::RestartAgentRequest,
    ) -> Result<v1::RestartAgentResponse, Error> {
        self.unary(message, |a, r| async move { a.admin().restart_agent(r).await }).await
    }
}
