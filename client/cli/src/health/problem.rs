//! Problems of a cluster, each with the next command to run.

use serde::Serialize;

/// A problem of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    pub kind: ProblemKind,
    /// Description in one sentence.
    pub text: String,
    /// The affected nodes.
    pub node_names: Vec<String>,
    /// The next command to run.
    pub command: String,
}

/// A kind of problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemKind {
    /// No node that answered has quorum.
    NoQuorum,
    /// An endpoint belongs to a cluster of another name.
    OtherCluster,
    /// There are two clusters of one name.
    TwoClusters,
    /// Nodes are not in the view of the others.
    Split,
    /// A node of the view has no quorum although others have it.
    NodeWithoutQuorum,
    /// Voters are not in the view.
    MissingVoters,
    /// A node works again after failures, and must stay reachable for a while before it joins.
    Damped,
    /// Two members do not reach each other as they should.
    BadLink,
    /// A service fails, or suits no node.
    Service,
    /// A lost node is not fenced, a fence device fails, or a service fails to stop.
    Fencing,
    /// One agent has a problem with its disk, certificates or addresses.
    Agent,
    /// A program keeps recovery waiting.
    Participant,
    /// A cluster of clusters above has a problem with its quorum, a site, or the standby of a ticket.
    Above,
}

pub(super) fn problem<'a>(
    kind: ProblemKind,
    text: String,
    nodes: impl IntoIterator<Item = &'a str>,
    command: &str,
    endpoint: &str,
) -> Problem {
    let mut node_names: Vec<String> = nodes.into_iter().map(str::to_owned).collect();
    node_names.sort_unstable();
    node_names.dedup();
    Problem { kind, text, node_names, command: format!("quorate {command} --endpoint {endpoint}") }
}
