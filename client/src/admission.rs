//! Invitations for new nodes, in a cluster that has its own certificate authority.

use std::time::Duration;

use quorate_proto::v1;

use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Creates an invitation with which `quorated join` admits one key under this name. It is valid for `ttl`: 1 s to 1
    /// h.
    ///
    /// Blocks until the invitation is durable. Repeated when needed: a new invitation replaces the earlier one.
    /// Reasons: `BAD_REQUEST`, `CLUSTER_STATE`, `EVICTION_STATE`, `LIMIT_REACHED`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn invite_node(&self, name: &str, ttl: Duration) -> Result<v1::InviteNodeResponse, Error> {
        // A TTL that overflows becomes zero, which the agent also refuses.
        let ttl = Some(ttl.try_into().unwrap_or_default());
        let message = v1::InviteNodeRequest { node_name: name.to_owned(), ttl };
        self.unary(message, |a, r| async move { a.admission().invite_node(r).await }).await
    }

    /// Cancels the unused invitation of a node, if there is one.
    ///
    /// Blocks until the change is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `CLUSTER_STATE`,
    /// `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn cancel_invitation(&self, name: &str) -> Result<v1::CancelInvitationResponse, Error> {
        let message = v1::CancelInvitationRequest { node_name: name.to_owned() };
        self.unary(message, |a, r| async move { a.admission().cancel_invitation(r).await }).await
    }

    /// Returns the cluster's certificate authority, the recorded keys of the nodes, and the open invitations.
    ///
    /// Repeated when needed. Reasons: `CLUSTER_STATE`, `QUORUM_LOST`.
    pub async fn admission(&self) -> Result<v1::GetAdmissionResponse, Error> {
        self.unary(v1::GetAdmissionRequest {}, |a, r| async move { a.admission().get_admission(r).await }).await
    }
}
