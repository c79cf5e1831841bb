//! What one agent says of the cluster.

use quorate::{Error, v1};

use crate::words::word;

/// What one endpoint said.
pub struct Report {
    pub endpoint: String,
    pub result: Result<AgentView, Error>,
}

/// How one agent sees the cluster.
#[derive(Clone, Default)]
pub struct AgentView {
    /// Unset while the agent forms its first view.
    pub view: Option<v1::GetViewResponse>,
    pub nodes: v1::ListNodesResponse,
    /// Unset when the agent did not say.
    pub quorum: Option<v1::Quorum>,
    /// Empty when there are none, or the agent did not say.
    pub voters: Vec<v1::Voter>,
    /// What the agent says is wrong with itself.
    pub problems: Vec<v1::AgentProblem>,
}

impl AgentView {
    pub fn view(&self) -> Option<&v1::View> {
        self.view.as_ref()?.view.as_ref()
    }

    pub fn quorum(&self) -> Option<&v1::Quorum> {
        self.quorum.as_ref()
    }

    pub fn has_quorum(&self) -> bool {
        self.quorum.as_ref().is_some_and(|quorum| quorum.granted)
    }

    pub fn is_stale(&self) -> bool {
        self.nodes.header.as_ref().is_some_and(|header| header.stale)
    }

    pub fn state(&self) -> String {
        let forming = v1::ViewState::Forming.into();
        word::<v1::ViewState>(self.view.as_ref().map_or(forming, |answer| answer.state))
    }

    pub fn cluster_id(&self) -> &str {
        self.nodes.header.as_ref().map_or("", |header| &header.cluster_id)
    }

    /// Which cluster of its name it is; empty when it was never formed.
    pub fn cluster_uid(&self) -> &str {
        self.quorum.as_ref().map_or("", |quorum| &quorum.cluster_uid)
    }

    /// The node that answered.
    pub fn node(&self) -> &str {
        self.nodes.header.as_ref().map_or("", |header| &header.node_name)
    }

    pub fn members(&self) -> Vec<&str> {
        let members = self.view().map_or(&[][..], |view| &view.members);
        members.iter().map(|member| member.node_name.as_str()).collect()
    }

    /// The members that the answering node reaches, itself among them.
    pub fn reachable_members(&self) -> Vec<String> {
        let reached = |node: &&v1::Node| node.is_self || node.link.as_ref().is_some_and(|link| link.trusted);
        let reached: Vec<&str> = self.nodes.nodes.iter().filter(reached).map(|node| node.node_name.as_str()).collect();
        self.members().into_iter().filter(|name| reached.contains(name)).map(str::to_owned).collect()
    }

    /// Quorum comes first, of the highest epoch. Then views count, which are ordered by incarnation and by controller; having
    /// one comes before having none.
    pub(super) fn rank(&self) -> (Option<u64>, Option<(u64, &str)>) {
        let epoch = self.quorum().filter(|quorum| quorum.granted).map(|quorum| quorum.epoch);
        let id = self.view().and_then(|view| view.id.as_ref());
        (epoch, id.map(|id| (id.incarnation, id.controller.as_str())))
    }
}

/// The endpoints that answered.
pub(super) fn answers(reports: &[Report]) -> impl Iterator<Item = (&str, &AgentView)> {
    reports.iter().filter_map(|report| Some((report.endpoint.as_str(), report.result.as_ref().ok()?)))
}

/// What to say when no endpoint answered: a fault of one agent first, else all causes together.
pub(super) fn joined_error(reports: Vec<Report>) -> Error {
    let mut all = Vec::new();
    let mut deadline = None;
    for error in reports.into_iter().filter_map(|report| report.result.err()) {
        match error {
            Error::Unavailable { tried } => all.extend(tried),
            Error::Deadline { limit, tried } => {
                deadline = Some(limit);
                all.extend(tried);
            }
            other => return other,
        }
    }
    match deadline {
        Some(limit) => Error::Deadline { limit, tried: all },
        None => Error::Unavailable { tried: all },
    }
}

/// The error of one endpoint, without the endpoint.
pub fn short_error(error: &Error) -> String {
    match error {
        Error::Unavailable { tried } | Error::Deadline { tried, .. } => match tried.as_slice() {
            [one] => one.cause.to_string(),
            _ => error.to_string(),
        },
        _ => error.to_string(),
    }
}
