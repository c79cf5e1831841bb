//! The changes of definitions in which a promoted role could not be handed over safely (P1, P4).

use alloc::{format, string::String};

use super::handover_records::{HandoverKind, HandoverRecord};
use crate::{
    database::catalog::{Catalog, Scope},
    types::service::{Count, Service},
};

/// Returns the reason to refuse a change of the catalog.
#[must_use]
pub fn role_change_error(before: &Catalog, after: &Catalog) -> Option<String> {
    let error = |service: &Service| {
        lower_role_count_error(before, service)
            .or_else(|| shrink_error(before, service))
            .or_else(|| renumbering_error(before, service))
    };
    after.definitions().find_map(|service| error(service)).or_else(|| rename_error(before, after))
}

/// Returns a service with a role that only the second catalog has.
#[must_use]
pub fn new_service_with_role<'a>(before: &Catalog, after: &'a Catalog) -> Option<&'a Service> {
    let is_new = |service: &&Service| service.role().is_some() && !before.services.contains_key(&service.name);
    after.definitions().map(AsRef::as_ref).find(is_new)
}

/// Returns whether a backup lacks the role of a service in maintenance. Its primary would be demoted, and run on.
#[must_use]
pub fn removes_maintained_role(current: &Catalog, backup: &Catalog) -> bool {
    let is_removed = |role: &_| current.services.contains_key(role) && !backup.services.contains_key(role);
    current.in_maintenance.keys().any(|scope| matches!(scope, Scope::Service(name) if is_removed(&name.role())))
        || current.unsupervised.iter().any(|(slot, node)| {
            slot.service.is_role() && is_removed(&slot.service) && current.is_maintained(&slot.service, node)
        })
}

/// Returns an error if a new service with a role may be a removed one under another name.
fn rename_error(before: &Catalog, after: &Catalog) -> Option<String> {
    let (name, old) = (&new_service_with_role(before, after)?.name, &new_service_with_role(after, before)?.name);
    Some(format!(
        "service {name}: it could be promoted beside {old}, and does not know where its data is; first run `quorate service remove {old} --wait`"
    ))
}

/// Returns an error if a running service with scores gets fewer promoted instances. Nobody would compare their data.
fn lower_role_count_error(before: &Catalog, service: &Service) -> Option<String> {
    let (name, role) = (&service.name, service.role()?);
    let counts = (before.services.get(name)?.role()?.placement.count, role.placement.count);
    let is_lower = matches!(counts, (Count::Exactly(old), Count::Exactly(new)) if new < old);
    (is_lower && before.is_wanted(name) && role.as_role()?.1.has_score_command).then(|| {
        format!("service {name}: a lower promoted.count can demote the instance with the most data; first run `quorate service stop {name} --wait`")
    })
}

/// Returns an error if a service loses instances, and with them perhaps the node of its primary. The successor may have
/// to restart under another number, so it could not take over first.
fn shrink_error(before: &Catalog, service: &Service) -> Option<String> {
    let (name, new, old) = (&service.name, &service.placement, &before.services.get(&service.name)?.placement);
    let holder = HandoverRecord::read(before, &service.role()?.name)?.node;
    let is_lower = matches!((old.count, new.count), (Count::Exactly(old), Count::Exactly(new)) if new < old);
    let may_leave =
        old.allows(&holder) && !new.allows(&holder) || new.selector.iter().any(|label| !old.selector.contains(label));
    (is_lower && may_leave && before.is_wanted(name)).then(|| {
        format!("service {name}: its primary on {holder} could not hand over; change its nodes first, and lower placement.instances afterwards")
    })
}

/// Returns an error if all instances would get other numbers while the primary has to keep its own.
fn renumbering_error(before: &Catalog, service: &Service) -> Option<String> {
    let (name, old) = (&service.name, before.services.get(&service.name)?);
    let HandoverRecord { node: holder, kind } = HandoverRecord::read(before, &service.role()?.name)?;
    (kind == HandoverKind::CatchUp && old.is_exclusive() != service.is_exclusive() && before.is_wanted(name)).then(|| {
        format!("service {name}: its primary on {holder} has yet to hand over; change placement.every_member afterwards, or stop the service")
    })
}
