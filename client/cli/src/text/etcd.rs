//! Text output for the keys of etcd's clients.

use quorate::v1::EtcdKey;

use super::coordination::value as value_text;
use crate::formatting::escape;
use crate::output::Paint;

/// Formats a key. Bytes that are no text appear as `\xNN`.
pub fn name(key: &[u8]) -> String {
    key.utf8_chunks().map(|chunk| format!("{}{}", escape(chunk.valid()), chunk.invalid().escape_ascii())).collect()
}

/// Formats keys, one per line.
pub fn names(keys: &[EtcdKey]) -> String {
    keys.iter().map(|key| name(&key.key) + "\n").collect()
}

/// Formats keys with their values, one per row.
pub fn keys(keys: &[EtcdKey], paint: Paint) -> String {
    let rows = keys.iter().map(|key| {
        let lease = if key.lease_id == 0 { "-".to_owned() } else { format!("{:x}", key.lease_id) };
        [name(&key.key), key.modified_revision.to_string(), lease, key.value.len().to_string(), value_text(&key.value)]
    });
    paint.plain_table(["KEY", "REVISION", "LEASE", "BYTES", "VALUE"], rows)
}
