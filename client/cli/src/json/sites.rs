//! JSON output for the sites of a cluster of clusters.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, some_text};
use crate::words::{time, word};

/// `sites`.
#[derive(Debug, Serialize)]
pub struct Sites {
    header: Option<Header>,
    sites: Vec<Site>,
}

impl From<&v1::ListSitesResponse> for Sites {
    fn from(answer: &v1::ListSitesResponse) -> Self {
        Self { header: answer.header.as_ref().map(Header::from), sites: list(&answer.sites) }
    }
}

#[derive(Debug, Serialize)]
struct Site {
    site_name: String,
    state: String,
    is_self: bool,
    report: Option<Report>,
}

impl From<&v1::Site> for Site {
    fn from(site: &v1::Site) -> Self {
        Self {
            site_name: site.site_name.clone(),
            state: word::<v1::NodeState>(site.state),
            is_self: site.is_self,
            report: site.report.as_ref().map(Report::from),
        }
    }
}

#[derive(Debug, Serialize)]
struct Report {
    report_time: Option<String>,
    agent_name: String,
    api_address: String,
    http_address: Option<String>,
    member_count: u32,
    service_count: u32,
    tickets: Vec<String>,
    problems: Vec<String>,
}

impl From<&v1::SiteReport> for Report {
    fn from(report: &v1::SiteReport) -> Self {
        Self {
            report_time: report.report_time.as_ref().and_then(time),
            agent_name: report.agent_name.clone(),
            api_address: report.api_address.clone(),
            http_address: some_text(&report.http_address),
            member_count: report.member_count,
            service_count: report.service_count,
            tickets: report.tickets.clone(),
            problems: report.problems.clone(),
        }
    }
}
