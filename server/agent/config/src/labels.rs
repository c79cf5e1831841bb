//! Checks the operator's labels for this node.

use std::collections::BTreeMap;

use super::origin::{ConfigError, Origins};

/// Maximum bytes of a label's key.
const MAX_KEY_BYTES: usize = 63;
/// Maximum bytes of a label's value.
const MAX_VALUE_BYTES: usize = 128;

/// Checks the labels.
pub(super) fn check(
    labels: BTreeMap<String, String>,
    origins: &Origins,
) -> Result<BTreeMap<String, String>, ConfigError> {
    let max = quorate_core::settings::MAX_LABELS;
    if labels.len() > max {
        return Err(origins.error("labels", format!("{} labels", labels.len()), format!("allowed are at most {max}")));
    }
    let is_allowed = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.' | b'/');
    for (key, value) in &labels {
        if key.is_empty() || key.len() > MAX_KEY_BYTES || !key.bytes().all(is_allowed) {
            let rule = format!("a key has 1 to {MAX_KEY_BYTES} characters of a-z, A-Z, 0-9, '-', '_', '.' and '/'");
            return Err(origins.error("labels", key, rule));
        }
        if value.len() > MAX_VALUE_BYTES {
            return Err(origins.error(&format!("labels.{key}"), value, format!("allowed are {MAX_VALUE_BYTES} bytes")));
        }
    }
    Ok(labels)
}
