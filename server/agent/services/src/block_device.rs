//! Block devices, and the users of their file systems on this node, from procfs and sysfs.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::{Path, PathBuf},
};

use procfs::process::MountInfo;
use quorate_agent_definition as definition;
use rustix::{
    fs::{AtFlags, CWD, Mode, OFlags, StatxFlags, major, minor, open, statx},
    io::Errno,
};
use serde::{Deserialize, Serialize};

/// The procfs folder of this process.
const OWN_PROCESS: &str = "/proc/self";

/// The major and the minor number of a device.
type DeviceNumber = (u32, u32);

/// A block device.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct BlockDevice {
    /// The kernel's name for the device, such as `dm-3`.
    name: String,
    number: DeviceNumber,
}

impl BlockDevice {
    /// Finds a device by a name in the form that `mount` accepts.
    pub fn find(name: &str) -> Option<Self> {
        Self::with_number(number_of(name)?)
    }

    /// Returns the device on a mount point, unless the node had mounted it elsewhere before, as with the source of a
    /// bind mount.
    pub fn first_mounted_on(mount_point: &Path) -> Option<Self> {
        let (mounts, path) = (mounts(Path::new(OWN_PROCESS)), escape(mount_point));
        let (number, _) = mounts.iter().rfind(|(_, other)| *other == path)?;
        let (_, first) = mounts.iter().find(|(other, _)| other == number)?;
        Self::with_number(*number).filter(|_| *first == path)
    }

    fn with_number(number: DeviceNumber) -> Option<Self> {
        let link = fs::read_link(format!("/sys/dev/block/{}:{}", number.0, number.1)).ok()?;
        Some(Self { name: link.file_name()?.to_str()?.to_owned(), number })
    }

    pub fn path(&self) -> PathBuf {
        Path::new("/dev").join(&self.name)
    }

    /// Describes a user of the device's file system. Without `includes_kernel`, only the mounts and processes that this
    /// process sees count.
    pub fn describe_user(&self, includes_kernel: bool) -> Option<String> {
        if let Some(path) = self.own_mount_points().first() {
            return Some(format!("mounted on {path}"));
        }
        let mut namespaces = BTreeSet::from([fs::read_link(Path::new(OWN_PROCESS).join("ns/mnt")).ok()]);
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
        match processes().find(|(process, _)| self.is_open_in(process)) {
            Some((_, name)) => Some(format!("used by {name}")),
            None => includes_kernel
                .then(|| "used by the kernel, such as for an overlay, a loop device or a detached mount".to_owned()),
        }
    }

    /// Returns whether the device has an exclusive user in the kernel. Each file system is such a user.
    pub fn is_busy(&self) -> bool {
        let flags = OFlags::RDONLY | OFlags::EXCL | OFlags::NONBLOCK | OFlags::CLOEXEC;
        open(self.path(), flags, Mode::empty()).err() == Some(Errno::BUSY)
    }

    /// Returns the mount points of the device in the namespace of this process.
    pub fn own_mount_points(&self) -> Vec<String> {
        self.mount_points(Path::new(OWN_PROCESS))
    }

    fn mount_points(&self, process: &Path) -> Vec<String> {
        mounts(process).into_iter().filter(|(number, _)| *number == self.number).map(|(_, path)| path).collect()
    }

    /// Returns whether sysfs lists a file system on the device, regardless of mounts. Sysfs lists ext4, XFS, F2FS and
    /// Btrfs.
    fn has_superblock(&self) -> bool {
        let btrfs = entries(Path::new("/sys/fs/btrfs")).map(|folder| folder.join("devices"));
        let folders = ["ext4", "xfs", "f2fs"].map(|kind| Path::new("/sys/fs").join(kind));
        folders.into_iter().chain(btrfs).any(|folder| folder.join(&self.name).symlink_metadata().is_ok())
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

/// Returns the number of a block device, by a name in the form that `mount` accepts.
fn number_of(name: &str) -> Option<DeviceNumber> {
    // The name of another source may be a path on a server that hangs.
    let path = Some(definition::device_path(name)).filter(|path| path.starts_with("/dev/"))?;
    let device =
        fs::metadata(definition::resolve_links(&path)).ok().filter(|file| file.file_type().is_block_device())?.rdev();
    Some((major(device), minor(device)))
}

/// Returns the device and the mount point of each mount in the namespace of a process, the oldest first.
fn mounts(process: &Path) -> Vec<(DeviceNumber, String)> {
    let table = fs::read(process.join("mountinfo")).unwrap_or_default();
    let parse = |line: &str| {
        let mount = MountInfo::from_line(line).ok()?;
        let number = match mount.majmin.split_once(':')? {
            // Btrfs and FUSE have numbers of their own.
            ("0", _) => number_of(&mount.mount_source?)?,
            (major, minor) => (major.parse().ok()?, minor.parse().ok()?),
        };
        Some((number, mount.mount_point.display().to_string()))
    };
    // Line by line, because `procfs` refuses a whole table in which one path is not UTF-8.
    String::from_utf8_lossy(&table).lines().filter_map(parse).collect()
}

/// Returns a mount point as `mountinfo` writes it.
pub(super) fn escape(path: &Path) -> String {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    path.to_string_lossy().replace('\\', r"\134").replace(' ', r"\040").replace('\t', r"\011").replace('\n', r"\012")
}

/// Returns the entries of a folder that can be read.
pub(super) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Returns the procfs folder of each process, and a readable name for the process.
fn processes() -> impl Iterator<Item = (PathBuf, String)> {
    entries(Path::new("/proc")).filter_map(|folder| {
        let pid: u32 = folder.file_name()?.to_str()?.parse().ok()?;
        let command = fs::read(folder.join("comm")).ok()?;
        let name = format!("process {pid} ({})", String::from_utf8_lossy(&command).trim_end());
        Some((folder, name))
    })
}
