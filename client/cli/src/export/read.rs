//! Reads and checks an export, one value at a time.

use std::collections::HashSet;
use std::io::{BufReader, Read};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate::v1;
use serde_json::de::IoRead;
use serde_json::{Deserializer, StreamDeserializer};

use super::{MAX_VALUE_BYTES, Record, VERSION};

/// A reader of an export in UTF-8. Its errors are texts for the user.
pub struct Reader<R: Read> {
    records: StreamDeserializer<'static, IoRead<BufReader<R>>, Record>,
    paths: HashSet<String>,
}

impl<R: Read> Reader<R> {
    pub fn new(source: R) -> Result<Self, String> {
        let mut reader =
            Self { records: Deserializer::from_reader(BufReader::new(source)).into_iter(), paths: HashSet::new() };
        let foreign = |why: &str| format!("this is not a file of `quorate value export`: {why}");
        match reader.record().map_err(|why| foreign(&why))?.ok_or("the file is empty")? {
            Record { quorate_values: Some(VERSION), path: None, .. } => Ok(reader),
            Record { quorate_values: Some(other), path: None, .. } => {
                Err(format!("the file has format {other}, and this program reads format {VERSION}"))
            }
            _ => Err(foreign(r#"the first line must be {"quorate_values":1}"#)),
        }
    }

    /// Returns the next value; none at the end of a complete file.
    pub fn next(&mut self) -> Result<Option<v1::Value>, String> {
        let number = self.paths.len() + 1;
        match self.record()?.ok_or(r#"the file is cut short: its last line, {"end":true}, is missing"#)? {
            Record { end: Some(true), count, path: None, .. } => self.finish(count).map(|()| None),
            Record { path: Some(path), value, value_base64, lease_id, .. } => {
                let checked = self.check_path(&path).and_then(|()| content(value, value_base64));
                let value = checked.map_err(|why| format!("value {number}, \"{path:.80}\": {why}"))?;
                Ok(Some(v1::Value { path, value, lease_id: lease_id.unwrap_or_default(), ..<_>::default() }))
            }
            _ => Err(format!("value {number} has no path")),
        }
    }

    fn record(&mut self) -> Result<Option<Record>, String> {
        self.records.next().transpose().map_err(|why| match why {
            _ if why.is_eof() => format!("the file is cut short at line {}", why.line()),
            _ if why.is_syntax() => format!("invalid JSON or UTF-8: {why}"),
            _ => why.to_string(),
        })
    }

    fn finish(&mut self, count: Option<usize>) -> Result<(), String> {
        let found = self.paths.len();
        if let Some(count) = count.filter(|count| *count != found) {
            return Err(format!(
                "the last line counts {count} values, but the file has {found}; if you edited it, correct or remove \"count\""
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

fn content(text: Option<String>, base64: Option<String>) -> Result<Vec<u8>, String> {
    let bytes = match (text, base64) {
        (Some(text), None) => text.into_bytes(),
        (None, Some(base64)) => STANDARD.decode(base64).map_err(|why| format!("invalid base64: {why}"))?,
        _ => return Err(r#"give either "value" or "value_base64""#.to_owned()),
    };
    if bytes.len() > MAX_VALUE_BYTES {
        return Err("it has more than 1 MiB, the limit for a value".to_owned());
    }
    Ok(bytes)
}
