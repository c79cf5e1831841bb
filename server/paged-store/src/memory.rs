//! An in-memory page backend for tests and simulations.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use crate::backend::{Edit, PageBackend};

/// A backend in memory, for tests and simulations. Clones have the same values.
#[derive(Clone, Debug, Default)]
pub struct MemoryBackend {
    inner: Arc<Mutex<Inner>>,
    /// The generation of this handle. Only the newest may write: see [`take_over`](Self::take_over).
    generation: u64,
}

#[derive(Debug, Default)]
struct Inner {
    values: BTreeMap<String, Arc<[u8]>>,
    generation: u64,
    stats: BackendStats,
    /// The number of puts that succeed before all fail, and whether the first failing put is applied nevertheless.
    fault: Option<(u64, bool)>,
}

/// Counters of the requests to a backend.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BackendStats {
    /// Values that were read.
    pub gets: u64,
    /// Calls of `put`.
    pub puts: u64,
    /// Values that were set or deleted.
    pub edits: u64,
    /// Bytes of all their paths and values.
    pub bytes: u64,
}

impl MemoryBackend {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a new handle to the same values. Earlier handles can no longer change them.
    #[must_use]
    pub fn take_over(&self) -> Self {
        let mut inner = self.lock();
        inner.generation += 1;
        Self { inner: self.inner.clone(), generation: inner.generation }
    }

    /// Makes all puts fail after `puts` more. With `is_next_applied`, the first failing put is applied nevertheless.
    pub fn fail_after(&self, puts: u64, is_next_applied: bool) {
        self.lock().fault = Some((puts, is_next_applied));
    }

    /// Ends the injected failures.
    pub fn repair(&self) {
        self.lock().fault = None;
    }

    /// The number of requests since the last call of this function.
    #[must_use]
    pub fn take_stats(&self) -> BackendStats {
        std::mem::take(&mut self.lock().stats)
    }

    /// All values.
    #[must_use]
    pub fn values(&self) -> BTreeMap<String, Arc<[u8]>> {
        self.lock().values.clone()
    }
}

impl PageBackend for MemoryBackend {
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>> {
        let mut inner = self.lock();
        inner.stats.gets += 1;
        Ok(inner.values.get(path).cloned())
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        let inner = self.lock();
        let from = inner.values.range(prefix.to_owned()..).map(|(path, _)| path);
        Ok(from.take_while(|path| path.starts_with(prefix)).cloned().collect())
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let mut inner = self.lock();
        if self.generation != inner.generation {
            return Err(io::Error::other("somebody else has taken over"));
        }
        let is_broken = match &mut inner.fault {
            Some((0, is_applied)) => {
                if !std::mem::take(is_applied) {
                    return Err(io::Error::other("the shelf does not answer"));
                }
                true
            }
            Some((remaining, _)) => {
                *remaining -= 1;
                false
            }
            None => false,
        };
        inner.stats.puts += 1;
        for (path, value) in edits {
            inner.stats.edits += 1;
            inner.stats.bytes += (path.len() + value.as_ref().map_or(0, |value| value.len())) as u64;
            match value {
                Some(value) => drop(inner.values.insert(path, value)),
                None => drop(inner.values.remove(&path)),
            }
        }
        if is_broken { Err(io::Error::other("whether it was made is unknown")) } else { Ok(()) }
    }
}
