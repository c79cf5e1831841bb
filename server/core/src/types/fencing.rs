//! Fence devices, as far as recovery needs them. They give *proof* that a lost node runs nothing any more, by switching
//! it off or resetting it. Only the node agent decodes how a device is called.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec,
    vec::Vec,
};

use super::{DeviceName, Duration, NodeName};

/// Maximum number of levels of a node, and of devices in a level.
const MAX_LEVELS: usize = 8;

/// Devices that must all be off for a node to be off.
pub type Level = Vec<DeviceName>;

/// A fence agent (a program that switches power) with its parameters, or a watchdog.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Device {
    /// The name.
    pub name: DeviceName,
    /// Catalog revision of the device's last change.
    pub revision: u64,
    /// The nodes that it fences.
    pub nodes: BTreeSet<NodeName>,
    /// Whether the device is a watchdog in each of these nodes.
    pub is_watchdog: bool,
    /// Whether the device switches a node on again after the proof.
    pub power_on: bool,
    /// Longest duration of one action.
    pub timeout: Duration,
    /// The encoded definition.
    pub body: Arc<[u8]>,
}

/// The fence devices of a cluster.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct FenceConfig {
    /// The devices by name.
    pub devices: BTreeMap<DeviceName, Arc<Device>>,
    /// The levels of nodes, in the order in which they are tried.
    pub levels: BTreeMap<NodeName, Vec<Level>>,
    /// Minimum time that a lost node has to return before a device fences it.
    pub delay: Duration,
}

impl FenceConfig {
    fn devices_of(&self, node: &NodeName, is_watchdog: bool) -> Vec<&Arc<Device>> {
        self.devices
            .values()
            .filter(|device| device.is_watchdog == is_watchdog && device.nodes.contains(node))
            .collect()
    }

    /// Returns the watchdog of a node.
    #[must_use]
    pub fn watchdog(&self, node: &NodeName) -> Option<&Arc<Device>> {
        self.devices_of(node, true).pop()
    }

    /// Returns the levels of a node. A single device is a level by itself.
    #[must_use]
    pub fn levels_of(&self, node: &NodeName) -> Vec<Level> {
        let single = || self.devices_of(node, false).iter().map(|device| vec![device.name.clone()]).collect();
        self.levels.get(node).cloned().unwrap_or_else(single)
    }

    /// Returns all nodes that have a device.
    #[must_use]
    pub fn nodes(&self) -> BTreeSet<&NodeName> {
        self.devices.values().flat_map(|device| &device.nodes).collect()
    }

    /// Returns the contradictions between devices and levels.
    #[must_use]
    pub fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for node in self.nodes() {
            if self.devices_of(node, true).len() > 1 {
                faults.push(format!("{node} has more than one watchdog"));
            }
            // Otherwise, switching off one of two power supplies would count as proof.
            if self.devices_of(node, false).len() > 1 && !self.levels.contains_key(node) {
                faults
                    .push(format!("{node} has several devices: say in its levels which of them must be off together"));
            }
        }
        for (node, levels) in &self.levels {
            if levels.iter().map(Vec::len).chain([levels.len()]).any(|count| !(1..=MAX_LEVELS).contains(&count)) {
                faults.push(format!("{node} needs 1 to {MAX_LEVELS} levels, each with 1 to {MAX_LEVELS} devices"));
                continue;
            }
            let own: BTreeSet<_> = self.devices_of(node, false).into_iter().map(|device| &device.name).collect();
            let named: BTreeSet<_> = levels.iter().flatten().collect();
            faults.extend(
                named
                    .difference(&own)
                    .map(|name| format!("a level of {node} names {name}, which is no fence agent for it")),
            );
            faults.extend(own.difference(&named).map(|name| format!("{name} is in no level of {node}")));
        }
        faults
    }
}

/// The guarantee of a watchdog to reset its node if an instance outlasts its deadline.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct WatchdogTerm {
    /// Revision of the device. The guarantee ends when the device changes.
    pub revision: u64,
    /// Timeout of the hardware.
    pub timeout: Duration,
}

impl WatchdogTerm {
    /// Returns the time until the reset is certain: two timeouts, since the process that feeds the watchdog may pause
    /// for a whole timeout between its check and its write.
    #[must_use]
    pub fn reset_time(self) -> Duration {
        self.timeout.saturating_mul(2)
    }
}
