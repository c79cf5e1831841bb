//! Reads and checks an export, one value at a time.

use std::collections::HashSet;
use std::io::{self, BufRead, BufReader, Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::v1;
use serde_json::de::IoRead;
use serde_json::{Deserializer, StreamDeserializer};

use super::{FORMAT_VERSION, MAX_VALUE_BYTES, Record};

/// Copies an export in the form that a [`Reader`] takes.
pub fn copy_as_utf8(source: impl Read, copy: impl Write) -> io::Result<()> {
    let mut source = BufReader::new(source);
    if source.fill_buf()?.starts_with(&[0x1f, 0x8b]) {
        return Err(io::Error::other("the file is compressed: unpack it with gunzip"));
    }
    quorate_text::copy(source, copy)
}

/// A reader of an export in UTF-8. Its errors are texts for the user.
pub struct Reader<R: Read> {
    records: StreamDeserializer<'static, IoRead<BufReader<R>>, Record>,
    paths: HashSet<String>,
}

impl<R: Read> Reader<R> {
    pub fn new(source: R) -> Result<Self, String> {
        let mut reader =
            Self { records: Deserializer::from_reader(BufReader::new(source)).into_iter(), paths: HashSet::new() };
        let not_an_export = |reason: &str| format!("this is not a file of `quorate value export`: {reason}");
        match reader.next_record().map_err(|reason| not_an_export(&reason))?.ok_or("the file is empty")? {
            Record { quorate_values: Some(FORMAT_VERSION), path: None, .. } => Ok(reader),
            Record { quorate_values: Some(other), path: None, .. } => {
                Err(format!("the file has format {other}, and this program reads format {FORMAT_VERSION}"))
            }
            _ => Err(not_an_export(r#"the first line must be {"quorate_values":1}"#)),
        }
    }

    /// Returns the next value; none at the end of a complete file.
    pub fn next(&mut self) -> Result<Option<v1::Value>, String> {
        let number = self.paths.len() + 1;
        match self.next_record()?.ok_or(r#"the file is cut short: its last line, {"end":true}, is missing"#)? {
            Record { end: Some(true), count, path: None, .. } => self.finish(count).map(|()| None),
            Record { path: Some(path), value, value_base64, lease_id, .. } => {
                let checked = self.check_path(&path).and_then(|()| decode_value(value, value_base64));
                let value = checked.map_err(|reason| format!("value {number}, \"{path:.80}\": {reason}"))?;
                Ok(Some(v1::Value { path, value, lease_id: lease_id.unwrap_or_default(), ..<_>::default() }))
            }
            _ => Err(format!("value {number} has no path")),
        }
    }

    fn next_record(&mut self) -> Result<Option<Record>, String> {
        self.records.next().transpose().map_err(|error| match error {
            _ if error.is_eof() => format!("the file is cut short at line {}", error.line()),
            _ if error.is_syntax() => format!("invalid JSON: {error}"),
            _ => error.to_string(),
        })
    }

    fn finish(&mut self, count: Option<usize>) -> Result<(), String> {
        let actual = self.paths.len();
        if let Some(count) = count.filter(|count| *count != actual) {
            return Err(format!(
                "the last line counts {count} values, but the file has {actual}; if you edited it, correct or remove \"count\""
            ));
        }
        match self.records.next() {
            Some(_) => Err(r#"the file goes on after {"end":true}"#.to_owned()),
            None => Ok(()),
        }
    }

    /// Checks a path by the agents' rules, so that an invalid path does not stop an import halfway.
    fn check_path(&mut self, path: &str) -> Result<(), String> {
        let is_valid = |segment: &str| (1..=255).contains(&segment.len()) && segment != "." && segment != "..";
        let problem = if path.len() > 1024 || path.contains(char::is_control) || !path.split('/').all(is_valid) {
            "a path has at most 1,024 bytes, in segments of 1 to 255 bytes, without control characters, '.' and '..'"
        } else if path.split('/').next() == Some("_quorate") {
            "paths below _quorate/ are reserved for the cluster"
        } else if !self.paths.insert(path.to_owned()) {
            "the path appears twice"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }
}

fn decode_value(text: Option<String>, base64: Option<String>) -> Result<Vec<u8>, String> {
    let bytes = match (text, base64) {
        (Some(text), None) => text.into_bytes(),
        (None, Some(base64)) => STANDARD.decode(base64).map_err(|error| format!("invalid base64: {error}"))?,
        _ => return Err(r#"give either "value" or "value_base64""#.to_owned()),
    };
    if bytes.len() > MAX_VALUE_BYTES {
        return Err("it has more than 1 MiB, the limit for a value".to_owned());
    }
    Ok(bytes)
}
