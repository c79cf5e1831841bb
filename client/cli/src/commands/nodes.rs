//! `quorate nodes`: lists the nodes that an agent knows.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let response = app.client.nodes().await?;
    // The node list is useful even if this call fails.
    let agent = app.client.agent().await.ok().and_then(|response| response.agent).unwrap_or_default();
    Ok(app.out.show(&json::Nodes::new(&response, &agent.problems), |paint| {
        text::nodes::nodes(&response, &agent.problems, paint)
    })?)
}
