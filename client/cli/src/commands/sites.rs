//! `quorate sites`: lists the sites of a cluster of clusters.

use crate::app::App;
use crate::args::Global;
use crate::failure::Failure;
use crate::{json, text};

/// Queries the cluster of clusters that `--at` names, or the next level above the agents' cluster.
pub async fn run(mut app: App, global: Global) -> Result<(), Failure> {
    if global.at.is_none() {
        (_, app) = app.above(global, App::new).await?;
    }
    let answer = app.client.sites().await?;
    Ok(app.out.show(&json::Sites::from(&answer), |paint| text::sites::sites(&answer, paint))?)
}
