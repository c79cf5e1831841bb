//! Builds one flag with its `QUORATE_*` variable, and copies its value into a key. A flag comes before its variable.

use clap::{Arg, ArgAction, ArgMatches, parser::ValueSource};

use super::{
    origin::{ConfigError, Origins},
    value::{Slot, Text, Value},
};

/// Returns the flag `--ID`, which also reads `QUORATE_ID`. A list may be repeated, or separated by commas.
pub(super) fn flag(id: &'static str, value_name: &'static str, is_list: bool, help: &'static str) -> Arg {
    let flag = Arg::new(id).long(long(id)).env(variable(id)).value_name(value_name).help(help.trim_start());
    if is_list { flag.action(ArgAction::Append).value_delimiter(',') } else { flag }
}

fn long(id: &str) -> String {
    id.replace('_', "-")
}

fn variable(id: &str) -> String {
    format!("QUORATE_{}", id.to_uppercase())
}

/// The type of a key that a flag can set.
pub(super) trait Key: Sized {
    /// Whether the flag takes several values.
    const IS_LIST: bool = true;

    /// Parses the values of the flag.
    fn parse(texts: &[&str], key: &str, origins: &Origins) -> Result<Self, ConfigError>;
}

impl<T: Value> Key for Slot<T> {
    const IS_LIST: bool = false;

    fn parse(texts: &[&str], key: &str, origins: &Origins) -> Result<Self, ConfigError> {
        texts.first().map(|text| parse(text, key, origins).map(Text)).transpose()
    }
}

impl<T: Value> Key for Vec<Text<T>> {
    fn parse(texts: &[&str], key: &str, origins: &Origins) -> Result<Self, ConfigError> {
        Vec::<String>::parse(texts, key, origins)?.iter().map(|text| parse(text, key, origins).map(Text)).collect()
    }
}

impl Key for Vec<String> {
    fn parse(texts: &[&str], _: &str, _: &Origins) -> Result<Self, ConfigError> {
        Ok(texts.iter().map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()).collect())
    }
}

impl Key for Option<Vec<String>> {
    fn parse(texts: &[&str], key: &str, origins: &Origins) -> Result<Self, ConfigError> {
        Vec::<String>::parse(texts, key, origins).map(Some)
    }
}

/// Parses one value of a flag.
pub(super) fn parse<T: Value>(text: &str, key: &str, origins: &Origins) -> Result<T, ConfigError> {
    let text = text.trim();
    T::read(text).map_err(|reason| origins.error(key, text, format!("it must be {}: {reason}", T::WHAT)))
}

/// The flags and variables that are set, and the record of which keys they have overwritten.
pub(super) struct Overrides<'a> {
    pub(super) matches: &'a ArgMatches,
    pub(super) origins: &'a mut Origins,
}

impl<'a> Overrides<'a> {
    /// Returns the values of the flag or variable `id`.
    pub(super) fn values(&self, id: &str) -> Vec<&'a str> {
        self.matches.get_many::<String>(id).into_iter().flatten().map(String::as_str).collect()
    }

    /// Records `id` as the origin of `key`, for error messages.
    pub(super) fn note(&mut self, id: &str, key: &str) {
        let is_variable = self.matches.value_source(id) == Some(ValueSource::EnvVariable);
        self.origins.record(key, &if is_variable { variable(id) } else { format!("--{}", long(id)) });
    }

    /// Overwrites `target` if the flag or variable `id` is set.
    pub(super) fn apply<K: Key>(&mut self, id: &str, key: &str, target: &mut K) -> Result<(), ConfigError> {
        if self.matches.contains_id(id) {
            self.note(id, key);
            *target = K::parse(&self.values(id), key, self.origins)?;
        }
        Ok(())
    }
}
