//! JSON output for the sites of a cluster of clusters.

use quorate::v1;

use super::common::{Header, list, non_empty};
use super::object::objects;
use crate::formatting::{enum_name, rfc3339};

objects! {
    /// `sites`.
    pub struct Sites from(response: &v1::ListSitesResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        sites: Vec<Site> = list(&response.sites),
    }

    struct Site from(site: &v1::Site) {
        site_name: String,
        state: String = enum_name::<v1::NodeState>(site.state),
        is_self: bool,
        report: Option<Report> = site.report.as_ref().map(Report::from),
    }

    struct Report from(report: &v1::SiteReport) {
        report_time: Option<String> = report.report_time.as_ref().and_then(rfc3339),
        agent_name: String,
        api_address: String,
        http_address: Option<String> = non_empty(&report.http_address),
        member_count: u32,
        service_count: u32,
        tickets: Vec<String>,
        problems: Vec<String>,
    }
}
