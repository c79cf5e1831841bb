//! File descriptors: every connection needs one, and what the agent itself has to open must never wait for a client to go.

use quorate_processes::file_limit;
use rustix::process::{Resource, getrlimit};

use crate::{
    config::Config,
    problems::{Problems, Subject},
};

/// What the agent itself opens: data folder, log, timers, look-ups, HTTP.
const OWN: usize = 512;
/// The same where few files are allowed: nothing beyond what it has open all the time, and what it writes.
const OWN_AT_LEAST: usize = 40;
/// Most connections to HTTP.
const HTTP: usize = 256;

/// How many connections each listener takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Room {
    /// Of clients.
    pub(super) clients: usize,
    /// Of peers, on each network.
    pub(super) peers: usize,
    /// For metrics and health.
    pub(super) http: usize,
}

/// Raises the soft limit of open files to the hard one, and makes room for what may come in.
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

/// Clients, and on each network who dials in and who is dialled.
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
