//! JSON output for the sites of a cluster of clusters.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, non_empty};
use crate::formatting::{enum_name, rfc3339};

/// `sites`.
#[derive(Debug, Serialize)]
pub struct Sites {
    header: Option<Header>,
    sites: Vec<Site>,
}

impl From<&v1::ListSitesResponse> for Sites {
    fn from(response: &v1::ListSitesResponse) -> Self {
        Self { header: response.header.as_ref().map(Header::from), sites: list(&response.sites) }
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
            state: enum_name::<v1::NodeState>(site.state),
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
            report_time: report.report_time.as_ref().and_then(rfc3339),
            agent_name: report.agent_name.clone(),
            api_address: report.api_address.clone(),
            http_address: non_empty(&report.http_address),
            member_count: report.member_count,
            service_count: report.service_count,
            tickets: report.tickets.clone(),
            problems: report.problems.clone(),
        }
    }
}
