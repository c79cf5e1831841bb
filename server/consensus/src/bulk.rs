//! Bulk data: the state that a machine stores on its own disk, because it is too large for snapshots.
//!
//! ```text
//!   a snapshot for another node:   pieces() --one after the other--> receive(), write_piece(), finish()
//!   a snapshot here:               sync(), and then the log may purge its entries
//! ```
//!
//! The bulk may be ahead of the snapshots. It then skips the entries that the log replays.

use std::{io, sync::Arc};

use crate::ids::ClusterUid;

/// Data that a machine stores outside its snapshots. The methods may block on the disk.
pub trait Bulk: Send + Sync {
    /// Assigns the bulk to this cluster, and removes data of any other cluster.
    ///
    /// # Errors
    /// Those of the disk.
    fn assign_cluster(&self, cluster: ClusterUid) -> io::Result<()>;

    /// Assigns the bulk also to this cluster, which is formed anew from this node's state.
    ///
    /// # Errors
    /// Those of the disk.
    fn add_cluster(&self, cluster: ClusterUid) -> io::Result<()>;

    /// Returns the index of the last applied entry. Does not wait.
    fn applied_index(&self) -> u64;

    /// Returns the size in bytes. Does not wait.
    fn bytes(&self) -> u64;

    /// Checks that the disk has room for missed entries of this total size.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`].
    fn admit_backlog(&self, bytes: u64) -> io::Result<()>;

    /// Waits until all applied entries are on the disk.
    ///
    /// # Errors
    /// Those of the disk.
    fn sync(&self) -> io::Result<()>;

    /// Closes the bulk for good. On return it can be opened again, even while references to this value remain.
    fn close(&self);

    /// Recovers from a failure, with the state on the disk.
    ///
    /// # Errors
    /// Those of the disk.
    fn reopen(&self) -> io::Result<()>;

    /// Returns the current content, in pieces of at most 1 MiB or one entry.
    ///
    /// # Errors
    /// Those of the disk.
    fn pieces(&self) -> io::Result<BulkPieces>;

    /// Starts to receive the pieces of another node.
    ///
    /// # Errors
    /// Those of the disk.
    fn receive(&self) -> io::Result<Box<dyn IncomingBulk>>;
}

/// The whole content of a bulk, in pieces.
pub type BulkPieces = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

/// A bulk that is being received from another node.
pub trait IncomingBulk: Send {
    /// Stores the next piece.
    ///
    /// # Errors
    /// Those of the disk, and an invalid piece.
    fn write_piece(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Replaces the local bulk with the received one.
    ///
    /// # Errors
    /// Those of the disk, and an incomplete transfer.
    fn finish(self: Box<Self>, cluster: ClusterUid) -> io::Result<()>;
}

/// Runs disk work on a blocking thread, or on the runtime itself if `blocking` is off.
pub(crate) async fn run<T: Send + 'static>(
    blocking: bool,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if blocking { tokio::task::spawn_blocking(work).await? } else { work() }
}

/// Runs `work` on the bulk of a machine, if it has one.
pub(crate) async fn with(
    bulk: &Option<Arc<dyn Bulk>>,
    blocking: bool,
    work: impl FnOnce(&dyn Bulk) -> io::Result<()> + Send + 'static,
) -> io::Result<()> {
    match bulk.clone() {
        Some(bulk) => run(blocking, move || work(&*bulk)).await,
        None => Ok(()),
    }
}
