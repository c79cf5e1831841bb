//! Maps names to those that Quorate accepts.

use std::collections::{BTreeMap, BTreeSet};

const MAX_BYTES: usize = 63;

/// The names that are given out in one namespace.
pub struct Names {
    /// Valid names of the input, which no mapped name may take.
    reserved: BTreeSet<String>,
    used: BTreeSet<String>,
    /// The last number that was appended to each stem.
    numbers: BTreeMap<String, usize>,
}

impl Names {
    pub fn new<'a>(originals: impl Iterator<Item = &'a str>) -> Self {
        let reserved = originals.filter(|name| normalize(name) == *name).map(str::to_owned).collect();
        Self { reserved, used: BTreeSet::new(), numbers: BTreeMap::new() }
    }

    /// Returns a valid name that was not returned before.
    pub fn assign(&mut self, original: &str) -> String {
        let mut name = normalize(original);
        let stem = name[..name.len().min(MAX_BYTES - 8)].to_owned();
        while self.used.contains(&name) || (name != original && self.reserved.contains(&name)) {
            let number = self.numbers.entry(stem.clone()).or_insert(1);
            *number += 1;
            name = format!("{stem}-{number}");
        }
        self.used.insert(name.clone());
        name
    }
}

/// Returns the valid name that is nearest to a text.
pub fn normalize(text: &str) -> String {
    let map = |c: char| if c.is_ascii_alphanumeric() || c == '.' { c.to_ascii_lowercase() } else { '-' };
    let name: String = text.chars().map(map).skip_while(|c| !c.is_ascii_alphanumeric()).take(MAX_BYTES).collect();
    let name = name.trim_end_matches(['-', '.']);
    if name.is_empty() { "unnamed" } else { name }.to_owned()
}

/// Returns whether a text can name a parameter.
pub fn is_parameter(text: &str) -> bool {
    (1..=128).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// Returns whether the name of a parameter suggests that its value is a secret.
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_path = ["script", "file", "path", "dir"].iter().any(|end| name.ends_with(end));
    let parts = ["passw", "passphrase", "pwd", "secret", "token", "credential", "community"];
    let ends = ["pass", "cookie", "apikey", "api_key", "access_key", "auth_key", "hexadecimal_kg"];
    !is_path && (parts.iter().any(|part| name.contains(part)) || ends.iter().any(|end| name.ends_with(end)))
}

/// Returns whether a list of options, such as `user=a,password=b`, has a secret. A path only says where one is.
pub fn has_secret_option(text: &str) -> bool {
    let mut options = text.split([' ', ',', ';', '&']).filter_map(|option| option.split_once('='));
    options.any(|(name, value)| is_secret(name) && !value.starts_with('/'))
}
