//! `quorate status`: every endpoint is asked, and what they say is put together.

use futures_util::future::join_all;
use quorate::{Client, Error, Reason};

use crate::app::App;
use crate::args::StatusArgs;
use crate::failure::Failure;
use crate::health::{AgentView, Health, Report};
use crate::standing::Services;
use crate::{json, text};

pub async fn run(mut app: App, args: StatusArgs) -> Result<(), Failure> {
    let health = look(&app).await?;
    app.out.show(&json::Status::from(&health), |paint| text::status::status(&health, paint))?;
    for warning in health.services.iter().flat_map(|all| &all.recovery.warnings) {
        app.out.warn("fencing", warning);
    }
    match args.check {
        true if !health.best().has_quorum() => Err(Failure::NoQuorum),
        true if !health.problems.is_empty() => Err(Failure::Unhealthy),
        _ => Ok(()),
    }
}

/// Asks every endpoint.
pub(super) async fn look(app: &App) -> Result<Health, Failure> {
    let mut health = Health::new(join_all(app.client.each().map(ask)).await)?;
    // Nobody can say how services are without quorum.
    if health.best().has_quorum()
        && let (Ok(services), Ok(recovery)) = tokio::join!(app.client.services(), app.client.recovery())
    {
        health.look_at_services(Services { defined: services, recovery: recovery.recovery.unwrap_or_default() });
    }
    Ok(health)
}

/// Asks one endpoint.
async fn ask(client: Client) -> Report {
    let endpoint = client.endpoints().next().unwrap_or_default().to_owned();
    Report { endpoint, result: agent_view(&client).await }
}

async fn agent_view(client: &Client) -> Result<AgentView, Error> {
    let nodes = client.nodes().await?;
    let view = match client.view().await {
        Ok(view) => Some(view),
        Err(error) if error.reason() == Some(&Reason::NoView) => None,
        Err(error) => return Err(error),
    };
    // Without these the rest is still worth showing.
    let (quorum, voters, agent) = tokio::join!(client.quorum(), client.voters(), client.agent());
    let quorum = quorum.ok().and_then(|answer| answer.quorum);
    let problems = agent.ok().and_then(|answer| answer.agent).unwrap_or_default().problems;
    let voters = voters.map(|answer| answer.voters).unwrap_or_default();
    Ok(AgentView { view, nodes, quorum, voters, problems })
}
