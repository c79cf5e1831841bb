//! The sites of a cluster of clusters as a table.

use std::time::SystemTime;

use quorate::v1;

use super::nodes::node_state;
use crate::formatting::{escape, or_dash, short_duration, system_time};
use crate::output::{Paint, Tone, render_table};

/// Formats one row per site, then the problems of each site.
pub fn sites(response: &v1::ListSitesResponse, paint: Paint) -> String {
    let mut table = paint.table(["SITE", "STATE", "MEMBERS", "SERVICES", "TICKETS", "REPORTED", "AGENT", "API"]);
    let mut problems = String::new();
    for site in &response.sites {
        let state = node_state(site.state);
        let report = site.report.as_ref();
        let number =
            |get: fn(&v1::SiteReport) -> u32| report.map_or_else(|| "-".to_owned(), |entry| get(entry).to_string());
        let text = |get: fn(&v1::SiteReport) -> &str| or_dash(report.map_or("", get));
        let tickets = report.map(|report| report.tickets.join(",")).unwrap_or_default();
        table.add_row([
            paint.plain_cell(&site.site_name),
            paint.state_cell(&state),
            paint.plain_cell(number(|report| report.member_count)),
            paint.plain_cell(number(|report| report.service_count)),
            paint.plain_cell(or_dash(&tickets)),
            paint.plain_cell(age(report)),
            paint.plain_cell(text(|report| &report.agent_name)),
            paint.plain_cell(text(|report| &report.api_address)),
        ]);
        for problem in report.map(|report| report.problems.as_slice()).unwrap_or_default() {
            problems += &format!("{} {}: {}\n", paint.text("!", Tone::Bad), site.site_name, escape(problem));
        }
    }
    render_table(&table) + &problems
}

/// Formats the age of a site's report. The clocks of two sites may differ.
fn age(report: Option<&v1::SiteReport>) -> String {
    let reported = report.and_then(|report| system_time(report.report_time.as_ref()?));
    let Some(reported) = reported else { return "-".to_owned() };
    format!("{} ago", short_duration(SystemTime::now().duration_since(reported).unwrap_or_default()))
}
