//! Checks of new definitions for disks and mount points that several services use.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_agent_definition as definition;
use quorate_agent_runtime::members::call_members;
use quorate_core::{
    database::{
        catalog::{Catalog, Edit},
        fencing::format_names,
    },
    types::{ServiceName, resource::Storage, service::Service},
};
use quorate_proto::{
    store::v1::{
        StorageRequest, StorageUse, recovery_answer::Kind as RecoveryResponse,
        recovery_request::Kind as RecoveryRequest,
    },
    v1::{Risk, service::Kind},
};
use tokio::task::spawn_blocking;

use super::{ApiError, RecoveryRpc, risks::Hazards};

/// Longest wait for the storage of a member.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_FAILED: ApiError = ApiError::Internal("the check of shared storage failed");

impl RecoveryRpc {
    /// Returns the hazards of changed services whose storage two nodes may use by design: through two groups, or two instances.
    ///
    /// # Errors
    /// [`ApiError::ServiceInvalid`] if two groups or instances that require fencing share storage.
    pub(super) async fn check_storage(&self, catalog: &Catalog, edits: &[Edit]) -> Result<Hazards, ApiError> {
        let changed: BTreeSet<_> = edits
            .iter()
            .filter_map(|edit| {
                if let Edit::Put(service) | Edit::UpdateInPlace(service) = edit {
                    Some(service.name.clone())
                } else {
                    None
                }
            })
            .collect();
        let users: Vec<_> = catalog.services.values().filter(|service| !service.resource.storage.is_empty()).collect();
        let (mut uses, mut hazards) = (Vec::new(), Vec::new());
        if let Some(user) = users.iter().find(|service| is_changed(catalog, &changed, service)) {
            let silent;
            (uses, silent) =
                self.storage_on_members(users.iter().map(|service| service.body.to_vec()).collect()).await?;
            if !silent.is_empty() && users.iter().any(|service| catalog.requires_fencing(service)) {
                let text = format!("{silent} did not say whether two services name one disk there: try again");
                hazards.push((user.name.clone(), (Risk::RunsTwice, text)));
            }
        }
        let catalog = catalog.clone();
        let check = move || check_shared_storage(&catalog, uses, |service| is_changed(&catalog, &changed, service));
        hazards.extend(spawn_blocking(check).await.map_err(|_| CHECK_FAILED)??);
        Ok(hazards)
    }

    /// Returns the storage that the definitions use on all members, and the members that did not answer. A witness may
    /// lack the disks, and so their links.
    async fn storage_on_members(&self, definitions: Vec<Vec<u8>>) -> Result<(Vec<StorageUse>, String), ApiError> {
        let request =
            |for_node| RecoveryRequest::Storage(StorageRequest { for_node, definitions: definitions.clone() });
        let responses = call_members(&self.0.handle, request, MEMBER_TIMEOUT).await;
        let own = spawn_blocking(move || definition::storage_list(&definitions)).await;
        let own = own.map_err(|_| CHECK_FAILED)?.uses;
        let (mut others, mut silent) = (Vec::new(), Vec::new());
        for (node, response) in responses {
            match response {
                Some(RecoveryResponse::Storage(list)) if list.uses == own => {}
                // Different kernels may have different names for one disk, or the same name for two disks.
                Some(RecoveryResponse::Storage(list)) => others.extend(
                    list.uses
                        .into_iter()
                        .filter(|usage| !is_unit(&usage.storage))
                        .map(|usage| StorageUse { storage: format!("{} on {node}", usage.storage), ..usage }),
                ),
                _ => silent.push(node),
            }
        }
        Ok(([own, others].concat(), format_names(&silent)))
    }
}

/// Returns whether a service or an earlier member of its group changes. Such a change can divide the group.
fn is_changed(catalog: &Catalog, changed: &BTreeSet<ServiceName>, service: &Service) -> bool {
    catalog.group_chain(service).any(|member| changed.contains(&member.name))
}

/// Returns whether the name of storage is only that of its mount unit, which each node may define in its own way.
fn is_unit(storage: &str) -> bool {
    storage.ends_with(".mount")
}

/// Returns the hazards of these uses of storage.
fn check_shared_storage(
    catalog: &Catalog,
    uses: Vec<StorageUse>,
    is_changed: impl Fn(&Service) -> bool + Copy,
) -> Result<Hazards, ApiError> {
    let mut all: BTreeMap<String, Vec<(&Service, Storage)>> = BTreeMap::new();
    for StorageUse { service, storage: name, is_part } in uses {
        let service = catalog.services.get(service.as_str());
        all.entry(name.clone()).or_default().extend(service.map(|user| (user.as_ref(), Storage { name, is_part })));
    }
    let are_tied = |user: &Service, other: &Service| {
        catalog.share_a_node(user, other)
            || catalog.is_same_or_later_member(&user.name, &other.name)
            || catalog.is_same_or_later_member(&other.name, &user.name)
    };
    let mut hazards = BTreeMap::new();
    for (storage, users) in &all {
        for (service, own_storage) in users.iter().filter(|(service, _)| is_changed(service)) {
            let name = &service.name;
            if let Some((other, _)) = users
                .iter()
                .find(|(other, other_storage)| other_storage.overlaps(own_storage) && !are_tied(service, other))
            {
                let text =
                    format!("services {name} and {} both use {storage}, and may run on different nodes", other.name);
                if [service, other]
                    .into_iter()
                    .any(|user| catalog.requires_fencing(user) || catalog.needs_all_probes(&user.name))
                {
                    let advice = "put them in one group, or set fencing = \"none\" if that is safe";
                    return Err(ApiError::ServiceInvalid(format!("{text}: {advice}")));
                }
                hazards.insert(
                    name,
                    format!("{} uses {storage} too, and may run on another node: put them in one group", other.name),
                );
            } else if service.has_rolling_changes() {
                let text = format!(
                    "several nodes use {storage} at once, so each needs its own: set fencing = \"none\" if each has"
                );
                if catalog.requires_fencing(service) && !is_unit(&own_storage.name) {
                    return Err(ApiError::ServiceInvalid(format!("service {name}: {text}")));
                }
                hazards.entry(name).or_insert(text);
            }
        }
    }
    let changed = || catalog.services.values().filter(|user| is_changed(user));
    let secrets = changed().filter(|user| definition::has_secret_storage(user)).map(|user| {
        (
            &user.name,
            "a secret names its storage, so nothing checks whether another service uses it: use a parameter".into(),
        )
    });
    let units = changed().filter_map(|user| Some((&user.name, stray_mount(catalog, user)?)));
    let twice =
        hazards.into_iter().chain(secrets).chain(units).map(|(name, text)| (name.clone(), (Risk::RunsTwice, text)));
    Ok(twice.chain(check_mount_points(catalog, is_changed)?).collect())
}

/// Returns the hazard of a unit that requires a mount, and may run on another node. systemd may mount the disk there as well.
fn stray_mount(catalog: &Catalog, service: &Service) -> Option<String> {
    let mount = service.requires.iter().filter_map(|name| catalog.services.get(name)).find(|dependency| {
        dependency.is_single()
            && dependency.is_storage()
            && !catalog.share_a_node(service, dependency)
            && definition::mount_point(dependency).is_some()
    })?;
    matches!(definition::message(service).kind, Some(Kind::Systemd(_)))
        .then(|| format!("its unit may run without {}, and pull that mount in: set placement.with", mount.name))
}

/// Returns the hazards of changed services whose mount may meet another one on the same or an enclosing folder.
///
/// # Errors
/// [`ApiError::ServiceInvalid`] for the same folder with fencing. The second resource agent would mistake the first
/// mount for its own.
fn check_mount_points(catalog: &Catalog, is_changed: impl Fn(&Service) -> bool) -> Result<Hazards, ApiError> {
    let mut mounts: BTreeMap<_, Vec<&Service>> = BTreeMap::new();
    for (path, service) in catalog.services.values().filter_map(|owner| Some((definition::mount_point(owner)?, owner)))
    {
        mounts.entry(path).or_default().push(service);
    }
    let avoids = |owner: &Service, other: &Service| {
        let mut rivals = catalog.group_chain(owner).flat_map(|member| &member.placement.apart);
        rivals.any(|rival| catalog.is_same_or_later_member(&other.name, rival))
    };
    let mut hazards = Vec::new();
    for (path, owner) in mounts.iter().flat_map(|(path, all)| all.iter().map(move |owner| (path, *owner))) {
        let may_meet = |other: &&&Service| {
            other.name != owner.name
                && (is_changed(owner) || is_changed(other))
                && !avoids(owner, other)
                && !avoids(other, owner)
        };
        let depends_on = |other: &Service| {
            catalog.group_chain(owner).any(|member| member.dependencies().any(|dependency| *dependency == other.name))
        };
        let outer = path.ancestors().skip(1).filter_map(|folder| mounts.get(folder)).flatten();
        let (name, folder) = (&owner.name, path.display());
        if let Some(other) = mounts[path].iter().find(may_meet) {
            let text = format!("has the mount point {folder}, as {} does: set placement.apart", other.name);
            if catalog.requires_fencing(owner) {
                return Err(ApiError::ServiceInvalid(format!("service {name} {text}")));
            }
            hazards.push((name.clone(), (Risk::MissingStorage, format!("it {text}"))));
        } else if let Some(other) = outer.filter(may_meet).find(|other| !depends_on(other)) {
            let text = format!("the stop of {} also unmounts {folder}: put the two in one group", other.name);
            hazards.push((name.clone(), (Risk::MissingStorage, text)));
        }
    }
    Ok(hazards)
}
