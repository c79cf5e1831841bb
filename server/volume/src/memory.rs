//! An in-memory page backend for tests and simulations.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use crate::shelf::{Edit, Shelf};

/// A backend in memory, for tests and simulations. Clones have the same values.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    inner: Arc<Mutex<Inner>>,
    /// The generation of this handle. Only the newest may write: see [`take_over`](Self::take_over).
    turn: u64,
}

#[derive(Debug, Default)]
struct Inner {
    values: BTreeMap<String, Arc<[u8]>>,
    turn: u64,
    used: Used,
    /// The number of puts that succeed before all fail, and whether the first failing put is applied nevertheless.
    fuse: Option<(u64, bool)>,
}

/// Counters of the requests to a backend.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Used {
    /// Values that were read.
    pub gets: u64,
    /// Calls of `put`.
    pub puts: u64,
    /// Values that were set or deleted.
    pub edits: u64,
    /// Bytes of all their paths and values.
    pub bytes: u64,
}

impl Memory {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a new handle to the same values. Earlier handles can no longer change them.
    #[must_use]
    pub fn take_over(&self) -> Self {
        let mut inner = self.lock();
        inner.turn += 1;
        Self { inner: self.inner.clone(), turn: inner.turn }
    }

    /// Makes all puts fail after `puts` more. With `is_next_made`, the first failing put is applied nevertheless.
    pub fn break_after(&self, puts: u64, is_next_made: bool) {
        self.lock().fuse = Some((puts, is_next_made));
    }

    /// Ends the injected failures.
    pub fn repair(&self) {
        self.lock().fuse = None;
    }

    /// The number of requests since the last call of this function.
    #[must_use]
    pub fn used(&self) -> Used {
        std::mem::take(&mut self.lock().used)
    }

    /// All values.
    #[must_use]
    pub fn values(&self) -> BTreeMap<String, Arc<[u8]>> {
        self.lock().values.clone()
    }
}

impl Shelf for Memory {
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>> {
        let mut inner = self.lock();
        inner.used.gets += 1;
        Ok(inner.values.get(path).cloned())
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        let inner = self.lock();
        let from = inner.values.range(prefix.to_owned()..).map(|(path, _)| path);
        Ok(from.take_while(|path| path.starts_with(prefix)).cloned().collect())
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let mut inner = self.lock();
        if self.turn != inner.turn {
            return Err(io::Error::other("somebody else has taken over"));
        }
        let is_broken = match &mut inner.fuse {
            Some((0, is_made)) => {
                if !std::mem::take(is_made) {
                    return Err(io::Error::other("the shelf does not answer"));
                }
                true
            }
            Some((left, _)) => {
                *left -= 1;
                false
            }
            None => false,
        };
        inner.used.puts += 1;
        for (path, value) in edits {
            inner.used.edits += 1;
            inner.used.bytes += (path.len() + value.as_ref().map_or(0, |value| value.len())) as u64;
            match value {
                Some(value) => drop(inner.values.insert(path, value)),
                None => drop(inner.values.remove(&path)),
            }
        }
        if is_broken { Err(io::Error::other("whether it was made is unknown")) } else { Ok(()) }
    }
}
