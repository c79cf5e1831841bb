//! Validates a catalog as a whole: references, dependency cycles, levels and limits.

use alloc::{
    collections::BTreeSet,
    string::{String, ToString},
    sync::Arc,
    vec::Vec,
};

use super::{Catalog, MAX_ALL_INSTANCES, MAX_CATALOG_BYTES, MAX_DRAINED, MAX_SERVICES};
use crate::types::{
    Duration, ServiceName,
    service::{
        Count, Failover, Fencing, LEVEL, LossTimes, MAX_BODY, MAX_INSTANCES, MAX_LIST, MAX_LOSS_TIME, Service, TIMEOUT,
        WithoutQuorum,
    },
};

/// An error in a catalog.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Fault {
    /// A service refers to a service that does not exist.
    #[error("service {service} names {other}, which does not exist")]
    Unknown {
        /// The service.
        service: ServiceName,
        /// The missing service.
        other: ServiceName,
    },
    /// Services depend on each other in a cycle.
    #[error("services depend on each other in a circle: {}", circle(.0))]
    Circle(Vec<ServiceName>),
    /// The level of a service is not above its dependencies.
    #[error("service {service} has level {given}, but depends on {on}, so its level is at least {least}")]
    Level {
        /// The service.
        service: ServiceName,
        /// Its level as given.
        given: u32,
        /// The dependency.
        on: ServiceName,
        /// The lowest level that the service may have.
        least: u32,
    },
    /// A definition is invalid.
    #[error("service {service}: {why}")]
    Impossible {
        /// The service.
        service: ServiceName,
        /// The reason.
        why: String,
    },
    /// A limit is exceeded.
    #[error("{what}: {count} are too many; at most {limit} are allowed")]
    TooMany {
        /// The object of the limit.
        what: &'static str,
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
    pub fn faults(&self) -> Vec<Fault> {
        self.faults_within(MAX_LOSS_TIME)
    }

    /// Returns all errors of the catalog, where services may run for `most_loss` after their right to act has ended.
    #[must_use]
    pub fn faults_within(&self, most_loss: Duration) -> Vec<Fault> {
        let mut faults: Vec<Fault> =
            self.services.values().flat_map(|service| self.faults_of(service, most_loss)).collect();
        let bytes: usize = self.services.values().map(|service| service.body.len()).sum();
        let instances = |service: &Arc<Service>| match service.placement.count {
            Count::Exactly(count) => usize::try_from(count).unwrap_or(usize::MAX),
            Count::Every => 0,
        };
        let instances = self.services.values().map(instances).fold(0, usize::saturating_add);
        for (what, count, limit) in [
            ("services", self.services.len(), MAX_SERVICES),
            ("instances of all services", instances, MAX_ALL_INSTANCES),
            ("drained nodes", self.drained.len(), MAX_DRAINED),
            ("scopes in maintenance", self.maintained.len(), MAX_DRAINED),
            ("bytes of all definitions", bytes, MAX_CATALOG_BYTES),
        ] {
            if count > limit {
                faults.push(Fault::TooMany { what, count, limit });
            }
        }
        faults.extend(self.circle().map(Fault::Circle));
        if faults.is_empty() {
            faults.extend(self.levels_too_low());
        }
        faults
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

    fn faults_of(&self, service: &Service, most_loss: Duration) -> Vec<Fault> {
        let known = |name: &&ServiceName| !self.services.contains_key(*name);
        let named = service.needs().chain(&service.placement.apart).filter(known);
        let mut faults: Vec<Fault> =
            named.map(|other| Fault::Unknown { service: service.name.clone(), other: other.clone() }).collect();
        let whys = impossible(service, most_loss).into_iter();
        faults.extend(whys.map(|why| Fault::Impossible { service: service.name.clone(), why }));
        faults
    }

    /// Returns the services of a dependency cycle, if there is one.
    fn circle(&self) -> Option<Vec<ServiceName>> {
        let mut done = BTreeSet::new();
        self.services.keys().find_map(|name| self.walk(name, &mut Vec::new(), &mut done))
    }

    fn walk<'a>(
        &'a self,
        name: &'a ServiceName,
        way: &mut Vec<&'a ServiceName>,
        done: &mut BTreeSet<&'a ServiceName>,
    ) -> Option<Vec<ServiceName>> {
        if let Some(at) = way.iter().position(|known| *known == name) {
            return Some(way[at..].iter().map(|name| (*name).clone()).collect());
        }
        if done.contains(name) {
            return None;
        }
        way.push(name);
        let service = self.services.get(name);
        let found = service.into_iter().flat_map(|service| service.needs()).find_map(|on| self.walk(on, way, done));
        way.pop();
        done.insert(name);
        found
    }

    /// Returns an error for each explicit level that is too low. Level 0 means that none was given.
    fn levels_too_low(&self) -> Vec<Fault> {
        let levels = self.levels();
        let too_low = |service: &Arc<Service>| {
            let highest = service.needs().max_by_key(|on| levels.get(*on).copied().unwrap_or_default())?;
            let least = levels.get(highest).map_or(0, |level| level + 1);
            let (given, on) = (service.level, highest.clone());
            (given > 0 && given < least).then(|| Fault::Level { service: service.name.clone(), given, on, least })
        };
        self.services.values().filter_map(too_low).collect()
    }
}

/// The invalid parts of a definition.
fn impossible(service: &Service, most_loss: Duration) -> Vec<String> {
    let mut whys = Vec::new();
    let mut say = |wrong: bool, why: &str| {
        if wrong {
            whys.push(why.to_string());
        }
    };
    let Service { placement, restart, safeguards, .. } = service;
    let span = |time: Duration| !TIMEOUT.contains(&time);
    say(!LEVEL.contains(&service.level), "level: 0 to 1000 are allowed");
    say(service.body.len() > MAX_BODY, "the definition is too long: 64 KiB are allowed");
    let lists = [service.after.len(), service.requires.len(), placement.preferred.len(), placement.apart.len()];
    say(lists.iter().any(|len| *len > MAX_LIST), "a list is too long: 64 names are allowed");
    say(placement.selector.len() > MAX_LIST, "the selector is too long: 64 labels are allowed");
    say(span(service.start_timeout), "start_timeout: 100 ms to 1 h are allowed");
    say(span(service.stop_timeout), "stop_timeout: 100 ms to 1 h are allowed");
    // Another site does not see the duties of this site.
    let most_loss = if service.ticket.is_some() { most_loss.min(LossTimes::LOCAL.most) } else { most_loss };
    let most = most_loss.as_secs();
    say(
        service.loss_time() > most_loss,
        &alloc::format!(
            "grace and loss_timeout: at most {most} s together are allowed, because failover waits that long"
        ),
    );
    say(restart.tries > 1000, "restart.tries: 0 to 1000 are allowed");
    say(restart.pause > restart.pause_max, "restart.pause: at most restart.pause_max is allowed");
    if let Count::Exactly(instances) = placement.count {
        say(!(1..=MAX_INSTANCES).contains(&instances), "instances: 1 to 1000 are allowed");
        say(
            service.without_quorum == WithoutQuorum::CarryOn,
            "without_quorum = \"carry-on\" would let two instances run at once: it is allowed for services on every member only",
        );
    }
    say(
        service.failover == Failover::Manual && !service.is_exclusive(),
        "failover = \"manual\" is allowed for services with a number of instances only",
    );
    let is_fenced = safeguards.fencing == Fencing::Required;
    say(
        is_fenced && !service.is_exclusive(),
        "fencing = \"required\" is allowed for services with a number of instances only",
    );
    say(
        is_fenced && service.failover == Failover::Manual,
        "failover = \"manual\" always waits for an operator: leave out fencing",
    );
    say(
        safeguards.fence_on_stop_failure && !is_fenced,
        "fence_on_stop_failure needs fencing = \"required\" in the same service; later members of a group inherit both",
    );
    let own = &service.name;
    say(service.needs().any(|on| on == own), "the service depends on itself");
    say(
        placement.apart.iter().any(|other| other == own),
        "placement.apart names the service itself: its instances always run apart",
    );
    say(
        placement.with.iter().any(|with| placement.apart.contains(with)),
        "placement.with and placement.apart name the same service",
    );
    whys
}
