//! The cluster status that a single agent reports.

use quorate::{Error, v1};

use crate::formatting::enum_name;

/// The response or error of one endpoint.
pub struct EndpointReport {
    pub endpoint: String,
    pub result: Result<AgentView, Error>,
}

/// The cluster as one agent sees it.
#[derive(Clone, Default)]
pub struct AgentView {
    /// Unset while the agent forms its first view.
    pub view: Option<v1::GetViewResponse>,
    pub nodes: v1::ListNodesResponse,
    /// Unset if the agent did not report it.
    pub quorum: Option<v1::Quorum>,
    /// Empty if there are no voters, or the agent did not report them.
    pub voters: Vec<v1::Voter>,
    /// The problems that the agent reports about itself.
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
        enum_name::<v1::ViewState>(self.view.as_ref().map_or(forming, |response| response.state))
    }

    pub fn cluster_id(&self) -> &str {
        self.nodes.header.as_ref().map_or("", |header| &header.cluster_id)
    }

    /// Returns the uid that distinguishes clusters of the same name; empty if the cluster was never formed.
    pub fn cluster_uid(&self) -> &str {
        self.quorum.as_ref().map_or("", |quorum| &quorum.cluster_uid)
    }

    /// Returns the name of the responding node.
    pub fn node(&self) -> &str {
        self.nodes.header.as_ref().map_or("", |header| &header.node_name)
    }

    pub fn members(&self) -> Vec<&str> {
        let members = self.view().map_or(&[][..], |view| &view.members);
        members.iter().map(|member| member.node_name.as_str()).collect()
    }

    /// Returns the members that the answering node reaches, including itself.
    pub fn reachable_members(&self) -> Vec<String> {
        let reached = |node: &&v1::Node| node.is_self || node.link.as_ref().is_some_and(|link| link.trusted);
        let reached: Vec<&str> = self.nodes.nodes.iter().filter(reached).map(|node| node.node_name.as_str()).collect();
        self.members().into_iter().filter(|name| reached.contains(name)).map(str::to_owned).collect()
    }

    /// Returns the sort key of a response. Quorum ranks first, by epoch. Views rank next, by incarnation and
    /// controller; any view ranks above none.
    pub(super) fn rank(&self) -> (Option<u64>, Option<(u64, &str)>) {
        let epoch = self.quorum().filter(|quorum| quorum.granted).map(|quorum| quorum.epoch);
        let id = self.view().and_then(|view| view.id.as_ref());
        (epoch, id.map(|id| (id.incarnation, id.controller.as_str())))
    }
}

/// Returns the endpoints that responded, each with its view.
pub(super) fn agent_views(reports: &[EndpointReport]) -> impl Iterator<Item = (&str, &AgentView)> {
    reports.iter().filter_map(|report| Some((report.endpoint.as_str(), report.result.as_ref().ok()?)))
}

/// Returns the error for the case that no endpoint answered: the fault of a single agent if there is one, otherwise all
/// causes combined.
pub(super) fn combined_error(reports: Vec<EndpointReport>) -> Error {
    let mut all_tried = Vec::new();
    let mut deadline = None;
    for error in reports.into_iter().filter_map(|report| report.result.err()) {
        match error {
            Error::Unavailable { tried } => all_tried.extend(tried),
            Error::Deadline { limit, tried } => {
                deadline = Some(limit);
                all_tried.extend(tried);
            }
            other => return other,
        }
    }
    match deadline {
        Some(limit) => Error::Deadline { limit, tried: all_tried },
        None => Error::Unavailable { tried: all_tried },
    }
}

/// The error of one endpoint, without the endpoint.
pub fn short_error(error: &Error) -> String {
    match error {
        Error::Unavailable { tried } | Error::Deadline { tried, .. } if tried.len() == 1 => tried[0].cause.to_string(),
        _ => error.to_string(),
    }
}
