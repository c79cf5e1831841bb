//! Measures time as agents experience it: by the number of frames that they receive from each other.

use std::collections::BTreeMap;

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{
    agent::Agent,
    cluster::Cluster,
    wait::{MAX_WAIT, wait_for},
};

/// Waits until each of these agents has received `frames` more frames for each of the others. In an idle cluster nearly
/// all frames are heartbeats, by default ten per second and channel. So on two networks, sixty frames take about three
/// times the silence after which a channel counts as down.
///
/// # Panics
/// When the frames do not arrive within the general timeout: then the agents have lost each other.
pub async fn wait_for_frames(cluster: &Cluster, names: &[&str], frames: u64) {
    let mut targets = BTreeMap::new();
    for name in names {
        let others = u64::try_from(names.len() - 1).unwrap_or(u64::MAX);
        targets.insert(*name, frames_received(cluster.agent(name)).await.expect("metrics") + frames * others);
    }
    for (name, target) in targets {
        wait_for(format!("{name} to receive {target} frames"), MAX_WAIT, async || {
            match frames_received(cluster.agent(name)).await {
                Ok(count) if count >= target => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
    }
}

/// How many frames the agent has received from all peers since its start.
async fn frames_received(agent: &Agent) -> Result<u64, String> {
    let text = metrics(agent).await.map_err(|error| error.to_string())?;
    let line = text.lines().find_map(|line| line.strip_prefix("quorate_frames_received_total "));
    line.and_then(|count| count.trim().parse().ok()).ok_or(text)
}

/// Returns the agent's Prometheus metrics.
///
/// # Errors
/// When the agent cannot be reached.
pub async fn metrics(agent: &Agent) -> std::io::Result<String> {
    get(agent, "/metrics").await
}

/// Returns the whole response of an agent's HTTP port.
pub(crate) async fn get(agent: &Agent, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(agent.http()).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", agent.http());
    stream.write_all(request.as_bytes()).await?;
    let mut text = String::new();
    stream.read_to_string(&mut text).await?;
    Ok(text)
}
