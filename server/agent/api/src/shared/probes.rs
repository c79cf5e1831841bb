//! Keeps a service definition from changing for as long as a probe needs it.

use std::sync::Arc;

use quorate_agent_definition as definition;
use quorate_core::{database::catalog::Catalog, types::service::Service};

use super::{context::Context, error::ApiError};

impl Context {
    /// Refuses to replace or remove a resource that an operator may have moved by hand. Only its present definition can find it (F1).
    ///
    /// # Errors
    /// [`ApiError::ServiceInvalid`].
    pub fn check_open_probes(&self, before: &Catalog, after: &Catalog) -> Result<(), ApiError> {
        let view = self.handle.view().view;
        for (name, old) in before.services.iter().filter(|(name, _)| before.needs_all_probes(name)) {
            let is_replaced = |new: &Arc<Service>| {
                new.resource.fingerprint != old.resource.fingerprint && definition::message(new).probe != Some(false)
            };
            if !after.services.get(name).is_none_or(is_replaced) {
                continue;
            }
            let mut suspects = before.fencing.suspect_nodes(name);
            let reason = if before.is_movable_by_hand(name) {
                "it is in maintenance, and may have been moved by hand: end the maintenance first".to_owned()
            } else if let Some(node) =
                suspects.find(|node| view.as_ref().is_some_and(|view| view.member(node).is_none()))
            {
                format!("it may run on {node}, which is absent: bring that node back or confirm it first")
            } else {
                continue;
            };
            return Err(ApiError::ServiceInvalid(format!(
                "service {name}: a probe could not find its resource after this change, and {reason}, or set probe = false if it is on no other node"
            )));
        }
        Ok(())
    }
}
