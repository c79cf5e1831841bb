//! Refuses changes of definitions in which a promoted role could not be handed over safely (P1, P4).

use quorate_core::{
    database::{attributes::AttributeKey, catalog::Catalog},
    types::{
        NodeName,
        service::{Count, Service},
    },
};
use quorate_proto::v1::InstanceState;

use super::{ApiError, RecoveryRpc};

impl RecoveryRpc {
    /// Checks the roles in a change of the catalog. A new service may be a removed one under another name.
    pub(super) async fn check_roles(
        &self,
        before: &Catalog,
        after: &Catalog,
        is_dry_run: bool,
    ) -> Result<(), ApiError> {
        let error = |service: &Service| {
            lower_role_count_error(before, service)
                .or_else(|| shrink_error(before, service))
                .or_else(|| renumbering_error(before, service))
        };
        if let Some(text) = after.definitions().find_map(|service| error(service)) {
            return Err(ApiError::ServiceInvalid(text));
        }
        let Some(Service { name, .. }) = missing_service_with_role(after, before) else { return Ok(()) };
        if let Some(Service { name: old, .. }) = missing_service_with_role(before, after) {
            return Err(ApiError::ServiceInvalid(format!(
                "service {name}: it could be promoted beside {old}, and does not know where its data is; first run `quorate service remove {old} --wait`"
            )));
        }
        let instances = match self.0.recovery_status().await {
            // A dry run needs no quorum.
            Err(ApiError::QuorumLost) if is_dry_run => Vec::new(),
            status => status?.instances,
        };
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

/// Returns a service with a role that another catalog lacks.
fn missing_service_with_role<'a>(catalog: &'a Catalog, other: &Catalog) -> Option<&'a Service> {
    let is_missing = |service: &&Service| service.role().is_some() && !other.services.contains_key(&service.name);
    catalog.definitions().map(AsRef::as_ref).find(is_missing)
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
    let record = before.attributes.value(&AttributeKey::handover(&service.role()?.name))?;
    let holder = NodeName::new(record.split(' ').next()?).ok()?;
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
    let holder = before.attributes.value(&AttributeKey::handover(&service.role()?.name))?.strip_suffix(" handover")?;
    (old.is_exclusive() != service.is_exclusive() && before.is_wanted(name)).then(|| {
        format!("service {name}: its primary on {holder} has yet to hand over; change placement.every_member afterwards, or stop the service")
    })
}
