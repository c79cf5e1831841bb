//! The installed program: the file at the path from which this agent was started. An upgrade replaces that file.

use std::{
    env, fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Stdio,
    sync::OnceLock,
    time::Duration,
};

use quorate_agent_config::Config;
use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_core::{
    types::Features,
    wire::{MAX_VERSION, MIN_VERSION},
};
use serde::{Deserialize, Serialize};
use tokio::{process::Command, time::timeout};

use super::Setup;
use crate::VERSION;

/// How long the installed program may take to describe itself.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of characters that are passed on from the program's error message.
const MAX_ERROR_CHARS: usize = 300;

/// The JSON output of `quorated --describe`. Adjacent releases read it from each other: only add optional fields.
#[derive(Debug, Serialize, Deserialize)]
pub struct Description {
    pub(super) version: String,
    min_protocol_version: u32,
    max_protocol_version: u32,
    features: u64,
    pub(super) setup: Setup,
}

impl Description {
    /// Describes this program with this configuration.
    #[must_use]
    pub fn of(config: &Config) -> Self {
        let (version, features) = (VERSION.to_owned(), config.features().0);
        Self {
            version,
            min_protocol_version: MIN_VERSION,
            max_protocol_version: MAX_VERSION,
            features,
            setup: config.into(),
        }
    }

    /// Returns why the program could not join a cluster of agents like this one that uses these features.
    pub(super) fn incompatibility(&self, cluster: &str, used: Features) -> Option<String> {
        let (version, lacking) = (&self.version, used.without(Features(self.features)));
        if self.min_protocol_version > MAX_VERSION || self.max_protocol_version < MIN_VERSION {
            return Some(format!("{version} and {VERSION} have no common protocol version: go one release at a time"));
        }
        (!lacking.is_empty()).then(|| format!("{cluster} uses {lacking}, which {version} lacks or has disabled"))
    }
}

/// The path of the installed program. Symbolic links are kept, since an upgrade may change their targets.
pub fn path() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| {
        let name = PathBuf::from(env::args_os().next().unwrap_or_default());
        let resolved = if name.components().count() > 1 {
            std::path::absolute(&name).ok()
        } else {
            let folders = env::var_os("PATH").unwrap_or_default();
            env::split_paths(&folders).map(|folder| folder.join(&name)).find(|path| path.is_file())
        };
        resolved.or_else(|| env::current_exe().ok()).unwrap_or(name)
    })
}

/// Whether the file at the path differs from the running executable.
pub(super) fn is_replaced(path: &Path) -> bool {
    let file = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    file(path) != file(Path::new(OWN_PROGRAM))
}

/// Runs the program to check this agent's configuration and to describe itself. The error is one sentence.
pub(super) async fn describe(path: &Path) -> Result<Description, String> {
    let mut command = Command::new(path);
    command.args(env::args_os().skip(1)).arg("--describe").stdin(Stdio::null()).kill_on_drop(true);
    let program = path.display();
    let output = match timeout(DESCRIBE_TIMEOUT, command.output()).await {
        Ok(output) => output.map_err(|cause| format!("{program} cannot be run: {cause}"))?,
        Err(_) => return Err(format!("{program} did not check the configuration within {DESCRIBE_TIMEOUT:?}")),
    };
    if !output.status.success() {
        let (errors, status) = (String::from_utf8_lossy(&output.stderr), output.status.to_string());
        // An error in a file has its place in the first line, and its cause in the last.
        let mut lines = errors.lines().filter(|line| !line.trim().is_empty());
        let (first, last) = (lines.next().unwrap_or(&status), lines.next_back());
        let error: String = last
            .map_or_else(|| first.to_owned(), |last| format!("{first}: {last}"))
            .chars()
            .take(MAX_ERROR_CHARS)
            .collect();
        return Err(format!("{program} would not start: {error}"));
    }
    serde_json::from_slice(&output.stdout).map_err(|_| format!("{program} is no agent of 0.4.0 or later"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_fits_with_a_common_protocol_and_all_features_in_use() {
        let problem = |min_version: u32, used| {
            let text = format!(
                r#"{{"version": "9.0.0", "min_protocol_version": {min_version}, "max_protocol_version": 99, "features": 1, "later": 1,
                    "setup": {{"cluster": "c", "node_name": "n1", "data_dir": "/data", "listens": []}}}}"#
            );
            serde_json::from_str::<Description>(&text).unwrap().incompatibility("the cluster", used).unwrap_or_default()
        };
        assert_eq!(problem(MAX_VERSION, Features::ACCESS_RULES), "");
        assert!(problem(MAX_VERSION, Features::known()).contains("uses tickets"));
        assert!(problem(MAX_VERSION + 1, Features::default()).contains("one release at a time"));
    }
}
