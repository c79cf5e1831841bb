//! Switchovers of promoted roles, and the attributes of resource agents. [`Client::recovery`] returns roles and scores.

use quorate_proto::v1;

use crate::attempt::Attempt;
use crate::client::Client;
use crate::error::Error;
use crate::retry::Safety;

impl Client {
    /// Demotes an instance of a service and promotes another one. With `dry_run` it only returns the plan.
    ///
    /// Blocks until the switchover is decided, not until it is done: [`watch_recovery`](Self::watch_recovery) shows that.
    /// Without `to_node` it is not repeated once it was sent, since that could move the role twice. Reasons: `BAD_REQUEST`,
    /// `SERVICE_NOT_FOUND`, `NODE_NOT_FOUND`, `CANNOT_MOVE` with the cause in the message, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn switch_over(&self, request: v1::SwitchOverRequest) -> Result<v1::SwitchOverResponse, Error> {
        if request.dry_run || !request.to_node.is_empty() {
            let switch = |a: Attempt, r| async move { a.roles().switch_over(r).await };
            return self.unary_with_limits(self.limits(request.dry_run), request, switch).await.result;
        }
        self.call(Safety::AtMostOnce, |a| {
            let request = a.request(request.clone());
            async move { a.roles().switch_over(request).await }
        })
        .await
    }

    /// Returns the attributes with this name, or all if `name` is empty.
    ///
    /// Blocks for some seconds at most, and only while no node leads recovery. Repeated when needed. Reasons: `QUORUM_LOST`.
    pub async fn attributes(&self, name: &str) -> Result<v1::ListAttributesResponse, Error> {
        let request = v1::ListAttributesRequest { name: name.to_owned() };
        self.unary(request, |a, r| async move { a.roles().list_attributes(r).await }).await
    }

    /// Sets an attribute of a node, or of the cluster.
    ///
    /// Blocks until the change is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`, `LIMIT_REACHED`,
    /// `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn set_attribute(&self, attribute: v1::Attribute) -> Result<v1::SetAttributeResponse, Error> {
        self.change_attribute(attribute, false).await
    }

    /// Deletes an attribute, if it exists. The `value` of the argument is ignored.
    ///
    /// Blocks, repeats and fails as [`set_attribute`](Self::set_attribute) does.
    pub async fn delete_attribute(&self, attribute: v1::Attribute) -> Result<v1::SetAttributeResponse, Error> {
        self.change_attribute(attribute, true).await
    }

    async fn change_attribute(
        &self,
        attribute: v1::Attribute,
        delete: bool,
    ) -> Result<v1::SetAttributeResponse, Error> {
        let request = v1::SetAttributeRequest { attribute: Some(attribute), delete };
        self.unary(request, |a, r| async move { a.roles().set_attribute(r).await }).await
    }
}
