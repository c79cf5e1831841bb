//! The check that a stop has released a file system (F1).
//!
//! `umount` succeeds while a bind mount, the mount namespace of a container, or an open file after a lazy unmount keeps the file system
//! alive. The kernel then still writes to the device.

use std::{
    collections::BTreeSet,
    env,
    fmt::Write,
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread::sleep,
    time::{Duration, Instant},
};

use rustix::fs::{AtFlags, CWD, StatxFlags, major, minor, statx};

use super::record::Record;
use crate::definition;

/// Time for which a user may outlast the stop, such as a process that is ending.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two searches for users.
const PAUSE: Duration = Duration::from_millis(100);
/// Inode of the kernel's initial PID namespace: `PID_NS_INIT_INO`.
const INITIAL_PID_NAMESPACE: u64 = 0xEFFF_FFFC;

/// Runs the `stop` of a `Filesystem` resource, whose command is in the arguments, and checks its result.
#[must_use]
pub fn main() -> ExitCode {
    let mut words = env::args_os().skip(2);
    let status = Command::new(words.next().unwrap_or_default()).args(words).status();
    let parameter = |name: &str| env::var(format!("OCF_RESKEY_{name}")).unwrap_or_default();
    let result = match status {
        Ok(status) if status.success() => check_unmounted(&parameter("device"), Path::new(&parameter("directory"))),
        Ok(status) => return status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1).into(),
        Err(why) => Err(why.to_string()),
    };
    result.inspect_err(|why| eprintln!("ocf-exit-reason:{why}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

/// Checks that this node no longer uses the file system that was on `mount_point`, if the instance of this process requires fencing. Blocks.
///
/// # Errors
/// A text that names the user.
pub fn check_unmounted(device: &str, mount_point: &Path) -> Result<(), String> {
    let fencing_file = env::var_os(quorate_systemd::FENCING_FILE).map(PathBuf::from).filter(|file| file.exists());
    let (Some(file), Some(disk)) = (fencing_file, Disk::find(device)) else { return Ok(()) };
    let mut others = file.ancestors().nth(2).map(mount_points_of_instances).unwrap_or_default();
    others.remove(&escape(mount_point));
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    loop {
        // Several services may mount one file system. The last stop makes the check.
        let is_shared = disk.mount_points(Path::new("/proc/self")).iter().any(|path| others.contains(path));
        match disk.user().filter(|_| !is_shared) {
            None => return Ok(()),
            Some(user) if Instant::now() > deadline => return Err(format!("{} is still {user}", disk.path.display())),
            Some(_) => sleep(PAUSE),
        }
    }
}

/// Returns the mount points of the instances in the folder `services`.
fn mount_points_of_instances(services: &Path) -> BTreeSet<String> {
    let mount_point =
        |record: Record| definition::mount_point(&definition::stored(record.version, &record.definition()).ok()?);
    entries(services).filter_map(|folder| mount_point(Record::read(&folder)?)).map(|path| escape(&path)).collect()
}

/// Returns a mount point as `mountinfo` writes it.
fn escape(path: &Path) -> String {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    path.to_string_lossy().chars().fold(String::new(), |mut text, letter| {
        match letter {
            ' ' | '\t' | '\n' | '\\' => drop(write!(text, "\\{:03o}", u32::from(letter))),
            _ => text.push(letter),
        }
        text
    })
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// A block device.
struct Disk {
    path: PathBuf,
    /// Its major and minor number.
    number: (u32, u32),
}

impl Disk {
    /// Returns the device with a name as for `mount`.
    fn find(name: &str) -> Option<Self> {
        // The name of another source may be a path on a server that hangs.
        let path = Some(definition::device_path(name)).filter(|path| path.starts_with("/dev/"))?;
        let path = fs::canonicalize(path).ok()?;
        let device = fs::metadata(&path).ok().filter(|file| file.file_type().is_block_device())?.rdev();
        Some(Self { path, number: (major(device), minor(device)) })
    }

    /// Returns a text about a user of its file system on this node.
    fn user(&self) -> Option<String> {
        let mut namespaces = BTreeSet::new();
        let own = Path::new("/proc/self");
        namespaces.insert(fs::read_link(own.join("ns/mnt")).ok());
        if let Some(path) = self.mount_points(own).first() {
            return Some(format!("mounted on {path}"));
        }
        for (process, name) in processes() {
            if namespaces.insert(fs::read_link(process.join("ns/mnt")).ok())
                && let Some(path) = self.mount_points(&process).first()
            {
                return Some(format!("mounted on {path} in the namespace of {name}"));
            }
        }
        if !self.has_superblock() {
            return None;
        }
        let user = processes().find(|(process, _)| self.is_open_in(process)).map(|(_, name)| name);
        // In a container, the user may be another node that shares this kernel.
        let owns_kernel = fs::metadata(own.join("ns/pid")).is_ok_and(|file| file.ino() == INITIAL_PID_NAMESPACE);
        Some(format!("used by {}", user.or_else(|| owns_kernel.then(|| "the kernel".to_owned()))?))
    }

    /// Returns its mount points in the namespace of a process.
    fn mount_points(&self, process: &Path) -> Vec<String> {
        let table = fs::read(process.join("mountinfo")).unwrap_or_default();
        let number = format!("{}:{}", self.number.0, self.number.1);
        let mount_point = |line: &str| {
            let (mount, file_system) = line.split_once(" - ")?;
            let (fields, source): (Vec<_>, _) = (mount.split(' ').collect(), file_system.split(' ').nth(1)?);
            // Btrfs has numbers of its own.
            let is_source =
                file_system.starts_with("btrfs ") && Self::find(source).is_some_and(|disk| disk.number == self.number);
            fields
                .get(4)
                .filter(|_| is_source || fields.get(2) == Some(&number.as_str()))
                .map(|path| (*path).to_owned())
        };
        String::from_utf8_lossy(&table).lines().filter_map(mount_point).collect()
    }

    /// Returns whether sysfs lists a file system on it, which does not depend on mounts. It lists ext4, XFS, F2FS and Btrfs.
    fn has_superblock(&self) -> bool {
        let link = fs::read_link(format!("/sys/dev/block/{}:{}", self.number.0, self.number.1)).unwrap_or_default();
        let Some(name) = link.file_name() else { return false };
        let btrfs = entries(Path::new("/sys/fs/btrfs")).map(|folder| folder.join("devices"));
        let folders = ["ext4", "xfs", "f2fs"].map(|kind| Path::new("/sys/fs").join(kind));
        folders.into_iter().chain(btrfs).any(|folder| folder.join(name).exists())
    }

    fn is_open_in(&self, process: &Path) -> bool {
        let files = ["fd", "map_files"].into_iter().flat_map(|folder| entries(&process.join(folder)));
        ["cwd", "root"].map(|link| process.join(link)).into_iter().chain(files).any(|link| {
            // The flag keeps a network file system from asking its server.
            statx(CWD, link, AtFlags::STATX_DONT_SYNC, StatxFlags::empty())
                .is_ok_and(|file| (file.stx_dev_major, file.stx_dev_minor) == self.number)
        })
    }
}

/// Returns the folder of each process, and a name for users.
fn processes() -> impl Iterator<Item = (PathBuf, String)> {
    entries(Path::new("/proc")).filter_map(|folder| {
        let pid: u32 = folder.file_name()?.to_str()?.parse().ok()?;
        let command = fs::read(folder.join("comm")).ok()?;
        let name = format!("process {pid} ({})", String::from_utf8_lossy(&command).trim_end());
        Some((folder, name))
    })
}
