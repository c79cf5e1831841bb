//! The validated configuration, as the rest of the agent reads it.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use quorate_core::{
    Settings,
    settings::Limits,
    types::{Address, Candidacy, Features, Identity, Network, NodeName, Profile, Secret},
};
use serde::{Deserialize, Serialize};

use super::bounds::defaults;

/// Default multicast group.
pub(super) const MULTICAST_GROUP: &str = "239.255.74.1:7400";

/// The effective configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// Name of the cluster; agents of other clusters are refused.
    pub cluster: String,
    /// Name of this node; the host name in lower case unless set.
    pub node_name: NodeName,
    /// Folder that holds the node's identity. One agent at a time uses it.
    pub data_dir: PathBuf,
    /// Names of features that this agent does not support, so that the cluster does not start to use them.
    pub disabled_features: Vec<String>,
    /// Where the public gRPC API listens.
    pub api_listen: SocketAddr,
    /// Where clients reach the API, as `host:port`, when that differs from `api_listen`.
    pub api_advertise: Option<String>,
    /// More host names by which browsers and other HTTP clients may reach the API port and the HTTP port: DNS names in
    /// lower case, or `*.` and a domain. The names of this node are always allowed.
    pub api_allowed_hosts: Vec<String>,
    /// A Unix socket at which all users of this machine reach the API.
    pub api_socket: Option<PathBuf>,
    /// This node's local access settings.
    pub access: super::access::AccessConfig,
    /// Where metrics, health and the page are served over HTTP; none when switched off.
    pub http_listen: Option<SocketAddr>,
    /// Whether the browser page is served over HTTP. It shows the cluster to any client that reaches it. Defaults to
    /// on, unless the API uses TLS.
    pub http_page: bool,
    /// The networks over which peers are reached, in order of preference; 1 to 8.
    pub networks: Vec<NetworkConfig>,
    /// Settings for the discovery of peers.
    pub discovery: DiscoveryConfig,
    /// TLS settings: this node's certificates, and the trusted CAs.
    pub tls: TlsConfig,
    /// Settings for voting, and for forming the cluster.
    pub quorum: QuorumConfig,
    /// The operator's labels for this node, as `key = "value"`.
    pub labels: BTreeMap<String, String>,
    /// Times of the core.
    pub timing: TimingConfig,
    /// Limits that keep memory bounded.
    pub limits: LimitsConfig,
    /// Limits on the sessions, names and barriers of clients, while this node leads coordination.
    pub coordination: Limits,
    /// Level and format of the log.
    pub log: LogConfig,
    /// Configuration of this cluster as a site of a cluster of clusters, if it is one.
    pub above: Option<Box<Config>>,
    /// For a higher level only: the number of the site's membership. With another number, the site joins as a new
    /// member.
    pub rejoin: u32,
    /// Level of this cluster in the hierarchy; 0 for the agent's own cluster.
    pub level: u32,
}

/// One network.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NetworkConfig {
    /// Its name, the same on all nodes.
    pub name: Network,
    /// Where this node listens for peers.
    pub listen: SocketAddr,
    /// The address at which peers reach this node.
    pub advertise: Address,
}

/// Settings for the discovery of peers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiscoveryConfig {
    /// Peers as `host:port`; host names are resolved periodically.
    pub seeds: Vec<String>,
    /// SRV names such as `_quorate._tcp.example.org`.
    pub srv: Vec<String>,
    /// DNS servers to ask instead of the system's.
    pub dns_servers: Vec<SocketAddr>,
    /// Time between two look-ups of a name.
    pub interval: Duration,
    /// Announcements by UDP multicast; none when switched off.
    pub multicast: Option<MulticastConfig>,
}

/// Announcements by UDP multicast.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MulticastConfig {
    /// The group and its port.
    pub group: SocketAddr,
    /// Address of the interface to use; the system chooses when unset.
    pub interface: Option<IpAddr>,
    /// Time between two announcements.
    pub interval: Duration,
}

/// TLS settings. Connections for which no TLS is configured use plain text.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TlsConfig {
    /// Between nodes, with certificates from files.
    pub peer: Option<PeerTlsConfig>,
    /// Between nodes, with certificates from the cluster's own CA; never together with `peer`.
    pub own_authority: bool,
    /// Whether a node with TLS for peers still uses plain text.
    pub peer_mode: PeerMode,
    /// For clients of the API, with certificates from files.
    pub api: Option<ApiTlsConfig>,
    /// For clients of the API, with certificates from the cluster's own CA; only with `own_authority`, and never with `api`.
    pub api_authority: bool,
}

/// How far a node has moved from plain text to TLS.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum PeerMode {
    /// Accepts both. Dials in plain text, unless the peer requires TLS.
    Allow,
    /// Accepts both. Dials in TLS, unless the peer speaks only plain text.
    Prefer,
    /// Speaks only TLS.
    #[default]
    Require,
}

/// TLS between nodes, with certificates at both ends. The files are read when the agent starts, and when they change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PeerTlsConfig {
    /// PEM file of this node's certificate, which names the node, with any intermediate certificates.
    pub certificate: PathBuf,
    /// PEM file of its private key.
    pub key: PathBuf,
    /// PEM file of the authorities that sign nodes' certificates.
    pub ca: PathBuf,
}

/// TLS for clients of the API. The files are read when the agent starts, and when they change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiTlsConfig {
    /// PEM file of the certificate that clients see, with any intermediate certificates.
    pub certificate: PathBuf,
    /// PEM file of its private key.
    pub key: PathBuf,
    /// PEM file of the authorities that sign clients' certificates.
    pub client_ca: Option<PathBuf>,
    /// Whether a client must have a certificate, if `client_ca` is set.
    pub require_certificate: bool,
}

/// Settings for voters and leases.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumConfig {
    /// How many nodes that may vote must be in one view to form the cluster for the first time; 0 never forms it.
    pub bootstrap_expect: usize,
    /// Whether this node may be made a voter.
    pub vote: Candidacy,
    /// Duration of a lease that is not renewed.
    pub lease: Duration,
    /// How long a voter may be missing before another takes its place.
    pub voter_grace: Duration,
}

/// Times of the core; [`Settings`] says what each is for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimingConfig {
    /// Time between heartbeats.
    pub heartbeat: Duration,
    /// Silence after which a channel is down.
    pub detect_timeout: Duration,
    /// How long the map must be steady before a transition starts.
    pub settle_time: Duration,
    /// How long a map that keeps changing can put a transition off.
    pub settle_max: Duration,
    /// How long a phase of a transition may take.
    pub phase_timeout: Duration,
    /// How long a node looks for others before it forms a first view.
    pub form_time: Duration,
    /// How long a leaving node waits for the others to agree.
    pub leave_timeout: Duration,
    /// Least time that a channel which fell silent must stay good before it counts again.
    pub damping_min: Duration,
    /// Most time that a channel which keeps failing must stay good before it counts again.
    pub damping_max: Duration,
    /// Longest pause between two attempts to reach an address.
    pub redial_max: Duration,
    /// Whether the threads for heartbeats and consensus run at a higher priority, where the system allows it.
    pub priority: bool,
    /// Whether the driver polls instead of sleeping while events follow each other closely.
    pub busy_poll: bool,
}

/// Limits that keep memory bounded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LimitsConfig {
    /// How many views are kept as history.
    pub history: usize,
    /// How many nodes may be known at once.
    pub max_nodes: usize,
    /// Memory for the caches of stored data, in MiB; 0 follows the memory limit.
    pub cache_mib: usize,
    /// How many watch streams may be open at once.
    pub max_watchers: usize,
    /// How many connections the API, and each peer listener, takes at once.
    pub max_connections: usize,
    /// How long a new connection may take until its first request, or first frame, has come.
    pub handshake_timeout: Duration,
    /// Idle time of a client after which it gets a keepalive ping.
    pub keepalive: Duration,
    /// How many events a watch stream may lag behind before it is resynchronised with a snapshot.
    pub event_buffer: usize,
}

/// Level and format of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogConfig {
    /// A level, or a filter such as `info,quorate_agent=debug`.
    pub level: String,
    /// Text or JSON.
    pub format: LogFormat,
}

/// Form of the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogFormat {
    /// Text lines.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

impl Config {
    /// The features that this agent supports.
    #[must_use]
    pub fn features(&self) -> Features {
        self.disabled_features
            .iter()
            .filter_map(|name| Features::named(name))
            .fold(Features::known(), Features::without)
    }

    /// Returns the settings of the core.
    #[must_use]
    pub fn settings(&self, identity: Identity) -> Settings {
        let endpoints = self.networks.iter().map(|one| (one.name.clone(), one.advertise.clone())).collect();
        let Self { timing, limits, .. } = self;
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
            lease: self.quorum.lease,
            voter_grace: self.quorum.voter_grace,
            profile: Arc::new(profile(&self.quorum, &self.labels, self.features())),
            slack: defaults(self.level).slack,
            secret: Secret(*uuid::Uuid::new_v4().as_bytes()),
            history: limits.history,
            max_nodes: limits.max_nodes,
            limits: self.coordination.clone(),
            ..Settings::new(&self.cluster, identity, endpoints)
        }
    }
}

/// Returns the profile that the node announces.
fn profile(quorum: &QuorumConfig, labels: &BTreeMap<String, String>, features: Features) -> Profile {
    Profile {
        features,
        seat: <_>::default(),
        candidacy: quorum.vote,
        bootstrap_expect: u32::try_from(quorum.bootstrap_expect).unwrap_or(0),
        labels: labels.iter().map(|(key, value)| (key.clone(), value.clone())).collect(),
    }
}
