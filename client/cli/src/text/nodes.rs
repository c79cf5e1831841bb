//! All known nodes as a table.

use quorate::v1;

use crate::formatting::{enum_name, escape, or_dash, view_id};
use crate::output::{Paint, Tone, render_table};

/// Formats one row per node, then the problems of the answering agent, which may refuse a node that is missing from the
/// table.
pub fn nodes(response: &v1::ListNodesResponse, problems: &[v1::AgentProblem], paint: Paint) -> String {
    let mut table = paint.table(["NODE", "STATE", "LINK", "TRUSTED", "VIEW", "SINCE", "ADDRESSES", "NOTE"]);
    for node in &response.nodes {
        let state = enum_name::<v1::NodeState>(node.state);
        let (link, trusted) = link_cells(node);
        let since = if node.since_incarnation == 0 { "-".to_owned() } else { node.since_incarnation.to_string() };
        table.add_row([
            paint.plain_cell(&node.node_name),
            paint.state_cell(&state),
            paint.state_cell(&link),
            paint.state_cell(trusted),
            paint.plain_cell(view_id(node.view_id.as_ref())),
            paint.plain_cell(since),
            paint.plain_cell(addresses(&node.addresses)),
            paint.cell(if node.self_distrust { "distrusts its timers" } else { "" }, Tone::Warning),
        ]);
    }
    let problem_line =
        |problem: &v1::AgentProblem| format!("{} {}\n", paint.text("!", Tone::Bad), escape(&problem.text));
    render_table(&table) + &problems.iter().map(problem_line).collect::<String>()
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
