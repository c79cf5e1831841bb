//! `quorate sites`: lists the sites of a cluster of clusters.

use crate::app::App;
use crate::args::Global;
use crate::failure::Failure;
use crate::{json, text};

/// Queries the cluster of clusters that `--at` names, or the next level above the agents' cluster.
pub async fn run(mut app: App, global: Global) -> Result<(), Failure> {
    if global.at.is_none() {
        let levels = app.client.levels().await?;
        let Some(above) = levels.get(1) else {
            let own = levels.first().map(String::as_str).unwrap_or_default();
            return Err(Failure::Usage(format!(
                "cluster {own} belongs to no cluster of clusters: to join one, add [above] to the agents' configuration"
            )));
        };
        app = App::new(&Global { at: Some(above.clone()), ..global })?;
    }
    let answer = app.client.sites().await?;
    Ok(app.out.show(&json::Sites::from(&answer), |paint| text::sites::sites(&answer, paint))?)
}
