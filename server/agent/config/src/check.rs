//! Fills in the defaults and validates each value, alone and against the other values.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use quorate_core::types::{Address, Boot, Identity, Network, NodeId, NodeName};

use super::{
    bounds::{check_max_entries, within},
    draft::{DiscoveryDraft, Draft, LogDraft, MulticastDraft, NetworkDraft},
    hosts, labels,
    log_filter::filter,
    model::{
        AccessConfig, Config, DiscoveryConfig, LogConfig, LogFormat, MULTICAST_GROUP, MulticastConfig, NetworkConfig,
        PeerMode, PlainPeers,
    },
    origin::{ConfigError, Origins},
    sections::{CoordinationDraft, LimitsDraft, QuorumConfig, QuorumDraft, TimingDraft},
    tls,
    value::{Slot, Text},
};

const DEFAULT_CLUSTER: &str = "quorate";
const DEFAULT_DATA_DIR: &str = "/var/lib/quorate";
const DEFAULT_API_LISTEN: &str = "127.0.0.1:7401";
const DEFAULT_PEER_LISTEN: &str = "127.0.0.1:7501";
const DEFAULT_HTTP_LISTEN: &str = "127.0.0.1:7601";
const DEFAULT_SITE_LISTEN: &str = "127.0.0.1:7701";
const DEFAULT_NETWORK: &str = "default";
/// Maximum number of seeds. Seeds are not meant to list every node.
const MAX_SEEDS: usize = 64;

/// Maximum bytes of the path of a Unix socket on Linux.
const MAX_SOCKET_PATH_BYTES: usize = 107;
/// Maximum number of allowed hosts. Each request for an unknown name is compared with all of them.
const MAX_ALLOWED_HOSTS: usize = 64;

/// Turns a draft into a valid configuration.
pub(super) fn resolve(draft: Draft, origins: &Origins) -> Result<Config, ConfigError> {
    let config = resolve_level(draft, 0, origins)?;
    check_distinct_listeners(&config, origins)?;
    Ok(config)
}

fn resolve_level(draft: Draft, level: u32, origins: &Origins) -> Result<Config, ConfigError> {
    let api_listen = listener(&draft.api.listen, DEFAULT_API_LISTEN, "api.listen", origins)?;
    let tls = tls::resolve(draft.tls, level, origins)?;
    let etcd_listen = etcd_listen(draft.etcd.listen, origins)?;
    let mut config = Config {
        cluster: cluster(draft.cluster, origins)?,
        node_name: node_name(draft.node_name, origins)?,
        data_dir: draft.data_dir.map_or_else(|| DEFAULT_DATA_DIR.into(), |Text(path)| path),
        disabled_features: draft.disabled_features,
        api_listen,
        api_advertise: advertise(draft.api.advertise, api_listen, "api.advertise", origins)?,
        api_allowed_hosts: allowed_hosts(&draft.api.allowed_hosts, origins)?,
        api_socket: draft.api.socket.map(|Text(path)| path),
        access: AccessConfig {
            mode: draft.access.mode.map(|Text(mode)| mode).unwrap_or_default(),
            service_users: draft.access.service_users,
        },
        http_listen: http_listen(draft.http.listen, origins)?,
        http_page: draft.http.page.map_or(tls.api.is_none(), |Text(page)| page),
        etcd_listen,
        etcd_advertise: etcd_listen
            .map(|listen| advertise(draft.etcd.advertise, listen, "etcd.advertise", origins))
            .transpose()?
            .flatten(),
        networks: networks(draft.network, level, origins)?,
        discovery: discovery(draft.discovery, origins)?,
        tls,
        quorum: draft.quorum.resolve(level, origins)?,
        labels: labels::check(draft.labels, origins)?,
        timing: draft.timing.resolve(level, origins)?,
        limits: draft.limits.resolve(level, origins)?,
        coordination: draft.coordination.resolve(level, origins)?,
        log: log(draft.log, origins)?,
        above: None,
        rejoin: draft.rejoin,
        level,
    };
    if config.data_dir.as_os_str().is_empty() {
        return Err(origins.error("data_dir", "", "it must name a folder"));
    }
    if let Some(path) =
        config.api_socket.as_ref().filter(|path| !(1..=MAX_SOCKET_PATH_BYTES).contains(&path.as_os_str().len()))
    {
        return Err(origins.error(
            "api.socket",
            path.display(),
            format!("it must be a path of 1 to {MAX_SOCKET_PATH_BYTES} bytes"),
        ));
    }
    check_core_settings(&config, origins)?;
    check_plain_peers(&config, origins)?;
    if let Some(above) = draft.above {
        let origins = origins.below("above");
        let above = resolve_level(above.complete(&config, &origins)?, level + 1, &origins)?;
        if above.cluster == config.cluster {
            let rule = "the cluster of clusters needs a name of its own";
            return Err(origins.error("cluster", above.cluster, rule));
        }
        config.above = Some(Box::new(above));
    }
    Ok(config)
}

/// Refuses a listener at which strangers could become members (A20).
fn check_plain_peers(config: &Config, origins: &Origins) -> Result<(), ConfigError> {
    let Config { tls, networks, level, .. } = config;
    let exposed = networks.iter().position(|network| !network.listen.ip().is_loopback());
    let Some(index) = exposed.filter(|_| tls.accepts_plain_peers() && tls.plain_peers == PlainPeers::OwnUser) else {
        return Ok(());
    };
    let remedy = match (tls.peer_mode, level) {
        (PeerMode::Require, 0) => "set tls.peer.authority = \"cluster\"",
        (PeerMode::Require, _) => "name certificates in [above.tls.peer]",
        _ => "remove tls.peer.mode",
    };
    let rule = format!(
        "strangers could join in plain text: {remedy}, or for a move to TLS insecure_plain_text = \"on\" there"
    );
    Err(origins.error(&format!("network.{index}.listen"), networks[index].listen, rule))
}

/// Returns warnings about settings that are allowed but look like mistakes.
pub(super) fn warnings(config: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    let DiscoveryConfig { seeds, srv, multicast, .. } = &config.discovery;
    let has_remote_multicast =
        multicast.as_ref().is_some_and(|multicast| !multicast.interface.is_some_and(|ip| ip.is_loopback()));
    let has_remote_peers =
        seeds.iter().any(|seed| !hosts::is_loopback(seed)) || !srv.is_empty() || has_remote_multicast;
    for network in
        config.networks.iter().filter(|network| has_remote_peers && hosts::is_loopback(network.advertise.as_str()))
    {
        warnings.push(format!(
            "network '{}' advertises {}, which only this machine can reach, but its peers are on other machines",
            network.name, network.advertise
        ));
    }
    if seeds.is_empty() && srv.is_empty() && multicast.is_none() {
        warnings.push("no seeds, no SRV name and no multicast: this node finds no other node, and waits until another node finds it".into());
    }
    let QuorumConfig { bootstrap_expect, lease, .. } = config.quorum;
    if bootstrap_expect > 0 && bootstrap_expect % 2 == 0 {
        warnings.push(format!(
            "quorum.bootstrap_expect is {bootstrap_expect}: an even number of voters tolerates no more failures than one voter less"
        ));
    }
    if lease > config.timing.detect_timeout {
        warnings.push(
            "quorum.lease is longer than timing.detect_timeout: after a failure, the new view has to wait for quorum"
                .into(),
        );
    }
    warnings
}

fn cluster(slot: Slot<String>, origins: &Origins) -> Result<String, ConfigError> {
    let name = slot.map_or_else(|| DEFAULT_CLUSTER.into(), |Text(name)| name);
    match NodeName::new(&name) {
        Ok(_) => Ok(name),
        Err(_) => Err(origins.error("cluster", name, "allowed are 1 to 63 characters of a-z, 0-9, '-' and '.'")),
    }
}

fn node_name(slot: Slot<NodeName>, origins: &Origins) -> Result<NodeName, ConfigError> {
    if let Some(Text(name)) = slot {
        return Ok(name);
    }
    let host = rustix::system::uname().nodename().to_string_lossy().to_lowercase();
    let rule = "the host name is not a valid node name; set node_name to 1 to 63 characters of a-z, 0-9, '-' and '.'";
    NodeName::new(&host).map_err(|_| origins.error("node_name", host, rule))
}

fn parse_default(text: &'static str) -> SocketAddr {
    text.parse().expect("the defaults are addresses")
}

fn listener(
    slot: &Slot<SocketAddr>,
    default: &'static str,
    key: &str,
    origins: &Origins,
) -> Result<SocketAddr, ConfigError> {
    check_listener(slot.as_ref().map_or_else(|| parse_default(default), |&Text(address)| address), key, origins)
}

fn check_listener(address: SocketAddr, key: &str, origins: &Origins) -> Result<SocketAddr, ConfigError> {
    if address.port() == 0 {
        return Err(origins.error(key, address, "its port must be 1 to 65535"));
    }
    if address.ip().is_multicast() {
        return Err(origins.error(key, address, "TCP cannot listen on a multicast address"));
    }
    Ok(address)
}

fn http_listen(slot: Slot<Option<SocketAddr>>, origins: &Origins) -> Result<Option<SocketAddr>, ConfigError> {
    match slot {
        Some(Text(None)) => Ok(None),
        Some(Text(Some(address))) => check_listener(address, "http.listen", origins).map(Some),
        None => Ok(Some(parse_default(DEFAULT_HTTP_LISTEN))),
    }
}

fn etcd_listen(slot: Slot<Option<SocketAddr>>, origins: &Origins) -> Result<Option<SocketAddr>, ConfigError> {
    slot.and_then(|Text(address)| address).map(|address| check_listener(address, "etcd.listen", origins)).transpose()
}

/// Resolves the address advertised to clients. A wildcard listener needs none: clients already have an address for it.
fn advertise(
    slot: Slot<String>,
    listen: SocketAddr,
    key: &str,
    origins: &Origins,
) -> Result<Option<String>, ConfigError> {
    let Some(Text(text)) = slot else { return Ok(None) };
    hosts::advertised(&text, listen.port()).map(Some).map_err(|error| origins.error(key, text, error))
}

fn allowed_hosts(names: &[String], origins: &Origins) -> Result<Vec<String>, ConfigError> {
    const KEY: &str = "api.allowed_hosts";
    check_max_entries(KEY, names.len(), MAX_ALLOWED_HOSTS, origins)?;
    let allowed = |name: &String| hosts::pattern(name).map_err(|error| origins.error(KEY, name, error));
    names.iter().map(allowed).collect()
}

fn networks(mut drafts: Vec<NetworkDraft>, level: u32, origins: &Origins) -> Result<Vec<NetworkConfig>, ConfigError> {
    if drafts.is_empty() {
        drafts.push(NetworkDraft::default());
    }
    let is_only = drafts.len() == 1;
    let mut names = BTreeSet::new();
    let mut advertised = BTreeSet::new();
    let mut networks = Vec::with_capacity(drafts.len());
    for (index, draft) in drafts.into_iter().enumerate() {
        let key = |field: &str| format!("network.{index}.{field}");
        let network = network(draft, index, (is_only, level), origins)?;
        if !names.insert(network.name.clone()) {
            return Err(origins.error(&key("name"), network.name, "each network needs a name of its own"));
        }
        if !advertised.insert(network.advertise.clone()) {
            let rule = "two networks cannot have the same address: peers could not tell them apart";
            return Err(origins.error(&key("advertise"), network.advertise, rule));
        }
        networks.push(network);
    }
    Ok(networks)
}

fn network(
    draft: NetworkDraft,
    index: usize,
    (is_only, level): (bool, u32),
    origins: &Origins,
) -> Result<NetworkConfig, ConfigError> {
    let key = |field: &str| format!("network.{index}.{field}");
    let name = match draft.name {
        Some(Text(name)) => name,
        None => Network::new(DEFAULT_NETWORK).expect("the default is a name"),
    };
    if draft.listen.is_none() && !is_only {
        return Err(origins.error(&key("listen"), "not set", "with several networks each needs its own"));
    }
    let listen = listener(
        &draft.listen,
        if level == 0 { DEFAULT_PEER_LISTEN } else { DEFAULT_SITE_LISTEN },
        &key("listen"),
        origins,
    )?;
    if draft.advertise.is_none() && listen.ip().is_unspecified() {
        let rule = "a wildcard cannot tell peers where to reach this node: set `advertise` of this network \
                    (--peer-advertise) to an address of this machine";
        return Err(origins.error(&key("listen"), listen, rule));
    }
    let text = draft.advertise.map_or_else(|| listen.to_string(), |Text(text)| text);
    let advertise =
        hosts::advertised(&text, listen.port()).map_err(|error| origins.error(&key("advertise"), &text, error))?;
    Ok(NetworkConfig { name, listen, advertise: Address::new(&advertise) })
}

fn discovery(draft: DiscoveryDraft, origins: &Origins) -> Result<DiscoveryConfig, ConfigError> {
    let check_list = |key: &str, list: &[String], check: &dyn Fn(&str) -> Result<(), String>| {
        for text in list {
            check(text).map_err(|error| origins.error(key, text, error))?;
        }
        check_max_entries(key, list.len(), MAX_SEEDS, origins)
    };
    check_list("discovery.seeds", &draft.seeds, &|seed| hosts::split(seed).map(drop))?;
    check_list("discovery.srv", &draft.srv, &|name| hosts::check_host(name))?;
    check_max_entries("discovery.dns_servers", draft.dns_servers.len(), 8, origins)?;
    let interval = draft.interval.map_or(Duration::from_secs(5), |Text(span)| span);
    within("discovery.interval", &interval, Duration::from_millis(100)..=Duration::from_secs(3600), origins)?;
    Ok(DiscoveryConfig {
        seeds: draft.seeds,
        srv: draft.srv,
        dns_servers: draft.dns_servers.into_iter().map(|Text(server)| server).collect(),
        interval,
        multicast: draft.multicast.map(|draft| multicast(&draft, origins)).transpose()?,
    })
}

fn multicast(draft: &MulticastDraft, origins: &Origins) -> Result<MulticastConfig, ConfigError> {
    let group = draft.group.as_ref().map_or_else(|| parse_default(MULTICAST_GROUP), |&Text(group)| group);
    if !group.ip().is_multicast() || group.port() == 0 {
        let rule = "allowed is a multicast address (224.0.0.0 to 239.255.255.255 or ff00::/8) with a port";
        return Err(origins.error("discovery.multicast.group", group, rule));
    }
    let interface = draft.interface.as_ref().map(|&Text(ip)| ip);
    if let Some(ip) = interface.filter(|ip| !ip.is_ipv4() || !group.is_ipv4()) {
        let rule = "only an IPv4 address can choose the interface of an IPv4 group; for IPv6 put the number of the \
                    interface into the group, as in [ff15::7401%2]:7400";
        return Err(origins.error("discovery.multicast.interface", ip, rule));
    }
    let interval = draft.interval.as_ref().map_or(Duration::from_secs(1), |&Text(span)| span);
    let key = "discovery.multicast.interval";
    within(key, &interval, Duration::from_millis(100)..=Duration::from_secs(60), origins)?;
    Ok(MulticastConfig { group, interface, interval })
}

fn log(draft: LogDraft, origins: &Origins) -> Result<LogConfig, ConfigError> {
    let level = draft.level.map_or_else(|| "info".into(), |Text(level)| level);
    if let Err(error) = filter(&level) {
        let rule = format!(
            "it must be error, warn, info, debug, trace or off, or a filter such as info,quorate_agent=debug: {error}"
        );
        return Err(origins.error("log.level", level, rule));
    }
    Ok(LogConfig { level, format: draft.format.map_or(LogFormat::Text, |Text(format)| format) })
}

/// Lets the core check its times and limits, so that the ranges are defined in one place only.
fn check_core_settings(config: &Config, origins: &Origins) -> Result<(), ConfigError> {
    let identity = Identity { name: config.node_name.clone(), id: NodeId::default(), boot: Boot::default() };
    config.settings(identity).check().map_err(|error| {
        let keys = [QuorumDraft::KEYS, TimingDraft::KEYS, LimitsDraft::KEYS, CoordinationDraft::KEYS].concat();
        let names = [format!(".{}", error.name), format!(".max_{}", error.name)];
        let key = keys.into_iter().find(|key| names.iter().any(|name| key.ends_with(name)));
        let key = key.unwrap_or(if error.name == "networks" { "network" } else { error.name });
        origins.error(key, error.value, format!("allowed is {}", error.allowed))
    })
}

/// Refuses two listeners on one address, before one of them fails with a bare "address in use".
fn check_distinct_listeners(config: &Config, origins: &Origins) -> Result<(), ConfigError> {
    let mut listeners = vec![("api.listen".to_owned(), config.api_listen)];
    listeners.extend(config.http_listen.map(|address| ("http.listen".to_owned(), address)));
    listeners.extend(config.etcd_listen.map(|address| ("etcd.listen".to_owned(), address)));
    let mut prefix = String::new();
    for config in std::iter::successors(Some(config), |config| config.above.as_deref()) {
        let peers = config.networks.iter().enumerate();
        listeners.extend(peers.map(|(index, network)| (format!("{prefix}network.{index}.listen"), network.listen)));
        prefix += "above.";
    }
    for (index, (key, address)) in listeners.iter().enumerate() {
        if let Some((other, other_address)) =
            listeners[..index].iter().find(|(_, earlier)| is_conflict(earlier, address))
        {
            return Err(origins.error(key, address, format!("{other} has that address already ({other_address})")));
        }
    }
    Ok(())
}

fn is_conflict(a: &SocketAddr, b: &SocketAddr) -> bool {
    a.port() == b.port() && (a.ip() == b.ip() || a.ip().is_unspecified() || b.ip().is_unspecified())
}
