//! Health of the clusters of clusters above a site.

use quorate::v1::{self, NodeState};
use serde::Serialize;

use super::problem::{Problem, ProblemKind, problem};
use super::services;
use crate::formatting::{join_names, plural};
use crate::hints::at_level;
use crate::service_status::Services;

/// The responses of a cluster of clusters.
#[derive(Debug)]
pub struct LevelView {
    pub quorum: v1::Quorum,
    pub sites: Vec<v1::Site>,
    pub voters: Vec<v1::Voter>,
    /// The tickets; none without quorum.
    pub tickets: Option<Services>,
    /// The sites to which the tickets would move if their current sites gave them up.
    pub takeovers: Vec<v1::Shift>,
}

/// The summary of a cluster of clusters. It is also part of the JSON output.
#[derive(Debug, Clone, Serialize)]
pub struct LevelSummary {
    pub cluster_id: String,
    /// None if the cluster does not answer.
    pub quorum: Option<bool>,
    pub member_count: usize,
    pub tickets: Vec<TicketSummary>,
}

/// The summary of a ticket.
#[derive(Debug, Clone, Serialize)]
pub struct TicketSummary {
    pub name: String,
    pub state: &'static str,
    pub site_name: Option<String>,
    /// The site that would take over the ticket.
    pub standby: Option<String>,
}

fn is_member(site: &v1::Site) -> bool {
    site.state() == NodeState::Member
}

impl LevelSummary {
    pub fn new(name: &str, view: Option<&LevelView>) -> Self {
        let Some(view) = view else {
            return Self { cluster_id: name.to_owned(), quorum: None, member_count: 0, tickets: Vec::new() };
        };
        let tickets = view.tickets.iter().flat_map(Services::statuses).map(|status| {
            let takeover =
                view.takeovers.iter().find(|shift| shift.service == status.name() && !shift.to_node.is_empty());
            let site_name = status.nodes().first().map(|site| (*site).to_owned());
            TicketSummary {
                name: status.name().to_owned(),
                state: status.state(),
                standby: takeover.map(|shift| shift.to_node.clone()).filter(|site| Some(site) != site_name.as_ref()),
                site_name,
            }
        });
        Self {
            cluster_id: name.to_owned(),
            quorum: Some(view.quorum.granted),
            member_count: view.sites.iter().filter(|site| is_member(site)).count(),
            tickets: tickets.collect(),
        }
    }

    /// Returns a short summary of the cluster.
    pub fn text(&self) -> String {
        match self.quorum {
            None => format!("{}: unknown", self.cluster_id),
            Some(true) => format!("{}: quorum, {}", self.cluster_id, plural(self.member_count, "site")),
            Some(false) => format!("{}: no quorum, {}", self.cluster_id, plural(self.member_count, "site")),
        }
    }
}

/// Returns the problem of a cluster of clusters that the caller may not see.
pub(super) fn hidden_level_problem(name: &str, endpoint: &str) -> Problem {
    let text = format!("{name}: its state is unknown, because this account lacks the right see there");
    let problem = problem(ProblemKind::Above, text, [], "access whoami", endpoint);
    Problem { command: at_level(&problem.command, name), ..problem }
}

/// Returns the problems of a cluster of clusters. Their commands name the level.
pub(super) fn problems(name: &str, view: Result<&LevelView, &str>, endpoint: &str) -> Vec<Problem> {
    let above = |text: String, command: &str| problem(ProblemKind::Above, text, [], command, endpoint);
    let view = match view {
        Ok(view) => view,
        Err(reason) => return vec![above(format!("{name}: no agent represents this site: {reason}"), "agent")],
    };
    let mut problems = Vec::new();
    if view.quorum.granted {
        let absent =
            view.sites.iter().filter(|site| site.state() == NodeState::Outsider).map(|site| site.site_name.as_str());
        let missing = view.voters.iter().filter(|voter| !voter.present).map(|voter| voter.node_name.as_str());
        let absent = Vec::from_iter(absent.chain(missing).collect::<std::collections::BTreeSet<_>>());
        problems
            .extend(view.tickets.is_none().then(|| above("the tickets cannot be read now".to_owned(), "service list")));
        problems
            .extend((!absent.is_empty()).then(|| above(format!("missing sites: {}", join_names(&absent)), "sites")));
    } else {
        problems.push(above(
            format!("no quorum, so tickets stop here unless they are in maintenance: {}", view.quorum.text),
            "explain",
        ));
    }
    if let Some(Services { defined, recovery }) = &view.tickets {
        problems.extend(services::fencing_problems(endpoint, recovery));
        problems.extend(services::down_services(endpoint, &defined.services, recovery));
        problems.extend(services::waiting_tickets(endpoint, &defined.services, recovery));
        let has_other_sites = |shift: &&v1::Shift| {
            let mut tickets = defined.services.iter().filter_map(|entry| entry.service.as_ref());
            let placement =
                tickets.find(|entry| entry.name == shift.service).and_then(|entry| entry.placement.as_ref());
            placement.is_none_or(|placement| !placement.only_preferred || placement.preferred.len() > 1)
        };
        for shift in view.takeovers.iter().filter(|shift| shift.to_node.is_empty()).filter(has_other_sites) {
            let others = shift.reason.split("; ").filter(|part| !part.starts_with(&format!("{}: ", shift.from_node)));
            let reasons = Vec::from_iter(others).join("; ");
            let reasons = if reasons.is_empty() { "no other site is a member" } else { &reasons };
            let text = format!("no other site can take the ticket {} over: {reasons}", shift.service);
            problems.push(above(text, &format!("recovery what-if --drain {}", shift.from_node)));
        }
    }
    for entry in &mut problems {
        (entry.text, entry.command) =
            (format!("{name}: {}", at_level(&entry.text, name)), at_level(&entry.command, name));
    }
    for site in view.sites.iter().filter(|site| view.quorum.granted && is_member(site)) {
        let reported = site.report.iter().flat_map(|report| &report.problems);
        // The voters and services of the local site are already known from its agents.
        let is_unreported =
            |text: &&String| !site.is_self || !text.starts_with("voter ") && !text.starts_with("service ");
        problems.extend(
            reported.filter(is_unreported).map(|text| above(format!("site {}: {text}", site.site_name), "sites")),
        );
    }
    problems
}
