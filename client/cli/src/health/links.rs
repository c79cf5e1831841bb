//! Finds faulty links between members, and nodes that damping keeps out.

use std::collections::{BTreeMap, BTreeSet};

use quorate::v1::{Channel, ChannelState, Link, LinkState, NodeState};

use super::agent::AgentView;
use super::problem::{Problem, ProblemKind, problem};

/// Loss rate from which messages are noticeably delayed.
const LOSS_THRESHOLD: f64 = 0.05;
/// Maximum number of node pairs to name; `quorate links` shows all of them.
const MAX_PAIRS: usize = 5;

/// Fault of a link. One fault of a network is one problem, however many pairs of nodes it concerns.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum LinkFault {
    /// No message gets through.
    Down,
    /// Another node relays the messages.
    Relayed,
    /// One of several networks does not work.
    NetworkDown(String),
    /// A network works again, but has not done so for long enough.
    NetworkHeld(String),
    /// Many messages are lost.
    Lossy(String),
}

/// Returns the bad links between members, as far as these agents see them.
pub(super) fn problems(agents: &[(&str, &AgentView)]) -> Vec<Problem> {
    let mut faults: BTreeMap<LinkFault, (&str, BTreeSet<[&str; 2]>)> = BTreeMap::new();
    for (endpoint, agent) in agents {
        let members = agent.nodes.nodes.iter().filter(|node| !node.is_self && node.state() == NodeState::Member);
        for (peer, link) in members.filter_map(|node| Some((node.node_name.as_str(), node.link.as_ref()?))) {
            let mut pair = [agent.node(), peer];
            pair.sort_unstable();
            for fault in link_faults(link) {
                faults.entry(fault).or_insert_with(|| (endpoint, BTreeSet::new())).1.insert(pair);
            }
        }
    }
    let describe = |(fault, (endpoint, pairs)): (LinkFault, (&str, BTreeSet<[&str; 2]>))| {
        let text = fault.text(&format_pairs(&pairs));
        problem(ProblemKind::BadLink, text, pairs.into_iter().flatten(), "links", endpoint)
    };
    faults.into_iter().map(describe).collect()
}

/// Returns the nodes that damping keeps out of the view, each with the longest wait that one of these agents asks for.
pub(super) fn damped_nodes(agents: &[(&str, &AgentView)]) -> Vec<Problem> {
    let mut waits: BTreeMap<&str, (i64, &str)> = BTreeMap::new();
    for (endpoint, agent) in agents {
        for node in agent.nodes.nodes.iter().filter(|node| node.state() == NodeState::Outsider) {
            if let Some(seconds) = node.link.as_ref().and_then(damping_seconds) {
                let longest = waits.entry(&node.node_name).or_default();
                *longest = (*longest).max((seconds, endpoint));
            }
        }
    }
    let describe = |(node, (seconds, endpoint))| {
        let text =
            format!("damping holds {node} back after its failures: it may join in {seconds} s, if it stays reachable");
        problem(ProblemKind::Damped, text, [node], "links", endpoint)
    };
    waits.into_iter().map(describe).collect()
}

/// Returns the time until a link counts, rounded up; none if it counts already, or does not work.
fn damping_seconds(link: &Link) -> Option<i64> {
    let working =
        link.channels.iter().filter(|channel| channel.relayed_by.is_empty() && channel.state() == ChannelState::Up);
    let holds = working.map(|channel| channel.hold.map_or(0, |hold| hold.seconds + i64::from(hold.nanos > 0)));
    holds.min().filter(|seconds| *seconds > 0 && !link.trusted)
}

fn link_faults(link: &Link) -> Vec<LinkFault> {
    if link.state() != LinkState::Up {
        return vec![LinkFault::Down];
    }
    let direct = || link.channels.iter().filter(|channel| channel.relayed_by.is_empty());
    let is_up = |channel: &Channel| channel.state() == ChannelState::Up;
    if !direct().any(is_up) {
        return vec![LinkFault::Relayed];
    }
    let fault = |channel: &Channel| match channel.network.clone() {
        network if !is_up(channel) => Some(LinkFault::NetworkDown(network)),
        network if !channel.trusted => Some(LinkFault::NetworkHeld(network)),
        network if channel.loss >= LOSS_THRESHOLD => Some(LinkFault::Lossy(network)),
        _ => None,
    };
    direct().filter_map(fault).collect()
}

impl LinkFault {
    fn text(&self, pairs: &str) -> String {
        match self {
            Self::Down => format!("no messages get through between {pairs}"),
            Self::Relayed => format!("no direct connection between {pairs}: other nodes relay"),
            Self::NetworkDown(network) => format!("network '{network}' is down between {pairs}"),
            Self::NetworkHeld(network) => {
                format!("network '{network}' failed lately between {pairs}, and is not relied on yet")
            }
            Self::Lossy(network) => format!("network '{network}' loses many messages between {pairs}"),
        }
    }
}

/// Formats pairs of nodes, as in "n1 and n2, n1 and n3".
fn format_pairs(pairs: &BTreeSet<[&str; 2]>) -> String {
    let listed: Vec<String> =
        pairs.iter().take(MAX_PAIRS).map(|[first, second]| format!("{first} and {second}")).collect();
    let more = pairs.len().saturating_sub(MAX_PAIRS);
    let rest = if more == 0 { String::new() } else { format!(", and {more} more pairs") };
    listed.join(", ") + &rest
}
