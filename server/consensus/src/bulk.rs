//! What a machine keeps on a disk of its own, for it is too much for snapshots.
//!
//! ```text
//!   a snapshot for another node:   pieces() --one after the other--> receive(), take(), finish()
//!   a snapshot here:               settle(), and then the log may forget what it had
//! ```
//!
//! It may be ahead of the snapshots, and then leaves out what comes again from the log.

use std::{io, sync::Arc};

use crate::ids::ClusterUid;

/// What a machine keeps beside its snapshots. All of it may wait for the disk.
pub trait Bulk: Send + Sync {
    /// It belongs to this cluster from now on: what is of another one is removed.
    ///
    /// # Errors
    /// Those of the disk.
    fn begin(&self, cluster: ClusterUid) -> io::Result<()>;

    /// It belongs to this cluster, too, which is formed anew from this node's state.
    ///
    /// # Errors
    /// Those of the disk.
    fn also_of(&self, cluster: ClusterUid) -> io::Result<()>;

    /// Returns the index of the last entry that it has applied. Does not wait.
    fn applied(&self) -> u64;

    /// Returns its size in bytes. Does not wait.
    fn bytes(&self) -> u64;

    /// Checks that the disk has room for missed entries with so many bytes.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`].
    fn admit_backlog(&self, bytes: u64) -> io::Result<()>;

    /// Waits until all that was applied is on the disk.
    ///
    /// # Errors
    /// Those of the disk.
    fn settle(&self) -> io::Result<()>;

    /// Closes it for good: it can be opened again on return, whoever still has this.
    fn close(&self);

    /// Goes on after a failure, from what is on the disk.
    ///
    /// # Errors
    /// Those of the disk.
    fn mend(&self) -> io::Result<()>;

    /// All of it as it is now, in pieces of at most 1 MiB or one entry.
    ///
    /// # Errors
    /// Those of the disk.
    fn pieces(&self) -> io::Result<BulkPieces>;

    /// Begins to take those of another node.
    ///
    /// # Errors
    /// Those of the disk.
    fn receive(&self) -> io::Result<Box<dyn IncomingBulk>>;
}

/// All of it, in pieces.
pub type BulkPieces = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

/// What comes in from another node.
pub trait IncomingBulk: Send {
    /// Takes the next piece.
    ///
    /// # Errors
    /// Those of the disk, and what makes no sense.
    fn take(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Puts it in the place of what there was.
    ///
    /// # Errors
    /// Those of the disk, and when it is not complete.
    fn finish(self: Box<Self>, cluster: ClusterUid) -> io::Result<()>;
}

/// Does work that waits for the disk where it may wait: on the runtime itself when `blocking` is off.
pub(crate) async fn run<T: Send + 'static>(
    blocking: bool,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if blocking { tokio::task::spawn_blocking(work).await? } else { work() }
}

/// Calls something of a machine's bulk, when it has one.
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
