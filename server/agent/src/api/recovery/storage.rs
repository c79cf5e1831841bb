//! Checks of new definitions for disks and mount points that several services use.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_core::{
    database::{
        catalog::{Catalog, Edit},
        fencing::listed,
    },
    types::{ServiceName, resource::Storage, service::Service},
};
use quorate_proto::{
    store::v1::{StorageRequest, StorageUse, recovery_answer::Kind as Response, recovery_request::Kind as Request},
    v1::service::Kind,
};
use tokio::task::spawn_blocking;

use super::{ApiError, Recoveries};
use crate::{definition, members::ask_members};

/// Longest wait for the storage of a member.
const TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_FAILED: ApiError = ApiError::Internal("the check of shared storage failed");

impl Recoveries {
    /// Returns warnings about changed services whose storage two nodes may use by design: through two groups, or two instances.
    ///
    /// # Errors
    /// [`ApiError::ServiceInvalid`] if two groups or instances that require fencing share storage.
    pub(super) async fn check_storage(&self, catalog: &Catalog, edits: &[Edit]) -> Result<Vec<String>, ApiError> {
        let changed: BTreeSet<_> = edits
            .iter()
            .filter_map(
                |edit| if let Edit::Put(one) | Edit::Refine(one) = edit { Some(one.name.clone()) } else { None },
            )
            .collect();
        let users: Vec<_> = catalog.services.values().filter(|one| !one.resource.storage.is_empty()).collect();
        let (mut uses, mut warnings) = (Vec::new(), Vec::new());
        if users.iter().any(|one| is_changed(catalog, &changed, one)) {
            let silent;
            (uses, silent) = self.storage_on_members(users.iter().map(|one| one.body.to_vec()).collect()).await?;
            if !silent.is_empty() && users.iter().any(|one| catalog.requires_fencing(one)) {
                warnings.push(format!("{silent} did not say whether two services name one disk there"));
            }
        }
        let catalog = catalog.clone();
        let check = move || check_shared_storage(&catalog, uses, |one| is_changed(&catalog, &changed, one));
        warnings.extend(spawn_blocking(check).await.map_err(|_| CHECK_FAILED)??);
        Ok(warnings)
    }

    /// Returns the storage that the definitions use on all members, and the members that did not answer. A witness may
    /// lack the disks, and so their links.
    async fn storage_on_members(&self, definitions: Vec<Vec<u8>>) -> Result<(Vec<StorageUse>, String), ApiError> {
        let request = |for_node| Request::Storage(StorageRequest { for_node, definitions: definitions.clone() });
        let answers = ask_members(&self.0.handle, request, TIMEOUT).await;
        let own = spawn_blocking(move || definition::storage_list(&definitions)).await;
        let own = own.map_err(|_| CHECK_FAILED)?.uses;
        let (mut others, mut silent) = (Vec::new(), Vec::new());
        for (node, answer) in answers {
            match answer {
                Some(Response::Storage(list)) if list.uses == own => {}
                // Different kernels may have different names for one disk, or the same name for two disks.
                Some(Response::Storage(list)) => others.extend(
                    list.uses
                        .into_iter()
                        .filter(|one| !is_unit(&one.storage))
                        .map(|one| StorageUse { storage: format!("{} on {node}", one.storage), ..one }),
                ),
                _ => silent.push(node),
            }
        }
        Ok(([own, others].concat(), listed(&silent)))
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

/// Returns the warnings for these uses of storage.
fn check_shared_storage(
    catalog: &Catalog,
    uses: Vec<StorageUse>,
    is_changed: impl Fn(&Service) -> bool + Copy,
) -> Result<Vec<String>, ApiError> {
    let mut all: BTreeMap<String, Vec<(&Service, Storage)>> = BTreeMap::new();
    for StorageUse { service, storage: name, is_part } in uses {
        let service = catalog.services.get(service.as_str());
        all.entry(name.clone()).or_default().extend(service.map(|one| (one.as_ref(), Storage { name, is_part })));
    }
    let are_tied = |one: &Service, other: &Service| {
        catalog.share_a_node(one, other)
            || catalog.follows(&one.name, &other.name)
            || catalog.follows(&other.name, &one.name)
    };
    let mut warnings = BTreeMap::new();
    for (storage, users) in &all {
        for (service, own) in users.iter().filter(|(service, _)| is_changed(service)) {
            let name = &service.name;
            if let Some((other, _)) = users.iter().find(|(other, its)| its.overlaps(own) && !are_tied(service, other)) {
                let text =
                    format!("services {name} and {} both use {storage}, and may run on different nodes", other.name);
                if [service, other]
                    .into_iter()
                    .any(|one| catalog.requires_fencing(one) || catalog.needs_all_probes(&one.name))
                {
                    let advice = "put them in one group, or set fencing = \"none\" if that is safe";
                    return Err(ApiError::ServiceInvalid(format!("{text}: {advice}")));
                }
                warnings.insert(name, text);
            } else if service.rolls() {
                let text = format!("service {name}: several nodes use {storage} at once, so each needs its own");
                if catalog.requires_fencing(service) && !is_unit(&own.name) {
                    return Err(ApiError::ServiceInvalid(format!("{text}: set fencing = \"none\" if each has")));
                }
                warnings.entry(name).or_insert(text);
            }
        }
    }
    let changed = || catalog.services.values().filter(|one| is_changed(one));
    let secrets = changed().filter(|one| definition::has_secret_storage(one)).map(|one| {
        format!("service {}: a secret names its storage, so nothing checks whether another service uses it", one.name)
    });
    let units = changed().filter_map(|one| unit_warning(catalog, one));
    Ok(warnings.into_values().chain(secrets).chain(units).chain(check_mount_points(catalog, is_changed)?).collect())
}

/// Returns a warning about a unit that requires a mount, and may run on another node. systemd may mount the disk there as well.
fn unit_warning(catalog: &Catalog, service: &Service) -> Option<String> {
    let mount = service.requires.iter().filter_map(|name| catalog.services.get(name)).find(|on| {
        on.is_single() && on.is_storage() && !catalog.share_a_node(service, on) && definition::mount_point(on).is_some()
    })?;
    matches!(definition::message(service).kind, Some(Kind::Systemd(_))).then(|| {
        format!(
            "service {}: its unit may run without {}, and pull that mount in: set placement.with",
            service.name, mount.name
        )
    })
}

/// Returns warnings about changed services whose mount may meet another one on the same or an enclosing folder.
///
/// # Errors
/// [`ApiError::ServiceInvalid`] for the same folder with fencing. The second resource agent would mistake the first
/// mount for its own.
fn check_mount_points(catalog: &Catalog, is_changed: impl Fn(&Service) -> bool) -> Result<Vec<String>, ApiError> {
    let mut mounts: BTreeMap<_, Vec<&Service>> = BTreeMap::new();
    for (path, service) in catalog.services.values().filter_map(|one| Some((definition::mount_point(one)?, one))) {
        mounts.entry(path).or_default().push(service);
    }
    let avoids = |one: &Service, other: &Service| {
        let mut rivals = catalog.group_chain(one).flat_map(|member| &member.placement.apart);
        rivals.any(|rival| catalog.follows(&other.name, rival))
    };
    let mut warnings = Vec::new();
    for (path, one) in mounts.iter().flat_map(|(path, all)| all.iter().map(move |one| (path, *one))) {
        let may_meet = |other: &&&Service| {
            other.name != one.name
                && (is_changed(one) || is_changed(other))
                && !avoids(one, other)
                && !avoids(other, one)
        };
        let depends_on =
            |other: &Service| catalog.group_chain(one).any(|member| member.needs().any(|on| *on == other.name));
        let outer = path.ancestors().skip(1).filter_map(|folder| mounts.get(folder)).flatten();
        let (name, folder) = (&one.name, path.display());
        if let Some(other) = mounts[path].iter().find(may_meet) {
            let text =
                format!("service {name} has the mount point {folder}, as {} does: set placement.apart", other.name);
            if catalog.requires_fencing(one) {
                return Err(ApiError::ServiceInvalid(text));
            }
            warnings.push(text);
        } else if let Some(other) = outer.filter(may_meet).find(|other| !depends_on(other)) {
            warnings.push(format!(
                "service {name}: the stop of {} also unmounts {folder}: put the two in one group",
                other.name
            ));
        }
    }
    Ok(warnings)
}
