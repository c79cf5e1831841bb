//! The validated configuration, as the rest of the agent reads it.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use quorate_core::{
    access::AccessMode,
    types::{Address, Network, NodeName},
};
use serde::{Deserialize, Serialize};

use super::{
    hosts,
    sections::{CoordinationConfig, LimitsConfig, QuorumConfig, TimingConfig},
};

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
    /// Names of new features that this agent does not support, so that the cluster does not start to use them.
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
    pub access: AccessConfig,
    /// Where metrics, health and the page are served over HTTP; none when switched off.
    pub http_listen: Option<SocketAddr>,
    /// Whether the browser page and the targets for Prometheus are served over HTTP.
    pub http_page: bool,
    /// Where clients of etcd's protocol are served; none when switched off.
    pub etcd_listen: Option<SocketAddr>,
    /// Where those clients reach this node, as `host:port`, when that differs from `etcd_listen`.
    pub etcd_advertise: Option<String>,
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
    pub coordination: CoordinationConfig,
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

impl NetworkConfig {
    /// Whether only this machine reaches the node on this network.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.listen.ip().is_loopback() && hosts::is_loopback(self.advertise.as_str())
    }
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
    /// The file with the cluster's secret; only with `own_authority`.
    pub secret_file: Option<PathBuf>,
    /// Who is a peer in plain text, where that is still spoken.
    pub plain_peers: PlainPeers,
    /// For clients of the API, with certificates from files.
    pub api: Option<ApiTlsConfig>,
    /// For clients of the API, with certificates from the cluster's own CA; only with `own_authority`, and never with `api`.
    pub api_authority: bool,
}

impl TlsConfig {
    /// Whether peers may speak plain text.
    #[must_use]
    pub fn accepts_plain_peers(&self) -> bool {
        self.peer.is_none() && !self.own_authority || self.peer_mode != PeerMode::Require
    }
}

/// Who can be a peer without a certificate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum PlainPeers {
    /// Agents of the same user on the same machine (A18).
    #[default]
    OwnUser,
    /// Anybody, as `insecure_plain_text` says.
    Anybody,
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

/// This node's local access settings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccessConfig {
    /// The mode of this agent, unless the whole cluster enforces the rules.
    pub mode: AccessMode,
    /// The users as which services may run on this node; all if none.
    pub service_users: Option<Vec<String>>,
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
