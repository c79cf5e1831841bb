//! `quorate nodes`: lists the nodes that an agent knows.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let answer = app.client.nodes().await?;
    // The node list is useful even if this call fails.
    let agent = app.client.agent().await.ok().and_then(|answer| answer.agent).unwrap_or_default();
    Ok(app.out.show(&json::Nodes::new(&answer, &agent.problems), |paint| {
        text::nodes::nodes(&answer, &agent.problems, paint)
    })?)
}
