//! Checks of new definitions against the fence devices and the nodes of the cluster.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use quorate_agent_definition as definition;
use quorate_core::{
    database::{
        Database,
        catalog::{Catalog, Edit},
        fencing::{FenceChange, format_names},
    },
    recovery::fence_waits,
    types::{
        NodeName, ServiceName,
        service::{Count, Service},
    },
};
use quorate_proto::v1::{self, service::Kind};

use super::{ApiError, MAX_ATTEMPTS, RecoveryRpc, risks};

impl RecoveryRpc {
    /// Returns the voters, and the recent members that are not evicted.
    async fn recent_nodes(&self, database: &Database) -> Result<Vec<NodeName>, ApiError> {
        let voters = self.0.handle.quorum().await?.voters.into_iter().map(|voter| voter.name);
        let members = database.recent_members().filter(|node| !database.rules.evictions.has(node)).cloned();
        Ok(Vec::from_iter(voters.chain(members).collect::<BTreeSet<_>>()))
    }

    /// Returns the recent nodes that are not in the view.
    async fn absent_nodes(&self, database: &Database) -> Result<Vec<NodeName>, ApiError> {
        let (mut nodes, view) = (self.recent_nodes(database).await?, self.0.handle.view().view);
        nodes.retain(|name| view.as_ref().is_some_and(|view| view.member(name).is_none()));
        Ok(nodes)
    }

    /// Returns a warning for each changed service that prefers a node which the cluster does not know, as after a typing error.
    pub(super) async fn check_preferred_nodes(
        &self,
        database: &Database,
        after: &Catalog,
    ) -> Result<Vec<String>, ApiError> {
        let before = &database.rules.catalog.services;
        let is_new = |service: &Service, node: &NodeName| {
            before.get(&service.name).is_none_or(|old| !old.placement.preferred.contains(node))
        };
        let has_new = |service: &&Arc<Service>| service.placement.preferred.iter().any(|node| is_new(service, node));
        let changed = Vec::from_iter(after.services.values().filter(has_new));
        if changed.is_empty() {
            return Ok(Vec::new());
        }
        let (nodes, view) = (self.recent_nodes(database).await?, self.0.handle.view().view);
        let is_known =
            |name: &NodeName| nodes.contains(name) || view.as_ref().is_some_and(|view| view.member(name).is_some());
        let warning = |service: &Arc<Service>| {
            let (name, preferred) = (&service.name, &service.placement.preferred);
            let unknown = format_names(preferred.iter().filter(|node| is_new(service, node) && !is_known(node)));
            (!unknown.is_empty()).then(|| format!("service {name}: it prefers nodes that are not members: {unknown}"))
        };
        Ok(changed.into_iter().filter_map(warning).collect())
    }

    /// Refuses the first score command of a service with `every_member` while a node is absent. Its first promotion compares only
    /// the members, and the absent node may have the most data (P4).
    pub(super) async fn check_first_scores(&self, database: &Database, after: &Catalog) -> Result<(), ApiError> {
        let is_first = |service: &&Arc<Service>| {
            service.placement.count == Count::Every
                && service.has_score()
                && database.rules.catalog.services.get(&service.name).is_none_or(|old| !old.has_score())
        };
        let services = Vec::from_iter(after.services.values().filter(is_first));
        if services.is_empty() {
            return Ok(());
        }
        let nodes = self.absent_nodes(database).await?;
        for service in services {
            let absent = format_names(nodes.iter().filter(|name| service.placement.allows(name)));
            if !absent.is_empty() {
                return Err(ApiError::ServiceInvalid(format!(
                    "service {}: its first promotion cannot compare the data on absent nodes: {absent}; bring them back, evict those that are gone for good, or set placement.instances",
                    service.name
                )));
            }
        }
        Ok(())
    }

    /// Refuses to limit the instances of a service with `every_member` while a node is absent. Its instance there has no name that
    /// the new ones would wait for.
    pub(super) async fn check_new_limits(&self, database: &Database, after: &Catalog) -> Result<(), ApiError> {
        let is_limited = |old: &&Arc<Service>| {
            !old.is_exclusive() && after.services.get(&old.name).is_some_and(|new| new.is_exclusive())
        };
        let services = Vec::from_iter(database.rules.catalog.definitions().filter(is_limited));
        if services.is_empty() {
            return Ok(());
        }
        let nodes = self.absent_nodes(database).await?;
        let hazard = |old: &Arc<Service>| {
            let absent = format_names(nodes.iter().filter(|name| old.placement.allows(name)));
            let text =
                format!("it may still run on absent nodes: {absent}; bring them back, or evict those that are off");
            (!absent.is_empty()).then(|| (old.name.clone(), (v1::Risk::RunsTwice, text)))
        };
        risks::check(after, services.into_iter().filter_map(hazard).collect())
    }

    /// Records the probes that `select` demands of the voters and recent members, also of those that are absent (F1).
    pub(super) async fn record_suspects(
        &self,
        select: impl Fn(&Catalog, &[NodeName]) -> Vec<(ServiceName, NodeName)> + Send,
    ) -> Result<(), ApiError> {
        let mut result = Ok(());
        for _ in 0..MAX_ATTEMPTS {
            let database = self.0.latest_database().await?;
            let nodes = self.recent_nodes(&database).await?;
            let suspects = select(&database.rules.catalog, &nodes);
            let changes = suspects.into_iter().map(|pair| FenceChange::Suspect(pair, true)).collect();
            result = self.0.change_fencing(database.epoch, changes).await;
            if !matches!(result, Err(ApiError::Conflict(_))) {
                break;
            }
        }
        result
    }

    /// Returns warnings if an absent node cannot probe a new or changed resource, or may run a service that gets fencing only now. Refuses such
    /// resources if they require fencing.
    pub(super) async fn check_absences(&self, database: &Database, after: &Catalog) -> Result<Vec<String>, ApiError> {
        let before = &database.rules.catalog;
        let new = after
            .services
            .values()
            .filter(|service| service.safeguards.probe && !before.services.contains_key(&service.name));
        let new = new.max_by_key(|service| after.fencing.unprobed.contains(&service.name));
        let newly_fenced = before.services.values().find(|old| {
            !before.requires_fencing(old)
                && after.services.get(&old.name).is_some_and(|service| after.requires_fencing(service))
        });
        let is_redefined = |old: &&Arc<Service>| {
            let new = after.services.get(&old.name).filter(|service| service.version != old.version);
            new.is_some_and(|new| {
                after.needs_all_probes(&new.name) && definition::message(new).kind != definition::message(old).kind
            })
        };
        let new = new.or_else(|| before.services.values().find(is_redefined));
        if new.is_none() && newly_fenced.is_none() {
            return Ok(Vec::new());
        }
        let absent = format_names(self.absent_nodes(database).await?.iter());
        if absent.is_empty() {
            return Ok(Vec::new());
        }
        let mut warnings = Vec::from_iter(newly_fenced.map(AsRef::as_ref).map(|Service { name, .. }| {
            format!("service {name}: fencing does not cover an instance that has failed over from {absent} already")
        }));
        if let Some(Service { name, .. }) = new.map(AsRef::as_ref) {
            let text = format!("service {name} may already run on absent nodes, which cannot be probed: {absent}");
            if after.fencing.unprobed.contains(name) && !before.services.contains_key(name) {
                let advice =
                    "bring them back, evict those that are gone for good, or set probe = false if it runs nowhere";
                return Err(ApiError::ServiceInvalid(format!("{text}; {advice}")));
            }
            if after.needs_all_probes(name) {
                let text = format!("its new resource may already run on absent nodes: {absent}; bring them back");
                risks::check(after, vec![(name.clone(), (v1::Risk::RunsTwice, text))])?;
            }
            warnings.push(text);
        }
        Ok(warnings)
    }
}

/// Returns a warning if no device can do what `fence_on_stop_failure` asks for.
pub(super) fn stop_failure_warning(_: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    let has_agent = after.fencing.config.devices.values().any(|device| !device.is_watchdog);
    (service.safeguards.fence_on_stop_failure && !has_agent)
        .then(|| format!("service {}: fence_on_stop_failure has no effect without a fence agent", service.name))
}

/// Returns warnings about services with fencing that newly delay the fencing of their node, beyond a few seconds.
pub(super) fn fence_wait_warnings(before: &Catalog, after: &Catalog) -> impl Iterator<Item = String> + use<> {
    const WARN_THRESHOLD: Duration = Duration::from_secs(10);
    let known = fence_waits(before);
    let waits = fence_waits(after).into_iter();
    waits.filter(move |(name, wait)| *wait > WARN_THRESHOLD && Some(wait) > known.get(name)).map(|(name, wait)| {
        format!(
            "service {name}: its lost node is fenced only after {} s, which it and its dependents have to stop; all services with fencing on that node wait as long",
            wait.as_secs()
        )
    })
}

/// Returns a warning about a unit on storage that has the default time to stop. Such a unit is often a database.
pub(super) fn stop_timeout_warning(_: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    let message = definition::message(service);
    let is_daemon = matches!(&message.kind, Some(Kind::Systemd(systemd)) if systemd.unit.ends_with(".service"));
    (is_daemon && message.stop_timeout.is_none() && after.group_chain(service).any(Service::is_storage)).then(|| {
        format!(
            "service {}: a stop kills its unit after {} s, whatever its TimeoutStopSec is: set stop_timeout",
            service.name,
            service.stop_timeout.as_secs()
        )
    })
}

/// Returns a warning if a later member of a group prefers nodes that its first member does not.
pub(super) fn preference_warning(_: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    let (own, first) = (&service.placement, after.first_member(service)?);
    let is_ignored = !own.preferred.is_empty() && !own.only_preferred && own.preferred != first.placement.preferred;
    is_ignored.then(|| {
        format!(
            "service {}: placement.preferred has no effect in a group; give it to {}, the first member",
            service.name, first.name
        )
    })
}

/// Returns a warning if the change of a service cannot take one instance at a time.
pub(super) fn rolling_warning(before: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    let old = before.services.get(&service.name).filter(|old| old.has_rolling_changes())?;
    let reason = if old.is_exclusive() == service.is_exclusive() {
        let removed = old.requires.iter().find(|dependency| {
            !after.services.contains_key(*dependency) && !definition::can_keep_running(old, service)
        })?;
        format!("{removed} is removed: remove it after this change")
    } else {
        "it changes between instances and every_member".into()
    };
    Some(format!("service {}: all instances stop at once, since {reason}", service.name))
}

/// Returns a warning if a service gets fewer instances while its last change is unfinished.
pub(super) fn shrink_warning(before: &Catalog, after: &Catalog, edit: &Edit) -> Option<String> {
    let Edit::KeepPrevious(old) = edit else { return None };
    let (name, count) = (&old.name, |catalog: &Catalog| Some(catalog.services.get(&old.name)?.placement.count));
    matches!((count(before)?, count(after)?), (Count::Exactly(from), Count::Exactly(to)) if to < from).then(|| {
        format!(
            "service {name}: its last change is unfinished, and the instances that stop may be the only ones that work; run `quorate service rollback {name}` first"
        )
    })
}

/// Returns a warning about a database with fencing that has the default time to stop without quorum.
pub(super) fn loss_timeout_warning(_: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    const DATABASES: [&str; 6] = ["db2", "galera", "mariadb", "mysql", "oracle", "pgsql"];
    let message = definition::message(service);
    let is_database = match &message.kind {
        Some(Kind::Ocf(ocf)) => definition::agent_name(&ocf.agent).is_ok_and(|(_, kind)| DATABASES.contains(&kind)),
        _ => false,
    };
    (is_database && message.loss_timeout.is_none() && after.requires_fencing(service)).then(|| {
        format!(
            "service {}: a node without quorum kills it after {:?}, and it must then replay its log; set loss_timeout",
            service.name, service.loss_timeout
        )
    })
}

/// Returns a warning if a new service with a role takes over the records of a removed one.
pub(super) fn inheritance_warning(before: &Catalog, _: &Catalog, service: &Service) -> Option<String> {
    let name = &service.name;
    service.role().filter(|_| !before.services.contains_key(name))?;
    let nodes = Vec::from_iter(before.attributes.data_nodes(name).map(|(node, _)| node)).join(", ");
    (!nodes.is_empty()).then(|| format!(
        "service {name}: it continues with the data that a removed service of this name had on {nodes}; on other nodes, its first promotion needs `quorate service switchover {name} --force`"
    ))
}

/// Returns a warning if a single instance, such as an address, is placed with any replica and not with the promoted one.
pub(super) fn replica_warning(_: &Catalog, after: &Catalog, service: &Service) -> Option<String> {
    let with = service.placement.with.as_ref().filter(|_| service.is_single())?;
    let (name, role) = (&service.name, &after.services.get(with)?.role()?.name);
    let is_intended = service.placement.apart.iter().any(|other| after.is_same_or_later_member(other, role));
    (!is_intended).then(|| {
        format!("service {name} runs with any instance of {with}: write with = \"{role}\" to follow the promoted one")
    })
}
