//! The return to the previous definition of a service (U8).

use std::collections::BTreeSet;

use quorate_core::{
    database::catalog::{Catalog, Edit},
    types::ServiceName,
};
use quorate_proto::v1::{ApplyServicesRequest, InstanceState};

use super::{ApiError, Recoveries};
use crate::definition;

impl Recoveries {
    /// Recognises rollbacks among the edits. A change that replaces an unfinished one keeps the definition that still runs.
    pub(super) async fn prepare_rollbacks(
        &self,
        catalog: &Catalog,
        edits: &mut Vec<Edit>,
        is_dry_run: bool,
    ) -> Result<(), ApiError> {
        edits.iter_mut().for_each(|edit| reuse_version(catalog, edit));
        let previous = |edit: &Edit| {
            let (Edit::Put(service) | Edit::Refine(service)) = edit else { return None };
            let present = catalog.services.get(&service.name)?;
            catalog.previous.get(&service.name).filter(|old| old.rolls() && old.version != present.version).cloned()
        };
        let mut retained: Vec<_> = edits.iter().filter_map(previous).collect();
        if retained.is_empty() {
            return Ok(());
        }
        let instances = match self.status().await {
            // A dry run needs no quorum.
            Err(ApiError::QuorumLost) if is_dry_run => return Ok(()),
            status => status?.instances,
        };
        let ready = instances.iter().filter(|one| one.state() == InstanceState::Ready);
        let versions: BTreeSet<_> = ready.map(|one| (one.service.as_str(), one.version)).collect();
        retained.retain(|old| versions.contains(&(old.name.as_str(), old.version)));
        edits.extend(retained.into_iter().map(Edit::Retain));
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
        Ok(self.apply(ApplyServicesRequest { services, expected_revision, ..<_>::default() }).await?.revision)
    }
}

/// Makes the return to the previous definition keep the instances that still have it (U8).
fn reuse_version(catalog: &Catalog, edit: &mut Edit) {
    let keeps_version = matches!(edit, Edit::Refine(_));
    if let Edit::Put(service) | Edit::Refine(service) = edit
        && let Some(previous) = catalog.previous.get(&service.name)
        && (!keeps_version || catalog.services.get(&service.name).is_some_and(|one| one.version == previous.version))
        && previous.version != 0
        && !previous.task
        && definition::message(previous) == definition::message(service)
    {
        *edit = Edit::Revert(previous.clone());
    }
}
