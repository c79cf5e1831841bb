//! `quorate sites`: lists the sites of a cluster of clusters.

use crate::app::App;
use crate::args::GlobalArgs;
use crate::failure::Failure;
use crate::{json, text};

/// Queries the cluster of clusters that `--at` names, or the next level above the agents' cluster.
pub async fn run(mut app: App, global: GlobalArgs) -> Result<(), Failure> {
    if global.at.is_none() {
        (_, app) = app.connect_above(global, App::new).await?;
    }
    let response = app.client.sites().await?;
    Ok(app.out.show(&json::Sites::from(&response), |paint| text::sites::sites(&response, paint))?)
}
