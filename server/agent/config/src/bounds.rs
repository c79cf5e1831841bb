//! The core's defaults, and checks of numbers and times against their bounds.

use std::ops::RangeInclusive;

use quorate_core::{
    Settings,
    types::{Boot, Identity, NodeId, NodeName},
};

use super::{
    above::hierarchy_defaults,
    origin::{ConfigError, Origins},
    value::Value,
};

/// The core's defaults for the agent's own cluster (level 0), or for a cluster of clusters.
pub(super) fn defaults(level: u32) -> Settings {
    let name = NodeName::new("n").expect("it is a name");
    let own = Settings::new("", Identity { name, id: NodeId::default(), boot: Boot::default() }, Vec::new());
    if level == 0 { own } else { hierarchy_defaults(own, level) }
}

pub(super) fn within<T: Value + PartialOrd>(
    key: &str,
    value: &T,
    range: RangeInclusive<T>,
    origins: &Origins,
) -> Result<(), ConfigError> {
    if range.contains(value) {
        return Ok(());
    }
    Err(origins.error(key, value.show(), format!("allowed is {} to {}", range.start().show(), range.end().show())))
}

pub(super) fn check_max_entries(key: &str, length: usize, max: usize, origins: &Origins) -> Result<(), ConfigError> {
    if length <= max {
        Ok(())
    } else {
        Err(origins.error(key, format!("{length} entries"), format!("allowed are at most {max}")))
    }
}
