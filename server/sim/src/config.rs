//! The sizes, time limit and agent settings of random runs, on one level or on both.

use quorate_core::{Settings, types::Duration};

use crate::site::SEAT_TIMEOUT;

/// Time limit for the cluster to merge after all faults have ended: the longest hold, the longest pause between two
/// attempts to connect, the wait for unresponsive members, and a margin.
pub(crate) const MERGE_TIMEOUT: Duration = Duration::from_secs(120);

/// The size and length of random runs, and the agents' timing and features.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunConfig {
    /// Minimum number of hosts.
    pub min_hosts: usize,
    /// Maximum number of hosts.
    pub max_hosts: usize,
    /// Maximum number of faults.
    pub max_faults: usize,
    /// Whether agents act on a map that was steady for only slightly longer than reports take to arrive, instead of the
    /// default `settle_time`.
    pub eager: bool,
    /// Whether the hosts form a cluster with voters and quorum.
    pub quorum: bool,
    /// Whether the cluster also runs services, which requires quorum.
    pub services: bool,
    /// Whether the nodes are the seats of sites; with quorum.
    pub sites: bool,
    /// Whether the nodes inside these sites are simulated, too.
    pub nested: bool,
    /// Whether the only services are a database with a promoted role and its dependents; with quorum.
    pub roles: bool,
    /// Whether the agents share a processor that is too slow for them, until the faults end.
    pub overload: bool,
}

impl RunConfig {
    /// Clusters in which every node watches all others.
    pub const SMALL: Self = Self {
        min_hosts: 2,
        max_hosts: 9,
        max_faults: 40,
        eager: false,
        quorum: false,
        services: false,
        sites: false,
        nested: false,
        roles: false,
        overload: false,
    };
    /// The same, with quorum.
    pub const QUORUM: Self = Self { quorum: true, ..Self::SMALL };
    /// The same, with services.
    pub const SERVICES: Self = Self { services: true, ..Self::QUORUM };
    /// Without quorum, with eager agents.
    pub const EAGER: Self = Self { eager: true, ..Self::SMALL };
    /// Clusters in which no node watches all others.
    pub const LARGE: Self = Self { min_hosts: 10, max_hosts: 20, ..Self::SMALL };
    /// Clusters in which the best-ranked nodes have more links than there are watchers.
    pub const WIDE: Self = Self { min_hosts: 21, max_hosts: 28, max_faults: 10, ..Self::SMALL };
    /// Clusters of clusters.
    pub const SITES: Self = Self { min_hosts: 3, max_hosts: 7, max_faults: 20, sites: true, ..Self::QUORUM };
    /// The same, with tickets for groups of services.
    pub const TICKETS: Self = Self { services: true, ..Self::SITES };
    /// The same, with faults of the nodes inside the sites.
    pub const NESTED: Self = Self { max_hosts: 5, nested: true, ..Self::TICKETS };
    /// Small clusters with a promoted role.
    pub const ROLES: Self = Self { min_hosts: 3, max_hosts: 5, max_faults: 30, roles: true, ..Self::QUORUM };
    /// Clusters with services, of which the larger ones have long leases, on a processor that is too slow.
    pub const OVERLOAD: Self = Self { max_hosts: 14, max_faults: 15, overload: true, ..Self::SERVICES };

    /// Returns the command that replays a run.
    #[must_use]
    pub fn replay_command(&self, seed: u64) -> String {
        let Self { min_hosts, max_hosts, max_faults, eager, quorum, services, sites, nested, roles, overload } = self;
        let flag = |is_set: &bool, flag| if *quorum && *is_set { flag } else { "" };
        let quorum = [
            flag(quorum, " --quorum"),
            flag(services, " --services"),
            flag(sites, " --sites"),
            flag(nested, " --nested"),
            flag(roles, " --roles"),
        ]
        .concat();
        let eager = if *eager { " --eager" } else { "" };
        let overload = if *overload { " --overload" } else { "" };
        let flags = format!(
            "--seed {seed} --least {min_hosts} --most {max_hosts} --faults {max_faults}{eager}{overload}{quorum} --trace"
        );
        format!("replay: cargo run --profile test -p quorate-sim -- {flags}")
    }
}

impl Default for RunConfig {
    fn default() -> Self {
        Self::SMALL
    }
}

/// Settings of random runs: holds are kept short, so that the end of a run need not wait for long ones.
pub fn tune(settings: &mut Settings) {
    settings.damping_max = Duration::from_secs(20);
}

/// The same, with the shortest history allowed.
pub(crate) fn tune_short_history(settings: &mut Settings) {
    tune(settings);
    settings.history = 16;
}

/// The same, for eager agents.
pub(crate) fn tune_eager(settings: &mut Settings) {
    tune(settings);
    settings.settle_time = Duration::from_millis(30);
}

/// The same, for the seats of sites: slower than the sites themselves.
pub fn tune_seats(settings: &mut Settings) {
    tune(settings);
    settings.detect_timeout = SEAT_TIMEOUT;
    settings.lease = SEAT_TIMEOUT;
}
