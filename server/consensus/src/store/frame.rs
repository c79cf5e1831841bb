//! The frame around every value in the file: a checksum over the value, its table and its key.
//!
//! ```text
//!   0       4
//!   | crc32 | body ...|
//! ```
//!
//! The database has checksums of its own, but verifies them only after a crash. Nor do they detect a value that was put
//! in the wrong place.

const HEADER_BYTES: usize = 4;

/// Adds the checksum to a body that belongs to `key` in `table`.
pub(super) fn pack(table: &str, key: &[u8], body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(&checksum(table, key, body).to_le_bytes());
    bytes.extend_from_slice(body);
    bytes
}

/// Verifies the checksum, and returns the body.
pub(super) fn unpack<'a>(table: &str, key: &[u8], bytes: &'a [u8]) -> Result<&'a [u8], String> {
    let Some((header, body)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return Err(format!("it ends after {} bytes", bytes.len()));
    };
    if u32::from_le_bytes(*header) != checksum(table, key, body) {
        return Err("its checksum does not fit".into());
    }
    Ok(body)
}

fn checksum(table: &str, key: &[u8], body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    for part in [table.as_bytes(), key] {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.update(body);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_or_moved_value_is_detected() {
        let bytes = pack("log", b"7", b"body");
        assert_eq!(unpack("log", b"7", &bytes), Ok(b"body".as_slice()));
        assert!(unpack("log", b"8", &bytes).is_err());
        assert!(unpack("meta", b"7", &bytes).is_err());
        assert!(unpack("log", b"7", &bytes[..3]).is_err());
        for at in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert!(unpack("log", b"7", &bad).is_err(), "byte {at}");
        }
    }
}
