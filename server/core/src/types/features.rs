//! Features: capabilities that all members must have before a cluster uses them.

use alloc::{string::String, vec::Vec};
use core::{fmt, ops::BitOr};

/// A set of features, one bit each. It may contain features of later releases.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Features(pub u64);

/// The features of this release and their names. A bit and its name never change, and are never reused.
const FEATURE_NAMES: [(Features, &str); 12] = [
    (Features::ACCESS_RULES, "access-rules"),
    (Features::TICKETS, "tickets"),
    (Features::VALUE_HISTORY, "value-history"),
    (Features::DAEMON_OPTIONS, "daemon-options"),
    (Features::FENCING, "fencing"),
    (Features::ROLES, "roles"),
    (Features::ETCD_KEYS, "etcd-keys"),
    (Features::NAMED_RISKS, "named-risks"),
    (Features::MEMBER_CURSORS, "member-cursors"),
    (Features::BARRIER_RESULTS, "barrier-results"),
    (Features::LARGE_CLUSTERS, "large-clusters"),
    (Features::LARGE_DELETIONS, "large-deletions"),
];

impl Features {
    /// Access rules, modes and keys in the cluster database. An agent without it would let everybody in.
    pub const ACCESS_RULES: Self = Self(1);
    /// Services that need a ticket. An agent without it would run them in every site.
    pub const TICKETS: Self = Self(1 << 1);
    /// History, leases, ranges and stored failures of durable values. An agent without it would apply changes differently.
    pub const VALUE_HISTORY: Self = Self(1 << 2);
    /// Secrets, `stop_main_only` and the timeout of `monitor`. An agent without it would drop them from definitions.
    pub const DAEMON_OPTIONS: Self = Self(1 << 3);
    /// Fence devices, duties and rollbacks. An agent without it would start instances that may still run elsewhere.
    pub const FENCING: Self = Self(1 << 4);
    /// Promoted roles and attributes. An agent without it would run the instances without any role.
    pub const ROLES: Self = Self(1 << 5);
    /// The key space of etcd's clients. An agent without it would skip its changes, and leave it out of backups.
    pub const ETCD_KEYS: Self = Self(1 << 6);
    /// `accept_risks`, `resource_name` and `promoted.replication`. An agent without it would drop them from definitions.
    pub const NAMED_RISKS: Self = Self(1 << 7);
    /// Cursors that list the members of their reader. An agent without it would refuse to resume a stream.
    pub const MEMBER_CURSORS: Self = Self(1 << 8);
    /// Results, values and rendezvous of barriers. An agent without it would let other participants pass.
    pub const BARRIER_RESULTS: Self = Self(1 << 9);
    /// Slower heartbeats, longer leases and views as differences, above nine nodes. An agent without it would lose quorum.
    pub const LARGE_CLUSTERS: Self = Self(1 << 10);
    /// Tombstones for large ranges of values. An agent without it could not take a copy of the values while they are purged.
    pub const LARGE_DELETIONS: Self = Self(1 << 11);
    /// The features that the previous release lacks. Only these can be disabled.
    pub const NEW: Self = Self(
        Self::NAMED_RISKS.0
            | Self::MEMBER_CURSORS.0
            | Self::BARRIER_RESULTS.0
            | Self::LARGE_CLUSTERS.0
            | Self::LARGE_DELETIONS.0,
    );

    /// All features of this release.
    #[must_use]
    pub fn known() -> Self {
        FEATURE_NAMES.into_iter().fold(Self::default(), |all, (feature, _)| all | feature)
    }

    /// The features that a cluster does not start. A cluster of clusters has no duties, so with `fencing` its successor would
    /// wait for proofs that nobody records.
    #[must_use]
    pub fn never_used(has_sites: bool) -> Self {
        if has_sites { Self::FENCING } else { Self::default() }
    }

    /// The feature of this name, if this release has it.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        FEATURE_NAMES.into_iter().find(|(_, known)| *known == name).map(|(feature, _)| feature)
    }

    /// Whether the set has no feature.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether the set has all of these features.
    #[must_use]
    pub fn contains(self, others: Self) -> bool {
        others.without(self).is_empty()
    }

    /// The set without these features.
    #[must_use]
    pub fn without(self, others: Self) -> Self {
        Self(self.0 & !others.0)
    }

    /// The features that both sets have.
    #[must_use]
    pub fn intersection(self, others: Self) -> Self {
        Self(self.0 & others.0)
    }

    /// Each feature as a set of its own.
    pub fn iter(self) -> impl Iterator<Item = Self> {
        (0..u64::BITS).map(|bit| Self(1 << bit)).filter(move |single| self.contains(*single))
    }
}

impl BitOr for Features {
    type Output = Self;

    fn bitor(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }
}

/// Prints the names, separated by commas. A feature of a later release has its number instead, as in `feature-63`.
impl fmt::Display for Features {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |single: Self| match FEATURE_NAMES.into_iter().find(|(feature, _)| *feature == single) {
            Some((_, name)) => String::from(name),
            None => alloc::format!("feature-{}", single.0.trailing_zeros()),
        };
        f.write_str(&self.iter().map(name).collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::Features;

    #[test]
    fn released_bits_keep_their_names_and_later_ones_have_numbers() {
        assert_eq!(Features(0b111 | 1 << 63).to_string(), "access-rules, tickets, value-history, feature-63");
        assert_eq!((Features::from_name("tickets"), Features::from_name("later")), (Some(Features(2)), None));
    }
}
