//! JSON output of `quorate status`.

use serde::Serialize;

use super::common::{ViewId, list, non_empty};
use super::membership::View;
use super::object::objects;
use super::quorum::Quorum;
use super::roles::Role;
use super::services::{DrainedNode, MaintenanceScope};
use crate::health::{EndpointReport, Health, LevelSummary, Problem, short_error};

objects! {
    /// `status`.
    pub struct Status from(health: &Health) {
        cluster_id: Option<String> = non_empty(health.best().cluster_id()),
        /// The node whose response the summary is taken from.
        answered_by: Option<String> = non_empty(health.best().node()),
        state: String = health.best().state(),
        view: Option<View> = health.best().view().map(View::from),
        member_count: usize = health.best().members().len(),
        /// The members that the answering node reaches, including itself.
        reachable_members: Vec<String> = health.best().reachable_members(),
        agents: Vec<AgentStatus> = list(&health.reports),
        quorum: Option<Quorum> = health.best().quorum().map(Quorum::from),
        problems: Vec<Problem>,
        drained: Vec<DrainedNode> = list(health.drained()),
        maintenance: Vec<MaintenanceScope> = list(health.maintenance()),
        /// The clusters of clusters above, the nearest first.
        above: Vec<LevelSummary> = health.levels.clone(),
        access_trial_end_time: Option<String> = None,
        roles: Vec<Role> = list(&health.roles()),
    }
}

/// The response of the agent at one endpoint; only `error` if the agent does not answer.
#[derive(Debug, Serialize)]
struct AgentStatus {
    endpoint: String,
    node_name: Option<String>,
    state: Option<String>,
    view_id: Option<ViewId>,
    member_count: Option<usize>,
    reachable_member_count: Option<usize>,
    error: Option<String>,
    quorum: Option<Quorum>,
}

impl From<&EndpointReport> for AgentStatus {
    fn from(report: &EndpointReport) -> Self {
        let agent = report.result.as_ref().ok();
        let view = agent.and_then(|agent| agent.view());
        Self {
            endpoint: report.endpoint.clone(),
            node_name: agent.map(|agent| agent.node().to_owned()),
            state: agent.map(|agent| agent.state()),
            view_id: view.and_then(|view| view.id.as_ref()).map(ViewId::from),
            member_count: view.map(|view| view.members.len()),
            reachable_member_count: agent.map(|agent| agent.reachable_members().len()),
            error: report.result.as_ref().err().map(short_error),
            quorum: agent.and_then(|agent| agent.quorum()).map(Quorum::from),
        }
    }
}
