//! The folder through which resource agents find the stand-ins for Pacemaker's commands: links to this program.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

/// The location of the stand-ins, and what they need to reach the agent.
#[derive(Clone, Default, Debug)]
pub struct StandIns {
    /// The folder with the links.
    pub folder: PathBuf,
    /// The names of the commands.
    pub commands: &'static [&'static str],
    /// The installed program. Links cannot name the running one, which may end before its services.
    pub program: PathBuf,
    /// The paths at which the agent's Unix socket may be.
    pub sockets: Vec<PathBuf>,
}

impl StandIns {
    /// Creates the links that are missing or outdated.
    pub(crate) fn install(&self) {
        let result = fs::create_dir_all(&self.folder)
            .and_then(|()| self.commands.iter().try_for_each(|name| link(&self.program, &self.folder.join(name))));
        if let Err(error) = result {
            tracing::error!(folder = %self.folder.display(), "cannot create the stand-ins for Pacemaker's commands: {error}");
        }
    }
}

/// Creates or replaces a link in one step, since a resource agent may be using it.
fn link(target: &Path, path: &Path) -> io::Result<()> {
    if fs::read_link(path).is_ok_and(|known| known == target) {
        return Ok(());
    }
    let new = path.with_extension("new");
    let _ = fs::remove_file(&new);
    symlink(target, &new).and_then(|()| fs::rename(&new, path))
}
