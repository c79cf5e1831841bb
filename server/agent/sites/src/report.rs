//! Reports the status of a site to the cluster above, where `HierarchyService` lists it.

use std::{net::SocketAddr, time::Duration};

use prost::Message;
use quorate_agent_api::{SITE_REPORTS_PREFIX, timestamp};
use quorate_agent_host::clock::wall;
use quorate_agent_runtime::driver::Handle;
use quorate_core::{
    recovery::TICKETS_PREFIX,
    seat::{report_period, report_ttl},
    types::{NodeName, Path, Secret},
    wire::{Act, Opening},
};
use quorate_proto::v1::SiteReport;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    ClusterBelow,
    session::{SeatSession, find_previous},
    standby,
};

/// Interval between checks of the site's status.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of tickets in a report.
const MAX_TICKETS: usize = 20;
/// Maximum number of problems in a report.
const MAX_PROBLEMS: usize = 8;
/// Maximum number of characters of a problem.
const MAX_PROBLEM_CHARS: usize = 160;

/// Sends reports for as long as this agent has the seat.
pub(super) async fn run(below: ClusterBelow, above: Handle, site: NodeName, secret: Secret) {
    let Ok(path) = Path::new(&format!("{SITE_REPORTS_PREFIX}{site}")) else { return };
    let previous =
        above.inspect(move |node| find_previous(node.state()?, secret).map(|session| (session.id, session.ttl)));
    let (previous, ttl) = previous.await.ok().flatten().unzip();
    let opening = Opening {
        ttl: ttl.unwrap_or(report_ttl(1)),
        secret,
        label: format!("report of {site}").into(),
        group: "".into(),
        client: "seat".into(),
        node: site,
        member: None,
    };
    let mut session = SeatSession::new(above.clone(), opening, previous);
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last: Option<(Instant, SiteReport)> = None;
    loop {
        ticks.tick().await;
        let Some(report) = build_report(&below).await else { continue };
        let Some(sites) = above.view().view.map(|view| view.members.len()) else { continue };
        let (period, ttl) = (report_period(sites), report_ttl(sites));
        if last.as_ref().is_some_and(|(sent_at, last)| *last == report && sent_at.elapsed() < period)
            && session.ttl() == ttl
        {
            continue;
        }
        session.set_ttl(ttl).await;
        let stamped = SiteReport { report_time: Some(timestamp(wall())), ..report.clone() };
        // The binding is shared, so that a report never waits for the report of an earlier session.
        let bind =
            Act::Bind { path: path.clone(), value: stamped.encode_to_vec().into(), shared: true, expected: None };
        if session.execute(Act::Renew).await && session.execute(bind).await {
            last = Some((Instant::now(), report));
        }
    }
}

async fn build_report(below: &ClusterBelow) -> Option<SiteReport> {
    let quorum = below.handle.quorum().await.ok()?;
    let view = below.handle.view().view?;
    let query = below.handle.inspect(|node| {
        let names = node.state().into_iter().flat_map(|state| state.names_from(TICKETS_PREFIX));
        let tickets = names.map_while(|(path, _)| path.as_str().strip_prefix(TICKETS_PREFIX).map(str::to_owned));
        let (recovery, tickets) = (node.recovery(), Vec::from_iter(tickets.take(MAX_TICKETS)));
        (recovery.not_ready(), recovery.failed_stops(), tickets, node.member_seats())
    });
    let (services, failed_stops, tickets, seats) = query.await.ok()?;
    let is_present = |id| view.members.iter().any(|member| member.identity.id == id);
    let missing = quorum.voters.iter().filter(|voter| !is_present(voter.id));
    let missing = missing.map(|voter| format!("voter {} is missing", voter.name));
    let not_ready = services.iter().filter(|(_, count)| **count > 0);
    let not_ready = not_ready.map(|(name, _)| format!("service {name} is not ready"));
    let own_problems = below.problems.list().into_iter().map(|problem| problem.text);
    let shorten = |text: String| text.chars().take(MAX_PROBLEM_CHARS).collect();
    Some(SiteReport {
        report_time: None,
        agent_name: below.name.to_string(),
        api_address: below.api_address.clone(),
        http_address: below.http_address.clone(),
        member_count: u32::try_from(view.members.len()).unwrap_or(u32::MAX),
        service_count: u32::try_from(services.len()).unwrap_or(u32::MAX),
        tickets,
        problems: missing
            .chain(standby::problems(&below.name, &seats))
            .chain(failed_stops.iter().map(|name| format!("service {name} has failed to stop")))
            .chain(not_ready)
            .chain(own_problems)
            .take(MAX_PROBLEMS)
            .map(shorten)
            .collect(),
    })
}

/// Returns the address of the HTTP endpoint. If the endpoint listens on all addresses, uses the host of the API.
#[must_use]
pub fn http_address(listen: Option<SocketAddr>, api: &str) -> String {
    match listen {
        None => String::new(),
        Some(listen) if listen.ip().is_unspecified() => {
            let host = api.rsplit_once(':').map_or(api, |(host, _)| host);
            format!("{host}:{}", listen.port())
        }
        Some(listen) => listen.to_string(),
    }
}
