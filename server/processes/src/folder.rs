//! The folder of an instance: its files and sockets, and how they are written.
//!
//! All users may traverse the folder (a service of another user has to reach `notify.sock`), but only its owner may
//! read the contents. The service's user must be able to traverse the parent folders, too.
//!
//! Nothing here is synced to disk. The files matter only within one boot of the machine: processes recorded in an
//! earlier boot no longer exist. Also, a slow or hanging disk must not block a runner whose service has started, since
//! the runner has to act when the right to run expires. Nor may the disk delay the report that nothing is left of a
//! service. So a power cut may leave a file empty or torn, which must not prevent later starts of the service: see
//! [`Folder::facts`] and [`Folder::end`].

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
    detached::{file_id, runners_below},
    end::End,
    facts::{Facts, boot},
    launch::RunId,
    moment::Moment,
    process::ProcessId,
    whole::{self, write_whole},
    wire::MAX_LAUNCH,
};

/// Maximum length of the folder's path. A socket path has 108 bytes including the final zero, and the longest socket
/// name is `/notify.sock`.
const MAX_PATH: usize = 95;
/// Maximum number of bytes that are read from a file: somewhat more than a launch.
const MAX_FILE: u64 = MAX_LAUNCH as u64 + 64 * 1024;
/// A symbolic link to the id of the boot in which the run record was written. A power cut does not tear a link, and it needs no clock.
const BOOT: &str = "boot";
/// File that lists the run, and the children of its runner that have a session of their own.
const DAEMONS: &str = "daemons.json";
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
    pub(crate) fn make(path: &Path) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o711).create(path)?;
        let path = path.canonicalize()?;
        if path.as_os_str().len() > MAX_PATH {
            let why = format!("{} has more than {MAX_PATH} bytes, too many for a socket", path.display());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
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

    pub(crate) fn notify(&self) -> PathBuf {
        self.0.join("notify.sock")
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    /// Opens the log file for the runner's own errors.
    pub(crate) fn complaints(&self) -> io::Result<File> {
        OpenOptions::new().create(true).write(true).truncate(true).mode(0o600).open(self.0.join("runner.log"))
    }

    /// Locks the folder against other runners while the returned file is open. The kernel releases the lock however
    /// this runner ends.
    pub(crate) fn lock(&self) -> io::Result<Option<File>> {
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(self.0.join("lock"))?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(file)),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(why) => Err(why.into()),
        }
    }

    /// Reads the run record. An invalid one from an earlier boot counts as none, since its processes no longer exist.
    /// An invalid one from this boot is an error: no runner leaves such a record, and unknown processes may be running.
    pub(crate) fn facts(&self) -> io::Result<Option<Facts>> {
        let why = match self.read("facts.json") {
            Err(why) if why.kind() == io::ErrorKind::InvalidData => why,
            result => return result,
        };
        let is_old = match fs::read_link(self.0.join(BOOT)) {
            Ok(id) => id != Path::new(&boot()?),
            Err(_) => is_of_earlier_boot(&self.0.join("facts.json"))?,
        };
        if is_old { Ok(None) } else { Err(why) }
    }

    /// Returns whether something of the instance may be left. An unreadable folder counts as in use.
    pub(crate) fn is_in_use(&self) -> bool {
        match self.facts() {
            Ok(Some(facts)) => facts.are_of_this_boot() && !matches!(self.end(), Ok(Some(end)) if end.run == facts.run),
            Ok(None) => std::path::absolute(&self.0)
                .is_ok_and(|own| own.parent().into_iter().flat_map(runners_below).any(|(path, _)| path == own)),
            Err(_) => true,
        }
    }

    /// Returns whether an operator has confirmed the end of the instance.
    pub(crate) fn has_confirmation(&self) -> bool {
        self.0.join(CONFIRMATION_FILE).exists()
    }

    /// Removes the operator's confirmation, and returns whether it existed.
    pub(crate) fn take_confirmation(&self) -> bool {
        fs::remove_file(self.0.join(CONFIRMATION_FILE)).is_ok()
    }

    pub(crate) fn write_facts(&self, facts: &Facts) -> io::Result<()> {
        remove(&self.0.join(BOOT))?;
        let _ = symlink(&facts.boot, self.0.join(BOOT));
        self.write("facts.json", facts)
    }

    pub(crate) fn remove_facts(&self) -> io::Result<()> {
        remove(&self.0.join("facts.json"))
    }

    /// Writes the run record of a runner again, unless the folder has it or that of another live runner.
    pub(crate) fn repair(&self, facts: &Facts) -> io::Result<()> {
        if matches!(self.facts(), Ok(Some(known)) if known.run == facts.run || known.has_runner()) {
            return Ok(());
        }
        Self::make(&self.0)?.write_facts(facts)
    }

    pub(crate) fn write_daemons(&self, run: RunId, daemons: &[ProcessId]) -> io::Result<()> {
        self.write(DAEMONS, &(run, daemons))
    }

    /// Returns the detached children that the runner of a run has recorded.
    pub(crate) fn daemons(&self, run: RunId) -> Vec<ProcessId> {
        let record: Option<(RunId, _)> = self.read(DAEMONS).ok().flatten();
        record.filter(|(of, _)| *of == run).map(|(_, daemons)| daemons).unwrap_or_default()
    }

    /// Reserves disk space for the next files, in case the disk fills up.
    pub(crate) fn keep_room(&self) {
        whole::keep(&self.0);
    }

    /// Reads the end record. An invalid record counts as none: the caller then searches for remaining processes, and
    /// may find none.
    pub(crate) fn end(&self) -> io::Result<Option<End>> {
        match self.read("end.json") {
            Err(why) if why.kind() == io::ErrorKind::InvalidData => Ok(None),
            result => result,
        }
    }

    /// Writes the end record. If that fails, removes the run record instead, since nothing is left of the instance.
    pub(crate) fn write_end(&self, end: &End) -> io::Result<()> {
        self.write("end.json", end).or_else(|_| self.remove_facts())?;
        // The launch may have secrets, which only a stop needs.
        if let Ok(Some(facts)) = self.facts()
            && facts.run == end.run
            && facts.launch.is_some()
        {
            let _ = self.write("facts.json", &Facts { launch: None, ..facts });
        }
        Ok(())
    }

    /// Removes the files of an earlier start, except its log.
    pub(crate) fn clear(&self) -> io::Result<()> {
        ["facts.json", "end.json", "runner.sock", "notify.sock", DAEMONS, CONFIRMATION_FILE]
            .iter()
            .try_for_each(|name| remove(&self.0.join(name)))
    }

    /// Removes the sockets.
    pub(crate) fn close(&self) {
        let _ = remove(&self.socket());
        let _ = remove(&self.notify());
    }

    /// Reads a JSON file. Invalid content is [`io::ErrorKind::InvalidData`].
    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let path = self.0.join(name);
        let invalid = |what: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{} {what}", path.display()));
        match fs::metadata(&path) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(why) => Err(why),
            Ok(facts) if facts.len() > MAX_FILE => Err(invalid("is too large")),
            Ok(_) => {
                let value = serde_json::from_slice(&fs::read(&path)?);
                value.map(Some).map_err(|why| invalid(&format!("makes no sense: {why}")))
            }
        }
    }

    fn write<T: Serialize>(&self, name: &str, value: &T) -> io::Result<()> {
        write_whole(&self.0.join(name), &serde_json::to_vec(value)?)
    }
}

/// Whether a file was written before this boot, by the wall clock. If the clock was set back meanwhile, the file seems
/// to be from this boot.
fn is_of_earlier_boot(path: &Path) -> io::Result<bool> {
    let boot = SystemTime::now().checked_sub(Duration::from_nanos(Moment::now().0));
    let written = fs::metadata(path)?.modified()?;
    Ok(boot.is_some_and(|boot| written < boot))
}

fn remove(path: &Path) -> io::Result<()> {
    ignore_missing(fs::remove_file(path))
}

/// Treats a file that does not exist as a success.
pub(crate) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(why) if why.kind() != io::ErrorKind::NotFound => Err(why),
        _ => Ok(()),
    }
}

/// Returns the path of a rotated log file; 1 is the newest.
pub(crate) fn numbered(log: &Path, number: u32) -> PathBuf {
    let mut name = log.as_os_str().to_owned();
    name.push(format!(".{number}"));
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::end::Why;

    #[test]
    fn what_is_written_comes_back_and_is_cleared() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::make(&root.path().join("a/b")).unwrap();
        assert_eq!(folder.end().unwrap(), None);
        let end =
            End { run: RunId::new(), why: Why::Stopped, exit: None, stop: None, time: String::new(), lines_dropped: 3 };
        folder.write_end(&end).unwrap();
        assert_eq!(folder.end().unwrap(), Some(end));
        folder.clear().unwrap();
        assert_eq!(folder.end().unwrap(), None);
    }

    #[test]
    fn what_a_power_cut_has_torn_is_as_if_it_were_not_there() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::make(root.path()).unwrap();
        for torn in ["", "{\"run\":\"", "\0\0\0\0", "{}"] {
            for name in ["facts.json", "end.json"] {
                fs::write(root.path().join(name), torn).unwrap();
            }
            assert_eq!(folder.end().unwrap(), None, "{torn:?}");
            let why = folder.facts().unwrap_err();
            assert_eq!(why.kind(), io::ErrorKind::InvalidData, "in this boot there is no power cut: {torn:?}");
            let file = File::options().write(true).open(root.path().join("facts.json")).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(1)).unwrap();
            assert_eq!(folder.facts().unwrap(), None, "{torn:?}");
        }
    }

    #[test]
    fn there_is_one_runner() {
        let root = tempfile::tempdir().unwrap();
        let folder = Folder::make(root.path()).unwrap();
        let first = folder.lock().unwrap();
        assert!(first.is_some());
        assert!(folder.lock().unwrap().is_none());
        drop(first);
        assert!(folder.lock().unwrap().is_some());
    }

    #[test]
    fn a_path_too_long_for_a_socket_is_said_so() {
        let root = tempfile::tempdir().unwrap();
        let why = Folder::make(&root.path().join("x".repeat(100))).unwrap_err();
        assert_eq!(why.kind(), io::ErrorKind::InvalidInput);
    }
}
