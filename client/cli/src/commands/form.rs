//! `quorate form`: forms a new cluster.

use quorate::v1;
use serde_json::json;

use crate::app::App;
use crate::failure::Failure;
use crate::formatting::escape;

pub async fn run(mut app: App) -> Result<(), Failure> {
    let v1::FormClusterResponse { cluster_uid, existed, .. } = app.client.form_cluster().await?;
    let text = if existed { "Nothing to do: the cluster exists" } else { "The cluster is formed" };
    app.report(
        &json!({ "cluster_uid": cluster_uid, "existed": existed }),
        &escape(&format!("{text}, with the uid {cluster_uid}")),
    )
}
