//! Fence devices as TOML: the tables `fencing`, `fencing_levels` and `fencing_options`.

use quorate::v1;

use super::form::{Device, FencingOptions, File};
use super::parse_error::parse;
use super::table::{Convert, span};

/// Adds the tables of a file to a configuration.
pub(super) fn add(config: &mut Option<v1::FencingConfig>, source: &str, text: &str) -> Result<(), String> {
    let File { fencing, fencing_levels, fencing_options, .. } = parse(source, text)?;
    if fencing.is_none() && fencing_levels.is_empty() && fencing_options.is_none() {
        return Ok(());
    }
    let config = config.get_or_insert_default();
    for (name, device) in fencing.unwrap_or_default() {
        config.devices.push(device.into_message(v1::FenceDevice { name, ..<_>::default() })?);
    }
    for (node_name, levels) in fencing_levels {
        config.levels.push(v1::NodeFenceLevels {
            node_name,
            levels: levels.into_iter().map(|devices| v1::FenceLevel { devices }).collect(),
        });
    }
    let delay: Option<prost_types::Duration> = fencing_options.and_then(|options| options.delay).into_field()?;
    match delay {
        Some(delay) if config.delay.replace(delay).is_some() => {
            Err(format!("{source}: another file sets fencing_options.delay too"))
        }
        _ => Ok(()),
    }
}

/// Returns a configuration in the form of a file.
pub fn to_file(config: v1::FencingConfig) -> Result<impl serde::Serialize, String> {
    let device = |device: v1::FenceDevice| Device::from_message(&device).map(|table| (device.name, table));
    let levels =
        |node: v1::NodeFenceLevels| (node.node_name, node.levels.into_iter().map(|level| level.devices).collect());
    Ok(File {
        fencing: Some(config.devices.into_iter().map(device).collect::<Result<_, String>>()?),
        fencing_levels: config.levels.into_iter().map(levels).collect(),
        fencing_options: span(config.delay)?.map(|delay| FencingOptions { delay: Some(delay) }),
        ..File::default()
    })
}
