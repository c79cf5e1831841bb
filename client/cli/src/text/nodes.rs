//! All known nodes as a table.

use quorate::v1;

use crate::formatting::{enum_name, escape, or_dash, view_id};
use crate::output::{Paint, Tone, render_table};

/// Formats one row per node, then the problems of the answering agent, which may refuse a node that is missing from the
/// table.
pub fn nodes(response: &v1::ListNodesResponse, problems: &[v1::AgentProblem], paint: Paint) -> String {
    let mut table = paint.table(["NODE", "STATE", "LINK", "REACHABLE", "VIEW", "JOINED IN VIEW", "ADDRESSES", "NOTE"]);
    let own_incarnation = response.nodes.iter().find(|node| node.is_self).map_or(0, incarnation);
    for node in &response.nodes {
        // A node keeps the state `leaving` after it has left. A member never has an older view than the answering node.
        let has_left = node.state() == v1::NodeState::Leaving && incarnation(node) < own_incarnation;
        let state = if has_left { "left".to_owned() } else { node_state(node.state) };
        let (link, reachable) = link_cells(node);
        let since = if node.since_incarnation == 0 { "-".to_owned() } else { node.since_incarnation.to_string() };
        table.add_row([
            paint.plain_cell(&node.node_name),
            paint.state_cell(&state),
            paint.state_cell(&link),
            paint.state_cell(reachable),
            paint.plain_cell(view_id(node.view_id.as_ref())),
            paint.plain_cell(since),
            paint.plain_cell(addresses(&node.addresses)),
            paint.cell(note(node), Tone::Warning),
        ]);
    }
    let problem_line =
        |problem: &v1::AgentProblem| format!("{} {}\n", paint.text("!", Tone::Bad), escape(&problem.text));
    render_table(&table) + &problems.iter().map(problem_line).collect::<String>()
}

/// Formats the membership state of a node or a site.
pub fn node_state(state: i32) -> String {
    match v1::NodeState::try_from(state) {
        Ok(v1::NodeState::Outsider) => "not a member".to_owned(),
        _ => enum_name::<v1::NodeState>(state),
    }
}

/// Returns the incarnation of the node's last view, or 0.
fn incarnation(node: &v1::Node) -> u64 {
    node.view_id.as_ref().map_or(0, |id| id.incarnation)
}

fn note(node: &v1::Node) -> String {
    let is_unstable = node.link.as_ref().is_some_and(|link| link.state() == v1::LinkState::Up && !link.trusted);
    let notes =
        [is_unstable.then_some("no stable direct connection"), node.self_distrust.then_some("distrusts its timers")];
    notes.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// State of the link and whether the node counts as reached.
fn link_cells(node: &v1::Node) -> (String, &'static str) {
    match &node.link {
        _ if node.is_self => ("self".to_owned(), "-"),
        Some(link) => (enum_name::<v1::LinkState>(link.state), if link.trusted { "yes" } else { "no" }),
        None => ("-".to_owned(), "-"),
    }
}

/// Addresses on one line; the network is named when there are several.
pub fn addresses(addresses: &[v1::NetworkAddress]) -> String {
    let label = |entry: &v1::NetworkAddress| match addresses.len() {
        1 => entry.address.clone(),
        _ => format!("{}={}", entry.network, entry.address),
    };
    or_dash(&addresses.iter().map(label).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_distinguish_leaving_left_and_non_members() {
        let node = |name: &str, state: v1::NodeState, incarnation: u64| v1::Node {
            node_name: name.to_owned(),
            state: state.into(),
            is_self: name == "n1",
            view_id: Some(v1::ViewId { incarnation, controller: "n1".to_owned() }),
            ..v1::Node::default()
        };
        let unstable = v1::Link { state: v1::LinkState::Up.into(), ..v1::Link::default() };
        let known = vec![
            node("n1", v1::NodeState::Member, 6),
            node("n2", v1::NodeState::Leaving, 6),
            node("n3", v1::NodeState::Leaving, 5),
            v1::Node { link: Some(unstable), ..node("n4", v1::NodeState::Outsider, 5) },
        ];
        let response = v1::ListNodesResponse { nodes: known, ..v1::ListNodesResponse::default() };
        let text = nodes(&response, &[], Paint::NONE);
        for part in ["n2    leaving ", "n3    left ", "n4    not a member ", "no stable direct connection"] {
            assert!(text.contains(part), "{text}");
        }
    }
}
