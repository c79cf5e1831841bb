//! JSON output for views, nodes, links and agents.

use std::collections::BTreeMap;

use quorate::v1;
use serde::Serialize;

use super::common::{Header, ViewId, list, non_empty};
use super::object::objects;
use crate::formatting::{enum_name, rfc3339, seconds};

objects! {
    /// A view.
    pub struct View from(view: &v1::View) {
        id: Option<ViewId> = view.id.as_ref().map(ViewId::from),
        members: Vec<Member> = list(&view.members),
        parents: Vec<ViewId> = list(&view.parents),
        transition: Option<Transition> = view.transition.as_ref().map(Transition::from),
        commit_time: Option<String> = view.commit_time.as_ref().and_then(rfc3339),
        missed: bool,
    }

    /// One member of a view.
    pub struct Member from(member: &v1::Member) {
        node_name: String,
        node_id: String,
        boot_id: String,
        since_incarnation: u64,
        labels: BTreeMap<String, String> = member.labels.clone().into_iter().collect(),
        api_address: Option<String> = non_empty(&member.api_address),
    }

    /// The change from one view to the next.
    pub struct Transition from(transition: &v1::Transition) {
        summary: String,
        causes: Vec<Cause> = list(&transition.causes),
        settle_seconds: Option<f64> = transition.settle_duration.as_ref().and_then(seconds),
        prepare_seconds: Option<f64> = transition.prepare_duration.as_ref().and_then(seconds),
        attempts: u32,
    }

    /// The reason why a node joined or left.
    pub struct Cause from(cause: &v1::Cause) {
        kind: String = enum_name::<v1::CauseKind>(cause.kind),
        node_name: String,
        observations: Vec<Observation> = list(&cause.observations),
        text: String,
    }

    /// One node's observation of another node.
    pub struct Observation from(observation: &v1::Observation) {
        observer: String,
        network: Option<String> = non_empty(&observation.network),
        text: String,
    }

    /// One node.
    pub struct Node from(node: &v1::Node) {
        node_name: String,
        node_id: Option<String> = non_empty(&node.node_id),
        boot_id: Option<String> = non_empty(&node.boot_id),
        state: String = enum_name::<v1::NodeState>(node.state),
        is_self: bool,
        addresses: Vec<NetworkAddress> = list(&node.addresses),
        since_incarnation: u64,
        view_id: Option<ViewId> = node.view_id.as_ref().map(ViewId::from),
        self_distrust: bool,
        labels: BTreeMap<String, String> = node.labels.clone().into_iter().collect(),
        api_address: Option<String> = non_empty(&node.api_address),
        link: Option<Link> = node.link.as_ref().map(Link::from),
    }

    /// An address on one network.
    pub struct NetworkAddress from(address: &v1::NetworkAddress) {
        network: String,
        address: String,
    }

    /// The link to one peer.
    pub struct Link from(link: &v1::Link) {
        state: String = enum_name::<v1::LinkState>(link.state),
        state_age_seconds: Option<f64> = link.state_age.as_ref().and_then(seconds),
        trusted: bool,
        unacknowledged: u32,
        sent: u64,
        received: u64,
        retransmitted: u64,
        failures: u64,
        channels: Vec<Channel> = list(&link.channels),
    }

    /// One path to a peer.
    pub struct Channel from(channel: &v1::Channel) {
        network: Option<String> = non_empty(&channel.network),
        remote_address: Option<String> = non_empty(&channel.remote_address),
        relayed_by: Option<String> = non_empty(&channel.relayed_by),
        state: String = enum_name::<v1::ChannelState>(channel.state),
        round_trip_time_seconds: Option<f64> = channel.round_trip_time.as_ref().and_then(seconds),
        loss: f64,
        active: bool,
        trusted: bool,
        hold_seconds: Option<f64> = channel.hold.as_ref().and_then(seconds),
        failures: u32,
        last_failure: Option<String> = non_empty(&channel.last_failure),
    }

    /// `members`.
    pub struct Members from(response: &v1::GetViewResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        state: String = enum_name::<v1::ViewState>(response.state),
        view: Option<View> = response.view.as_ref().map(View::from),
    }

    /// `nodes`.
    pub struct Nodes new(response: &v1::ListNodesResponse, problems: &[v1::AgentProblem]) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        nodes: Vec<Node> = list(&response.nodes),
        /// The problems of the agent that answered.
        problems: Vec<AgentProblem> = list(problems),
    }

    /// `agent`.
    pub struct Agent new(agent: &v1::Agent, header: Option<&v1::ResponseHeader>) {
        header: Option<Header> = header.map(Header::from),
        version: String,
        node_name: String,
        node_id: String,
        boot_id: String,
        boot_count: u64,
        pid: u32,
        api_address: String,
        http_address: Option<String> = non_empty(&agent.http_address),
        peer_listen_addresses: Vec<NetworkAddress> = list(&agent.peer_listen_addresses),
        peer_advertise_addresses: Vec<NetworkAddress> = list(&agent.peer_advertise_addresses),
        start_time: Option<String> = agent.start_time.as_ref().and_then(rfc3339),
        uptime_seconds: Option<f64> = agent.uptime.as_ref().and_then(seconds),
        min_protocol_version: u32,
        max_protocol_version: u32,
        self_distrust: u32,
        problems: Vec<AgentProblem> = list(&agent.problems),
        config_toml: String,
    }

    /// A problem of an agent.
    struct AgentProblem from(problem: &v1::AgentProblem) {
        subject: String,
        text: String,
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
