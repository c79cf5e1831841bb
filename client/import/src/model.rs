//! The cluster that the converters build, in Quorate's terms. Nodes and services refer to each other by index.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Maximum number of nodes, which is the default of `limits.max_nodes`.
pub const MAX_NODES: usize = 2048;
/// Maximum number of services, and of fence devices.
pub const MAX_SERVICES: usize = 1000;
/// Maximum number of names in a list of a service.
pub const MAX_LIST_LEN: usize = 64;

#[derive(Default)]
pub struct Cluster {
    pub name: Option<String>,
    /// The time for which the cluster bears a silent node, if `corosync.conf` has told it.
    pub silence: Option<Duration>,
    pub prefers_ipv6: bool,
    pub logs_debug: bool,
    /// Number of services with a promoted role.
    pub role_count: usize,
    /// The priorities of the links, by their numbers.
    pub link_priorities: BTreeMap<u8, u32>,
    pub nodes: Vec<Node>,
    pub services: Vec<Service>,
    pub devices: Vec<Device>,
}

#[derive(Default)]
pub struct Node {
    pub name: String,
    /// The name in Corosync and Pacemaker; empty if only the id is known.
    pub original: String,
    pub id: String,
    /// Addresses or host names, by the numbers of their links.
    pub addresses: BTreeMap<u8, String>,
    pub never_votes: bool,
    /// The permanent attributes in Pacemaker.
    pub attributes: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
    /// The fencing levels, as indexes of devices.
    pub levels: Vec<Vec<usize>>,
}

/// Parameters of a resource agent or a fence agent.
#[derive(Default, Clone)]
pub struct Parameters {
    pub plain: BTreeMap<String, String>,
    pub secret: BTreeMap<String, String>,
}

#[derive(Default)]
pub enum Kind {
    #[default]
    Unsupported,
    Ocf(String),
    Systemd(String),
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub enum Count {
    #[default]
    Single,
    Instances(usize),
    EveryMember,
}

/// What a failover waits for.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub enum Fencing {
    /// A proof that the service has ended.
    #[default]
    Required,
    /// Only time.
    None,
    /// No instance fails over.
    Needless,
}

/// A service, or its promoted role.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Target {
    pub service: usize,
    pub is_role: bool,
}

impl Target {
    pub fn service(service: usize) -> Self {
        Self { service, is_role: false }
    }
}

#[derive(Default)]
pub struct Service {
    pub name: String,
    /// The id in Pacemaker, if the resource agent must see it in place of the name.
    pub resource_name: Option<String>,
    pub description: String,
    pub kind: Kind,
    pub parameters: Parameters,
    pub pacemaker_commands: bool,
    pub count: Count,
    /// The number of promoted instances, if the service has a role.
    pub promoted: Option<usize>,
    /// Whether the resource has an operation `promote`, even without a role.
    pub can_be_promoted: bool,
    /// Whether an instance needs the instance on its own node of each clone that it starts after.
    pub is_interleaved: bool,
    /// Time limits, by the names of actions.
    pub timeouts: BTreeMap<&'static str, Duration>,
    pub interval: Option<Duration>,
    pub tries: Option<i64>,
    pub window: Option<Duration>,
    pub fencing: Fencing,
    pub blocks_on_stop_failure: bool,
    pub requires: Vec<Target>,
    pub after: Vec<Target>,
    pub with: Option<Target>,
    pub apart: Vec<Target>,
    /// The services with which Pacemaker colocates this one. `with` may link them in another way.
    pub partners: Vec<usize>,
    pub stickiness: Option<i64>,
    /// Pacemaker's location scores, by node.
    pub scores: BTreeMap<usize, i64>,
    pub promotion_scores: BTreeMap<usize, i64>,
    pub preferred: Vec<usize>,
    pub only_preferred: bool,
    pub failback: bool,
    /// The words of `accept_risks` without which `apply` refuses the service.
    pub risks: BTreeSet<&'static str>,
    /// The reason why the service is commented out.
    pub inactive: Option<String>,
}

impl Service {
    /// Has the service commented out. The first reason stays.
    pub fn deactivate(&mut self, reason: impl Into<String>) {
        self.inactive.get_or_insert_with(|| reason.into());
    }

    /// Returns the services that start before this one.
    pub fn dependencies(&self) -> impl Iterator<Item = usize> {
        let roles = self.apart.iter().filter(|target| target.is_role);
        self.requires.iter().chain(&self.after).chain(&self.with).chain(roles).map(|target| target.service)
    }

    /// Returns the type of the resource agent, such as `IPaddr2`.
    pub fn agent_type(&self) -> &str {
        match &self.kind {
            Kind::Ocf(agent) => agent.rsplit(':').next().unwrap_or_default(),
            _ => "",
        }
    }
}

#[derive(Default)]
pub struct Device {
    pub name: String,
    pub agent: String,
    pub parameters: Parameters,
    /// The nodes that the device fences, each with its plug. Fence agents split a plug at commas.
    pub nodes: BTreeMap<usize, Option<String>>,
    pub timeout: Option<Duration>,
    pub stays_off: bool,
    /// The reason why the device is commented out.
    pub inactive: Option<String>,
}

/// Returns the nodes with a positive score, the best one first.
pub fn ranking(scores: &BTreeMap<usize, i64>) -> Vec<usize> {
    let mut nodes: Vec<_> = scores.iter().filter(|(_, score)| **score > 0).collect();
    nodes.sort_by_key(|(_, score)| -**score);
    nodes.into_iter().map(|(node, _)| *node).collect()
}
