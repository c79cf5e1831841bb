//! Writes the cluster as TOML files.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use toml::Value;

use crate::model::{Cluster, Count, Device, Fencing, Kind, MAX_LIST_LEN, Node, Parameters, Service, Target, ranking};
use crate::token::Token;
use crate::{File, SECRET_FILE};

/// The folder in which the nodes get the files of `secrets/`.
const SECRETS_FOLDER: &str = "/etc/quorate/secrets";
/// The port of link 0. Each link has its own, since several may listen on all addresses.
const FIRST_PORT: u16 = 7501;
const MAX_SEEDS: usize = 64;
const MAX_VOTERS: usize = 7;
/// The limit of `loss_timeout`, which leaves room for the default `grace`.
const MAX_LOSS_TIMEOUT: Duration = Duration::from_secs(3599);

/// The lines of a TOML table.
#[derive(Default)]
struct Table(String);

impl Table {
    fn named(parent: &str, name: &str) -> Self {
        Self(format!("\n[{parent}.{}]\n", key(name)))
    }

    fn set(&mut self, key: &str, value: impl Into<Value>) {
        self.0 += &format!("{key} = {}\n", value.into());
    }

    fn set_some(&mut self, key: &str, value: Option<impl Into<Value>>) {
        value.into_iter().for_each(|value| self.set(key, value));
    }

    fn set_flag(&mut self, key: &str, is_set: bool) {
        self.set_some(key, is_set.then_some(true));
    }

    fn set_list(&mut self, key: &str, list: Vec<String>) {
        self.set_some(key, (!list.is_empty()).then_some(list));
    }

    fn set_map(&mut self, key: &str, map: BTreeMap<String, String>) {
        self.set_some(key, (!map.is_empty()).then_some(map));
    }

    fn set_time(&mut self, key: &str, time: Option<Duration>) {
        let text = |time: Duration| match time.subsec_millis() {
            0 => format!("{}s", time.as_secs()),
            _ => format!("{}ms", time.as_millis()),
        };
        self.set_some(key, time.map(text));
    }

    fn set_secrets(&mut self, owner: &str, parameters: &Parameters) {
        let path = |name: &String| (name.clone(), format!("{SECRETS_FOLDER}/{owner}.{name}"));
        self.set_map("secrets", parameters.secret.keys().map(path).collect());
    }

    /// Returns the text; as a comment if there is a reason for that.
    fn finish(self, inactive: Option<&str>) -> String {
        let Some(reason) = inactive else { return self.0 };
        self.0.lines().skip(1).fold(format!("\n## Commented out: {reason}\n"), |text, line| text + "# " + line + "\n")
    }
}

fn key(name: &str) -> String {
    if name.contains('.') { format!("\"{name}\"") } else { name.to_owned() }
}

/// Returns all files but the report.
pub fn files(cluster: &Cluster, has_services: bool) -> Vec<File> {
    let file = |path: String, text: String| File { path, text };
    let mut files: Vec<_> =
        cluster.nodes.iter().map(|node| file(format!("nodes/{}.toml", node.name), agent(cluster, node))).collect();
    if has_services {
        let head = "# Read report.txt first. Apply with `quorate service apply services.toml`.\n".to_owned();
        let text = cluster.services.iter().fold(head, |text, from| text + &service(cluster, from));
        files.push(file("services.toml".to_owned(), text));
    }
    if !cluster.devices.is_empty() {
        files.push(file("fencing.toml".to_owned(), fencing(cluster)));
    }
    let services = cluster.services.iter().map(|service| (&service.name, &service.parameters));
    for (owner, parameters) in services.chain(cluster.devices.iter().map(|device| (&device.name, &device.parameters))) {
        let secrets = parameters.secret.iter();
        files.extend(secrets.map(|(name, value)| file(format!("secrets/{owner}.{name}"), format!("{value}\n"))));
    }
    files
}

fn endpoint(host: &str, link: u8) -> String {
    let port = FIRST_PORT + u16::from(link);
    host.parse().map_or_else(|_| format!("{host}:{port}"), |address| SocketAddr::new(address, port).to_string())
}

fn agent(cluster: &Cluster, node: &Node) -> String {
    let mut to = Table(format!("# The configuration of the agent on {}.\n", node.name));
    to.set_some("cluster", cluster.name.as_deref());
    to.set("node_name", node.name.as_str());
    let others = cluster.nodes.iter().filter(|other| other.name != node.name);
    let seeds = others.flat_map(|other| &other.addresses).map(|(link, host)| endpoint(host, *link));
    to.set_list("discovery.seeds", seeds.take(MAX_SEEDS).collect());
    let voters = || cluster.nodes.iter().filter(|node| !node.never_votes);
    to.0 += "# Start all nodes, and run `quorate form` once on one of them.\n";
    to.set("quorum.bootstrap_expect", voters().take(MAX_VOTERS).count() as i64);
    to.set_some("quorum.vote", node.never_votes.then_some("never"));
    let silence = cluster.silence.unwrap_or_else(|| Token::new(None, cluster.nodes.len()).silence());
    to.set_time("quorum.lease", Some(silence));
    to.set_time("timing.detect_timeout", Some(silence));
    to.set("api.socket", "/run/quorate/api.sock");
    to.set("tls.peer.authority", "cluster");
    to.set("tls.peer.secret_file", format!("/etc/quorate/{SECRET_FILE}"));
    to.set("tls.api.authority", "cluster");
    to.set_some("log.level", cluster.logs_debug.then_some("debug"));
    to.set_map("labels", node.labels.clone());
    let mut links: Vec<_> = node.addresses.iter().collect();
    links.sort_by_key(|(link, _)| Reverse(cluster.link_priorities.get(link).copied().unwrap_or(1)));
    for (link, host) in links {
        to.0 += "\n[[network]]\n";
        to.set("name", format!("link{link}"));
        if host.parse::<IpAddr>().is_ok() {
            to.set("listen", endpoint(host, *link));
        } else {
            to.set("listen", endpoint(if cluster.prefers_ipv6 { "::" } else { "0.0.0.0" }, *link));
            to.set("advertise", endpoint(host, *link));
        }
    }
    to.0
}

fn node_names(cluster: &Cluster, nodes: impl IntoIterator<Item = usize>) -> Vec<String> {
    nodes.into_iter().map(|node| cluster.nodes[node].name.clone()).collect()
}

fn service(cluster: &Cluster, from: &Service) -> String {
    let name = |target: &Target| {
        format!("{}{}", cluster.services[target.service].name, if target.is_role { ":promoted" } else { "" })
    };
    let timeout = |action: &str| from.timeouts.get(action).copied();
    let mut to = Table::named("services", &from.name);
    to.set_some("description", Some(from.description.as_str()).filter(|text| !text.is_empty()));
    match &from.kind {
        Kind::Ocf(agent) => {
            to.set("ocf.agent", agent.as_str());
            to.set_map("ocf.parameters", from.parameters.plain.clone());
            to.set_secrets(&from.name, &from.parameters);
            to.set_some("resource_name", from.resource_name.as_deref());
            to.set_flag("pacemaker_commands", from.pacemaker_commands && from.promoted.is_none());
            to.set_time("monitor_timeout", timeout("monitor"));
        }
        Kind::Systemd(unit) => to.set("systemd", unit.as_str()),
        Kind::Unsupported => {}
    }
    to.set_time("start_timeout", timeout("start"));
    to.set_time("stop_timeout", timeout("stop"));
    // Pacemaker gives a stop its whole time, also without quorum.
    to.set_time("loss_timeout", timeout("stop").max(timeout("demote")).map(|time| time.min(MAX_LOSS_TIMEOUT)));
    to.set_time("health.interval", from.interval);
    to.set_some("restart.tries", from.tries);
    to.set_time("restart.window", from.window);
    match from.fencing {
        Fencing::Required => {
            to.set("fencing", "required");
            to.set_flag("fence_on_stop_failure", !from.blocks_on_stop_failure);
        }
        Fencing::None => to.0 += "fencing = \"none\"  # as in Pacemaker: it can run on two nodes at once\n",
        Fencing::Needless => {}
    }
    to.set_list("requires", from.requires.iter().map(name).collect());
    to.set_list("after", from.after.iter().filter(|target| !from.requires.contains(target)).map(name).collect());
    match from.count {
        Count::Single => {}
        Count::Instances(count) => to.set("placement.instances", count as i64),
        Count::EveryMember => to.set("placement.every_member", true),
    }
    to.set_some("placement.with", from.with.as_ref().map(name));
    to.set_list("placement.apart", from.apart.iter().map(name).collect());
    to.set_list("placement.preferred", node_names(cluster, from.preferred.iter().copied()));
    to.set_flag("placement.only_preferred", from.only_preferred);
    to.set_flag("placement.failback", from.failback);
    if let Some(count) = from.promoted {
        to.set("promoted.count", count as i64);
        // Pacemaker promotes the best replica that is left, whatever it lacks.
        to.set("promoted.replication", "asynchronous");
        let preferred = ranking(&from.promotion_scores).into_iter().take(MAX_LIST_LEN);
        to.set_list("promoted.preferred", node_names(cluster, preferred));
        to.set_time("promoted.promote_timeout", timeout("promote"));
        to.set_time("promoted.demote_timeout", timeout("demote"));
    }
    // The second `#` stays when the user removes the first one from all lines.
    to.set_list("# accept_risks", from.risks.iter().map(|&risk| risk.to_owned()).collect());
    to.finish(from.inactive.as_deref())
}

fn fencing(cluster: &Cluster) -> String {
    let head = "# Apply with `quorate fence apply fencing.toml`, and test with `quorate fence test`.\n[fencing]\n";
    let text = cluster.devices.iter().fold(head.to_owned(), |text, from| text + &device(cluster, from));
    let mut levels = Table::default();
    for node in cluster.nodes.iter().filter(|node| !node.levels.is_empty()) {
        let names = |level: &Vec<usize>| level.iter().map(|device| cluster.devices[*device].name.as_str()).collect();
        levels.set(&key(&node.name), node.levels.iter().map(names).collect::<Vec<Vec<_>>>());
    }
    if levels.0.is_empty() { text } else { format!("{text}\n[fencing_levels]\n{}", levels.0) }
}

fn device(cluster: &Cluster, from: &Device) -> String {
    let mut to = Table::named("fencing", &from.name);
    to.set("agent", from.agent.as_str());
    to.set_list("nodes", node_names(cluster, from.nodes.keys().copied()));
    let plugs = from.nodes.iter().filter_map(|(node, plug)| Some((cluster.nodes[*node].name.clone(), plug.clone()?)));
    to.set_map("plugs", plugs.collect());
    to.set_map("parameters", from.parameters.plain.clone());
    to.set_secrets(&from.name, &from.parameters);
    to.set_time("timeout", from.timeout);
    to.set_some("power_on", from.stays_off.then_some(false));
    to.finish(from.inactive.as_deref())
}
