//! The parts of a configuration that tie an agent to its data folder and its machine.

use std::{
    net::{SocketAddr, TcpListener},
    path::PathBuf,
};

use quorate_agent_config::Config;
use serde::{Deserialize, Serialize};

/// The names, the data folder and the addresses of an agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setup {
    cluster: String,
    node_name: String,
    data_dir: PathBuf,
    /// The addresses on which the agent must be able to listen in order to start.
    listens: Vec<SocketAddr>,
}

impl From<&Config> for Setup {
    fn from(config: &Config) -> Self {
        Self {
            cluster: config.cluster.clone(),
            node_name: config.node_name.to_string(),
            data_dir: config.data_dir.clone(),
            listens: config.networks.iter().map(|network| network.listen).chain([config.api_listen]).collect(),
        }
    }
}

impl Setup {
    /// Returns the reason why an agent with this setup could not take the place of the `running` one.
    pub(super) fn incompatibility(&self, running: &Self) -> Option<String> {
        let folder = |setup: &Self| setup.data_dir.canonicalize().ok();
        let changes = [
            ("cluster", self.cluster != running.cluster),
            ("node_name", self.node_name != running.node_name),
            ("data_dir", folder(self) != folder(running)),
        ];
        if let Some((key, _)) = changes.iter().find(|(_, has_changed)| *has_changed) {
            return Some(format!(
                "{key} has changed, so it would not return as the same node: stop it, and start it by hand"
            ));
        }
        self.listens.iter().filter(|address| !running.listens.contains(address)).find_map(|address| {
            // The running agent frees its own ports.
            let is_own = running.listens.iter().any(|own| own.port() == address.port());
            let error = TcpListener::bind((address.ip(), if is_own { 0 } else { address.port() })).err()?;
            Some(format!("it cannot listen on {address}: {error}"))
        })
    }
}
