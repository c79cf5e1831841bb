//! `quorate explain`: shows whether the cluster keeps quorum if nodes fail or leave.

use quorate::v1;

use crate::app::App;
use crate::args::ExplainArgs;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::{json, text};

pub async fn run(mut app: App, args: ExplainArgs) -> Result<(), Failure> {
    let has_no_nodes = args.fail.is_empty() && args.leave.is_empty();
    let request = v1::ExplainQuorumRequest { failing_nodes: args.fail, leaving_nodes: args.leave };
    let response = app.client.explain_quorum(request).await?;
    if has_no_nodes
        && response.kept
        && let Some(quorum) = app.client.quorum().await?.quorum.filter(|quorum| !quorum.granted)
    {
        let text = format!("there is no quorum now, and this answer is about the last view: {}", quorum.text);
        app.out.warn("no_quorum", &escape(&text));
    }
    Ok(app.out.show(&json::Explanation::from(&response), |paint| text::quorum::explanation(&response, paint))?)
}
