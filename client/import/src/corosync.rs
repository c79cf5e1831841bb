//! Converts `corosync.conf`: members, links and quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use crate::model::{Cluster, MAX_NODES, Node};
use crate::names::{Names, normalize};
use crate::token::{self, Token};
use crate::tree::{Attribute, Element, Mark};

const OWN_PROTOCOL: &str = "not needed: Quorate has its own protocol and ports";
const WITNESS: &str = "add a third agent with quorum.vote = \"witness\"";
/// Keys of `totem` and `interface` that tune Corosync's protocol.
const TUNING: &str = "version config_version transport netmtu token_retransmit token_warning hold \
    token_retransmits_before_loss_const join send_join merge downcheck fail_recv_const seqno_unchanged_const \
    heartbeat_failures_allowed max_network_delay window_size max_messages miss_count_const rrp_mode link_mode threads \
    vsftype clear_node_high_bit cluster_uuid block_unlisted_ips cancel_token_hold_on_retransmit crypto_model keyfile key \
    bindnetaddr mcastaddr mcastport broadcast ttl ip_dscp";

pub fn convert(root: &Element, cluster: &mut Cluster) {
    root.take("the file");
    nodes(root, cluster);
    for section in &root.children {
        match section.tag.as_str() {
            "totem" => totem(section, cluster),
            "quorum" => quorum(section, cluster),
            "logging" => {
                cluster.logs_debug = matches!(section.peek("debug"), Some("on" | "trace"));
                section.change_all("the agent logs to standard error; debug becomes log.level");
            }
            "system" | "qb" | "service" | "amf" | "aisexec" => {
                section.change_all("not needed: it sets up Corosync itself")
            }
            "uidgid" => section.refuse("give these users access with `quorate access`"),
            "resources" if section.children.is_empty() && section.peek("watchdog_device") == Some("off") => {
                section.change_all("not needed: Quorate opens no watchdog unless a fence device names one");
            }
            "resources" => section.refuse("Quorate does not watch load or memory; a watchdog is a fence device"),
            _ => {}
        }
    }
    // The file itself has no line in the report.
    if let Some(first) = root.children.first().filter(|_| cluster.nodes.is_empty() && root.is_all_accepted()) {
        first.refuse("the file lists no usable node: check that it is whole, and has a nodelist");
    }
}

/// Marks a name, which may have been mapped.
pub fn mark_name(mark: &Mark, key: &str, original: &str, name: &str) {
    if original == name { mark.take(format!("{key} {name}")) } else { mark.change(format!("renamed: {key} {name}")) }
}

/// Returns whether a text is an IP address of a host, or a host name.
pub fn is_host(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    match text.parse::<IpAddr>() {
        Ok(IpAddr::V6(address)) if address.is_unicast_link_local() => false,
        Ok(address) => !address.is_unspecified() && !address.is_multicast(),
        Err(_) => text.len() <= 253 && text.split('.').all(is_label) && text.contains(char::is_alphabetic),
    }
}

/// Marks a section, and returns its keys. Of repeated keys the last one counts.
fn keys(section: &Element) -> impl Iterator<Item = &Attribute> {
    section.take("its parts are listed");
    let mut last = BTreeMap::new();
    for key in &section.attributes {
        if let Some(earlier) = last.insert(&key.name, key) {
            earlier.take("no effect: the key is repeated below");
        }
    }
    last.into_values()
}

fn is_tuning(key: &str) -> bool {
    key.starts_with("knet_") || key.starts_with("rrp_") || TUNING.split(' ').any(|known| known == key)
}

fn totem(section: &Element, cluster: &mut Cluster) {
    for key in keys(section) {
        match (key.name.as_str(), key.value.as_str()) {
            ("cluster_name", name) => mark_name(key, "cluster", name, cluster.name.insert(normalize(name))),
            ("secauth" | "crypto_cipher" | "crypto_hash", _) => {
                key.change("nodes always speak TLS, and admit each other by the file `secret`");
            }
            ("ip_version", version) => {
                cluster.prefers_ipv6 = version == "ipv6";
                key.change("nodes with host names listen on IPv6 for ipv6, and otherwise on IPv4");
            }
            (name, _) if is_tuning(name) => key.change(OWN_PROTOCOL),
            _ => {}
        }
    }
    // A file may have several such sections.
    if token::KEYS.iter().any(|key| section.attribute(key).is_some()) || cluster.silence.is_none() {
        let token = Token::new(Some(section), cluster.nodes.len());
        token.mark(section);
        cluster.silence = Some(token.silence());
    }
    section.all("interface").for_each(|link| interface(link, cluster));
}

fn interface(section: &Element, cluster: &mut Cluster) {
    let number = section.peek("linknumber").or(section.peek("ringnumber")).unwrap_or("0").parse::<u8>();
    for key in keys(section) {
        match (key.name.as_str(), &number, key.value.parse()) {
            ("linknumber" | "ringnumber", Ok(number), _) => key.take(format!("network link{number}")),
            ("knet_link_priority", Ok(number), Ok(priority)) => {
                cluster.link_priorities.insert(*number, priority);
                key.take("the order of the networks");
            }
            ("linknumber" | "ringnumber" | "knet_link_priority", ..) => key.refuse("this needs valid numbers"),
            ("bindnetaddr" | "mcastaddr" | "broadcast", ..) if cluster.nodes.is_empty() => {
                key.refuse("there is no nodelist: set the addresses of each node in [[network]] and discovery.seeds");
            }
            (name, ..) if is_tuning(name) => key.change(OWN_PROTOCOL),
            _ => {}
        }
    }
}

fn quorum(section: &Element, cluster: &Cluster) {
    let voters = cluster.nodes.iter().filter(|node| !node.never_votes).count();
    for key in keys(section) {
        match (key.name.as_str(), key.value.as_str()) {
            ("provider", "corosync_votequorum") if matches!(voters, 0 | 1 | 3 | 5) => {
                key.take("a majority of the voters has quorum");
            }
            ("provider", "corosync_votequorum") => {
                key.change("a majority of the voters has quorum, and up to five nodes vote: see `quorate voters`");
            }
            ("expected_votes", votes) if votes.parse() == Ok(voters) => key.take("quorum.bootstrap_expect"),
            ("expected_votes", _) => key.refuse("it differs from the number of voting nodes in nodelist"),
            ("two_node" | "auto_tie_breaker" | "wait_for_all" | "last_man_standing" | "allow_downscale", "0") => {
                key.take("off");
            }
            ("two_node" | "auto_tie_breaker" | "auto_tie_breaker_node", _) => {
                key.refuse(format!("half of the voters never have quorum: {WITNESS}"));
            }
            ("wait_for_all", _) => key.change("only the first start waits for all nodes: quorum.bootstrap_expect"),
            ("last_man_standing" | "last_man_standing_window" | "allow_downscale", _) => {
                key.refuse("the voters do not shrink after failures: use `quorate leave` or `quorate evict`");
            }
            ("expected_votes_tracking", _) => key.change("the cluster always stores its voters"),
            _ => {}
        }
    }
    section.all("device").for_each(|device| device.refuse(format!("there is no quorum device: {WITNESS}")));
}

/// Returns the name by which Pacemaker knows a node, if the file tells it.
fn original_name(node: &Element) -> Option<&str> {
    node.peek("name").or(node.peek("ring0_addr").filter(|host| host.parse::<IpAddr>().is_err()))
}

fn nodes(root: &Element, cluster: &mut Cluster) {
    let sections: Vec<_> = root.section("nodelist").filter(|section| section.tag == "node").collect();
    let mut names = Names::new(sections.iter().filter_map(|section| original_name(section)));
    let (mut seen, mut hosts) = (BTreeSet::new(), BTreeSet::new());
    for (index, section) in sections.into_iter().enumerate() {
        let original = original_name(section).unwrap_or_default();
        if index >= MAX_NODES || (!original.is_empty() && !seen.insert(original)) {
            section.refuse("the name is repeated, or there are more than 2,048 nodes");
            continue;
        }
        let mut node = Node { original: original.to_owned(), ..Node::default() };
        keys(section).for_each(|key| node_key(key, &mut node, &mut hosts));
        if node.addresses.is_empty() {
            section.refuse("the node has no usable address");
            continue;
        }
        let number = if node.id.is_empty() { (index + 1).to_string() } else { node.id.clone() };
        node.name = names.assign(&if original.is_empty() { format!("node{number}") } else { original.to_owned() });
        if original.is_empty() {
            section.change(format!("the node has no name: it gets that of the CIB, or else {}", node.name));
        } else {
            mark_name(section, "node", original, &node.name);
        }
        if matches!(node.id.as_str(), "" | "0") {
            node.id = derived_id(root, &node).unwrap_or_default();
        }
        cluster.nodes.push(node);
    }
}

/// Returns the id that Corosync gives a node without one: its first IPv4 address as a number.
fn derived_id(root: &Element, node: &Node) -> Option<String> {
    let id = node.addresses.get(&0)?.parse::<Ipv4Addr>().ok()?.to_bits();
    let is_signed = root.all("totem").any(|totem| totem.peek("clear_node_high_bit") == Some("yes"));
    Some((if is_signed { id & (u32::MAX >> 1) } else { id }).to_string())
}

fn node_key<'a>(key: &'a Attribute, node: &mut Node, hosts: &mut BTreeSet<&'a str>) {
    let link = key.name.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr")?.parse::<u8>().ok());
    match (key.name.as_str(), key.value.as_str(), link) {
        ("name", ..) => key.take_unused(""),
        ("nodeid", id, _) => {
            id.clone_into(&mut node.id);
            key.change("not needed: nodes are known by name");
        }
        ("quorum_votes", "1", _) => key.take("one vote"),
        ("quorum_votes", "0", _) => {
            node.never_votes = true;
            key.take("quorum.vote = \"never\"");
        }
        ("quorum_votes", ..) => key.refuse("each voter has one vote"),
        (_, host, Some(link @ 0..8)) if is_host(host) && hosts.insert(host) => {
            node.addresses.insert(link, host.to_owned());
            key.take(format!("network link{link}"));
        }
        (_, _, Some(0..8)) => key.refuse("this is no address or host name, or it is link-local or repeated"),
        _ => {}
    }
}
