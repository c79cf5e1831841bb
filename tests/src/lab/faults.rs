//! Network faults of a `Lab`, and their repair: unplugged nodes, partitions and impaired wires.

use std::sync::PoisonError;

use super::{
    Lab, bridge,
    impairment::Impairment,
    namespaces::{ip, ip_batch},
    port,
    wire::Wire,
};

impl Lab {
    /// Unplugs a node from a network: all frames from and to the node are silently lost.
    pub fn unplug(&self, network: usize, node: usize) {
        ip(&["-n", &self.bridge_namespace(), "link", "set", &port(network, node), "down"]);
    }

    /// Plugs a node into a network again.
    pub fn plug_in(&self, network: usize, node: usize) {
        ip(&["-n", &self.bridge_namespace(), "link", "set", &port(network, node), "up"]);
    }

    /// Keeps two nodes from reaching each other on a network; each still reaches all others there.
    pub fn block_pair(&self, network: usize, pair: [usize; 2]) {
        self.isolate(network, pair, "on");
    }

    /// Lets two nodes reach each other again on a network.
    pub fn unblock_pair(&self, network: usize, pair: [usize; 2]) {
        self.isolate(network, pair, "off");
    }

    /// Switches the isolation of two bridge ports. Isolated ports reach only the ports that are not isolated.
    fn isolate(&self, network: usize, pair: [usize; 2], switch: &str) {
        let isolate = |node| format!("link set dev {} type bridge_slave isolated {switch}", port(network, node));
        ip_batch(&self.bridge_namespace(), pair.map(isolate));
    }

    /// Unplugs a node from every network.
    pub fn cut_off(&self, node: usize) {
        let unplug = |network| format!("link set {} down", port(network, node));
        ip_batch(&self.bridge_namespace(), (0..self.networks).map(unplug));
    }

    /// Plugs a node into every network again.
    pub fn reconnect(&self, node: usize) {
        let plug_in = |network| format!("link set {} up", port(network, node));
        ip_batch(&self.bridge_namespace(), (0..self.networks).map(plug_in));
    }

    /// Keeps two nodes from reaching each other on every network.
    pub fn block_everywhere(&self, pair: [usize; 2]) {
        (0..self.networks).for_each(|network| self.block_pair(network, pair));
    }

    /// Lets two nodes reach each other again on every network.
    pub fn unblock_everywhere(&self, pair: [usize; 2]) {
        (0..self.networks).for_each(|network| self.unblock_pair(network, pair));
    }

    /// Splits every network: the nodes of each group reach each other and nobody else. Every node is in one group.
    pub fn split(&self, groups: &[&[usize]]) {
        let mut moves = Vec::new();
        for network in 0..self.networks {
            for (index, group) in groups.iter().enumerate().skip(1) {
                let side = side_bridge(network, index);
                self.add_bridge(&side);
                moves.extend(group.iter().map(|&node| attach_command(&port(network, node), &side)));
            }
        }
        ip_batch(&self.bridge_namespace(), moves);
    }

    /// Rejoins every network after a split into `groups` groups.
    pub fn heal(&self, groups: usize) {
        let networks = 0..self.networks;
        let reattach =
            |network| (1..=self.size).map(move |node| attach_command(&port(network, node), &bridge(network)));
        ip_batch(&self.bridge_namespace(), networks.clone().flat_map(reattach));
        networks.for_each(|network| (1..groups).for_each(|index| self.remove_device(&side_bridge(network, index))));
    }

    /// Impairs a node's traffic on a network. The first `Impairment` applies to sent frames, the second to received
    /// frames.
    pub fn impair(&self, network: usize, node: usize, impairments: [Impairment; 2]) {
        self.clear(network, node);
        let [inner, near, far] = ["w", "near", "far"].map(|prefix| format!("{prefix}{network}-{node}"));
        let wire = Wire::start(&self.bridge_namespace(), [near.clone(), far.clone()], impairments);
        self.add_bridge(&inner);
        self.attach(&near, &inner);
        self.attach(&far, &bridge(network));
        self.attach(&port(network, node), &inner);
        self.wires.lock().unwrap_or_else(PoisonError::into_inner).insert((network, node), wire);
    }

    /// Like `impair`, on every network.
    pub fn impair_everywhere(&self, node: usize, impairments: [Impairment; 2]) {
        (0..self.networks).for_each(|network| self.impair(network, node, impairments));
    }

    /// Removes the impairments of a node on a network.
    pub fn clear(&self, network: usize, node: usize) {
        let wire = self.wires.lock().unwrap_or_else(PoisonError::into_inner).remove(&(network, node));
        if wire.is_some() {
            self.attach(&port(network, node), &bridge(network));
            self.remove_device(&format!("w{network}-{node}"));
        }
    }

    /// Like `clear`, on every network.
    pub fn clear_everywhere(&self, node: usize) {
        (0..self.networks).for_each(|network| self.clear(network, node));
    }

    fn attach(&self, device: &str, bridge: &str) {
        ip_batch(&self.bridge_namespace(), [attach_command(device, bridge)]);
    }

    fn remove_device(&self, name: &str) {
        ip(&["-n", &self.bridge_namespace(), "link", "del", name]);
    }
}

/// Returns the `ip` command that attaches a device to a bridge.
fn attach_command(device: &str, bridge: &str) -> String {
    format!("link set {device} master {bridge} up")
}

/// Returns the bridge for one side of a split network. The first side stays on the network's own bridge.
fn side_bridge(network: usize, index: usize) -> String {
    format!("br{network}-{index}")
}
