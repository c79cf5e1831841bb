//! Reloads a value, such as a TLS configuration, when its files change.

use std::{
    fmt, fs,
    os::unix::fs::MetadataExt,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use crate::FileError;

/// Pause before unusable files are read again. A certificate may become valid meanwhile.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

type Load<T> = dyn Fn() -> Result<T, FileError> + Send + Sync;

/// A value that is loaded from files. Callers fetch it for each use, and it is reloaded if a file has changed. While
/// the new files are unusable (half written, or only one of two in place), the last valid value stays, with a warning
/// for each state of the files. Clones share the value.
pub struct Renewed<T> {
    files: Arc<[PathBuf]>,
    load: Arc<Load<T>>,
    state: Arc<Mutex<State<T>>>,
}

struct State<T> {
    stamps: Vec<FileStamp>,
    /// The time of the last read.
    read_at: Instant,
    value: T,
    /// The error of the files in their last seen state.
    fault: Option<FileError>,
}

/// Identifies the state of a file: device, inode, size and change time; none if the file is missing.
type FileStamp = Option<(u64, u64, u64, i64, i64)>;

impl<T: Clone> Renewed<T> {
    /// Loads the value for the first time. `load` reads `files`.
    ///
    /// # Errors
    /// Returns the error of `load`.
    pub fn new(
        files: impl IntoIterator<Item = PathBuf>,
        load: impl Fn() -> Result<T, FileError> + Send + Sync + 'static,
    ) -> Result<Self, FileError> {
        let files: Arc<[_]> = files.into_iter().collect();
        // The stamps are taken before the read, so that a change in between is detected next time.
        let seen = stamps(&files);
        let value = load()?;
        Ok(Self {
            files,
            load: Arc::new(load),
            state: Arc::new(Mutex::new(State { stamps: seen, read_at: Instant::now(), value, fault: None })),
        })
    }

    /// Returns the value from the current files, or the last valid value.
    #[must_use]
    pub fn current(&self) -> T {
        self.look().0
    }

    /// Returns the value, and the error of the current files if they are unusable.
    #[must_use]
    pub fn look(&self) -> (T, Option<FileError>) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let current_stamps = stamps(&self.files);
        let has_changed = current_stamps != state.stamps;
        if has_changed || state.fault.is_some() && state.read_at.elapsed() >= RETRY_INTERVAL {
            (state.stamps, state.read_at) = (current_stamps, Instant::now());
            match (self.load)() {
                Ok(value) => {
                    tracing::info!(files = ?self.files, "certificate files have changed: new connections use them");
                    (state.value, state.fault) = (value, None);
                }
                Err(why) => {
                    if has_changed {
                        tracing::warn!(%why, "certificate files have changed and cannot be used: the last good ones stay");
                    }
                    state.fault = Some(why);
                }
            }
        }
        (state.value.clone(), state.fault.clone())
    }
}

fn stamps(files: &[PathBuf]) -> Vec<FileStamp> {
    let stamp = |file: &PathBuf| {
        let metadata = fs::metadata(file).ok()?;
        Some((metadata.dev(), metadata.ino(), metadata.size(), metadata.ctime(), metadata.ctime_nsec()))
    };
    files.iter().map(stamp).collect()
}

impl<T> Clone for Renewed<T> {
    fn clone(&self) -> Self {
        Self { files: self.files.clone(), load: self.load.clone(), state: self.state.clone() }
    }
}

impl<T> fmt::Debug for Renewed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewed").field("files", &self.files).finish_non_exhaustive()
    }
}
