//! JSON output for views, nodes, links and agents.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, ViewId, list, non_empty};
use crate::formatting::{enum_name, rfc3339, seconds};

/// A view.
#[derive(Debug, Serialize)]
pub struct View {
    id: Option<ViewId>,
    members: Vec<Member>,
    parents: Vec<ViewId>,
    transition: Option<Transition>,
    commit_time: Option<String>,
    missed: bool,
}

impl From<&v1::View> for View {
    fn from(view: &v1::View) -> Self {
        Self {
            id: view.id.as_ref().map(ViewId::from),
            members: list(&view.members),
            parents: list(&view.parents),
            transition: view.transition.as_ref().map(Transition::from),
            commit_time: view.commit_time.as_ref().and_then(rfc3339),
            missed: view.missed,
        }
    }
}

/// One member of a view.
#[derive(Debug, Serialize)]
pub struct Member {
    node_name: String,
    node_id: String,
    boot_id: String,
    since_incarnation: u64,
}

impl From<&v1::Member> for Member {
    fn from(member: &v1::Member) -> Self {
        Self {
            node_name: member.node_name.clone(),
            node_id: member.node_id.clone(),
            boot_id: member.boot_id.clone(),
            since_incarnation: member.since_incarnation,
        }
    }
}

/// The change from one view to the next.
#[derive(Debug, Serialize)]
pub struct Transition {
    summary: String,
    causes: Vec<Cause>,
    settle_seconds: Option<f64>,
    prepare_seconds: Option<f64>,
    attempts: u32,
}

impl From<&v1::Transition> for Transition {
    fn from(transition: &v1::Transition) -> Self {
        Self {
            summary: transition.summary.clone(),
            causes: list(&transition.causes),
            settle_seconds: transition.settle_duration.as_ref().and_then(seconds),
            prepare_seconds: transition.prepare_duration.as_ref().and_then(seconds),
            attempts: transition.attempts,
        }
    }
}

/// The reason why a node joined or left.
#[derive(Debug, Serialize)]
pub struct Cause {
    kind: String,
    node_name: String,
    observations: Vec<Observation>,
    text: String,
}

impl From<&v1::Cause> for Cause {
    fn from(cause: &v1::Cause) -> Self {
        Self {
            kind: enum_name::<v1::CauseKind>(cause.kind),
            node_name: cause.node_name.clone(),
            observations: list(&cause.observations),
            text: cause.text.clone(),
        }
    }
}

/// One node's observation of another node.
#[derive(Debug, Serialize)]
pub struct Observation {
    observer: String,
    network: Option<String>,
    text: String,
}

impl From<&v1::Observation> for Observation {
    fn from(observation: &v1::Observation) -> Self {
        Self {
            observer: observation.observer.clone(),
            network: non_empty(&observation.network),
            text: observation.text.clone(),
        }
    }
}

/// One node.
#[derive(Debug, Serialize)]
pub struct Node {
    node_name: String,
    node_id: Option<String>,
    boot_id: Option<String>,
    state: String,
    is_self: bool,
    addresses: Vec<NetworkAddress>,
    since_incarnation: u64,
    view_id: Option<ViewId>,
    self_distrust: bool,
    link: Option<Link>,
}

impl From<&v1::Node> for Node {
    fn from(node: &v1::Node) -> Self {
        Self {
            node_name: node.node_name.clone(),
            node_id: non_empty(&node.node_id),
            boot_id: non_empty(&node.boot_id),
            state: enum_name::<v1::NodeState>(node.state),
            is_self: node.is_self,
            addresses: list(&node.addresses),
            since_incarnation: node.since_incarnation,
            view_id: node.view_id.as_ref().map(ViewId::from),
            self_distrust: node.self_distrust,
            link: node.link.as_ref().map(Link::from),
        }
    }
}

/// An address on one network.
#[derive(Debug, Serialize)]
pub struct NetworkAddress {
    network: String,
    address: String,
}

impl From<&v1::NetworkAddress> for NetworkAddress {
    fn from(address: &v1::NetworkAddress) -> Self {
        Self { network: address.network.clone(), address: address.address.clone() }
    }
}

/// The link to one peer.
#[derive(Debug, Serialize)]
pub struct Link {
    state: String,
    state_age_seconds: Option<f64>,
    trusted: bool,
    unacknowledged: u32,
    sent: u64,
    received: u64,
    retransmitted: u64,
    failures: u64,
    channels: Vec<Channel>,
}

impl From<&v1::Link> for Link {
    fn from(link: &v1::Link) -> Self {
        Self {
            state: enum_name::<v1::LinkState>(link.state),
            state_age_seconds: link.state_age.as_ref().and_then(seconds),
            trusted: link.trusted,
            unacknowledged: link.unacknowledged,
            sent: link.sent,
            received: link.received,
            retransmitted: link.retransmitted,
            failures: link.failures,
            channels: list(&link.channels),
        }
    }
}

/// One path to a peer.
#[derive(Debug, Serialize)]
pub struct Channel {
    network: Option<String>,
    remote_address: Option<String>,
    relayed_by: Option<String>,
    state: String,
    round_trip_time_seconds: Option<f64>,
    loss: f64,
    active: bool,
    trusted: bool,
    hold_seconds: Option<f64>,
    failures: u32,
    last_failure: Option<String>,
}

impl From<&v1::Channel> for Channel {
    fn from(channel: &v1::Channel) -> Self {
        Self {
            network: non_empty(&channel.network),
            remote_address: non_empty(&channel.remote_address),
            relayed_by: non_empty(&channel.relayed_by),
            state: enum_name::<v1::ChannelState>(channel.state),
            round_trip_time_seconds: channel.round_trip_time.as_ref().and_then(seconds),
            loss: channel.loss,
            active: channel.active,
            trusted: channel.trusted,
            hold_seconds: channel.hold.as_ref().and_then(seconds),
            failures: channel.failures,
            last_failure: non_empty(&channel.last_failure),
        }
    }
}

/// `members`.
#[derive(Debug, Serialize)]
pub struct Members {
    header: Option<Header>,
    state: String,
    view: Option<View>,
}

impl From<&v1::GetViewResponse> for Members {
    fn from(response: &v1::GetViewResponse) -> Self {
        Self {
            header: response.header.as_ref().map(Header::from),
            state: enum_name::<v1::ViewState>(response.state),
            view: response.view.as_ref().map(View::from),
        }
    }
}

/// `nodes`.
#[derive(Debug, Serialize)]
pub struct Nodes {
    header: Option<Header>,
    nodes: Vec<Node>,
    /// The problems of the agent that answered.
    problems: Vec<AgentProblem>,
}

impl Nodes {
    pub fn new(response: &v1::ListNodesResponse, problems: &[v1::AgentProblem]) -> Self {
        let header = response.header.as_ref().map(Header::from);
        Self { header, nodes: list(&response.nodes), problems: list(problems) }
    }
}

/// `links`, and each line of `links --watch`.
#[derive(Debug, Serialize)]
pub struct Links {
    header: Option<Header>,
    links: Vec<PeerLink>,
}

/// A link with the name of the peer.
#[derive(Debug, Serialize)]
pub struct PeerLink {
    peer: String,
    #[serde(flatten)]
    link: Link,
}

impl Links {
    pub fn new<'a>(header: Option<&v1::ResponseHeader>, nodes: impl IntoIterator<Item = &'a v1::Node>) -> Self {
        let peer_link = |node: &v1::Node| {
            let link = node.link.as_ref().map(Link::from)?;
            Some(PeerLink { peer: node.node_name.clone(), link })
        };
        Self { header: header.map(Header::from), links: nodes.into_iter().filter_map(peer_link).collect() }
    }
}

/// `agent`.
#[derive(Debug, Serialize)]
pub struct Agent {
    header: Option<Header>,
    version: String,
    node_name: String,
    node_id: String,
    boot_id: String,
    boot_count: u64,
    pid: u32,
    api_address: String,
    http_address: Option<String>,
    peer_listen_addresses: Vec<NetworkAddress>,
    peer_advertise_addresses: Vec<NetworkAddress>,
    start_time: Option<String>,
    uptime_seconds: Option<f64>,
    min_protocol_version: u32,
    max_protocol_version: u32,
    self_distrust: u32,
    problems: Vec<AgentProblem>,
    config_toml: String,
}

/// A problem of an agent.
#[derive(Debug, Serialize)]
struct AgentProblem {
    subject: String,
    text: String,
}

impl Agent {
    pub fn new(header: Option<&v1::ResponseHeader>, agent: &v1::Agent) -> Self {
        Self {
            header: header.map(Header::from),
            version: agent.version.clone(),
            node_name: agent.node_name.clone(),
            node_id: agent.node_id.clone(),
            boot_id: agent.boot_id.clone(),
            boot_count: agent.boot_count,
            pid: agent.pid,
            api_address: agent.api_address.clone(),
            http_address: non_empty(&agent.http_address),
            peer_listen_addresses: list(&agent.peer_listen_addresses),
            peer_advertise_addresses: list(&agent.peer_advertise_addresses),
            start_time: agent.start_time.as_ref().and_then(rfc3339),
            uptime_seconds: agent.uptime.as_ref().and_then(seconds),
            min_protocol_version: agent.min_protocol_version,
            max_protocol_version: agent.max_protocol_version,
            self_distrust: agent.self_distrust,
            problems: list(&agent.problems),
            config_toml: agent.config_toml.clone(),
        }
    }
}

impl From<&v1::AgentProblem> for AgentProblem {
    fn from(problem: &v1::AgentProblem) -> Self {
        Self { subject: problem.subject.clone(), text: problem.text.clone() }
    }
}

/// `leave`, `evict` and `readmit`.
#[derive(Debug, Serialize)]
pub struct MembershipChange {
    /// The action: `leave`, `evict` or `readmit`.
    pub action: &'static str,
    pub node_name: String,
    pub header: Option<Header>,
    /// For `leave`: whether the other members confirmed the departure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub confirmed: Option<bool>,
}
