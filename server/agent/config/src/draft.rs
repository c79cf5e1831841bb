//! The raw configuration: every key is optional, and only the syntax of each value is checked.
//!
//! A key with `=>` also has a flag and a variable, and its comment is their help text.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Read,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_core::{
    access::AccessMode,
    types::{Network, NodeName},
};
use serde::{Deserialize, Serialize};

use super::{
    above::AboveDraft,
    model::{Config, DiscoveryConfig, LogFormat, NetworkConfig, PeerMode, PlainPeers, TlsConfig},
    origin::{ConfigError, Origins},
    sections::{CoordinationDraft, LimitsDraft, QuorumDraft, TimingDraft},
    table::draft,
    value::{Authority, Slot, Text},
};

/// Maximum bytes of a file.
const MAX_FILE_BYTES: usize = 1024 * 1024;

draft! {
    /// The whole file.
    Draft in "" {
        /// Name of the cluster [default: quorate]
        cluster: Slot<String> => cluster "NAME",
        /// Name of this node [default: the host name in lower case]
        node_name: Slot<NodeName> => node_name "NAME",
        /// Folder for the node's identity [default: /var/lib/quorate]
        data_dir: Slot<PathBuf> => data_dir "DIR",
        /// A new feature of this release that the cluster must not start, so that a downgrade stays possible; may be given several times
        #[serde(skip_serializing_if = "Vec::is_empty")]
        disabled_features: Vec<String> => disable_feature "FEATURE",
        api: ApiDraft,
        access: AccessDraft,
        http: HttpDraft,
        #[serde(skip_serializing_if = "is_default")]
        etcd: EtcdDraft,
        network: Vec<NetworkDraft>,
        discovery: DiscoveryDraft,
        #[serde(skip_serializing_if = "is_default")]
        tls: TlsDraft,
        quorum: QuorumDraft,
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        labels: BTreeMap<String, String>,
        timing: TimingDraft,
        limits: LimitsDraft,
        coordination: CoordinationDraft,
        log: LogDraft,
        #[serde(skip_serializing_if = "Option::is_none")]
        above: Option<Box<AboveDraft>>,
        // Only a higher level has it.
        #[serde(skip)]
        rejoin: u32,
    }
}

draft! {
    /// `[api]`
    ApiDraft in "api." {
        /// Where the gRPC API listens [default: 127.0.0.1:7401]
        listen: Slot<SocketAddr> => api_listen "ADDR",
        /// Where clients reach the API, when that differs
        advertise: Slot<String> => api_advertise "HOST[:PORT]",
        /// A Unix socket at which all users of this machine reach the API [default: api.sock in the data folder, only for root
        /// and the agent's user]
        socket: Slot<PathBuf> => api_socket "PATH",
        /// Another host name by which browsers may reach this node, such as the name of a proxy; may be given several times
        allowed_hosts: Vec<String> => api_allowed_host "NAME",
    }
}

draft! {
    /// `[access]`
    AccessDraft in "access." {
        /// Who may call this agent: "enforced" (the rules decide), or "open" (everybody may do everything) [default: enforced]
        mode: Slot<AccessMode> => access_mode "MODE",
        /// A user as which services may run on this node; may be given several times [default: any user]
        service_users: Option<Vec<String>> => service_user "USER",
    }
}

draft! {
    /// `[http]`
    HttpDraft in "http." {
        /// Where metrics, health and a page for browsers are served over HTTP, or "off" [default: 127.0.0.1:7601]
        listen: Slot<Option<SocketAddr>> => http_listen "ADDR",
        /// Serve the web page and the targets for Prometheus there: "on" or "off" [default: on, unless the API has
        /// certificates from files]
        page: Slot<bool> => http_page "WHETHER",
    }
}

draft! {
    /// `[etcd]`
    EtcdDraft in "etcd." {
        /// Where clients of etcd's v3 protocol are served, such as 127.0.0.1:2379, or "off" [default: off]
        listen: Slot<Option<SocketAddr>> => etcd_listen "ADDR",
        /// Where those clients reach this node, when that differs
        advertise: Slot<String> => etcd_advertise "HOST[:PORT]",
    }
}

/// `[[network]]`
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct NetworkDraft {
    pub(super) name: Slot<Network>,
    pub(super) listen: Slot<SocketAddr>,
    pub(super) advertise: Slot<String>,
}

draft! {
    /// `[discovery]`
    DiscoveryDraft in "discovery." {
        /// A peer to start from; may be given several times
        seeds: Vec<String> => seed "HOST:PORT",
        /// A DNS SRV name to find peers by, such as _quorate._tcp.example.org; may be given several times
        srv: Vec<String> => srv "NAME",
        /// A DNS server to ask instead of the system's; may be given several times
        dns_servers: Vec<Text<SocketAddr>> => dns_server "ADDR",
        /// Time between two look-ups of a name [default: 5s]
        interval: Slot<Duration> => discovery_interval "DURATION",
        multicast: Option<MulticastDraft>,
    }
}

draft! {
    /// `[discovery.multicast]`: enabled if the section exists.
    MulticastDraft in "discovery.multicast." {
        group: Slot<SocketAddr>,
        /// Address of the interface for multicast
        interface: Slot<IpAddr> => multicast_interface "IP",
        /// Time between two multicast announcements [default: 1s]
        interval: Slot<Duration> => multicast_interval "DURATION",
    }
}

/// `[tls]`
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct TlsDraft {
    pub(super) peer: PeerTlsDraft,
    pub(super) api: ApiTlsDraft,
}

draft! {
    /// `[tls.peer]`: on when it names files or an authority.
    PeerTlsDraft in "tls.peer." {
        /// This node's certificate for peers (PEM), with the name of the node; enables TLS between nodes
        certificate: Slot<PathBuf> => peer_tls_certificate "FILE",
        /// Private key of that certificate (PEM)
        key: Slot<PathBuf> => peer_tls_key "FILE",
        /// CA certificates that sign the certificates of nodes (PEM)
        ca: Slot<PathBuf> => peer_tls_ca "FILE",
        /// Where certificates of nodes come from: files, or cluster (its own CA; enables TLS between nodes) [default: files]
        authority: Slot<Authority> => peer_tls_authority "SOURCE",
        /// TLS between nodes: allow, prefer or require; the first two also accept plain text [default: require]
        mode: Slot<PeerMode> => peer_tls_mode "MODE",
        /// File with the cluster's secret, by which new nodes get certificates of its own CA without an invitation
        secret_file: Slot<PathBuf> => peer_tls_secret_file "FILE",
        /// With on, anybody who reaches a peer port without TLS can become a member, and so root on all nodes [default: off]
        insecure_plain_text: Slot<bool> => peer_insecure_plain_text "SWITCH",
    }
}

draft! {
    /// `[tls.api]`: on when anything in it is set.
    ApiTlsDraft in "tls.api." {
        /// This node's certificate for clients of the API (PEM); enables TLS for the API
        certificate: Slot<PathBuf> => api_tls_certificate "FILE",
        /// Private key of that certificate (PEM)
        key: Slot<PathBuf> => api_tls_key "FILE",
        /// CA certificates that sign the certificates of clients (PEM); when given, every client needs a certificate
        client_ca: Slot<PathBuf> => api_tls_client_ca "FILE",
        /// With off, clients without a certificate may connect too, such as those with an access key [default: on]
        require_certificate: Slot<bool> => api_tls_require_certificate "SWITCH",
        /// Where certificates of the API come from: files, or cluster (its own CA; enables TLS for the API) [default: files]
        authority: Slot<Authority> => api_tls_authority "SOURCE",
    }
}

draft! {
    /// `[log]`
    LogDraft in "log." {
        /// Log level, or a filter such as "info,quorate_agent=debug" [default: info]
        level: Slot<String> => log_level "FILTER",
        /// Log format, "text" or "json" [default: text]
        format: Slot<LogFormat> => log_format "FORMAT",
    }
}

/// Whether a value is its default, and so left out of the file.
pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Reads a file.
pub(super) fn read(path: &Path) -> Result<(Draft, Origins), ConfigError> {
    let mut bytes = Vec::new();
    let opened = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes));
    opened.map_err(|source| ConfigError::Read { path: path.into(), source })?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(ConfigError::TooLong { path: path.into(), limit: MAX_FILE_BYTES });
    }
    let text = quorate_text::decode(&bytes).map_err(|error| ConfigError::NotText { path: path.into(), error })?;
    parse(&path.display().to_string(), &text)
}

/// Reads the text of a file.
pub(super) fn parse(name: &str, text: &str) -> Result<(Draft, Origins), ConfigError> {
    match toml::from_str(text) {
        Ok(draft) => Ok((draft, Origins::file(name, text))),
        Err(error) => Err(ConfigError::Syntax { file: name.into(), message: error.to_string().trim_end().into() }),
    }
}

/// Writes a configuration with every key.
pub(super) fn write(config: &Config) -> String {
    toml::to_string(&Draft::from(config)).expect("a draft holds only texts, numbers, lists and tables")
}

fn some<T: Clone>(value: &T) -> Slot<T> {
    Some(Text(value.clone()))
}

impl From<&Config> for Draft {
    fn from(config: &Config) -> Self {
        Self {
            cluster: some(&config.cluster),
            node_name: some(&config.node_name),
            data_dir: some(&config.data_dir),
            disabled_features: config.disabled_features.clone(),
            api: ApiDraft {
                listen: some(&config.api_listen),
                advertise: config.api_advertise.clone().map(Text),
                allowed_hosts: config.api_allowed_hosts.clone(),
                socket: config.api_socket.clone().map(Text),
            },
            access: AccessDraft { mode: some(&config.access.mode), service_users: config.access.service_users.clone() },
            http: HttpDraft { listen: some(&config.http_listen), page: some(&config.http_page) },
            etcd: EtcdDraft {
                listen: config.etcd_listen.map(|address| Text(Some(address))),
                advertise: config.etcd_advertise.clone().map(Text),
            },
            network: config.networks.iter().map(NetworkDraft::from).collect(),
            discovery: DiscoveryDraft::from(&config.discovery),
            tls: TlsDraft::from(&config.tls),
            quorum: QuorumDraft::from(&config.quorum),
            labels: config.labels.clone(),
            timing: TimingDraft::from(&config.timing),
            limits: LimitsDraft::from(&config.limits),
            coordination: CoordinationDraft::from(&config.coordination),
            log: LogDraft { level: some(&config.log.level), format: some(&config.log.format) },
            above: config.above.as_deref().map(|above| Box::new(AboveDraft::from(above))),
            rejoin: config.rejoin,
        }
    }
}

impl From<&NetworkConfig> for NetworkDraft {
    fn from(network: &NetworkConfig) -> Self {
        Self {
            name: some(&network.name),
            listen: some(&network.listen),
            advertise: some(&network.advertise.to_string()),
        }
    }
}

impl From<&DiscoveryConfig> for DiscoveryDraft {
    fn from(discovery: &DiscoveryConfig) -> Self {
        Self {
            seeds: discovery.seeds.clone(),
            srv: discovery.srv.clone(),
            dns_servers: discovery.dns_servers.iter().copied().map(Text).collect(),
            interval: some(&discovery.interval),
            multicast: discovery.multicast.as_ref().map(|multicast| MulticastDraft {
                group: some(&multicast.group),
                interface: multicast.interface.map(Text),
                interval: some(&multicast.interval),
            }),
        }
    }
}

impl From<&TlsConfig> for TlsDraft {
    fn from(tls: &TlsConfig) -> Self {
        let peer = tls.peer.as_ref().map(|peer| PeerTlsDraft {
            certificate: some(&peer.certificate),
            key: some(&peer.key),
            ca: some(&peer.ca),
            ..PeerTlsDraft::default()
        });
        let peer = PeerTlsDraft {
            authority: tls.own_authority.then_some(Text(Authority::Cluster)),
            mode: (tls.own_authority || tls.peer_mode != PeerMode::Require).then_some(Text(tls.peer_mode)),
            secret_file: tls.secret_file.clone().map(Text),
            insecure_plain_text: (tls.plain_peers == PlainPeers::Anybody).then_some(Text(true)),
            ..peer.unwrap_or_default()
        };
        let api = tls.api.as_ref().map(|api| ApiTlsDraft {
            certificate: some(&api.certificate),
            key: some(&api.key),
            client_ca: api.client_ca.clone().map(Text),
            require_certificate: (!api.require_certificate).then_some(Text(false)),
            authority: None,
        });
        let authority = tls.api_authority.then_some(Text(Authority::Cluster));
        Self { peer, api: ApiTlsDraft { authority, ..api.unwrap_or_default() } }
    }
}
