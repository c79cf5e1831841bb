//! Divides the limit of open files among the listeners. Each connection needs a descriptor, and clients must never use
//! up those that the agent itself needs.

use quorate_agent_config::Config;
use quorate_agent_host::problems::{Problems, Subject};
use quorate_processes::file_limit;
use rustix::process::{Resource, getrlimit};

/// Descriptors reserved for the agent itself: data folder, log, timers, look-ups, HTTP.
const RESERVED: usize = 512;
/// Minimum reserve under a low limit: only the files that are always open, and the files being written.
const MIN_RESERVED: usize = 40;
/// Maximum number of HTTP connections.
const MAX_HTTP_CONNECTIONS: usize = 256;

/// Connection limit of each listener.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ConnectionBudget {
    /// Limit for clients, at the API and at the etcd listener.
    pub(super) clients: usize,
    /// Limit for peers, on each network.
    pub(super) peers: usize,
    /// Limit for metrics and health.
    pub(super) http: usize,
}

/// Raises the soft limit of open files to the hard limit, and returns the connection limits that fit.
pub(super) fn raise_limit(config: &Config, problems: &Problems) -> ConnectionBudget {
    if let Err(error) = file_limit::raise() {
        tracing::warn!(%error, "the limit of open files cannot be raised");
    }
    let allowed = getrlimit(Resource::Nofile).current.and_then(|allowed| usize::try_from(allowed).ok());
    let budget = ConnectionBudget::new(config, allowed.unwrap_or(usize::MAX));
    if budget.clients < config.limits.max_connections {
        let text = format!(
            "this process may have {} files open, which is room for {} clients instead of {} (limits.max_connections): raise the \
             hard limit (ulimit -Hn, LimitNOFILE) to {}",
            allowed.unwrap_or_default(),
            budget.clients,
            config.limits.max_connections,
            needed_descriptors(config)
        );
        problems.begin(Subject::OpenFiles, "", text);
    }
    budget
}

impl ConnectionBudget {
    fn new(config: &Config, allowed: usize) -> Self {
        let max_connections = config.limits.max_connections;
        if allowed >= needed_descriptors(config) {
            return Self { clients: max_connections, peers: max_connections, http: MAX_HTTP_CONNECTIONS };
        }
        // Half of the remaining files are for peers, and for dialling them.
        let remaining = allowed.saturating_sub(MIN_RESERVED.max(allowed / 16));
        let share = |part: usize| (remaining / part).clamp(2, max_connections);
        Self {
            clients: share(3 * client_listeners(config)),
            peers: share(4 * config.networks.len().max(1)),
            http: share(8).min(MAX_HTTP_CONNECTIONS),
        }
    }
}

fn client_listeners(config: &Config) -> usize {
    1 + usize::from(config.etcd_listen.is_some())
}

/// Returns the number of descriptors needed: for clients, for incoming and outgoing peers on each network, and for the
/// agent itself.
fn needed_descriptors(config: &Config) -> usize {
    let listeners = client_listeners(config) + config.networks.len();
    config.limits.max_connections * listeners + config.limits.max_nodes * config.networks.len() + RESERVED
}

#[cfg(test)]
mod tests {
    use quorate_agent_config::Config;

    use super::{ConnectionBudget, MAX_HTTP_CONNECTIONS, needed_descriptors};

    #[test]
    fn connections_leave_descriptors_for_the_agent() {
        let config = Config::parse("").unwrap();
        let max_connections = config.limits.max_connections;
        assert_eq!(
            ConnectionBudget::new(&config, needed_descriptors(&config)),
            ConnectionBudget { clients: max_connections, peers: max_connections, http: MAX_HTTP_CONNECTIONS }
        );
        for allowed in [64, 256, 1024, 2048] {
            let ConnectionBudget { clients, peers, http } = ConnectionBudget::new(&config, allowed);
            assert!(clients + peers + http + 30 < allowed, "{allowed}: {clients} {peers} {http}");
            assert!(clients > 1 && peers > 1 && http > 1, "{allowed}: {clients} {peers} {http}");
        }
    }
}
