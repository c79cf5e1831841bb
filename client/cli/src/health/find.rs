//! Finds the problems of a cluster in the responses of its agents.

use std::collections::BTreeMap;

use quorate::v1::{NodeState, QuorumReason};

use super::agent::{AgentView, EndpointReport, agent_views};
use super::links;
use super::problem::{Problem, ProblemKind, problem};
use crate::formatting::{join_names, plural, view_id};

/// Returns all problems, the worst first. `best` is the authoritative response.
pub(super) fn problems(endpoint: &str, best: &AgentView, reports: &[EndpointReport]) -> Vec<Problem> {
    let mut problems = Vec::new();
    problems.extend(no_quorum(endpoint, best));
    let others = || agent_views(reports).filter(|(_, other)| other.cluster_id() == best.cluster_id());
    for (address, other) in agent_views(reports).filter(|(_, other)| other.cluster_id() != best.cluster_id()) {
        let text = format!("{address} belongs to the cluster '{}'", other.cluster_id());
        problems.push(problem(ProblemKind::OtherCluster, text, [other.node()], "status", address));
    }
    problems.extend(two_clusters(endpoint, best, others()));
    let is_same = |other: &AgentView| !is_another_cluster(best, other);
    problems.extend(partitions(endpoint, best, others().filter(|(_, other)| is_same(other))));
    let same_side: Vec<_> = others().filter(|(_, other)| is_same(other) && !is_partitioned(best, other)).collect();
    for (address, other) in same_side.iter().filter(|(_, other)| best.has_quorum() && !other.has_quorum()) {
        if let Some(quorum) = other.quorum() {
            let text = format!("{} has no quorum: {}", other.node(), quorum.text);
            problems.push(problem(ProblemKind::NodeWithoutQuorum, text, [other.node()], "quorum", address));
        }
    }
    problems.extend(missing_voters(endpoint, best));
    problems.extend(links::damped_nodes(&same_side));
    problems.extend(agent_problems(others()));
    problems.extend(links::problems(&same_side));
    problems
}

fn no_quorum(endpoint: &str, best: &AgentView) -> Option<Problem> {
    let quorum = best.quorum().filter(|quorum| !quorum.granted)?;
    let command = match quorum.reason() {
        QuorumReason::NotFormed => "agent --config",
        // Quorum should return by itself. If it does not, the events show what keeps happening.
        QuorumReason::Transition | QuorumReason::Pending => "events --since 1m",
        QuorumReason::Leaving => "nodes",
        QuorumReason::Minority | QuorumReason::Unspecified => "explain",
    };
    let missing = quorum.missing_voters.iter().map(String::as_str);
    Some(problem(ProblemKind::NoQuorum, format!("no quorum: {}", quorum.text), missing, command, endpoint))
}

/// Whether the two agents belong to clusters that were formed separately.
fn is_another_cluster(best: &AgentView, other: &AgentView) -> bool {
    let (best_uid, other_uid) = (best.cluster_uid(), other.cluster_uid());
    !best_uid.is_empty() && !other_uid.is_empty() && best_uid != other_uid
}

fn two_clusters<'a>(
    endpoint: &str,
    best: &AgentView,
    others: impl Iterator<Item = (&'a str, &'a AgentView)>,
) -> Vec<Problem> {
    let mut clusters: BTreeMap<&str, Vec<&AgentView>> = BTreeMap::new();
    for (_, other) in others.filter(|(_, other)| is_another_cluster(best, other)) {
        clusters.entry(other.cluster_uid()).or_default().push(other);
    }
    let describe = |(uid, agents): (&str, Vec<&AgentView>)| {
        let nodes: Vec<&str> = agents.iter().map(|agent| agent.node()).collect();
        let quorum = if agents.iter().any(|agent| agent.has_quorum()) { "has quorum, too" } else { "has no quorum" };
        let text = format!(
            "two clusters are named '{}': {} at {}, and {uid} at {}, which {quorum}. Keep one: on each node of the other, stop \
             the agent, remove its data folder, and start it again",
            best.cluster_id(),
            best.cluster_uid(),
            best.node(),
            join_names(&nodes),
        );
        problem(ProblemKind::TwoClusters, text, nodes, "history --kind forced", endpoint)
    };
    clusters.into_iter().map(describe).collect()
}

/// Whether one agent is missing from the view of the other. Two agents in a transition between views are not apart.
fn is_partitioned(best: &AgentView, other: &AgentView) -> bool {
    if best.node() == other.node() || best.view().is_none() {
        return false;
    }
    !best.members().contains(&other.node()) || (other.view().is_some() && !other.members().contains(&best.node()))
}

fn partitions<'a>(
    endpoint: &str,
    best: &AgentView,
    others: impl Iterator<Item = (&'a str, &'a AgentView)>,
) -> Vec<Problem> {
    // One side for each view, with the endpoint of one of its nodes.
    let mut sides: BTreeMap<String, (&str, Vec<&AgentView>)> = BTreeMap::new();
    for (address, other) in others.filter(|(_, other)| is_partitioned(best, other)) {
        let id = other.view().map_or_else(String::new, |view| view_id(view.id.as_ref()));
        sides.entry(id).or_insert_with(|| (address, Vec::new())).1.push(other);
    }
    let main_id = view_id(best.view().and_then(|view| view.id.as_ref()));
    let describe = |(id, (address, agents)): (String, (&str, Vec<&AgentView>))| {
        let nodes: Vec<&str> = agents.iter().map(|agent| agent.node()).collect();
        let (subject, verb) = (join_names(&nodes), if nodes.len() == 1 { "is" } else { "are" });
        let evicted = best.nodes.nodes.iter().find(|node| nodes == [node.node_name.as_str()]);
        if evicted.is_some_and(|node| node.state() == NodeState::Evicted) {
            let text = format!("{subject} was evicted, and its agent still runs");
            return problem(ProblemKind::Split, text, nodes, "nodes", endpoint);
        }
        let text = match agents[0].view() {
            Some(view) => {
                let size = plural(view.members.len(), "member");
                format!(
                    "split: {subject} {verb} in view {id} with {size}, and not in view {main_id} with {}",
                    best.node()
                )
            }
            None => format!("{subject} {verb} not in view {main_id}, and {verb} looking for others"),
        };
        problem(ProblemKind::Split, text, nodes, "links", address)
    };
    sides.into_iter().map(describe).collect()
}

/// Returns the problems that agents report about themselves. Equal reports, such as about a peer that all agents
/// refuse, are merged.
fn agent_problems<'a>(others: impl Iterator<Item = (&'a str, &'a AgentView)>) -> Vec<Problem> {
    let mut by_text: BTreeMap<&str, (&str, Vec<&str>)> = BTreeMap::new();
    for (address, agent) in others {
        for reported in &agent.problems {
            let (_, nodes) = by_text.entry(&reported.text).or_insert_with(|| (address, Vec::new()));
            if !nodes.contains(&agent.node()) {
                nodes.push(agent.node());
            }
        }
    }
    let describe = |(text, (address, nodes)): (&str, (&str, Vec<&str>))| {
        problem(ProblemKind::Agent, format!("{}: {text}", join_names(&nodes)), nodes, "agent", address)
    };
    by_text.into_iter().map(describe).collect()
}

/// Returns the problem of missing voters. Without quorum, the problem about quorum names them instead.
fn missing_voters(endpoint: &str, best: &AgentView) -> Option<Problem> {
    let missing: Vec<&str> =
        best.voters.iter().filter(|voter| !voter.present).map(|voter| voter.node_name.as_str()).collect();
    if missing.is_empty() || !best.has_quorum() {
        return None;
    }
    let (total, present) = (best.voters.len(), best.voters.len() - missing.len());
    let spare = present.saturating_sub(total / 2 + 1);
    let outlook = match spare {
        0 => "quorum is lost if one more fails".to_owned(),
        _ => format!("{spare} more may fail"),
    };
    let stale_note = if best.is_stale() {
        "; the data is not current: sessions and locks may wait for them until `voter_grace` is over"
    } else {
        ""
    };
    let text = format!(
        "missing voters: {}; {present} of {total} are in the view, and {outlook}{stale_note}",
        join_names(&missing)
    );
    Some(problem(ProblemKind::MissingVoters, text, missing, "explain", endpoint))
}
