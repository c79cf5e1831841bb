//! What the failover of a service waits for, beyond time. A *proof* is evidence that a lost instance has ended.

use alloc::collections::BTreeSet;

use crate::{
    database::catalog::Catalog,
    types::{
        ServiceName,
        service::{Failover, Replication, Service},
    },
};

/// A wait without a time limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FailoverWait {
    /// An operator, because failover is manual.
    Operator,
    /// A proof, in a cluster without devices.
    ProofWithoutDevice,
    /// A proof, which a device or a watchdog may give.
    Proof,
    /// A proof for a whole site.
    ProofOfSite,
    /// The replica that was promoted last.
    LastPrimary,
}

impl core::fmt::Display for FailoverWait {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Operator => "an operator, since its failover is manual",
            Self::ProofWithoutDevice => {
                "the return of its lost node, or `quorate fence confirm NODE`. A watchdog or a fence device ends that wait \
                 by itself: see `quorate fence apply --help`"
            }
            Self::Proof => {
                "the fence device or the watchdog of its lost node. If that node has none, it waits for its return, or \
                 for `quorate fence confirm NODE`"
            }
            Self::ProofOfSite => "the return of a lost site with its ticket, or `quorate --at CLUSTER fence confirm SITE`",
            Self::LastPrimary => {
                "the data of its last primary, or `quorate service switchover NAME --force`. To fail over without \
                 it, set promoted.replication"
            }
        })
    }
}

/// Returns the waits of all services. A group waits as a whole, and only the member that causes a wait is listed.
#[must_use]
pub fn failover_waits(catalog: &Catalog) -> BTreeSet<(&ServiceName, FailoverWait)> {
    let has_devices = !catalog.fencing.config.devices.is_empty();
    let waits = |service: &Service| {
        let needs_proof = catalog.has_own_fencing(service);
        [
            (service.failover == Failover::Manual, FailoverWait::Operator),
            (needs_proof, if has_devices { FailoverWait::Proof } else { FailoverWait::ProofWithoutDevice }),
            (needs_proof && catalog.ticket_of(service).is_some(), FailoverWait::ProofOfSite),
            (awaits_last_primary(service), FailoverWait::LastPrimary),
        ]
    };
    let all = catalog.services.values().flat_map(|service| waits(service).map(|wait| (&service.name, wait)));
    all.filter_map(|(name, (applies, wait))| applies.then_some((name, wait))).collect()
}

/// Returns whether a service is a role that no replica takes over without the data of its last holder (P7).
pub(super) fn awaits_last_primary(service: &Service) -> bool {
    let rules = service.as_role().filter(|_| service.is_single()).map(|(_, rules)| rules);
    rules.is_some_and(|rules| rules.has_score_command && rules.replication == Replication::Unknown)
}
