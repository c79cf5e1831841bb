//! Refuses changes of definitions in which a promoted role could not be handed over safely (P1, P4).

use quorate_core::{
    database::catalog::Catalog,
    recovery::{new_service_with_role, role_change_error},
    types::service::Service,
};
use quorate_proto::v1::InstanceState;

use super::{context::Caller, error::ApiError};

impl Caller {
    /// Checks the roles in a change of the catalog. A new service may be a removed one under another name.
    ///
    /// # Errors
    /// [`ApiError::ServiceInvalid`], and those of [`Self::known_instances`].
    pub async fn check_roles(&self, before: &Catalog, after: &Catalog, is_dry_run: bool) -> Result<(), ApiError> {
        if let Some(text) = role_change_error(before, after) {
            return Err(ApiError::ServiceInvalid(text));
        }
        let Some(Service { name, .. }) = new_service_with_role(before, after) else { return Ok(()) };
        let instances = self.known_instances(is_dry_run).await?;
        let live = instances.iter().filter(|entry| entry.state() != InstanceState::Failed);
        let unsupervised = before.unsupervised.iter().map(|(slot, node)| (slot.service.as_str(), node.as_str()));
        let mut all = live.map(|entry| (entry.service.as_str(), entry.node_name.as_str())).chain(unsupervised);
        match all.find(|(service, _)| !before.services.contains_key(*service)) {
            None => Ok(()),
            Some((old, node)) => Err(ApiError::ServiceInvalid(format!(
                "service {name}: the removed service {old} still runs on {node}, and may use the same data; wait for its end, which maintenance delays"
            ))),
        }
    }
}
