//! The Unix socket of the API. Every agent has one, since root always has access through it (A5).

use std::{
    fs::{self, DirBuilder, Permissions},
    io,
    os::unix::{
        fs::{DirBuilderExt, FileTypeExt, PermissionsExt},
        net::UnixStream,
    },
    path::{Path, PathBuf},
};

use quorate_agent_config::Config;
use quorate_agent_host::problems::{Problems, Subject};
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::net::UnixListener;

use super::listeners::BACKLOG;

/// File name of the socket in the data folder.
pub(super) const FILE: &str = "api.sock";

/// Removes the socket when the agent stops.
#[derive(Debug)]
pub(super) struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        // If the removal fails, the next start replaces the socket.
        let _ = fs::remove_file(&self.0);
    }
}

/// Listens at `api.socket` for all users. Without that key, or if that fails, listens in the data folder for root and the
/// agent's own user. The agent also runs without a socket.
pub(super) fn listen(config: &Config, problems: &Problems) -> Option<(UnixListener, SocketFile)> {
    if let Some(path) = &config.api_socket {
        match bind(path, 0o666) {
            Ok(bound) => return Some(bound),
            Err(error) => {
                let text = format!("cannot listen at {} (api.socket): {error}", path.display());
                problems.begin(Subject::Listener, "(socket)", text);
            }
        }
    }
    let path = config.data_dir.join(FILE);
    bind(&path, 0o600)
        .inspect_err(|error| tracing::warn!("cannot listen at {}: {error}; set api.socket", path.display()))
        .ok()
}

fn bind(path: &Path, mode: u32) -> io::Result<(UnixListener, SocketFile)> {
    if let Some(folder) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o755).create(folder)?;
    }
    if fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket()) && UnixStream::connect(path).is_err() {
        fs::remove_file(path)?;
    }
    let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    socket.bind(&SockAddr::unix(path)?)?;
    let file = SocketFile(path.into());
    // No client can connect before the socket listens.
    fs::set_permissions(path, Permissions::from_mode(mode))?;
    socket.listen(BACKLOG)?;
    Ok((UnixListener::from_std(socket.into())?, file))
}
