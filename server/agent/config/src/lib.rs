//! The configuration of the agent, parsed once into valid types.
//!
//! Flags take precedence over `QUORATE_*` variables, variables over the TOML file, and the file over the defaults. All four
//! fill one `draft`. `check` turns the draft into a [`Config`], or names the first wrong value, its place and what is allowed.
//! Nothing behind this module checks a setting again, and nothing here opens a socket or a data folder.
//!
//! A setting of `[quorum]`, `[timing]`, `[limits]` or `[coordination]` is one entry in `sections.rs`. Any other setting has its key
//! and flag in `draft.rs`, its field in `model.rs`, and its default and check in `check.rs`.
//!
//! ```text
//!   file --draft--+
//!   env  --args---+--> draft --check--> Config --> Config::settings (core), Config::to_toml (people)
//!   flag --args---+
//! ```

mod above;
mod args;
mod bounds;
mod check;
mod draft;
mod flags;
mod hosts;
mod labels;
mod log_filter;
pub mod memory;
mod model;
mod origin;
mod sections;
mod table;
mod tls;
mod value;

use std::path::{Path, PathBuf};

use clap::ArgMatches;
use quorate_core::types::Features;

pub use self::{
    args::SettingsArgs,
    hosts::is_loopback,
    log_filter::filter,
    model::{
        AccessConfig, ApiTlsConfig, Config, DiscoveryConfig, LogConfig, LogFormat, MulticastConfig, NetworkConfig,
        PeerMode, PeerTlsConfig, PlainPeers, TlsConfig,
    },
    origin::ConfigError,
    sections::{CoordinationConfig, LimitsConfig, QuorumConfig, TimingConfig},
};
use self::{draft::Draft, origin::Origins};

impl Config {
    /// Returns the names of the cluster and of the clusters above it, nearest first.
    #[must_use]
    pub fn levels(&self) -> Vec<String> {
        let levels = std::iter::successors(Some(self), |config| config.above.as_deref());
        levels.map(|config| config.cluster.clone()).collect()
    }

    /// Puts together flags, environment, file and defaults. `matches` is what clap parsed for [`SettingsArgs`].
    ///
    /// # Errors
    /// [`ConfigError`] for the first value that is wrong.
    pub fn load(matches: &ArgMatches) -> Result<Self, ConfigError> {
        Self::load_with_file(matches.get_one::<PathBuf>("config").map(PathBuf::as_path), matches)
    }

    /// Loads the configuration with this file, in place of any file named in `matches`.
    ///
    /// # Errors
    /// [`ConfigError`] for the first value that is wrong.
    pub fn load_with_file(file: Option<&Path>, matches: &ArgMatches) -> Result<Self, ConfigError> {
        let (mut draft, mut origins) = match file {
            Some(path) => draft::read(path)?,
            None => (Draft::default(), Origins::default()),
        };
        args::apply(matches, &mut draft, &mut origins)?;
        check::resolve(draft, &origins)
    }

    /// Takes one file and the defaults, nothing else.
    ///
    /// # Errors
    /// [`ConfigError`] for the first value that is wrong.
    pub fn from_file(path: &Path) -> Result<Self, ConfigError> {
        let (draft, origins) = draft::read(path)?;
        check::resolve(draft, &origins)
    }

    /// Takes TOML text and the defaults, nothing else.
    ///
    /// # Errors
    /// [`ConfigError`] for the first value that is wrong.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let (draft, origins) = draft::parse("configuration", text)?;
        check::resolve(draft, &origins)
    }

    /// Returns the effective configuration as TOML, with all defaults filled in. Parsing it gives the same
    /// configuration.
    #[must_use]
    pub fn to_toml(&self) -> String {
        draft::write(self)
    }

    /// Returns warnings about settings that are allowed but look like mistakes, one sentence each.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        // No error: the name may be left from an upgrade, or be that of a later release from which this agent was downgraded.
        let is_new = |name| Features::from_name(name).is_some_and(|feature| Features::NEW.contains(feature));
        let unknown = self.disabled_features.iter().filter(|name| !is_new(name));
        let unknown = unknown
            .map(|name| format!("disabled_features has {name:?}, which is no new feature of this release: remove it"));
        check::warnings(self).into_iter().chain(unknown).collect()
    }
}

#[cfg(test)]
mod tests;
