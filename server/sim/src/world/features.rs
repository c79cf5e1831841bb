//! Simulated upgrades: hosts with different releases, and the activation of features.

use std::sync::Arc;

use quorate_core::{database::ChangeKind, types::Features};

use super::World;

impl World {
    /// Installs a release with these features on a host that does not run.
    pub fn install_release(&mut self, host: usize, features: Features) {
        if self.hosts[host].node.is_none() {
            Arc::make_mut(&mut self.hosts[host].profile).features = features;
        }
    }

    /// Whether the agent on a host would allow these features to start.
    #[must_use]
    pub fn allows_features(&self, host: usize, features: Features) -> bool {
        let members = self.hosts[host].node.as_ref().map(quorate_core::Node::member_features).unwrap_or_default();
        !members.is_empty() && members.iter().all(|(_, supported)| supported.contains(features))
    }

    /// Makes the cluster use these features. Returns whether a leader could commit that.
    pub fn use_features(&mut self, features: Features) -> bool {
        self.commit_change(|_| Some(ChangeKind::Features(features))).is_some()
    }
}
