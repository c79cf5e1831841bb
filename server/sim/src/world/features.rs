//! Simulated upgrades: hosts with different releases.

use std::sync::Arc;

use quorate_core::types::Features;

use super::World;

impl World {
    /// Installs a release with these features on a host that does not run.
    pub fn install_release(&mut self, host: usize, features: Features) {
        if self.hosts[host].node.is_none() {
            Arc::make_mut(&mut self.hosts[host].profile).features = features;
        }
    }

    /// Whether the agent on a host runs, and knows that the cluster uses these features.
    #[must_use]
    pub fn uses_features(&self, host: usize, features: Features) -> bool {
        self.hosts[host].node.as_ref().is_some_and(|node| node.features_used().contains(features))
    }
}
