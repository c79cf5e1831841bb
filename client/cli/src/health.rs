//! Cluster health, combined from the responses of all given agents: the authoritative side, and the problems.
//!
//! Everything here is computed from the responses. The state of an endpoint that does not answer is unknown, and leads
//! to no conclusion.

mod above;
mod agent;
mod find;
mod links;
mod problem;
mod services;

pub use self::above::{LevelSummary, LevelView};
pub use self::agent::{AgentView, EndpointReport, short_error};
pub use self::problem::Problem;

use std::cmp::Reverse;

use quorate::{Error, v1};

use self::agent::agent_views;
use crate::service_status::{RoleStatus, Services};

/// The responses of all endpoints. At least one endpoint answered.
pub struct Health {
    pub reports: Vec<EndpointReport>,
    /// The problems, the worst first.
    pub problems: Vec<Problem>,
    /// The services; none without quorum.
    pub services: Option<Services>,
    /// The clusters of clusters above, the nearest first.
    pub levels: Vec<LevelSummary>,
    /// The response to take the summary from, with its endpoint.
    best: (String, AgentView),
}

impl Health {
    pub fn new(reports: Vec<EndpointReport>) -> Result<Self, Error> {
        // The first endpoint wins among equal ranks.
        let best = agent_views(&reports).min_by_key(|&(_, view)| Reverse(view.rank()));
        let Some((endpoint, view)) = best else { return Err(agent::combined_error(reports)) };
        let problems = find::problems(endpoint, view, &reports);
        let best = (endpoint.to_owned(), view.clone());
        Ok(Self { reports, problems, services: None, levels: Vec::new(), best })
    }

    /// Adds the services, and a problem for services that should run but do not.
    pub fn add_services(&mut self, statuses: Services) {
        self.problems.extend(services::down_services(&self.best.0, &statuses.defined.services, &statuses.recovery));
        for problem in services::fencing_problems(&self.best.0, &statuses.recovery) {
            // A failed stop may also be the reason why its service is down. This entry has the better hint.
            self.problems.retain(|known| known.text != problem.text);
            self.problems.push(problem);
        }
        self.problems.extend(services::late_participants(&self.best.0, &statuses.recovery));
        self.services = Some(statuses);
    }

    /// Adds a cluster of clusters and its problems, unless an agent has already reported them.
    pub fn add_level(&mut self, name: &str, view: Result<&LevelView, &str>) {
        self.levels.push(LevelSummary::new(name, view.ok()));
        for problem in above::problems(name, view, &self.best.0) {
            let text = problem.text.split_once(": ").map_or("", |(_, text)| text);
            // A site's report truncates long texts.
            if !self.problems.iter().any(|known| known.text.contains(text)) {
                self.problems.push(problem);
            }
        }
    }

    /// Adds a cluster of clusters that the caller may not see. That is a problem, because the site may be cut off.
    pub fn add_hidden_level(&mut self, name: &str) {
        self.levels.push(LevelSummary::new(name, None));
        self.problems.push(above::hidden_level_problem(name, &self.best.0));
    }

    /// Returns the nodes that operators have drained.
    pub fn drained(&self) -> &[v1::DrainedNode] {
        self.services.as_ref().map_or(&[], |services| &services.defined.drained)
    }

    /// Returns the promoted roles.
    pub fn roles(&self) -> Vec<RoleStatus<'_>> {
        self.services.as_ref().map(Services::roles).unwrap_or_default()
    }

    /// Returns the scopes that are in maintenance.
    pub fn maintenance(&self) -> &[v1::Maintenance] {
        self.services.as_ref().map_or(&[], |services| &services.defined.maintenance)
    }

    /// Returns the response of the side with quorum; without quorum, the response with the newest view.
    pub fn best(&self) -> &AgentView {
        &self.best.1
    }

    /// Returns the nodes that answered and have no quorum although other nodes have it.
    pub fn nodes_without_quorum(&self) -> Vec<&str> {
        let lacks_quorum = |view: &&AgentView| view.quorum().is_some_and(|quorum| !quorum.granted);
        let mut names: Vec<&str> =
            agent_views(&self.reports).map(|(_, view)| view).filter(lacks_quorum).map(AgentView::node).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

#[cfg(test)]
mod tests;
