//! JSON output of `quorate status`.

use serde::Serialize;

use super::common::{ViewId, list, non_empty};
use super::membership::View;
use super::quorum::Quorum;
use super::services::{DrainedNode, MaintenanceScope};
use crate::health::{EndpointReport, Health, LevelSummary, Problem, short_error};

/// `status`.
#[derive(Debug, Serialize)]
pub struct Status {
    cluster_id: Option<String>,
    /// The node whose response the summary is taken from.
    answered_by: Option<String>,
    state: String,
    view: Option<View>,
    member_count: usize,
    /// The members that the answering node reaches, including itself.
    reachable_members: Vec<String>,
    agents: Vec<AgentStatus>,
    quorum: Option<Quorum>,
    problems: Vec<Problem>,
    drained: Vec<DrainedNode>,
    maintenance: Vec<MaintenanceScope>,
    /// The clusters of clusters above, the nearest first.
    above: Vec<LevelSummary>,
    access_trial_end_time: Option<String>,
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

impl From<&Health> for Status {
    fn from(health: &Health) -> Self {
        let best = health.best();
        Self {
            cluster_id: non_empty(best.cluster_id()),
            answered_by: non_empty(best.node()),
            state: best.state(),
            view: best.view().map(View::from),
            member_count: best.members().len(),
            reachable_members: best.reachable_members(),
            agents: health.reports.iter().map(AgentStatus::from).collect(),
            quorum: best.quorum().map(Quorum::from),
            problems: health.problems.clone(),
            drained: list(health.drained()),
            maintenance: list(health.maintenance()),
            above: health.levels.clone(),
            access_trial_end_time: health.trial_end.as_ref().and_then(crate::formatting::rfc3339),
        }
    }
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
