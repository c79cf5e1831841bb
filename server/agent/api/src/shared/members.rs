//! Checks that a node in a request is a member, and selects the nodes for lists of addresses.

use quorate_agent_config::is_loopback;
use quorate_core::status::{MembershipState, NodeStatus};

use super::{context::Caller, error::ApiError};

impl Caller {
    /// Returns whether clients of this agent are told of a node's listener at `host:port`. A failed node stays in such a list, so that
    /// it is found again. The loopback address of another machine would lead clients to their own.
    #[must_use]
    pub fn is_listed(&self, node: &NodeStatus, address: &str) -> bool {
        let is_here =
            node.name == self.info.identity.name || node.endpoints.iter().any(|(_, peer)| is_loopback(peer.as_str()));
        !address.is_empty() && node.membership != MembershipState::Evicted && (is_here || !is_loopback(address))
    }

    /// Checks that a node is in this node's view.
    ///
    /// # Errors
    /// [`ApiError::NotMember`] if it is not.
    pub fn check_member(&self, name: &str) -> Result<(), ApiError> {
        let view = self.handle.view().view;
        let is_member = view.iter().flat_map(|view| &view.members).any(|member| member.identity.name.as_str() == name);
        if is_member { Ok(()) } else { Err(ApiError::NotMember { name: name.to_owned() }) }
    }

    /// Checks a node for a call that needs quorum. Without it, this node's view says nothing about the members.
    ///
    /// # Errors
    /// Those of [`Self::recovery_status`], and then those of [`Self::check_member`].
    pub async fn check_quorate_member(&self, name: &str) -> Result<(), ApiError> {
        match self.check_member(name) {
            Ok(()) => Ok(()),
            Err(error) => self.recovery_status().await.and(Err(error)),
        }
    }
}
