//! `quorate agent`: shows information about one agent.

use crate::app::App;
use crate::args::AgentArgs;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App, args: AgentArgs) -> Result<(), Failure> {
    let response = app.client.agent().await?;
    let agent = response.agent.unwrap_or_default();
    if args.config {
        return Ok(app.out.text(&text::agent::config(&agent))?);
    }
    Ok(app.out.show(&json::Agent::new(&agent, response.header.as_ref()), |paint| text::agent::agent(&agent, paint))?)
}
