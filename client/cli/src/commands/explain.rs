//! `quorate explain`: shows whether the cluster keeps quorum if nodes fail or leave.

use quorate::v1;

use crate::app::App;
use crate::args::ExplainArgs;
use crate::failure::Failure;
use crate::words::clean;
use crate::{json, text};

pub async fn run(mut app: App, args: ExplainArgs) -> Result<(), Failure> {
    let is_about_now = args.fail.is_empty() && args.leave.is_empty();
    let request = v1::ExplainQuorumRequest { failing_nodes: args.fail, leaving_nodes: args.leave };
    let answer = app.client.explain_quorum(request).await?;
    if is_about_now
        && answer.kept
        && let Some(now) = app.client.quorum().await?.quorum.filter(|now| !now.granted)
    {
        let text = format!("there is no quorum now, and this answer is about the last view: {}", now.text);
        app.out.warn("no_quorum", &clean(&text));
    }
    Ok(app.out.show(&json::Explanation::from(&answer), |paint| text::quorum::explanation(&answer, paint))?)
}
