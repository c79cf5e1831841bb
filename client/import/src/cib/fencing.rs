//! Converts fence devices and the fencing topology.
//!
//! A wrong device gives a false proof. So a level is imported whole or not at all, and a node with levels keeps only the
//! devices of its imported levels.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::primitive::{Primitive, read_parameters};
use super::values::{Role, duration, refuse_value, role};
use super::{Converter, is_listed, refused};
use crate::model::Device;
use crate::names::is_parameter;
use crate::tree::{Element, Mark};

/// Agents that cut no power, or need a daemon that works with Pacemaker.
const UNSUPPORTED_AGENTS: &str = "fence_scsi fence_mpath fence_kdump fence_sbd fence_watchdog fence_compute \
    fence_evacuate fence_legacy fence_heuristics_ping";
/// Beginnings of the names of agents for one machine's management controller, which have no plugs.
const CONTROLLER_AGENTS: [&str; 6] =
    ["fence_ipmi", "fence_ilo", "fence_idrac", "fence_imm", "fence_redfish", "fence_amt"];
/// Maximum number of levels of a node, and of devices in a level.
const MAX_LEVELS: usize = 8;

/// Reads the time limit of a device.
pub fn timeout(value: &str, pair: &Mark) -> Option<Duration> {
    let Some(time) = duration(value) else {
        refuse_value(pair);
        return None;
    };
    pair.change("the timeout of each action of a device, from 1 s to 10 min");
    Some(time.clamp(Duration::from_secs(1), Duration::from_secs(600)))
}

impl<'a> Converter<'a> {
    pub(super) fn read_device(&mut self, from: &Primitive<'a>, name: String) {
        let (agent, stays_off) = (from.read("type").to_owned(), self.properties.fenced_nodes_stay_off);
        if !agent.starts_with("fence_") || !is_parameter(&agent) {
            from.element.refuse("only agents of the package fence-agents work, whose names begin with fence_");
        } else if is_listed(UNSUPPORTED_AGENTS, &agent) {
            from.element.refuse("this agent needs unfencing, SBD or Pacemaker, or cannot confirm that a node is off");
        }
        let mut device = Device { name, agent, stays_off, ..Device::default() };
        for element in from.elements() {
            element.attribute("description").into_iter().for_each(|text| text.change("a device has no description"));
            element.all("operations").for_each(|list| list.change_all("two members check each device every minute"));
        }
        for (name, value, pair) in from.scope.meta.iter() {
            match name {
                "provides" => pair.refuse("there is no unfencing"),
                "target-role" if role(value) == Some(Role::Stopped) => {
                    device.inactive = Some("it has target-role Stopped".to_owned());
                    pair.change("the device is commented out");
                }
                _ => pair.take_unused("no effect: a fence device is not placed or started"),
            }
        }
        self.read_device_parameters(from, &mut device);
        device.timeout = device.timeout.or(self.properties.fence_timeout);
        let is_accepted = from.elements().all(Element::is_all_accepted) && from.scope.meta.fault.is_none();
        let refusal = from.scope.parameters.refusal().or((!is_accepted).then(|| refused(from.element)));
        device.inactive = refusal.or(device.inactive);
        self.devices.insert(&from.element.id, self.cluster.devices.len());
        self.cluster.devices.push(device);
    }

    fn read_device_parameters(&self, from: &Primitive<'a>, to: &mut Device) {
        let all = &from.scope.parameters;
        let mut rest = all.clone();
        for (name, value, pair) in all.iter() {
            match (name, value) {
                ("pcmk_host_list" | "pcmk_host_map", _) => pair.take("nodes and plugs"),
                ("pcmk_host_check", "static-list")
                | ("pcmk_host_argument", "plug" | "port" | "none")
                | ("plug" | "port", "dynamic") => {
                    pair.take("nodes and plugs");
                }
                ("pcmk_reboot_action" | "action", "off" | "reboot") | ("pcmk_off_action", "off") => {
                    to.stays_off |= value == "off" && name != "pcmk_off_action";
                    pair.change("Quorate calls off, status and, with power_on, on");
                }
                ("pcmk_off_timeout" | "pcmk_reboot_timeout", _) => to.timeout = to.timeout.max(timeout(value, pair)),
                ("pcmk_delay_max" | "pcmk_delay_base" | "delay", _) => pair.change("not needed: only one side fences"),
                _ if name.starts_with("pcmk_")
                    && ["_timeout", "_retries", "_limit"].iter().any(|end| name.ends_with(end)) =>
                {
                    pair.change("a device has one timeout, and Quorate repeats failed calls");
                }
                _ if name.starts_with("pcmk_")
                    || is_listed("action option nodename missing_as_off missing-as-off", name) =>
                {
                    pair.refuse("Quorate chooses the action and the target, and needs a real answer");
                }
                _ if value.contains(['\n', '\r']) => pair.refuse("a parameter of a fence agent has one line"),
                _ => continue,
            }
            rest.remove(name);
        }
        read_parameters(&rest, &mut to.parameters);
        if let Err(reason) = self.read_targets(from, to) {
            from.element.refuse(reason);
        }
    }

    /// Finds the nodes of a device, and their plugs.
    fn read_targets(&self, from: &Primitive, to: &mut Device) -> Result<(), &'static str> {
        let get = |name| from.scope.parameters.get(name);
        let hosts = get("pcmk_host_list").unwrap_or_default().split([' ', ',', ';', '\t']);
        let mut targets: BTreeMap<_, _> = hosts.filter(|host| !host.is_empty()).map(|host| (host, None)).collect();
        // An escaped space belongs to its plug. XML cannot contain the character that stands in for it.
        let map = get("pcmk_host_map").unwrap_or_default().replace("\\ ", "\0");
        let entries = Vec::from_iter(map.split([' ', ';', '\t']).map(|entry| entry.replace('\0', " ")));
        for entry in entries.iter().filter(|entry| !entry.is_empty()) {
            // Like Pacemaker, Quorate passes several plugs in one call, which fence agents answer with "off" only if all are.
            let is_valid = |(_, plugs): &(&str, &str)| {
                let has_more_nodes = plugs.contains(',') && plugs.contains([':', '=']);
                !plugs.split(',').any(str::is_empty) && !plugs.contains(['\\', '\n', '\r']) && !has_more_nodes
            };
            let (host, plug) =
                entry.split_once([':', '=']).filter(is_valid).ok_or("pcmk_host_map needs the form n1:1;n2:2,3")?;
            targets.insert(host, Some(plug));
        }
        if targets.is_empty() {
            return Err("a device needs a fixed list of nodes: set pcmk_host_list or pcmk_host_map");
        }
        let is_fixed = |name| get(name).is_some_and(|plug| plug != "dynamic");
        let has_fixed_plug = is_fixed("plug") || is_fixed("port") || get("pcmk_host_argument") == Some("none");
        let is_controller = CONTROLLER_AGENTS.iter().any(|start| to.agent.starts_with(start));
        if (has_fixed_plug || is_controller) && targets.len() > 1 {
            return Err("several nodes would get the same call");
        }
        // Pacemaker ignores the case of names, so a plug must win over another spelling in the list.
        let mut targets = Vec::from_iter(targets);
        targets.sort_by_key(|(_, plug)| plug.is_some());
        for (host, plug) in targets {
            let node = self.node(host).ok_or("the device names a node that is not imported")?;
            let name = self.cluster.nodes[node].original.as_str();
            let plug = plug.or((!is_controller).then_some(name)).filter(|_| !has_fixed_plug);
            to.nodes.insert(node, plug.map(str::to_owned));
        }
        Ok(())
    }

    pub(super) fn read_levels(&mut self, configuration: &'a Element) {
        self.refuse_shared_plugs();
        let mut topology: BTreeMap<usize, BTreeMap<u32, Vec<usize>>> = BTreeMap::new();
        let mut broken = BTreeSet::new();
        for level in configuration.section("fencing-topology") {
            let Some(nodes) = self.level_targets(level) else {
                // Nobody knows which devices must act together now.
                level.refuse("the target must be a node or an attribute");
                self.cluster.devices.iter_mut().for_each(|device| device.inactive = Some(refused(level)));
                continue;
            };
            let index = level.read("index").and_then(|index| index.parse::<u32>().ok());
            let ids = level.read("devices").unwrap_or_default().split(',').take(MAX_LEVELS + 1);
            let devices: Option<Vec<_>> = ids.map(|id| self.devices.get(id.trim()).copied()).collect();
            level.take("fencing_levels");
            for node in nodes {
                let levels = topology.entry(node).or_default().entry(index.unwrap_or(0)).or_default();
                levels.extend(devices.iter().flatten());
                let is_usable = |device: &usize| self.device_fences(*device, node);
                if index.is_none() || devices.is_none() || levels.len() > MAX_LEVELS || !levels.iter().all(is_usable) {
                    level.refuse("a device of the level is not imported for its node, or the level is invalid");
                }
                if !level.is_all_accepted() {
                    levels.clear();
                    broken.insert((node, index.unwrap_or(0)));
                }
            }
        }
        for node in 0..self.cluster.nodes.len() {
            let is_whole = |(index, devices): &(u32, Vec<usize>)| {
                !broken.contains(&(node, *index)) && devices.iter().all(|device| self.device_fences(*device, node))
            };
            let levels = topology
                .remove(&node)
                .map(|levels| levels.into_iter().filter(is_whole).map(|(_, level)| level).collect());
            self.set_levels(node, levels);
        }
        for device in self.cluster.devices.iter_mut().filter(|device| device.nodes.is_empty()) {
            device.inactive.get_or_insert_with(|| "it is in no imported level of its nodes".to_owned());
        }
    }

    fn device_fences(&self, device: usize, node: usize) -> bool {
        let device = &self.cluster.devices[device];
        device.inactive.is_none() && device.nodes.contains_key(&node)
    }

    /// Sets the levels of a node. Without a topology, any one device is enough for Pacemaker.
    fn set_levels(&mut self, node: usize, levels: Option<Vec<Vec<usize>>>) {
        let own: Vec<_> = (0..self.cluster.devices.len()).filter(|device| self.device_fences(*device, node)).collect();
        if levels.is_none() && own.len() < 2 {
            return;
        }
        let mut levels = levels.unwrap_or_else(|| own.iter().map(|device| vec![*device]).collect());
        for device in levels.split_off(levels.len().min(MAX_LEVELS)).into_iter().flatten() {
            self.refuse_device(device, "a node has at most 8 levels, or 8 devices without levels");
        }
        for device in own.into_iter().filter(|device| !levels.iter().flatten().any(|used| used == device)) {
            self.cluster.devices[device].nodes.remove(&node);
        }
        self.cluster.nodes[node].levels = levels;
    }

    fn level_targets(&self, level: &Element) -> Option<Vec<usize>> {
        let nodes = &self.cluster.nodes;
        if level.tag != "fencing-level" || !self.spend(20 * nodes.len()) {
            return None;
        } else if let Some(name) = level.read("target") {
            let node = self.node(name);
            if node.is_none() {
                level.refuse("the level names a node that is not imported");
            }
            return Some(Vec::from_iter(node));
        }
        let (name, value) = (level.read("target-attribute")?, level.read("target-value")?);
        let matches = |node: &usize| nodes[*node].attributes.get(name).is_some_and(|own| own == value);
        Some((0..nodes.len()).filter(matches).collect::<Vec<_>>()).filter(|found| !found.is_empty())
    }

    /// Refuses devices that make the same call for two nodes. That call would prove nothing about one of them.
    fn refuse_shared_plugs(&mut self) {
        let (mut calls, mut shared) = (BTreeMap::new(), BTreeSet::new());
        for (index, device) in self.cluster.devices.iter().enumerate().filter(|(_, device)| device.inactive.is_none()) {
            let plugs: &mut BTreeMap<_, _> = calls.entry((&device.agent, &device.parameters.plain)).or_default();
            for (node, list) in &device.nodes {
                for plug in list.as_deref().unwrap_or_default().split(',') {
                    if let Some((_, other)) = plugs.insert(plug, (node, index)).filter(|(other, _)| *other != node) {
                        shared.extend([index, other]);
                    }
                }
            }
        }
        for index in shared {
            self.refuse_device(index, "several nodes would get the same call");
            self.cluster.devices[index].inactive = Some("several nodes would get the same call".to_owned());
        }
    }

    fn refuse_device(&self, index: usize, reason: &'static str) {
        let id = self.spend(self.devices.len()).then(|| self.devices.iter().find(|(_, own)| **own == index)).flatten();
        id.and_then(|(id, _)| self.elements.get(&("primitive", *id)))
            .into_iter()
            .for_each(|element| element.refuse(reason));
    }
}
