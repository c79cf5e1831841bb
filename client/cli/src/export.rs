//! File format of `value export` and `value import`: one JSON object per line.
//!
//! ```text
//! {"quorate_values":1,"revision":7}
//! {"path":"app/mode","value":"fast"}
//! {"path":"app/logo","value_base64":"iVBORw=="}
//! {"end":true,"count":2}
//! ```

mod read;
#[cfg(test)]
mod tests;

use std::io::{self, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::v1;
use serde::{Deserialize, Serialize};

pub use self::read::{Reader, copy_as_utf8};

/// Maximum size of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024;
const FORMAT_VERSION: u32 = 1;

/// The first line, a value, or the last line.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a JSON object, as `quorate value export` writes one on each line")]
pub struct Record {
    #[serde(skip_serializing_if = "Option::is_none")]
    quorate_values: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lease_id: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<usize>,
}

impl Record {
    pub fn header(revision: u64) -> Self {
        Self { quorate_values: Some(FORMAT_VERSION), revision: Some(revision), ..Self::default() }
    }

    pub fn value(v1::Value { path, value, lease_id, .. }: v1::Value) -> Self {
        let record = Self { path: Some(path), lease_id: (lease_id != 0).then_some(lease_id), ..Self::default() };
        match std::str::from_utf8(&value) {
            Ok(text) if !text.contains('\0') => Self { value: Some(text.to_owned()), ..record },
            _ => Self { value_base64: Some(STANDARD.encode(value)), ..record },
        }
    }

    pub fn trailer(count: usize) -> Self {
        Self { end: Some(true), count: Some(count), ..Self::default() }
    }

    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        serde_json::to_writer(&mut *out, self)?;
        out.write_all(b"\n")
    }
}
