//! Checks the operator's labels for this node.

use std::collections::BTreeMap;

use super::origin::{ConfigError, Origins};

/// Maximum bytes of a label's key.
const MAX_KEY: usize = 63;
/// Maximum bytes of a label's value.
const MAX_VALUE: usize = 128;

/// Checks the labels.
pub(super) fn check(
    labels: BTreeMap<String, String>,
    origins: &Origins,
) -> Result<BTreeMap<String, String>, ConfigError> {
    let most = quorate_core::settings::MAX_LABELS;
    if labels.len() > most {
        return Err(origins.error("labels", format!("{} labels", labels.len()), format!("allowed are at most {most}")));
    }
    let plain = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.' | b'/');
    for (key, value) in &labels {
        if key.is_empty() || key.len() > MAX_KEY || !key.bytes().all(plain) {
            let rule = format!("a key has 1 to {MAX_KEY} characters of a-z, A-Z, 0-9, '-', '_', '.' and '/'");
            return Err(origins.error("labels", key, rule));
        }
        if value.len() > MAX_VALUE {
            return Err(origins.error(&format!("labels.{key}"), value, format!("allowed are {MAX_VALUE} bytes")));
        }
    }
    Ok(labels)
}
