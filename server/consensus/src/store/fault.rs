//! Internal errors of the store, and their conversion for a file that is being opened or is in use.

use std::{io, path::Path};

use quorate_core::types::NodeId;
use redb::Error as Redb;

use super::format::JOURNAL_FORMAT;
use crate::error::OpenError;

/// An internal error of the store.
#[derive(Debug)]
pub(crate) enum StoreError {
    /// An error of the database or of the file system.
    Redb(Redb),
    /// A value differs from what was written, or is impossible.
    Damaged(String),
    /// A later version wrote the file.
    Newer(u32),
    /// The file belongs to this other node.
    OtherNode(NodeId),
    /// The file was closed.
    Closed,
}

impl StoreError {
    /// Converts the error for a file that was being opened, before anything in it was changed.
    pub(super) fn into_open_error(self, path: &Path, me: NodeId) -> OpenError {
        let path = path.into();
        let damaged = |path, reason: String| OpenError::Damaged { path, reason };
        match self {
            Self::Newer(version) => OpenError::Newer { path, version, known: JOURNAL_FORMAT },
            Self::OtherNode(found) => OpenError::OtherNode { path, found, expected: me },
            Self::Damaged(reason) => damaged(path, reason),
            Self::Closed => damaged(path, "it was closed while it was read".into()),
            Self::Redb(Redb::DatabaseAlreadyOpen | Redb::LockProtocolMismatch) => OpenError::Locked { path },
            // A file that ends too early, or that is no database.
            Self::Redb(Redb::Io(source)) => match source.kind() {
                io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData => damaged(path, source.to_string()),
                _ => OpenError::Io { action: "open", path, source },
            },
            Self::Redb(error @ Redb::PreviousIo) => {
                OpenError::Io { action: "open", path, source: io::Error::other(error.to_string()) }
            }
            Self::Redb(other) => damaged(path, other.to_string()),
        }
    }

    /// Converts the error for a file in use.
    pub(crate) fn into_io_error(self, action: &str, path: &Path) -> io::Error {
        let path = path.display();
        match self {
            Self::Redb(Redb::Io(error)) => io::Error::new(error.kind(), format!("cannot {action} {path}: {error}")),
            Self::Redb(error) => io::Error::other(format!("cannot {action} {path}: {error}")),
            Self::Damaged(reason) => {
                io::Error::new(io::ErrorKind::InvalidData, format!("{path} is damaged ({reason})"))
            }
            Self::Closed => io::Error::new(io::ErrorKind::NotConnected, format!("{path} was closed")),
            Self::Newer(_) | Self::OtherNode(_) => io::Error::other(format!("cannot {action} {path}: {self:?}")),
        }
    }
}

impl<E: Into<Redb>> From<E> for StoreError {
    fn from(error: E) -> Self {
        Self::Redb(error.into())
    }
}
