//! The tail of the log: entries that are appended but not yet on the disk.
//!
//! The leader sends entries to the others while its own disk still writes them. Entries that arrive meanwhile are
//! queued for the next write. So a write costs one wait for a disk, not two, and the disk is never idle while there
//! is something to write. Entries in the tail are readable, but are reported as written only when they are on the disk.
//!
//! ```text
//!   append --> queued --> one write at a time --> on the disk: the library is notified
//!                ^-----------------------------------+ while there is more
//! ```

use std::{
    collections::BTreeMap,
    io,
    ops::RangeBounds,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use openraft::storage::IOFlushed;
use tokio::sync::watch;

use super::{Disk, journal, table};
use crate::{
    lock::lock,
    raft::{Entry, Types, Vote},
};

/// Maximum number of unwritten bytes before an append has to wait, as when the disk hangs (L1).
pub(super) const MAX_UNWRITTEN_BYTES: usize = if cfg!(test) { 1 << 16 } else { 64 << 20 };

/// Write access to the disk, valid until there is a newer one.
#[derive(Clone)]
pub(crate) struct DiskWriter {
    pub disk: Arc<Disk>,
    era: u64,
    pub(super) tail: Arc<Tail>,
    term: Arc<AtomicU64>,
}

/// The unwritten entries of one writer.
#[derive(Default)]
pub(super) struct Tail {
    state: Mutex<State>,
    /// Whether a write is under way. Receivers also wake between two writes.
    writing: watch::Sender<bool>,
}

#[derive(Default)]
struct State {
    entries: BTreeMap<u64, PendingEntry>,
    /// Bytes of all entries.
    size: usize,
    /// The first entry that no write has taken yet.
    next: u64,
    callbacks: Vec<IOFlushed<Types>>,
}

/// The entries of one write, and their callbacks.
struct Batch {
    entries: Vec<journal::Entry>,
    callbacks: Vec<IOFlushed<Types>>,
}

/// An entry, and its encoding for the file.
struct PendingEntry {
    entry: Entry,
    bytes: Arc<[u8]>,
}

impl Tail {
    pub(super) fn last_index(&self) -> Option<u64> {
        lock(&self.state).entries.keys().next_back().copied()
    }

    /// Returns the unwritten entries of a range, each with its size.
    pub(super) fn entries(&self, range: impl RangeBounds<u64>) -> Vec<(Entry, usize)> {
        let state = lock(&self.state);
        state.entries.range(range).map(|(_, pending)| (pending.entry.clone(), pending.bytes.len())).collect()
    }
}

impl Disk {
    /// Returns a new writer, and invalidates all earlier ones. The library's tasks may outlive their Raft instance, and
    /// must not write into the state of its successor.
    pub(crate) fn new_writer(self: &Arc<Self>) -> DiskWriter {
        let era = self.era.fetch_add(1, Ordering::SeqCst) + 1;
        DiskWriter { disk: self.clone(), era, tail: Arc::default(), term: Arc::default() }
    }
}

impl DiskWriter {
    /// Returns the term of the newest vote. It rises before this node acts under that vote.
    pub(crate) fn term(&self) -> u64 {
        self.term.load(Ordering::SeqCst)
    }

    pub(super) fn record_vote(&self, vote: &Vote) {
        self.term.fetch_max(vote.leader_id.term, Ordering::SeqCst);
    }

    /// Whether work that waits for the disk has threads of its own.
    pub(crate) fn blocking(&self) -> bool {
        self.disk.config.blocking
    }

    /// Runs disk work on a blocking thread, unless that is switched off.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk, u64) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let era = self.era;
        self.disk.run(move |disk| work(disk, era)).await
    }

    /// Appends entries. They are readable on return, and `flushed` is called when they are on the disk.
    pub(super) fn append(&self, entries: Vec<Entry>, flushed: IOFlushed<Types>) -> io::Result<()> {
        let mut state = lock(&self.tail.state);
        for entry in entries {
            let index = entry.log_id.index;
            let bytes: Arc<[u8]> =
                table::encode_entry(index, &entry).map_err(|error| self.disk.record_failure("write", error))?.into();
            if state.entries.is_empty() {
                state.next = index;
            }
            state.size += bytes.len();
            state.entries.insert(index, PendingEntry { entry, bytes });
        }
        state.callbacks.push(flushed);
        if !self.tail.writing.send_replace(true) {
            self.clone().spawn_flush();
        }
        Ok(())
    }

    /// Writes until there is nothing left. After a failure nothing more is written: the disk refuses.
    fn spawn_flush(self) {
        if self.blocking() {
            // One thread does all of it: each change of threads would make a write longer.
            tokio::task::spawn_blocking(move || {
                while let Some(batch) = self.next_batch() {
                    self.write(batch);
                }
            });
        } else {
            tokio::spawn(async move {
                while let Some(batch) = self.next_batch() {
                    self.disk.delay().await;
                    self.write(batch);
                }
            });
        }
    }

    /// Takes the batch for the next write. Returns `None` if there is nothing to write.
    fn next_batch(&self) -> Option<Batch> {
        let mut state = lock(&self.tail.state);
        self.tail.writing.send_replace(!state.callbacks.is_empty());
        if state.callbacks.is_empty() {
            return None;
        }
        let unwritten = state.entries.range(state.next..);
        let entries: Vec<_> = unwritten.map(|(index, pending)| (*index, pending.bytes.clone())).collect();
        state.next = entries.last().map_or(state.next, |(index, _)| index + 1);
        Some(Batch { entries, callbacks: std::mem::take(&mut state.callbacks) })
    }

    /// Writes a batch, and calls its callbacks.
    fn write(&self, Batch { entries, callbacks }: Batch) {
        let written = self.disk.append(self.era, &entries);
        if let (Ok(_), Some((last, _))) = (&written, entries.last()) {
            let mut state = lock(&self.tail.state);
            state.entries = state.entries.split_off(&(last + 1));
            state.size = state.entries.values().map(|pending| pending.bytes.len()).sum();
        }
        for callback in callbacks {
            let result = written.as_ref().map(drop);
            callback.io_completed(result.map_err(|error| io::Error::new(error.kind(), error.to_string())));
        }
        if let Ok(true) = written {
            // If this fails, the next write reports it.
            let _ = self.disk.merge_buffer();
        }
    }

    /// Waits until there is room for more.
    pub(super) async fn wait_for_room(&self) {
        if lock(&self.tail.state).size >= MAX_UNWRITTEN_BYTES {
            self.wait_idle().await;
        }
    }

    /// Waits until the entries up to `index` are on the disk, or their write has failed. Later entries do not prolong the wait.
    pub(crate) async fn wait_flushed(&self, index: u64) {
        let mut writing = self.tail.writing.subscribe();
        let is_pending = || lock(&self.tail.state).entries.range(..=index).next().is_some();
        while *writing.borrow_and_update() && is_pending() {
            // The sender lives as long as this writer.
            let _ = writing.changed().await;
        }
    }

    /// Waits until no write is pending. The caller must keep new entries away, or the wait may never end.
    pub(crate) async fn wait_idle(&self) {
        // The sender lives as long as this writer.
        let _ = self.tail.writing.subscribe().wait_for(|writing| !writing).await;
    }
}
