//! Fence devices as TOML: the tables `fencing`, `fencing_levels` and `fencing_options`.

use quorate::v1;

use super::fault::describe;
use super::form::{Device, FencingOptions, File};
use super::message::{span, spans};

/// Adds the tables of a file to a configuration.
pub(super) fn add(config: &mut Option<v1::FencingConfig>, source: &str, text: &str) -> Result<(), String> {
    let File { fencing, fencing_levels, fencing_options, .. } =
        toml::from_str(text).map_err(|why| describe(source, text, &why))?;
    if fencing.is_none() && fencing_levels.is_empty() && fencing_options.is_none() {
        return Ok(());
    }
    let config = config.get_or_insert_default();
    for (name, Device { agent, watchdog, nodes, timeout, power_on, parameters, secrets, plugs }) in
        fencing.unwrap_or_default()
    {
        let [parameters, secrets, plugs] = [parameters, secrets, plugs].map(|map| map.into_iter().collect());
        let timeout = timeout.map(span).transpose()?;
        config.devices.push(v1::FenceDevice {
            name,
            nodes,
            agent,
            parameters,
            secrets,
            plugs,
            timeout,
            power_on,
            watchdog,
        });
    }
    for (node_name, levels) in fencing_levels {
        config.levels.push(v1::NodeFenceLevels {
            node_name,
            levels: levels.into_iter().map(|devices| v1::FenceLevel { devices }).collect(),
        });
    }
    match fencing_options.and_then(|options| options.delay).map(span).transpose()? {
        Some(delay) if config.delay.replace(delay).is_some() => {
            Err(format!("{source}: another file sets fencing_options.delay too"))
        }
        _ => Ok(()),
    }
}

/// Returns a configuration in the form of a file.
pub fn to_file(config: v1::FencingConfig) -> Result<impl serde::Serialize, String> {
    let device = |v1::FenceDevice { name, nodes, agent, parameters, secrets, plugs, timeout, power_on, watchdog }| {
        let [parameters, secrets, plugs] = [parameters, secrets, plugs].map(|map| map.into_iter().collect());
        Ok((
            name,
            Device { agent, watchdog, nodes, timeout: spans(timeout.as_ref())?, power_on, parameters, secrets, plugs },
        ))
    };
    let levels =
        |one: v1::NodeFenceLevels| (one.node_name, one.levels.into_iter().map(|level| level.devices).collect());
    Ok(File {
        fencing: Some(config.devices.into_iter().map(device).collect::<Result<_, String>>()?),
        fencing_levels: config.levels.into_iter().map(levels).collect(),
        fencing_options: spans(config.delay.as_ref())?.map(|delay| FencingOptions { delay: Some(delay) }),
        ..File::default()
    })
}
