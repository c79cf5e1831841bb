//! `quorate status`: queries every endpoint, and combines the responses.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use quorate::{Client, Error, Reason, v1};

use crate::app::App;
use crate::args::{GlobalArgs, StatusArgs};
use crate::failure::Failure;
use crate::health::{AgentView, EndpointReport, Health, LevelView, short_error};
use crate::service_status::Services;
use crate::{json, text};

pub async fn run(mut app: App, args: StatusArgs, global: &GlobalArgs) -> Result<(), Failure> {
    let health = query_all_levels(&app, global).await?;
    app.out.show(&json::Status::from(&health), |paint| text::status::status(&health, paint))?;
    match args.check {
        true if !health.best().has_quorum() => Err(Failure::NoQuorum),
        true if !health.problems.is_empty() => Err(Failure::Unhealthy),
        _ => Ok(()),
    }
}

/// Queries every endpoint.
pub(super) async fn query_health(app: &App) -> Result<Health, Failure> {
    let mut health = Health::new(join_all(app.client.each().map(query_endpoint)).await)?;
    // The status of services is unavailable without quorum.
    if health.best().has_quorum()
        && let Some(services) = query_services(&app.client).await
    {
        health.add_services(services);
    }
    Ok(health)
}

/// Queries every endpoint, and the clusters of clusters above.
pub(super) async fn query_all_levels(app: &App, global: &GlobalArgs) -> Result<Health, Failure> {
    let mut health = query_health(app).await?;
    // Silent endpoints must not delay each further call.
    let reachable = health.reports.iter().filter(|report| report.result.is_ok());
    let clients: Vec<_> = app
        .client
        .each()
        .filter(|client| reachable.clone().any(|agent| client.endpoints().eq([&agent.endpoint])))
        .collect();
    // An agent without [above] knows no further level.
    let levels: Vec<_> =
        join_all(clients.iter().map(|client| async { client.levels().await.unwrap_or_default() })).await;
    let Some(names) = levels.iter().max_by_key(|names| names.len()) else { return Ok(health) };
    let has_quorum = health.best().has_quorum();
    let cluster = health.best().cluster_id().to_owned();
    for name in names.iter().skip_while(|name| **name != cluster).skip(1).filter(|_| has_quorum) {
        let level_endpoints = clients.iter().zip(&levels).filter(|(_, levels)| levels.contains(name));
        let level_endpoints: Vec<_> = level_endpoints.flat_map(|(client, _)| client.endpoints()).collect();
        let serves_level = |endpoint: &&String| {
            level_endpoints
                .iter()
                .any(|known| endpoint.trim_end_matches('/').ends_with(known.trim_start_matches("unix:")))
        };
        let endpoints = global.endpoints.iter().filter(serves_level).cloned().collect();
        let above = App::without_warnings(&GlobalArgs { at: Some(name.clone()), endpoints, ..global.clone() })?;
        match level_view(&above.client).await {
            Ok(view) => health.add_level(name, Ok(&view)),
            Err(error) if error.reason() == Some(&Reason::AccessDenied) => health.add_hidden_level(name),
            Err(error) => health.add_level(name, Err(&short_error(&error))),
        }
    }
    Ok(health)
}

async fn level_view(client: &Client) -> Result<LevelView, Error> {
    let (quorum, sites, voters) = tokio::try_join!(client.quorum(), client.sites(), client.voters())?;
    let quorum = quorum.quorum.unwrap_or_default();
    let tickets = if quorum.granted { query_services(client).await } else { None };
    let holders: BTreeSet<_> =
        tickets.iter().flat_map(|state| &state.recovery.instances).map(|instance| &instance.node_name).collect();
    let explain_drain = |site: &String| {
        client.explain_recovery(v1::ExplainRecoveryRequest { drained_nodes: vec![site.clone()], ..<_>::default() })
    };
    let responses = join_all(holders.into_iter().map(explain_drain)).await.into_iter().flatten();
    let takeovers =
        responses.flat_map(|response| response.shifts).filter(|shift| !shift.from_node.is_empty()).collect();
    Ok(LevelView { quorum, sites: sites.sites, voters: voters.voters, tickets, takeovers })
}

async fn query_services(client: &Client) -> Option<Services> {
    let (defined, recovery) = tokio::try_join!(client.services(), client.recovery()).ok()?;
    Some(Services { defined, recovery: recovery.recovery.unwrap_or_default() })
}

/// Queries one endpoint.
async fn query_endpoint(client: Client) -> EndpointReport {
    let endpoint = client.endpoints().next().unwrap_or_default().to_owned();
    EndpointReport { endpoint, result: agent_view(&client).await }
}

async fn agent_view(client: &Client) -> Result<AgentView, Error> {
    let nodes = client.nodes().await?;
    let view = match client.view().await {
        Ok(view) => Some(view),
        Err(error) if error.reason() == Some(&Reason::NoView) => None,
        Err(error) => return Err(error),
    };
    // The status is useful even if these calls fail.
    let (quorum, voters, agent) = tokio::join!(client.quorum(), client.voters(), client.agent());
    let quorum = quorum.ok().and_then(|response| response.quorum);
    // A caller that may ask only for members must not be told that there are no problems.
    if let Err(error) = &agent
        && error.reason() == Some(&Reason::AccessDenied)
    {
        return Err(error.clone());
    }
    let problems = agent.ok().and_then(|response| response.agent).unwrap_or_default().problems;
    let voters = voters.map(|response| response.voters).unwrap_or_default();
    Ok(AgentView { view, nodes, quorum, voters, problems })
}
