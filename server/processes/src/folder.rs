//! The folder of an instance: its files and sockets, and how they are written.
//!
//! All users may traverse the folder (a service of another user has to reach `notify_socket.sock`), but only its owner may
//! read the contents. The service's user must be able to traverse the parent folders, too.
//!
//! Nothing here is synced to disk. The files matter only within one boot of the machine: processes recorded in an
//! earlier boot no longer exist. Also, a slow or hanging disk must not block a runner whose service has started, since
//! the runner has to act when the right to run expires. Nor may the disk delay the report that nothing is left of a
//! service. So a power cut may leave a file empty or torn, which must not prevent later starts of the service: see
//! [`Folder::run_record`] and [`Folder::end_record`].

use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use rustix::fs::{FlockOperation, flock};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    atomic_file::{self, write_atomically},
    end::EndRecord,
    launch::RunId,
    moment::Moment,
    process::ProcessId,
    run_record::{RunRecord, boot_id},
    runner_scan::{file_id, find_runners},
    wire::MAX_LAUNCH_BYTES,
};

/// Maximum length of the folder's path. A socket path has 108 bytes including the final zero, and the longest socket
/// name is `/notify.sock`.
const MAX_PATH_BYTES: usize = 95;
/// Maximum number of bytes that are read from a file: somewhat more than a launch.
const MAX_FILE_BYTES: u64 = MAX_LAUNCH_BYTES as u64 + 64 * 1024;
/// A symbolic link to the id of the boot in which the run record was written. A power cut does not tear a link, and it needs no clock.
const BOOT_LINK: &str = "boot";
/// File that lists the run, and the children of its runner that have a session of their own.
const DAEMONS_FILE: &str = "daemons.json";
/// The file that an operator creates after a stop by hand. It ends the attempts of a stop command that keeps failing.
pub const CONFIRMATION_FILE: &str = "stopped";

/// The folder of an instance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn new(path: &Path) -> Self {
        Self(path.to_owned())
    }

    /// Creates the folder, if it does not exist.
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o711).create(path)?;
        let path = path.canonicalize()?;
        if path.as_os_str().len() > MAX_PATH_BYTES {
            let message = format!("{} has more than {MAX_PATH_BYTES} bytes, too many for a socket", path.display());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        fs::set_permissions(&path, Permissions::from_mode(0o711))?;
        Ok(Self(path))
    }

    /// Whether this folder is the working directory of this process. That directory may have been removed and replaced
    /// by another.
    pub(crate) fn is_working_folder(&self) -> bool {
        file_id(Path::new(".")).is_some_and(|own| file_id(&self.0) == Some(own))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn socket(&self) -> PathBuf {
        self.0.join("runner.sock")
    }

    pub(crate) fn notify_socket(&self) -> PathBuf {
        self.0.join("notify.sock")
    }

    pub(crate) fn action_socket(&self) -> PathBuf {
        self.0.join("action.sock")
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    /// Opens the log file for the runner's own errors.
    pub(crate) fn open_error_log(&self) -> io::Result<File> {
        OpenOptions::new().create(true).write(true).truncate(true).mode(0o600).open(self.0.join("runner.log"))
    }

    /// Locks the folder against other runners while the returned file is open. The kernel releases the lock however
    /// this runner ends.
    pub(crate) fn lock(&self) -> io::Result<Option<File>> {
        try_lock(OpenOptions::new().create(true).append(true).mode(0o600).open(self.0.join("lock"))?)
    }

    /// Takes the lock for killing the remains of a runner; none if somebody else has it. It needs no space on the disk.
    pub(crate) fn lock_remains(&self) -> io::Result<Option<File>> {
        try_lock(File::open(&self.0)?)
    }

    /// Reads the run record. An invalid one from an earlier boot counts as none, since its processes no longer exist.
    /// An invalid one from this boot is an error: no runner leaves such a record, and unknown processes may be running.
    pub(crate) fn run_record(&self) -> io::Result<Option<RunRecord>> {
        let error = match self.read("facts.json") {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => error,
            result => return result,
        };
        let is_old = match fs::read_link(self.0.join(BOOT_LINK)) {
            Ok(id) => id != Path::new(&boot_id()?),
            Err(_) => is_of_earlier_boot(&self.0.join("facts.json"))?,
        };
        if is_old { Ok(None) } else { Err(error) }
    }

    /// Returns whether something of the instance may be left. An unreadable folder counts as in use.
    pub(crate) fn is_in_use(&self) -> bool {
        match self.run_record() {
            Ok(Some(record)) => {
                record.is_of_this_boot() && !matches!(self.end_record(), Ok(Some(end)) if end.run == record.run)
            }
            Ok(None) => self.find_runner().is_some(),
            Err(_) => true,
        }
    }

    /// Searches the process table for the runner of this folder.
    pub(crate) fn find_runner(&self) -> Option<RunRecord> {
        let own = std::path::absolute(&self.0).ok()?;
        find_runners(own.parent()?).into_iter().find_map(|(path, record)| (path == own).then_some(record))
    }

    /// Returns whether an operator has confirmed the end of the instance.
    pub(crate) fn has_confirmation(&self) -> bool {
        self.0.join(CONFIRMATION_FILE).exists()
    }

    /// Removes the operator's confirmation, and returns whether it existed.
    pub(crate) fn take_confirmation(&self) -> bool {
        fs::remove_file(self.0.join(CONFIRMATION_FILE)).is_ok()
    }

    pub(crate) fn write_run_record(&self, record: &RunRecord) -> io::Result<()> {
        remove(&self.0.join(BOOT_LINK))?;
        let _ = symlink(&record.boot, self.0.join(BOOT_LINK));
        self.write("facts.json", record)
    }

    pub(crate) fn remove_run_record(&self) -> io::Result<()> {
        remove(&self.0.join("facts.json"))
    }

    /// Writes the run record of a runner again, unless the folder has it or that of another live runner.
    pub(crate) fn repair(&self, record: &RunRecord) -> io::Result<()> {
        if matches!(self.run_record(), Ok(Some(existing)) if existing.run == record.run || existing.has_runner()) {
            return Ok(());
        }
        Self::create(&self.0)?.write_run_record(record)
    }

    pub(crate) fn write_daemons(&self, run: RunId, daemons: &[ProcessId]) -> io::Result<()> {
        self.write(DAEMONS_FILE, &(run, daemons))
    }

    /// Returns the detached children that the runner of a run has recorded.
    pub(crate) fn daemons(&self, run: RunId) -> Vec<ProcessId> {
        let record: Option<(RunId, _)> = self.read(DAEMONS_FILE).ok().flatten();
        record.filter(|(owner, _)| *owner == run).map(|(_, daemons)| daemons).unwrap_or_default()
    }

    /// Reserves disk space for the next files, in case the disk fills up.
    pub(crate) fn reserve_space(&self) {
        atomic_file::reserve_space(&self.0);
    }

    /// Reads the end record. An invalid record counts as none: the caller then searches for remaining processes, and
    /// may find none.
    pub(crate) fn end_record(&self) -> io::Result<Option<EndRecord>> {
        match self.read("end.json") {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
            result => result,
        }
    }

    /// Writes the end record. If that fails, removes the run record instead, since nothing is left of the instance.
    pub(crate) fn write_end_record(&self, end: &EndRecord) -> io::Result<()> {
        self.write("end.json", end).or_else(|_| self.remove_run_record())?;
        self.forget_launch(end);
        Ok(())
    }

    /// Removes the launch of an ended run from its record. It may have secrets, which only a stop needs.
    fn forget_launch(&self, end: &EndRecord) {
        if let Ok(Some(record)) = self.run_record()
            && record.run == end.run
            && record.launch.is_some()
        {
            let _ = self.write("facts.json", &RunRecord { launch: None, ..record });
        }
    }

    /// Writes the end record if it is missing, unless another run has the folder.
    pub(crate) fn restore_end_record(&self, end: &EndRecord) -> io::Result<()> {
        let is_same_run = matches!(self.run_record(), Ok(Some(record)) if record.run == end.run);
        if is_same_run && matches!(self.end_record(), Ok(None)) {
            self.write("end.json", end)?;
            self.forget_launch(end);
        }
        Ok(())
    }

    /// Removes the files of an earlier start, except its log.
    pub(crate) fn clear(&self) -> io::Result<()> {
        ["facts.json", "end.json", "runner.sock", "notify.sock", "action.sock", DAEMONS_FILE, CONFIRMATION_FILE]
            .iter()
            .try_for_each(|name| remove(&self.0.join(name)))
    }

    /// Removes the sockets.
    pub(crate) fn remove_sockets(&self) {
        let _ = remove(&self.socket());
        let _ = remove(&self.notify_socket());
        let _ = remove(&self.action_socket());
    }

    /// Reads a JSON file. Invalid content is [`io::ErrorKind::InvalidData`].
    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let path = self.0.join(name);
        let invalid =
            |problem: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{} {problem}", path.display()));
        match fs::metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
            Ok(metadata) if metadata.len() > MAX_FILE_BYTES => Err(invalid("is too large")),
            Ok(_) => {
                let value = serde_json::from_slice(&fs::read(&path)?);
                value.map(Some).map_err(|error| invalid(&format!("makes no sense: {error}")))
            }
        }
    }

    fn write<T: Serialize>(&self, name: &str, value: &T) -> io::Result<()> {
        write_atomically(&self.0.join(name), &serde_json::to_vec(value)?)
    }
}

/// Whether a file was written before this boot, by the wall clock. If the clock was set back meanwhile, the file seems
/// to be from this boot.
fn is_of_earlier_boot(path: &Path) -> io::Result<bool> {
    let boot = SystemTime::now().checked_sub(Duration::from_nanos(Moment::now().0));
    let modified = fs::metadata(path)?.modified()?;
    Ok(boot.is_some_and(|boot| modified < boot))
}

fn remove(path: &Path) -> io::Result<()> {
    ignore_missing(fs::remove_file(path))
}

/// Treats a file that does not exist as a success.
pub(crate) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the path of a rotated log file; 1 is the newest.
pub(crate) fn rotated_path(log: &Path, number: u32) -> PathBuf {
    let mut name = log.as_os_str().to_owned();
    name.push(format!(".{number}"));
    name.into()
}

fn try_lock(file: File) -> io::Result<Option<File>> {
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(Some(file)),
        Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::end::StopReason;

    #[test]
    fn end_record_round_trips_and_is_cleared() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::create(&root.path().join("a/b")).unwrap();
        assert_eq!(folder.end_record().unwrap(), None);
        let end = EndRecord {
            run: RunId::new(),
            why: StopReason::Stopped,
            exit: None,
            stop: None,
            time: String::new(),
            lines_dropped: 3,
        };
        folder.write_end_record(&end).unwrap();
        assert_eq!(folder.end_record().unwrap(), Some(end));
        folder.clear().unwrap();
        assert_eq!(folder.end_record().unwrap(), None);
    }

    #[test]
    fn files_torn_by_power_cut_count_as_absent() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::create(root.path()).unwrap();
        for torn in ["", "{\"run\":\"", "\0\0\0\0", "{}"] {
            for name in ["facts.json", "end.json"] {
                fs::write(root.path().join(name), torn).unwrap();
            }
            assert_eq!(folder.end_record().unwrap(), None, "{torn:?}");
            let error = folder.run_record().unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "in this boot there is no power cut: {torn:?}");
            let file = File::options().write(true).open(root.path().join("facts.json")).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(1)).unwrap();
            assert_eq!(folder.run_record().unwrap(), None, "{torn:?}");
        }
    }

    #[test]
    fn lock_is_exclusive() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::create(root.path()).unwrap();
        let first = folder.lock().unwrap();
        assert!(first.is_some());
        assert!(folder.lock().unwrap().is_none());
        drop(first);
        assert!(folder.lock().unwrap().is_some());
    }

    #[test]
    fn path_too_long_for_socket_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let error = Folder::create(&root.path().join("x".repeat(100))).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
    }
}
