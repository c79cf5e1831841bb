//! Configuration errors, and the origin of each value, so that an error can name its file line, variable or flag.

use std::{collections::BTreeMap, path::PathBuf};

use toml::de::{DeTable, DeValue};

/// A configuration that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read the configuration file {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The file is longer than any configuration.
    #[error("{}: it has more than {limit} bytes; is it a configuration file?", path.display())]
    TooLong {
        /// The file.
        path: PathBuf,
        /// Maximum bytes of a file.
        limit: usize,
    },
    /// The file is not text.
    #[error("{}:{}: {}", path.display(), error.line, error.fault)]
    NotText {
        /// The file.
        path: PathBuf,
        /// The line and the cause.
        error: quorate_text::Error,
    },
    /// The file is not TOML, or has an unknown key or a value of the wrong form.
    #[error("{file}: {message}")]
    Syntax {
        /// The file.
        file: String,
        /// Line, column and what is wrong.
        message: String,
    },
    /// A value is invalid, or conflicts with another.
    #[error("{place}: {key} is {value}; {rule}")]
    Value {
        /// File and line, variable or flag.
        place: String,
        /// The key as in the file, such as `timing.heartbeat`.
        key: String,
        /// The value.
        value: String,
        /// The rule that the value breaks.
        rule: String,
    },
}

/// Remembers where values came from.
#[derive(Clone, Default, Debug)]
pub(super) struct Origins {
    /// Prefix for the keys that are looked up.
    prefix: String,
    file: Option<(String, String)>,
    overrides: BTreeMap<String, String>,
}

impl Origins {
    /// Creates the origins for a file with this name and text.
    pub(super) fn file(name: &str, text: &str) -> Self {
        Self { file: Some((name.into(), text.into())), ..Self::default() }
    }

    /// Returns the origins for the keys below `key`.
    pub(super) fn below(&self, key: &str) -> Self {
        Self { prefix: format!("{}{key}.", self.prefix), ..self.clone() }
    }

    /// Notes that a flag or variable set `key`.
    pub(super) fn record(&mut self, key: &str, origin: &str) {
        self.overrides.insert(key.into(), origin.into());
    }

    /// Makes the error for a value that breaks a rule. An empty value is shown as "empty".
    pub(super) fn error(&self, key: &str, value: impl ToString, rule: impl Into<String>) -> ConfigError {
        let value = value.to_string();
        let value = if value.is_empty() { "empty".into() } else { value };
        ConfigError::Value { place: self.origin(key), key: format!("{}{key}", self.prefix), value, rule: rule.into() }
    }

    /// Returns the flag, the variable, or the line of the file that sets `key`.
    pub(super) fn origin(&self, key: &str) -> String {
        let key = &format!("{}{key}", self.prefix);
        let in_file =
            || self.file.as_ref().and_then(|(name, text)| Some(format!("{name}:{}", line_of_key(text, key)?)));
        self.overrides.get(key).cloned().or_else(in_file).unwrap_or_else(|| "default".into())
    }
}

/// The line that has `key` (such as `network.1.listen`), counted from 1. For a key that a list entry lacks, this is the line
/// of the entry. A key that a section lacks is a default, and has no line.
fn line_of_key(text: &str, key: &str) -> Option<usize> {
    let table = DeTable::parse(text).ok()?;
    let mut offset = None;
    let mut value = &DeValue::Table(table.into_inner());
    for part in key.split('.') {
        let next = match (part.parse::<usize>(), value) {
            (Ok(index), DeValue::Array(list)) => list.get(index),
            (_, DeValue::Table(table)) => table.get(part),
            _ => None,
        };
        let Some(next) = next else {
            offset = offset.filter(|_| key.split('.').any(|part| part == "network"));
            break;
        };
        offset = Some(next.span().start);
        value = next.get_ref();
    }
    offset.map(|offset| text[..offset].bytes().filter(|&byte| byte == b'\n').count() + 1)
}

#[cfg(test)]
mod tests {
    use super::{Origins, line_of_key};

    const TEXT: &str =
        "cluster = \"c\"\n\n[timing]\nheartbeat = \"1s\"\n\n[[network]]\nlisten = \"a\"\n[[network]]\nlisten = \"b\"\n";

    #[test]
    fn a_key_is_found_in_its_line() {
        assert_eq!(line_of_key(TEXT, "cluster"), Some(1));
        assert_eq!(line_of_key(TEXT, "timing.heartbeat"), Some(4));
        assert_eq!(line_of_key(TEXT, "network.1.listen"), Some(9));
        assert_eq!(line_of_key(TEXT, "network.1.name"), Some(8));
        assert_eq!(line_of_key(TEXT, "data_dir"), None);
        assert_eq!(line_of_key(TEXT, "timing.settle_time"), None);
    }

    #[test]
    fn flag_overrides_file_as_origin() {
        let mut origins = Origins::file("q.toml", TEXT);
        assert_eq!(origins.origin("timing.heartbeat"), "q.toml:4");
        origins.record("timing.heartbeat", "--heartbeat");
        assert_eq!(origins.origin("timing.heartbeat"), "--heartbeat");
        assert_eq!(origins.origin("limits.history"), "default");
    }
}
