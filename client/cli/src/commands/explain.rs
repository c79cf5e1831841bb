//! `quorate explain`: shows whether the cluster keeps quorum if nodes fail or leave.

use quorate::v1;

use crate::app::App;
use crate::args::ExplainArgs;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App, args: ExplainArgs) -> Result<(), Failure> {
    let request = v1::ExplainQuorumRequest { failing_nodes: args.fail, leaving_nodes: args.leave };
    let answer = app.client.explain_quorum(request).await?;
    Ok(app.out.show(&json::Explanation::from(&answer), |paint| text::quorum::explanation(&answer, paint))?)
}
