//! `quorate force-new-cluster`: forms a new cluster by force.

use crate::app::App;
use crate::args::ForceArgs;
use crate::failure::Failure;
use crate::{json, text};

/// Forms a new cluster when the uid of the old one was given; otherwise shows the consequences.
pub async fn run(mut app: App, args: ForceArgs) -> Result<(), Failure> {
    app.require_one_endpoint("this")?;
    let forced = args.cluster_uid.is_some();
    let response = app.client.force_new_cluster(args.cluster_uid.as_deref().unwrap_or_default(), !forced).await?;
    app.report_with(&json::ForceOutput::new(&response, forced), |paint| {
        text::history::force_result(&response, forced, paint)
    })
}
