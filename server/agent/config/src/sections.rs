//! The sections whose keys are single values. One entry gives a setting its key, flag, variable, help text, default and range.
//!
//! An entry without a range belongs to the core, which checks it: see [`Settings`].

use std::{net::SocketAddr, sync::Arc, time::Duration};

use quorate_core::{
    Settings,
    settings::{Forming, Limits, MAX_VOTERS},
    types::{Candidacy, Features, Identity, Profile, Secret},
};

use super::{
    bounds::defaults,
    model::{Config, NetworkConfig},
    table::section,
};

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

section! {
    /// `[quorum]`: voters and leases.
    QuorumConfig, QuorumDraft in "quorum.", |core| {
        /// How many nodes that may vote must be in one view to form the cluster [default: 0, this node only joins]
        bootstrap_expect: usize = 0, 0..=MAX_VOTERS;
        /// Form the cluster without `quorated init` or `quorate form`; nodes that have lost their disks can then form a
        /// second one: on or off [default: off]
        unsafe_form_at_start: bool = false;
        /// Whether this node may be a voter: "auto", "never", or "witness" for a node that only votes [default: auto]
        vote as "HOW": Candidacy = Candidacy::Auto;
        /// How long quorum lasts without a renewal; at least 3 heartbeats [default: 400ms]
        lease: Duration = core.lease;
        /// How long a voter may be missing before another node replaces it [default: 1m]
        voter_grace: Duration = core.voter_grace;
    }
}

section! {
    /// `[timing]`: intervals and timeouts of membership, and the scheduling of the agent.
    TimingConfig, TimingDraft in "timing.", |core| {
        /// Time between heartbeats [default: 100ms]
        heartbeat: Duration = core.heartbeat;
        /// Silence after which a channel is down; at least 3 heartbeats [default: 1s]
        detect_timeout: Duration = core.detect_timeout;
        /// How long connections must be stable before a transition starts [default: 50ms]
        settle_time: Duration = core.settle_time;
        /// How long unstable connections can delay a transition [default: 1s]
        settle_max: Duration = core.settle_max;
        /// How long a phase of a transition may take [default: 2s]
        phase_timeout: Duration = core.phase_timeout;
        /// How long a node looks for others before it forms a first view [default: 1s]
        form_time: Duration = core.form_time;
        /// How long a leaving node waits for the others to agree [default: 5s]
        leave_timeout: Duration = core.leave_timeout;
        /// Minimum time that a channel must stay good after a failure before it is used again [default: 5s]
        damping_min: Duration = core.damping_min;
        /// Maximum time that a channel must stay good after repeated failures before it is used again [default: 10m]
        damping_max: Duration = core.damping_max;
        /// Longest pause between two attempts to reach an address [default: 5s]
        redial_max: Duration = core.redial_max;
        /// Time that this machine needs to kill a service, for which a failover waits; 25ms to 250ms [default: 250ms]
        kill_margin: Duration = core.kill_margin;
        /// Give heartbeats and consensus priority over other programs of this machine, where the system allows it: on or off
        /// [default: on]
        priority: bool = true;
        /// Poll instead of sleeping between requests that follow each other closely, which takes up to one idle processor: on or
        /// off [default: off]
        busy_poll: bool = false;
    }
}

section! {
    /// `[limits]`: limits that keep memory bounded.
    LimitsConfig, LimitsDraft in "limits.", |core| {
        /// How many views are kept as history [default: 256]
        history: usize = core.history;
        /// How many nodes may be known at once [default: 2048]
        max_nodes: usize = core.max_nodes;
        /// Memory for the caches of stored data, in MiB; 0 follows the memory limit of the control group [default: 0]
        cache_mib as "MIB": usize = 0, 0..=65_536;
        /// How many watch streams may be open at once [default: 10000]
        max_watchers: usize = 10_000, 1..=1_000_000;
        /// How many connections the API, and each peer listener, takes at once [default: 1000]
        max_connections: usize = 1000, 8..=100_000;
        /// Time limit for the first request of a new connection [default: 10s]
        handshake_timeout: Duration = seconds(10), seconds(1)..=seconds(300);
        /// Silence of a client after which the agent checks the connection [default: 30s]
        keepalive: Duration = seconds(30), seconds(1)..=seconds(3600);
        /// How many events a watch stream may lag behind [default: 1024]
        event_buffer: usize = 1024, 16..=65_536;
    }
}

section! {
    /// `[coordination]`: limits on the sessions, names and barriers of clients. Those of the primary apply.
    CoordinationConfig, CoordinationDraft in "coordination.", |core| {
        /// How many sessions there may be in all [default: 100000]
        max_sessions: usize = core.limits.sessions;
        /// How many sessions one client may have: one address, or one name in certificates [default: 10000]
        max_client_sessions: usize = core.limits.client_sessions;
        /// How many names and barriers there may be in all [default: 200000]
        max_names: usize = core.limits.names;
        /// How many names, places in queues and barriers one session may have [default: 10000]
        max_session_names: usize = core.limits.session_names;
        /// How many bytes a value may have [default: 65536]
        max_value_bytes: usize = core.limits.value_bytes;
        /// How many bytes all sessions, names and barriers may take, about [default: 268435456]
        max_state_bytes: usize = core.limits.state_bytes;
        /// How many sessions may share one name [default: 10000]
        max_holders: usize = core.limits.holders;
        /// How many sessions may wait for one name [default: 10000]
        max_queue: usize = core.limits.queue;
        /// How many participants one barrier may have [default: 10000]
        max_participants: usize = core.limits.participants;
        /// How many requests may wait at this agent [default: 16384]
        max_requests: usize = core.limits.requests;
    }
}

impl Config {
    /// The features that this agent supports.
    #[must_use]
    pub fn features(&self) -> Features {
        self.disabled_features
            .iter()
            .filter_map(|name| Features::from_name(name))
            .map(|feature| feature.intersection(Features::NEW))
            .fold(Features::known(), Features::without)
    }

    /// Returns the settings of the core.
    #[must_use]
    pub fn settings(&self, identity: Identity) -> Settings {
        let endpoints = self.networks.iter().map(|network| (network.name.clone(), network.advertise.clone())).collect();
        let Self { timing, limits, coordination, .. } = self;
        Settings {
            heartbeat: timing.heartbeat,
            detect_timeout: timing.detect_timeout,
            settle_time: timing.settle_time,
            settle_max: timing.settle_max,
            phase_timeout: timing.phase_timeout,
            form_time: timing.form_time,
            leave_timeout: timing.leave_timeout,
            damping_min: timing.damping_min,
            damping_max: timing.damping_max,
            redial_max: timing.redial_max,
            kill_margin: timing.kill_margin,
            lease: self.quorum.lease,
            voter_grace: self.quorum.voter_grace,
            profile: Arc::new(self.profile()),
            forming: self.forming(),
            access_mode: self.access.mode,
            slack: defaults(self.level).slack,
            secret: Secret(*uuid::Uuid::new_v4().as_bytes()),
            history: limits.history,
            max_nodes: limits.max_nodes,
            limits: Limits {
                sessions: coordination.max_sessions,
                client_sessions: coordination.max_client_sessions,
                names: coordination.max_names,
                session_names: coordination.max_session_names,
                value_bytes: coordination.max_value_bytes,
                state_bytes: coordination.max_state_bytes,
                holders: coordination.max_holders,
                queue: coordination.max_queue,
                participants: coordination.max_participants,
                requests: coordination.max_requests,
            },
            ..Settings::new(&self.cluster, identity, endpoints)
        }
    }

    /// Returns whether the configuration alone lets the node form a cluster. On one machine, no node can be cut off (Q8).
    fn forming(&self) -> Forming {
        let is_allowed = self.quorum.unsafe_form_at_start || self.networks.iter().all(NetworkConfig::is_loopback);
        if is_allowed { Forming::Allowed } else { Forming::Never }
    }

    /// Returns the profile that the node announces.
    fn profile(&self) -> Profile {
        let scheme = if self.tls.api.is_some() || self.tls.api_authority { "https" } else { "http" };
        let etcd_address = self.etcd_advertise.clone().or(self.etcd_listen.map(|listen| self.reachable(listen)));
        let api_address = self.api_advertise.clone().unwrap_or_else(|| self.reachable(self.api_listen));
        // On another machine, a loopback address would lead programs to their own agent.
        let is_reachable = !crate::is_loopback(&api_address) || self.networks.iter().all(NetworkConfig::is_loopback);
        Profile {
            api_address: if is_reachable { api_address } else { String::new() },
            features: self.features(),
            seat: <_>::default(),
            candidacy: self.quorum.vote,
            bootstrap_expect: u32::try_from(self.quorum.bootstrap_expect).unwrap_or(0),
            labels: self.labels.iter().map(|(key, value)| (key.clone(), value.clone())).collect(),
            etcd_url: etcd_address.map(|address| format!("{scheme}://{address}")).unwrap_or_default(),
            http_address: self.http_listen.map(|listen| self.reachable(listen)).unwrap_or_default(),
        }
    }

    /// Returns the address of a listener as `host:port`. A wildcard gets the host that the node advertises to clients, or else to peers.
    fn reachable(&self, listen: SocketAddr) -> String {
        let advertised =
            self.api_advertise.as_deref().or(self.networks.first().map(|network| network.advertise.as_str()));
        match advertised.and_then(|address| address.rsplit_once(':')) {
            Some((host, _)) if listen.ip().is_unspecified() => format!("{host}:{}", listen.port()),
            _ => listen.to_string(),
        }
    }
}
