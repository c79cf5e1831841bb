//! Plans the nodes of `quorated dev`: their names, addresses and flags.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use quorate_tls::Pair;

use super::{sites::TOP_CLUSTER, views::Group};
use crate::cli::DevArgs;

const CLUSTER_NAME: &str = "dev";

/// Number of nodes that serve as seeds for all.
const SEED_COUNT: u16 = 3;

/// The files for clients.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Certificates {
    pub(super) ca: PathBuf,
    pub(super) client: Pair,
}

/// The cluster as planned.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) nodes: Vec<NodePlan>,
    pub(super) data_dir: PathBuf,
    pub(super) keep_data: bool,
    /// The files for clients; none when the nodes use plain text.
    pub(super) certificates: Option<Certificates>,
    /// The number of clusters.
    pub(super) sites: u16,
}

/// One node as planned.
#[derive(Clone, Debug)]
pub(super) struct NodePlan {
    pub(super) name: String,
    pub(super) api: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) etcd: Option<SocketAddr>,
    /// The cluster to which it belongs.
    pub(super) cluster: String,
    /// The address at which the node listens for other clusters, if there are any.
    pub(super) site_peer: SocketAddr,
    /// The flags of its process.
    pub(super) flags: Vec<String>,
}

impl Plan {
    /// Plans the nodes `n1`, `n2`, ... with their data below `data_dir`. With several clusters, each name has its
    /// cluster's name as a prefix.
    pub(super) fn new(args: &DevArgs, data_dir: PathBuf) -> Self {
        let indices = (0..args.sites).flat_map(|site| (1..=args.nodes).map(move |number| (site, number)));
        let nodes = indices.map(|(site, number)| plan_node(site, number, args, &data_dir)).collect();
        Self { nodes, data_dir, keep_data: args.data_dir.is_some(), certificates: None, sites: args.sites }
    }

    /// Returns the groups of nodes that must agree on a view: the nodes of each cluster, and all nodes for the cluster
    /// of clusters.
    pub(super) fn groups(&self) -> Vec<Group> {
        let entry = |node: &NodePlan| (node.name.clone(), node.name.clone(), node.api);
        let clusters: BTreeSet<&String> = self.nodes.iter().map(|node| &node.cluster).collect();
        if self.sites == 1 {
            return vec![Group { name: String::new(), nodes: self.nodes.iter().map(entry).collect(), level: None }];
        }
        let site_groups = clusters.into_iter().map(|name| {
            let nodes = self.nodes.iter().filter(|node| node.cluster == *name).map(entry).collect();
            Group { name: name.clone(), nodes, level: None }
        });
        let all = self.nodes.iter().map(|node| (node.name.clone(), node.cluster.clone(), node.api)).collect();
        site_groups.chain([Group { name: TOP_CLUSTER.into(), nodes: all, level: Some(TOP_CLUSTER) }]).collect()
    }

    /// Returns the URLs of the etcd listeners of the first cluster, with commas between them; none without such listeners.
    pub(super) fn etcd_endpoints(&self) -> Option<String> {
        let (cluster, scheme) =
            (&self.nodes.first()?.cluster, if self.certificates.is_some() { "https" } else { "http" });
        let urls = self
            .nodes
            .iter()
            .filter(|node| node.cluster == *cluster)
            .map(|node| Some(format!("{scheme}://{}", node.etcd?)));
        Some(urls.collect::<Option<Vec<_>>>()?.join(","))
    }

    /// Returns all addresses that must be free, each with its purpose.
    pub(super) fn addresses(&self) -> Vec<(String, SocketAddr)> {
        let node_addresses = |node: &NodePlan| {
            let name = &node.name;
            let site_peer = (self.sites > 1).then(|| (format!("the other clusters of {name}"), node.site_peer));
            let own = [
                (format!("the API of {name}"), node.api),
                (format!("the peers of {name}"), node.peer),
                (format!("HTTP of {name}"), node.http),
            ];
            own.into_iter().chain(site_peer).chain(node.etcd.map(|etcd| (format!("etcd's clients of {name}"), etcd)))
        };
        self.nodes.iter().flat_map(node_addresses).collect()
    }
}

/// Returns the loopback address of a listener. The range of `--base-port` leaves room for all these ports.
fn address(base: u16, offset: u16, number: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, base + offset + number))
}

/// Returns how many nodes form the cluster: all of them, up to the maximum number of voters.
pub(super) fn bootstrap_expect(nodes: u16) -> u16 {
    nodes.min(quorate_core::settings::MAX_VOTERS as u16)
}

fn plan_node(site: u16, number: u16, args: &DevArgs, data_dir: &Path) -> NodePlan {
    let (base, first) = (args.base_port, site * args.nodes);
    let [api, peer, http, site_peer] = [0, 100, 200, 300].map(|offset| address(base, offset, first + number));
    let (cluster, name) = match args.sites {
        1 => (CLUSTER_NAME.to_owned(), format!("n{number}")),
        _ => (format!("site{}", site + 1), format!("site{}-n{number}", site + 1)),
    };
    let mut flags = vec![
        format!("--cluster={cluster}"),
        format!("--node-name={name}"),
        format!("--data-dir={}", data_dir.join(&name).display()),
        format!("--api-listen={api}"),
        format!("--http-listen={http}"),
        format!("--peer-listen={peer}"),
        format!("--bootstrap-expect={}", bootstrap_expect(args.nodes)),
        format!("--multicast=239.255.74.1:{base}"),
        format!("--multicast-interface={}", Ipv4Addr::LOCALHOST),
    ];
    // For machines without multicast. A few seeds are enough, since each node passes on the others' addresses.
    let others = (1..=args.nodes.min(SEED_COUNT)).filter(|&other| other != number);
    flags.extend(others.map(|other| format!("--seed={}", address(base, 100, first + other))));
    let etcd = args.etcd.then(|| address(base, 400, first + number));
    flags.extend(etcd.map(|etcd| format!("--etcd-listen={etcd}")));
    flags.extend(args.extra.iter().cloned());
    NodePlan { name, api, peer, http, etcd, cluster, site_peer, flags }
}

impl NodePlan {
    /// Returns the shell command that starts this node.
    pub(super) fn command_line(&self, program: &Path) -> String {
        let program = program.display().to_string();
        let arguments: Vec<_> = std::iter::once(&program).chain(&self.flags).map(|word| quoted(word)).collect();
        arguments.join(" ")
    }
}

/// Quotes a word for the shell, if necessary.
pub(super) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_=./:,@%+[]".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.into()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
