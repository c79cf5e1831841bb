//! Network faults of a `Lab`, and their repair: unplugged nodes, partitions and impaired wires.

use std::sync::PoisonError;

use super::{
    Lab, bridge,
    namespaces::{ip, ip_at_once},
    port,
    weather::Weather,
    wire::Wire,
};

impl Lab {
    /// Unplugs a node from a network: all frames from and to the node are silently lost.
    pub fn unplug(&self, network: usize, node: usize) {
        ip(&["-n", &self.bridges(), "link", "set", &port(network, node), "down"]);
    }

    /// Plugs a node into a network again.
    pub fn plug_in(&self, network: usize, node: usize) {
        ip(&["-n", &self.bridges(), "link", "set", &port(network, node), "up"]);
    }

    /// Keeps two nodes from reaching each other on a network; each still reaches all others there.
    pub fn part(&self, network: usize, pair: [usize; 2]) {
        self.isolate(network, pair, "on");
    }

    /// Lets two nodes reach each other again on a network.
    pub fn join(&self, network: usize, pair: [usize; 2]) {
        self.isolate(network, pair, "off");
    }

    /// Switches the isolation of two bridge ports. Isolated ports reach only the ports that are not isolated.
    fn isolate(&self, network: usize, pair: [usize; 2], switch: &str) {
        let isolate = |node| format!("link set dev {} type bridge_slave isolated {switch}", port(network, node));
        ip_at_once(&self.bridges(), pair.map(isolate));
    }

    /// Unplugs a node from every network.
    pub fn cut_off(&self, node: usize) {
        let unplug = |network| format!("link set {} down", port(network, node));
        ip_at_once(&self.bridges(), (0..self.networks).map(unplug));
    }

    /// Plugs a node into every network again.
    pub fn reconnect(&self, node: usize) {
        let plug_in = |network| format!("link set {} up", port(network, node));
        ip_at_once(&self.bridges(), (0..self.networks).map(plug_in));
    }

    /// Keeps two nodes from reaching each other on every network.
    pub fn part_everywhere(&self, pair: [usize; 2]) {
        (0..self.networks).for_each(|network| self.part(network, pair));
    }

    /// Lets two nodes reach each other again on every network.
    pub fn join_everywhere(&self, pair: [usize; 2]) {
        (0..self.networks).for_each(|network| self.join(network, pair));
    }

    /// Splits every network: the nodes of each group reach each other and nobody else. Every node is in one group.
    pub fn split(&self, groups: &[&[usize]]) {
        let mut moves = Vec::new();
        for network in 0..self.networks {
            for (index, group) in groups.iter().enumerate().skip(1) {
                let side = side(network, index);
                self.add_bridge(&side);
                moves.extend(group.iter().map(|&node| attached(&port(network, node), &side)));
            }
        }
        ip_at_once(&self.bridges(), moves);
    }

    /// Rejoins every network after a split into `groups` groups.
    pub fn mend(&self, groups: usize) {
        let networks = 0..self.networks;
        let back = |network| (1..=self.size).map(move |node| attached(&port(network, node), &bridge(network)));
        ip_at_once(&self.bridges(), networks.clone().flat_map(back));
        networks.for_each(|network| (1..groups).for_each(|index| self.remove_device(&side(network, index))));
    }

    /// Impairs a node's traffic on a network. The first `Weather` applies to sent frames, the second to received
    /// frames.
    pub fn spoil(&self, network: usize, node: usize, weather: [Weather; 2]) {
        self.clear(network, node);
        let [inner, near, far] = ["w", "near", "far"].map(|what| format!("{what}{network}-{node}"));
        let wire = Wire::start(&self.bridges(), [near.clone(), far.clone()], weather);
        self.add_bridge(&inner);
        self.attach(&near, &inner);
        self.attach(&far, &bridge(network));
        self.attach(&port(network, node), &inner);
        self.wires.lock().unwrap_or_else(PoisonError::into_inner).insert((network, node), wire);
    }

    /// Like `spoil`, on every network.
    pub fn spoil_everywhere(&self, node: usize, weather: [Weather; 2]) {
        (0..self.networks).for_each(|network| self.spoil(network, node, weather));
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
        ip_at_once(&self.bridges(), [attached(device, bridge)]);
    }

    fn remove_device(&self, name: &str) {
        ip(&["-n", &self.bridges(), "link", "del", name]);
    }
}

/// Returns the `ip` command that attaches a device to a bridge.
fn attached(device: &str, bridge: &str) -> String {
    format!("link set {device} master {bridge} up")
}

/// Returns the bridge for one side of a split network. The first side stays on the network's own bridge.
fn side(network: usize, index: usize) -> String {
    format!("br{network}-{index}")
}
