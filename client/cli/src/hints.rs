//! Adds `--at` to the commands that the output suggests for a cluster of clusters, wherever their text comes from.

use std::borrow::Cow;
use std::sync::{LazyLock, OnceLock};

use clap::CommandFactory;

use crate::args::Cli;

const COMMAND_PREFIX: &str = "quorate ";

/// The value of `--at`.
static LEVEL: OnceLock<String> = OnceLock::new();

/// Sets the level that the command is about.
pub fn set_level(level: &str) {
    LEVEL.get_or_init(|| level.to_owned());
}

/// Returns whether the command names a level.
pub fn has_level() -> bool {
    LEVEL.get().is_some()
}

/// Returns a text whose commands name the level of this command.
pub fn qualified(text: &str) -> Cow<'_, str> {
    LEVEL.get().map_or(Cow::Borrowed(text), |level| Cow::Owned(at_level(text, level)))
}

/// Replaces a text with the [`qualified`] one.
pub fn qualify(text: &mut String) {
    *text = qualified(text).into_owned();
}

/// Returns a text whose commands name a level. A command follows a backtick or a colon, or begins a line or a JSON string.
pub fn at_level(text: &str, level: &str) -> String {
    static COMMANDS: LazyLock<Vec<String>> =
        LazyLock::new(|| Cli::command().get_subcommands().map(|command| command.get_name().to_owned()).collect());
    let mut parts = text.split(COMMAND_PREFIX);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let before = result.trim_end_matches(' ');
        let subcommand = part.split(|c: char| !c.is_ascii_lowercase() && c != '-').next().unwrap_or_default();
        let is_command = (before.is_empty() || before.ends_with(['`', ':', '\n', '"']))
            && COMMANDS.iter().any(|name| name == subcommand);
        result += COMMAND_PREFIX;
        if is_command {
            result.extend(["--at ", level, " "]);
        }
        result += part;
    }
    result
}

#[cfg(test)]
mod tests;
