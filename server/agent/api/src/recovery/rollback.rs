//! Rolls a service back to its previous definition (U8).

use std::collections::BTreeSet;

use quorate_agent_definition as definition;
use quorate_core::{
    database::catalog::{Catalog, Edit},
    types::{ServiceName, service::Service},
};
use quorate_proto::v1::{ApplyServicesRequest, InstanceState, Shift};

use super::{ApiError, RecoveryRpc};

impl RecoveryRpc {
    /// Recognises rollbacks among the edits. A change that replaces an unfinished one keeps the definition that still runs.
    pub(super) async fn prepare_rollbacks(
        &self,
        catalog: &Catalog,
        edits: &mut Vec<Edit>,
        is_dry_run: bool,
    ) -> Result<(), ApiError> {
        edits.iter_mut().for_each(|edit| reuse_version(catalog, edit));
        let previous = |edit: &Edit| {
            let (Edit::Put(service) | Edit::UpdateInPlace(service)) = edit else { return None };
            let current = catalog.services.get(&service.name)?;
            catalog
                .previous
                .get(&service.name)
                .filter(|old| old.has_rolling_changes() && old.version != current.version)
                .cloned()
        };
        let mut retained: Vec<_> = edits.iter().filter_map(previous).collect();
        if retained.is_empty() {
            return Ok(());
        }
        let instances = self.0.known_instances(is_dry_run).await?;
        let ready = instances.iter().filter(|instance| instance.state() == InstanceState::Ready);
        let versions: BTreeSet<_> = ready.map(|instance| (instance.service.as_str(), instance.version)).collect();
        retained.retain(|old| versions.contains(&(old.name.as_str(), old.version)));
        for old in retained {
            // An update in place keeps the present version, so the instances with the previous one would restart.
            let restores = |edit: &&mut Edit| matches!(edit, Edit::UpdateInPlace(new) if new.name == old.name && is_restored(&old, new));
            match edits.iter_mut().find(restores) {
                Some(edit) => *edit = Edit::Revert(old),
                None => edits.push(Edit::KeepPrevious(old)),
            }
        }
        Ok(())
    }

    /// Applies the previous definitions of services, and returns the new revision.
    pub(super) async fn roll_back(
        &self,
        names: &BTreeSet<ServiceName>,
        expected_revision: u64,
    ) -> Result<u64, ApiError> {
        let catalog = self.catalog().await?;
        if let Some(name) = names.iter().find(|name| !catalog.services.contains_key(*name)) {
            return Err(ApiError::ServiceNotFound { name: name.to_string() });
        } else if expected_revision != catalog.revision {
            return Err(ApiError::Conflict("the service definitions are not at that revision"));
        }
        let previous = names.iter().map(|name| catalog.previous.get(name).map(|old| definition::message(old)));
        let text = if names.len() > 1 {
            "one of the services has no previous definition"
        } else {
            "the service has no previous definition"
        };
        let services = previous.collect::<Option<_>>().ok_or(ApiError::ClusterState { state: "unchanged", text })?;
        let request = ApplyServicesRequest { services, expected_revision, ..<_>::default() };
        let plan = self.apply(ApplyServicesRequest { dry_run: true, ..request.clone() }).await?;
        match plan.shifts.iter().find(|shift| ends_service(&catalog, shift)) {
            Some(Shift { service, reason, .. }) => {
                Err(ApiError::CannotMove(format!("{service} would run nowhere after the rollback: {reason}")))
            }
            None => Ok(self.apply(request).await?.revision),
        }
    }
}

/// Returns whether a shift takes the only instance of a service away. Nobody sees the plan of a rollback.
fn ends_service(catalog: &Catalog, shift: &Shift) -> bool {
    let service = ServiceName::new(&shift.service).ok().and_then(|name| catalog.services.get(&name));
    !shift.from_node.is_empty() && shift.to_node.is_empty() && service.is_some_and(|service| service.is_single())
}

/// Returns whether the instances of a previous definition can count as those of a new one.
fn is_restored(previous: &Service, new: &Service) -> bool {
    previous.version != 0 && !previous.task && definition::message(previous) == definition::message(new)
}

/// Makes a rollback keep the instances that still run the previous definition (U8).
fn reuse_version(catalog: &Catalog, edit: &mut Edit) {
    let keeps_version = matches!(edit, Edit::UpdateInPlace(_));
    if let Edit::Put(service) | Edit::UpdateInPlace(service) = edit
        && let Some(previous) = catalog.previous.get(&service.name)
        && (!keeps_version
            || catalog.services.get(&service.name).is_some_and(|current| current.version == previous.version))
        && is_restored(previous, service)
    {
        *edit = Edit::Revert(previous.clone());
    }
}
