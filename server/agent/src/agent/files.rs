//! Divides the limit of open files among the listeners. Each connection needs a descriptor, and clients must never use
//! up those that the agent itself needs.

use quorate_processes::file_limit;
use rustix::process::{Resource, getrlimit};

use crate::{
    config::Config,
    problems::{Problems, Subject},
};

/// Descriptors reserved for the agent itself: data folder, log, timers, look-ups, HTTP.
const OWN: usize = 512;
/// Minimum reserve under a low limit: only the files that are always open, and the files being written.
const OWN_AT_LEAST: usize = 40;
/// Maximum number of HTTP connections.
const HTTP: usize = 256;

/// Connection limit of each listener.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Room {
    /// Limit for clients.
    pub(super) clients: usize,
    /// Limit for peers, on each network.
    pub(super) peers: usize,
    /// Limit for metrics and health.
    pub(super) http: usize,
}

/// Raises the soft limit of open files to the hard limit, and returns the connection limits that fit.
pub(super) fn make_room(config: &Config, problems: &Problems) -> Room {
    if let Err(error) = file_limit::raise() {
        tracing::warn!(%error, "the limit of open files cannot be raised");
    }
    let allowed = getrlimit(Resource::Nofile).current.and_then(|allowed| usize::try_from(allowed).ok());
    let room = Room::of(config, allowed.unwrap_or(usize::MAX));
    if room.clients < config.limits.max_connections {
        let text = format!(
            "this process may have {} files open, which is room for {} clients instead of {} (limits.max_connections): raise the \
             hard limit (ulimit -Hn, LimitNOFILE) to {}",
            allowed.unwrap_or_default(),
            room.clients,
            config.limits.max_connections,
            needed(config)
        );
        problems.begin(Subject::OpenFiles, "", text);
    }
    room
}

impl Room {
    fn of(config: &Config, allowed: usize) -> Self {
        let most = config.limits.max_connections;
        if allowed >= needed(config) {
            return Self { clients: most, peers: most, http: HTTP };
        }
        // Half of the remaining files are for peers, and for dialling them.
        let left = allowed.saturating_sub(OWN_AT_LEAST.max(allowed / 16));
        let share = |part: usize| (left / part).clamp(2, most);
        Self { clients: share(3), peers: share(4 * config.networks.len().max(1)), http: share(8).min(HTTP) }
    }
}

/// Returns the number of descriptors needed: for clients, for incoming and outgoing peers on each network, and for the
/// agent itself.
fn needed(config: &Config) -> usize {
    let listeners = 1 + config.networks.len();
    config.limits.max_connections * listeners + config.limits.max_nodes * config.networks.len() + OWN
}

#[cfg(test)]
mod tests {
    use super::{HTTP, Room, needed};
    use crate::config::Config;

    #[test]
    fn what_comes_in_leaves_room_for_the_agent_itself() {
        let config = Config::parse("").unwrap();
        let most = config.limits.max_connections;
        assert_eq!(Room::of(&config, needed(&config)), Room { clients: most, peers: most, http: HTTP });
        for allowed in [64, 256, 1024, 2048] {
            let Room { clients, peers, http } = Room::of(&config, allowed);
            assert!(clients + peers + http + 30 < allowed, "{allowed}: {clients} {peers} {http}");
            assert!(clients > 1 && peers > 1 && http > 1, "{allowed}: {clients} {peers} {http}");
        }
    }
}
