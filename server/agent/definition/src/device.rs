//! Converts definitions of fence devices between their API messages and the types that recovery uses.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use prost::Message;
use quorate_core::types::{
    DeviceName, NodeName,
    fencing::{Device, FenceConfig, Level},
};
use quorate_proto::v1;

use super::{
    field_error::{FieldError, duration_or},
    ocf::is_parameter_name,
};

const MAX_DEVICES: usize = 1000;
/// Maximum number of entries in `nodes` of all devices together.
const MAX_NODES: usize = 2000;
const MAX_DEVICE_BYTES: usize = 32 * 1024;
/// Parameters that would change the action, or make a device say "off" without knowing it.
const RESERVED_PARAMETERS: [&str; 5] = ["action", "option", "nodename", "missing_as_off", "missing-as-off"];

/// Reads a configuration. Devices that differ from those in `previous` get this revision.
pub fn config(from: &v1::FencingConfig, previous: &FenceConfig, revision: u64) -> Result<FenceConfig, String> {
    let nodes: usize = from.devices.iter().map(|device| device.nodes.len()).sum();
    if from.devices.len() > MAX_DEVICES || nodes.max(from.levels.len()) > MAX_NODES {
        return Err(format!("at most {MAX_DEVICES} devices are allowed, with {MAX_NODES} nodes together"));
    }
    let delay = duration_or("delay", from.delay.as_ref(), Duration::from_secs(3))
        .ok()
        .filter(|delay| *delay <= Duration::from_secs(3600));
    let mut config = FenceConfig { delay: delay.ok_or("delay: 0 to 1 h are allowed")?, ..FenceConfig::default() };
    for definition in &from.devices {
        check(definition).map_err(|(field, error)| format!("device {:?}: {field}: {error}", definition.name))?;
        let unchanged =
            previous.devices.get(definition.name.as_str()).filter(|previous| message(previous) == *definition);
        let device = unchanged.cloned().map_or_else(|| stored(revision, &definition.encode_to_vec()), Ok)?;
        if config.devices.insert(device.name.clone(), device).is_some() {
            return Err(format!("device {} is defined twice", definition.name));
        }
    }
    for v1::NodeFenceLevels { node_name, levels } in &from.levels {
        let level = |level: &v1::FenceLevel| level.devices.iter().map(|name| DeviceName::new(name)).collect();
        let levels = levels.iter().map(level).collect::<Result<_, _>>().map_err(|error| format!("levels: {error}"))?;
        if config.levels.insert(NodeName::new(node_name).map_err(|error| format!("levels: {error}"))?, levels).is_some()
        {
            return Err(format!("the levels of {node_name} are defined twice"));
        }
    }
    let faults: Vec<_> = config.faults().into_iter().chain(find_shared_plug(&from.devices)).take(10).collect();
    if faults.is_empty() { Ok(config) } else { Err(faults.join("; ")) }
}

/// Returns the message of a configuration.
pub fn config_message(config: &FenceConfig) -> v1::FencingConfig {
    let levels = config
        .levels
        .iter()
        .map(|(node, levels)| v1::NodeFenceLevels { node_name: node.to_string(), levels: level_messages(levels) });
    v1::FencingConfig {
        devices: config.devices.values().map(|device| message(device)).collect(),
        levels: levels.collect(),
        delay: config.delay.try_into().ok().filter(|_| !config.devices.is_empty()),
    }
}

/// Converts the fencing levels of a node to API messages.
pub fn level_messages(levels: &[Level]) -> Vec<v1::FenceLevel> {
    levels.iter().map(|level| v1::FenceLevel { devices: level.iter().map(ToString::to_string).collect() }).collect()
}

/// Reads a device from its stored and transmitted form.
pub fn stored(revision: u64, body: &[u8]) -> Result<Arc<Device>, String> {
    let from = v1::FenceDevice::decode(body).map_err(|error| error.to_string())?;
    let fail = |error: String| format!("device {:?}: {error}", from.name);
    Ok(Arc::new(Device {
        name: DeviceName::new(&from.name).map_err(|error| fail(error.to_string()))?,
        revision,
        nodes: from
            .nodes
            .iter()
            .map(|node| NodeName::new(node))
            .collect::<Result<_, _>>()
            .map_err(|error| fail(error.to_string()))?,
        is_watchdog: !from.watchdog.is_empty(),
        power_on: from.power_on.unwrap_or(true),
        timeout: timeout(&from).map_err(|(_, error)| fail(error))?,
        body: body.into(),
    }))
}

/// Returns the definition that a device was read from.
pub fn message(device: &Device) -> v1::FenceDevice {
    v1::FenceDevice::decode(&*device.body).unwrap_or_default()
}

/// Returns the path of a fence agent.
pub fn program(from: &v1::FenceDevice) -> String {
    if from.agent.starts_with('/') { from.agent.clone() } else { format!("/usr/sbin/{}", from.agent) }
}

/// Returns whether a text can be a value on a fence agent's input, where a line end would begin another parameter.
pub fn is_one_line(text: &str) -> bool {
    !text.contains(['\n', '\r', '\0'])
}

fn timeout(from: &v1::FenceDevice) -> Result<Duration, FieldError> {
    let timeout = duration_or("timeout", from.timeout.as_ref(), Duration::from_secs(60))?;
    let is_allowed = (Duration::from_secs(1)..=Duration::from_secs(600)).contains(&timeout);
    if is_allowed { Ok(timeout) } else { Err(("timeout", "1 s to 10 min are allowed".into())) }
}

fn check(from: &v1::FenceDevice) -> Result<(), FieldError> {
    let v1::FenceDevice { name, nodes, agent, parameters, secrets, plugs, watchdog, .. } = from;
    let bare =
        v1::FenceDevice { name: name.clone(), nodes: nodes.clone(), watchdog: watchdog.clone(), ..<_>::default() };
    let keys = || parameters.keys().chain(secrets.keys());
    let is_agent = agent.starts_with('/') || agent.starts_with("fence_") && is_parameter_name(agent);
    let needs_plugs = watchdog.is_empty() && nodes.len() > 1 || !plugs.is_empty();
    let (limit, delay) = (timeout(from)?, parameters.get("delay").and_then(|seconds| seconds.trim().parse().ok()));
    let rules = [
        (delay.map(Duration::from_secs) >= Some(limit), "timeout", "it must be longer than the parameter delay"),
        (from.encoded_len() > MAX_DEVICE_BYTES, "definition", "at most 32 KiB are allowed"),
        (nodes.is_empty(), "nodes", "name at least one node"),
        (
            watchdog.is_empty() && !is_agent,
            "agent",
            "name a fence agent such as \"fence_ipmilan\" or its absolute path, or set watchdog",
        ),
        (
            !watchdog.is_empty() && !watchdog.starts_with('/'),
            "watchdog",
            "give an absolute path, such as \"/dev/watchdog\"",
        ),
        (!watchdog.is_empty() && *from != bare, "watchdog", "it takes only nodes; its timeout is that of its driver"),
        (
            needs_plugs && BTreeSet::from_iter(plugs.keys()) != BTreeSet::from_iter(nodes),
            "plugs",
            "give the plug of each of its nodes",
        ),
        (needs_plugs && keys().any(|key| key == "plug" || key == "port"), "parameters", "plugs sets plug and port"),
        (
            !parameters.values().chain(plugs.values()).all(|value| is_one_line(value)),
            "parameters",
            "a value has several lines",
        ),
        (!secrets.values().all(|path| path.starts_with('/')), "secrets", "each needs the absolute path of a file"),
        (secrets.keys().any(|key| parameters.contains_key(key)), "secrets", "a secret also has a plain value"),
    ];
    if let Some((_, field, error)) = rules.into_iter().find(|(is_broken, ..)| *is_broken) {
        return Err((field, error.into()));
    }
    match keys().find(|key| !is_parameter_name(key) || RESERVED_PARAMETERS.contains(&key.as_str())) {
        Some(key) => Err(("parameters", format!("{key:?} is not allowed"))),
        None => Ok(()),
    }
}

/// Finds two nodes with the same fencing call. That call would switch one node off, and count as proof about the other.
fn find_shared_plug(devices: &[v1::FenceDevice]) -> Option<String> {
    let mut calls = BTreeMap::new();
    for device in devices.iter().filter(|device| device.watchdog.is_empty()) {
        let parameters = BTreeMap::from_iter(device.parameters.iter().chain(&device.secrets));
        let plugs: &mut BTreeMap<_, _> = calls.entry((&device.agent, parameters)).or_default();
        for node in &device.nodes {
            if let Some(other) = plugs.insert(device.plugs.get(node), node).filter(|other| *other != node) {
                return Some(format!("{other} and {node} have the same agent, parameters and plug"));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn configurations_that_could_give_false_proof_are_refused() {
        let device = |name: &str, node: &str| v1::FenceDevice {
            name: name.into(),
            nodes: vec![node.into()],
            agent: "fence_ipmilan".into(),
            parameters: [("ip".into(), name.into())].into(),
            ..<_>::default()
        };
        let read = |second| {
            let from = v1::FencingConfig { devices: vec![device("a", "n1"), second], ..<_>::default() };
            config(&from, &<_>::default(), 1)
        };
        let with = |key: &str, value: &str| v1::FenceDevice {
            parameters: [(key.into(), value.into())].into(),
            ..device("b", "n2")
        };
        assert_eq!(read(device("b", "n2")).unwrap().devices.len(), 2);
        for (second, cause) in [
            (device("b", "n1"), "several devices"),
            (with("ip", "a"), "same agent, parameters and plug"),
            (with("action", "reboot"), "not allowed"),
            (with("ip", "b\naction=reboot"), "several lines"),
            (v1::FenceDevice { nodes: vec!["n2".into(), "n3".into()], ..device("b", "n2") }, "plug of each"),
            (v1::FenceDevice { agent: "reboot".into(), ..device("b", "n2") }, "name a fence agent"),
        ] {
            assert!(read(second).unwrap_err().contains(cause), "{cause}");
        }
    }
}
