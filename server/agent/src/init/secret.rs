//! Finds or makes the cluster's secret for `quorated init`, and puts it beside the configuration.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use quorate_agent_host::store;
use quorate_agent_tls::secret;

use crate::{cli::InitArgs, error::AgentError};

/// The name of the file.
const FILE: &str = "secret";

/// The secret of the cluster, and its place on this machine.
pub(super) struct Secret {
    text: String,
    pub(super) path: PathBuf,
    /// Whether this machine has made it.
    pub(super) is_new: bool,
}

/// Returns the place of the secret for this configuration file.
pub(super) fn path(configuration: &Path) -> PathBuf {
    configuration.with_file_name(FILE)
}

impl Secret {
    /// Takes the secret that is given, or else the one at `path`. Only the first machine makes one, so that there is one cluster.
    pub(super) fn find(args: &InitArgs, path: PathBuf, is_first_machine: bool) -> Result<Self, AgentError> {
        let read = match args.secret_file.as_deref() {
            Some(given) if given == Path::new("-") => secret::read_text(io::stdin(), Path::new("standard input")),
            Some(given) => secret::read_file(given),
            None if path.exists() => secret::read_file(&path),
            None if is_first_machine => return Ok(Self { text: secret::generate(), path, is_new: true }),
            None => {
                return Err(AgentError::Setup(format!(
                    "this machine needs the cluster's secret. Run this command on {} first, which makes it. Then copy {} from \
                     there to the same place here, or give the copy with --secret-file",
                    args.machines[0],
                    path.display()
                )));
            }
        };
        Ok(Self { text: read.map_err(|error| AgentError::Setup(error.to_string()))?, path, is_new: false })
    }

    /// Writes the file, which only its owner can read.
    pub(super) fn install(&self) -> Result<(), AgentError> {
        let folder = self.path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let written =
            fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display())).and_then(|()| {
                store::replace(folder, FILE, format!("{}\n", self.text).as_bytes()).map_err(|error| error.to_string())
            });
        written.map_err(AgentError::Setup)
    }
}
