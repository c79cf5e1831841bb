//! What all given agents say of the cluster, put together: which side speaks for it, and what is wrong.
//!
//! Everything here is computed from the answers. An endpoint that does not answer is unknown: nothing is concluded from it.

mod above;
mod agent;
mod find;
mod links;
mod problem;
mod services;

pub use self::above::{Level, LevelView};
pub use self::agent::{AgentView, Report, short_error};
pub use self::problem::Problem;

use quorate::{Error, v1};

use self::agent::answers;
use crate::standing::Services;

/// What all endpoints said; at least one said something.
pub struct Health {
    pub reports: Vec<Report>,
    /// What is wrong, the worst first.
    pub problems: Vec<Problem>,
    /// The services; none without quorum.
    pub services: Option<Services>,
    /// The clusters of clusters above, the next one first.
    pub levels: Vec<Level>,
    /// The end of a trial of access rules.
    pub trial_end: Option<prost_types::Timestamp>,
    /// The answer to take the summary from, with its endpoint.
    best: (String, AgentView),
}

impl Health {
    pub fn new(reports: Vec<Report>) -> Result<Self, Error> {
        let mut best: Option<(&str, &AgentView)> = None;
        for (endpoint, view) in answers(&reports) {
            if best.is_none_or(|(_, best)| view.rank() > best.rank()) {
                best = Some((endpoint, view));
            }
        }
        let Some((endpoint, view)) = best else { return Err(agent::joined_error(reports)) };
        let problems = find::problems(endpoint, view, &reports);
        let best = (endpoint.to_owned(), view.clone());
        Ok(Self { reports, problems, services: None, levels: Vec::new(), trial_end: None, best })
    }

    /// Adds the services, and the problems of those that should run and do not.
    pub fn look_at_services(&mut self, all: Services) {
        self.problems.extend(services::down(&self.best.0, &all.defined.services, &all.recovery));
        self.problems.extend(services::fencing(&self.best.0, &all.recovery));
        self.problems.extend(services::participants(&self.best.0, &all.recovery));
        self.services = Some(all);
    }

    /// Adds a cluster of clusters and its problems, unless an agent has told them already.
    pub fn look_above(&mut self, name: &str, view: Result<&LevelView, &str>) {
        self.levels.push(Level::new(name, view.ok()));
        for new in above::problems(name, view, &self.best.0) {
            let text = new.text.split_once(": ").map_or("", |(_, text)| text);
            // A site's report cuts long texts.
            if !self.problems.iter().any(|known| known.text.contains(text)) {
                self.problems.push(new);
            }
        }
    }

    /// Adds a cluster of clusters that the caller may not see. That is a problem, because the site may be cut off.
    pub fn add_hidden_level(&mut self, name: &str) {
        self.levels.push(Level::new(name, None));
        self.problems.push(above::hidden(name, &self.best.0));
    }

    /// The nodes on which operators let no service run.
    pub fn drained(&self) -> &[v1::DrainedNode] {
        self.services.as_ref().map_or(&[], |all| &all.defined.drained)
    }

    /// What operators have in maintenance.
    pub fn maintenance(&self) -> &[v1::Maintenance] {
        self.services.as_ref().map_or(&[], |all| &all.defined.maintenance)
    }

    /// The answer of the side that has quorum; without quorum, the one with the newest view.
    pub fn best(&self) -> &AgentView {
        &self.best.1
    }

    /// The nodes that answered and have no quorum although others have it.
    pub fn without_quorum(&self) -> Vec<&str> {
        let lacks = |view: &&AgentView| view.quorum().is_some_and(|quorum| !quorum.granted);
        let mut names: Vec<&str> =
            answers(&self.reports).map(|(_, view)| view).filter(lacks).map(AgentView::node).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

#[cfg(test)]
mod tests;
