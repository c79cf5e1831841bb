//! Validates a catalog as a whole: references, dependency cycles, levels and limits.

use alloc::{
    collections::BTreeSet,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{Catalog, MAX_CATALOG_BYTES, MAX_DRAINED, MAX_SERVICES, MAX_TOTAL_INSTANCES};
use crate::types::{
    Duration, ServiceName,
    service::{
        Count, Failover, Fencing, LEVEL_RANGE, LossTimes, MAX_BODY_BYTES, MAX_INSTANCES, MAX_LIST_LEN, MAX_LOSS_TIME,
        Service, TIMEOUT_RANGE, WithoutQuorum,
    },
};

/// An error in a catalog.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CatalogError {
    /// A service refers to a service that does not exist.
    #[error("service {service} names {other}, which does not exist")]
    UnknownService {
        /// The service.
        service: ServiceName,
        /// The missing service.
        other: ServiceName,
    },
    /// Services depend on each other in a cycle.
    #[error("services depend on each other in a circle: {}", circle(.0))]
    Cycle(Vec<ServiceName>),
    /// The level of a service is not above its dependencies.
    #[error("service {service} has level {given}, but depends on {dependency}, so its level is at least {min}")]
    Level {
        /// The service.
        service: ServiceName,
        /// Its level as given.
        given: u32,
        /// The dependency.
        dependency: ServiceName,
        /// The lowest level that the service may have.
        min: u32,
    },
    /// A definition is invalid.
    #[error("service {service}: {reason}")]
    Invalid {
        /// The service.
        service: ServiceName,
        /// The reason.
        reason: String,
    },
    /// A limit is exceeded.
    #[error("{subject}: {count} are too many; at most {limit} are allowed")]
    TooMany {
        /// The object of the limit.
        subject: &'static str,
        /// The number.
        count: usize,
        /// The limit.
        limit: usize,
    },
}

fn circle(names: &[ServiceName]) -> String {
    let names: Vec<&str> = names.iter().chain(names.first()).map(ServiceName::as_str).collect();
    names.join(" -> ")
}

impl Catalog {
    /// Returns all errors of the catalog, for a cluster of machines.
    #[must_use]
    pub fn errors(&self) -> Vec<CatalogError> {
        self.errors_within(MAX_LOSS_TIME)
    }

    /// Returns all errors of the catalog, where services may run for `max_loss` after their node's lease has ended.
    #[must_use]
    pub fn errors_within(&self, max_loss: Duration) -> Vec<CatalogError> {
        let mut errors: Vec<CatalogError> =
            self.services.values().flat_map(|service| self.errors_of(service, max_loss)).collect();
        let bytes: usize = self.services.values().map(|service| service.body.len()).sum();
        let instances = |service: &Arc<Service>| match service.placement.count {
            Count::Exactly(count) => usize::try_from(count).unwrap_or(usize::MAX),
            Count::Every => 0,
        };
        let instances = self.services.values().map(instances).fold(0, usize::saturating_add);
        for (subject, count, limit) in [
            ("services", self.services.len(), MAX_SERVICES),
            ("instances of all services", instances, MAX_TOTAL_INSTANCES),
            ("drained nodes", self.drained.len(), MAX_DRAINED),
            ("scopes in maintenance", self.in_maintenance.len(), MAX_DRAINED),
            ("bytes of all definitions", bytes, MAX_CATALOG_BYTES),
        ] {
            if count > limit {
                errors.push(CatalogError::TooMany { subject, count, limit });
            }
        }
        errors.extend(self.find_cycle().map(CatalogError::Cycle));
        if errors.is_empty() {
            errors.extend(self.levels_too_low());
        }
        errors
    }

    /// Returns the services that `apart` separates from an earlier member of their own group, each with that member.
    /// Stored catalogs may contain such services.
    #[must_use]
    pub fn separated_members(&self) -> BTreeSet<(&ServiceName, &ServiceName)> {
        let mut pairs = BTreeSet::new();
        for service in self.services.values() {
            let is_apart = |other: &&Service| {
                service.placement.apart.contains(&other.name) || other.placement.apart.contains(&service.name)
            };
            pairs.extend(self.group_chain(service).skip(1).filter(is_apart).map(|other| (&service.name, &other.name)));
        }
        pairs
    }

    fn errors_of(&self, service: &Service, max_loss: Duration) -> Vec<CatalogError> {
        let is_unknown = |name: &&ServiceName| !self.services.contains_key(*name);
        let unknown = service.dependencies().chain(&service.placement.apart).filter(is_unknown);
        let mut errors: Vec<CatalogError> = unknown
            .map(|other| CatalogError::UnknownService { service: service.name.clone(), other: other.clone() })
            .collect();
        let reasons = definition_errors(service, max_loss).into_iter();
        errors.extend(reasons.map(|reason| CatalogError::Invalid { service: service.name.clone(), reason }));
        errors
    }

    /// Returns the services of a dependency cycle, if there is one.
    fn find_cycle(&self) -> Option<Vec<ServiceName>> {
        let mut done = BTreeSet::new();
        self.services.keys().find_map(|name| self.find_cycle_from(name, &mut Vec::new(), &mut done))
    }

    fn find_cycle_from<'a>(
        &'a self,
        name: &'a ServiceName,
        path: &mut Vec<&'a ServiceName>,
        done: &mut BTreeSet<&'a ServiceName>,
    ) -> Option<Vec<ServiceName>> {
        if let Some(start) = path.iter().position(|known| *known == name) {
            return Some(path[start..].iter().map(|name| (*name).clone()).collect());
        }
        if done.contains(name) {
            return None;
        }
        path.push(name);
        let service = self.services.get(name);
        let cycle = service
            .into_iter()
            .flat_map(|service| service.dependencies())
            .find_map(|dependency| self.find_cycle_from(dependency, path, done));
        path.pop();
        done.insert(name);
        cycle
    }

    /// Returns an error for each explicit level that is too low. Level 0 means that none was given.
    fn levels_too_low(&self) -> Vec<CatalogError> {
        let levels = self.levels();
        let too_low = |service: &Arc<Service>| {
            let highest =
                service.dependencies().max_by_key(|dependency| levels.get(*dependency).copied().unwrap_or_default())?;
            let min = levels.get(highest).map_or(0, |level| level + 1);
            let (given, dependency) = (service.level, highest.clone());
            (given > 0 && given < min).then(|| CatalogError::Level {
                service: service.name.clone(),
                given,
                dependency,
                min,
            })
        };
        self.services.values().filter_map(too_low).collect()
    }
}

/// The invalid parts of a definition.
fn definition_errors(service: &Service, max_loss: Duration) -> Vec<String> {
    let mut reasons = Vec::new();
    let mut reject_if = |is_invalid: bool, reason: &str| {
        if is_invalid {
            reasons.push(reason.to_string());
        }
    };
    let Service { placement, restart, safeguards, .. } = service;
    let is_bad_timeout = |time: Duration| !TIMEOUT_RANGE.contains(&time);
    reject_if(!LEVEL_RANGE.contains(&service.level), "level: 0 to 1000 are allowed");
    reject_if(service.body.len() > MAX_BODY_BYTES, "the definition is too long: 64 KiB are allowed");
    let lists = [service.after.len(), service.requires.len(), placement.preferred.len(), placement.apart.len()];
    reject_if(lists.iter().any(|len| *len > MAX_LIST_LEN), "a list is too long: 64 names are allowed");
    reject_if(placement.selector.len() > MAX_LIST_LEN, "the selector is too long: 64 labels are allowed");
    reject_if(is_bad_timeout(service.start_timeout), "start_timeout: 100 ms to 1 h are allowed");
    reject_if(is_bad_timeout(service.stop_timeout), "stop_timeout: 100 ms to 1 h are allowed");
    // Another site, which may get the ticket, cannot see what still runs here. So the short limit applies.
    let max_loss = if service.ticket.is_some() { max_loss.min(LossTimes::LOCAL.max) } else { max_loss };
    let max_secs = max_loss.as_secs();
    reject_if(
        service.loss_time() > max_loss,
        &alloc::format!(
            "grace and loss_timeout: at most {max_secs} s together are allowed, because failover waits that long"
        ),
    );
    reject_if(restart.tries > 1000, "restart.tries: 0 to 1000 are allowed");
    reject_if(restart.pause > restart.pause_max, "restart.pause: at most restart.pause_max is allowed");
    if let Count::Exactly(instances) = placement.count {
        reject_if(!(1..=MAX_INSTANCES).contains(&instances), "instances: 1 to 1000 are allowed");
        reject_if(
            service.without_quorum == WithoutQuorum::CarryOn,
            "without_quorum = \"carry-on\" would let two instances run at once: it is allowed for services on every member only",
        );
    }
    reject_if(
        service.failover == Failover::Manual && !service.is_exclusive(),
        "failover = \"manual\" is allowed for services with a number of instances only",
    );
    let is_fenced = safeguards.fencing == Fencing::Required;
    reject_if(
        is_fenced && !service.is_exclusive(),
        "fencing = \"required\" is allowed for services with a number of instances only",
    );
    reject_if(
        is_fenced && service.failover == Failover::Manual,
        "failover = \"manual\" always waits for an operator: leave out fencing",
    );
    reject_if(
        safeguards.fence_on_stop_failure && safeguards.fencing == Fencing::None,
        "fence_on_stop_failure needs fencing = \"required\" in the same service; later members of a group inherit both",
    );
    let own = &service.name;
    reject_if(service.dependencies().any(|dependency| dependency == own), "the service depends on itself");
    reject_if(
        placement.apart.iter().any(|other| other == own),
        "placement.apart names the service itself: its instances always run apart",
    );
    reject_if(
        placement.with.iter().any(|with| placement.apart.contains(with)),
        "placement.with and placement.apart name the same service",
    );
    reasons
}
