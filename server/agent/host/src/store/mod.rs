//! The data folder: the identity of this node, and the state that must survive a power loss.
//!
//! One file, `identity.quorate`, holds everything. It is written as a whole to a temporary file, which is made durable
//! and then replaces the old one. A file that is not exactly what this program wrote for this node is refused, with an
//! error that names it. Such a file is never overwritten, since it may be all that is left of an identity. A lock keeps
//! a second agent out.
//!
//! Besides a [`DurableState`], the file records the data that exposes an old copy of other files (D2): the watermark of this
//! node's database, and the starts of the members. All calls block.

mod body;
mod disk;
pub mod error;
mod lock;
pub mod peers;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard},
};

use quorate_atomic_file::frame::{FileFormat, FrameError};
use quorate_consensus::{Position, watermark_in};
use quorate_core::{
    DurableState,
    types::{Boot, ClusterUid, Identity, NodeName},
};
use uuid::Uuid;

pub use self::disk::replace;
use self::{body::IdentityFile, error::StoreError, lock::FolderLock};
use crate::clock::wall;

/// The file that holds everything.
pub const FILE: &str = "identity.quorate";
/// Beginning of the name of a folder with data that the node no longer uses.
pub const SET_ASIDE_PREFIX: &str = "set-aside-";
/// End of the name of such a folder if the cluster has lost changes that are in it.
pub const LOST_WRITES_SUFFIX: &str = "-lost-writes";
/// Maximum number of former members whose last starts are stored.
const MAX_FORMER_MEMBERS: usize = 64;
/// The magic bytes and the format version of the file.
const FORMAT: FileFormat = FileFormat { magic: b"QUORATE\n", version: 1 };

/// The open data folder. The lock is held until this is dropped.
#[derive(Debug)]
pub struct Store {
    dir: PathBuf,
    body: Mutex<IdentityFile>,
    _lock: FolderLock,
}

impl Store {
    /// Opens the folder, makes it when it is missing, and counts this start. All of it is durable on return.
    ///
    /// # Errors
    /// [`StoreError`] when the folder cannot be used. Nothing in it was changed then, unless a write itself failed.
    pub fn open(dir: &Path, cluster: &str, name: &NodeName) -> Result<(Self, Identity, DurableState), StoreError> {
        disk::make_folder(dir)?;
        let lock = FolderLock::acquire(dir)?;
        let mut body = load(dir, cluster, name)?.unwrap_or_else(|| IdentityFile::new(cluster, name, wall().0));
        body.boot_count += 1;
        // Later starts have greater numbers, also when a node has lost its folder and begins with a new one.
        let boot = Boot { count: body.created_millis.saturating_add(body.boot_count), id: Uuid::new_v4().into_bytes() };
        let identity = Identity { name: name.clone(), id: body.node_id, boot };
        let durable = body.durable.clone();
        let store = Self { dir: dir.into(), body: Mutex::new(body), _lock: lock };
        store.save(&store.body())?;
        Ok((store, identity, durable))
    }

    /// Returns the number of starts of an agent on the folder, this time included.
    #[must_use]
    pub fn start_count(&self) -> u64 {
        self.body().boot_count
    }

    /// Returns a position that the database of this node has reached.
    #[must_use]
    pub fn watermark(&self) -> Position {
        self.body().watermark
    }

    /// Returns the last known starts of members.
    #[must_use]
    pub fn known_starts(&self) -> Vec<Identity> {
        self.body().known_starts.clone()
    }

    /// Records the starts of the members of a view. Writes only if one of them is new.
    ///
    /// # Errors
    /// [`StoreError::Io`]. The next write stores them then.
    pub fn record_starts(&self, members: &[Identity]) -> Result<(), StoreError> {
        let mut body = self.body();
        let known: BTreeSet<_> = body.known_starts.iter().map(|start| start.boot).collect();
        if members.iter().all(|member| known.contains(&member.boot)) {
            return Ok(());
        }
        let names: BTreeSet<_> = members.iter().map(|member| &member.name).collect();
        let former = body.known_starts.iter().filter(|start| !names.contains(&start.name)).take(MAX_FORMER_MEMBERS);
        body.known_starts = members.iter().chain(former).cloned().collect();
        self.save(&body)
    }

    /// Replaces the stored state with `durable`. Blocks. Calls from several threads run one after the other.
    ///
    /// # Errors
    /// [`StoreError::Io`]. The old content or the new one is then in the file, never a mixture; which one is unknown.
    pub fn write(&self, durable: &DurableState) -> Result<(), StoreError> {
        let mut body = self.body();
        body.durable.clone_from(durable);
        // A node outside any cluster may lose its database, and begin a new one.
        if let Some(position) = durable.cluster.and_then(|_| watermark_in(&self.dir, body.node_id)) {
            body.watermark = position.max(body.watermark);
        }
        self.save(&body)
    }

    fn body(&self) -> MutexGuard<'_, IdentityFile> {
        crate::lock(&self.body)
    }

    fn save(&self, body: &IdentityFile) -> Result<(), StoreError> {
        disk::exchange(&self.dir, FILE, &FORMAT.pack(&body.encode()))
    }
}

/// Checks that the disk of the folder accepts writes.
///
/// # Errors
/// [`StoreError`], as it would end an agent that starts now.
pub fn check_writable(dir: &Path) -> Result<(), StoreError> {
    let _lock = FolderLock::acquire(dir)?;
    disk::check_writable(dir, FILE)
}

/// Makes the folder if it is missing, and keeps agents out of it until the result is dropped. Counts no start.
///
/// # Errors
/// [`StoreError`] when an agent runs on the folder, or the folder belongs to another node.
pub fn reserve(dir: &Path, cluster: &str, name: &NodeName) -> Result<impl Sized + use<>, StoreError> {
    disk::make_folder(dir)?;
    let lock = FolderLock::acquire(dir)?;
    match load(dir, cluster, name) {
        Err(error @ (StoreError::OtherCluster { .. } | StoreError::OtherNode { .. })) => Err(error),
        _ => Ok(lock),
    }
}

/// Creates a new identity whose starts are newer than `newest`. It only ever joins the cluster of the old identity, if
/// that is known. Returns the folder to which the old identity and its data were moved.
///
/// # Errors
/// [`StoreError`]. Each old file is then in the data folder, or in the set-aside folder.
pub fn renew_identity(dir: &Path, cluster: &str, name: &NodeName, newest: u64) -> Result<PathBuf, StoreError> {
    set_aside(dir, cluster, name, newest, "")
}

/// Renews the identity like [`renew_identity`], because the cluster contradicts its data. The name of the folder says so.
///
/// # Errors
/// Those of [`renew_identity`].
pub fn keep_lost_writes(dir: &Path, cluster: &str, name: &NodeName) -> Result<PathBuf, StoreError> {
    set_aside(dir, cluster, name, 0, LOST_WRITES_SUFFIX)
}

fn set_aside(dir: &Path, cluster: &str, name: &NodeName, newest: u64, suffix: &str) -> Result<PathBuf, StoreError> {
    let _lock = FolderLock::acquire(dir)?;
    let identity = load(dir, cluster, name).ok().flatten().and_then(|body| body.durable.cluster);
    let cluster_uid = identity.or_else(|| quorate_consensus::cluster_in(dir)).or_else(|| cluster_of_values(dir));
    let set_aside = dir.join(format!("{SET_ASIDE_PREFIX}{}{suffix}", wall().0));
    disk::make_folder(&set_aside)?;
    for file in
        [FILE, quorate_consensus::FILE, quorate_consensus::JOURNAL, quorate_consensus::WATERMARK, quorate_values::FILE]
    {
        match fs::rename(dir.join(file), set_aside.join(file)) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            moved => moved.map_err(disk::io_error("set aside", &dir.join(file)))?,
        }
    }
    let mut body = IdentityFile::new(cluster, name, wall().0.max(newest));
    body.durable.cluster = cluster_uid;
    replace(dir, FILE, &FORMAT.pack(&body.encode()))?;
    Ok(set_aside)
}

fn cluster_of_values(dir: &Path) -> Option<ClusterUid> {
    let values = dir.join(quorate_values::FILE).exists().then(|| quorate_values::Store::open(dir, 1 << 20))?;
    values.and_then(|values| values.clusters()).ok()?.pop().map(ClusterUid)
}

/// Returns the error for an invalid file.
fn invalid_file(error: FrameError, path: &Path) -> StoreError {
    let path = path.into();
    match error {
        FrameError::Foreign => StoreError::Foreign { path },
        FrameError::Newer { found, supported: known } => StoreError::Newer { path, found, known },
        FrameError::Damaged(detail) => StoreError::Damaged { path, detail },
    }
}

/// Reads the file. Returns `None` if it does not exist.
fn load(dir: &Path, cluster: &str, name: &NodeName) -> Result<Option<IdentityFile>, StoreError> {
    let path = dir.join(FILE);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(cause) if cause.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(StoreError::Io { action: "read", path, source }),
    };
    let body = FORMAT.unpack(&bytes).map_err(|error| invalid_file(error, &path))?;
    let body = IdentityFile::decode(body).map_err(|detail| StoreError::Damaged { path: path.clone(), detail })?;
    if body.cluster != cluster {
        return Err(StoreError::OtherCluster { path, found: body.cluster, wanted: cluster.into() });
    }
    if body.node_name != *name {
        return Err(StoreError::OtherNode { path, found: body.node_name.to_string(), wanted: name.to_string() });
    }
    Ok(Some(body))
}

#[cfg(test)]
mod tests;
